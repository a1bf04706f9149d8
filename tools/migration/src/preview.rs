//! The plan of `--dry-run`: the things that a copier would do, found without any change.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::time::Duration;

use futures_util::future::{LocalBoxFuture, join_all};
use schemars::JsonSchema;
use serde::Serialize;
use thalweg_client::{Admin, Offset, TopicId};
use thalweg_operations::cluster::writable_bytes;
use thalweg_operations::migration::FindingKind;
use thalweg_operations::{Failure, values};
use thalweg_protocol::batch::BatchReader;
use thalweg_verdicts::Finding;

use crate::audit::run_audit;
use crate::inventory::{
    Inventory, InventoryAction, MirrorOrigin, TargetTopicRole, new_mirror, of_source, source_groups,
};
use crate::mirrors::partition;
use crate::options::CopyOptions;
use crate::plan::is_ancient;
use crate::rounds::{adds_access, rule_on_access};
use crate::rules::Rules;
use crate::settings::TranslatedSettings;
use crate::source::{FetchPosition, Source, SourceTopic};

/// The bytes that are read of a topic to estimate its size.
const SAMPLE_BYTES: usize = 128 * 1024;

#[derive(Debug, Default, Serialize, JsonSchema)]
pub struct Preview {
    /// The id of the source's cluster.
    pub source: String,
    pub topics: Vec<TopicPreview>,
    /// The groups with offsets in the mirrors.
    pub groups: Vec<String>,
    pub acls: usize,
    pub quotas: usize,
    pub warnings: Vec<String>,
    /// The codes of the refusals and warnings; absent if there are none.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub codes: BTreeSet<String>,
}

impl Preview {
    fn warn_of(&mut self, findings: &[Finding]) {
        self.warnings.extend(findings.iter().map(Finding::message));
        self.codes.extend(findings.iter().map(|finding| finding.code.name.to_owned()));
    }
}

#[derive(Debug, Default, Serialize, JsonSchema)]
pub struct TopicPreview {
    pub topic: String,
    pub partitions: usize,
    /// The offsets between the source's log starts and ends.
    pub records: i64,
    /// An estimate from the first batches, for a new mirror.
    pub bytes: Option<u64>,
    /// `create`, `follow` or `leave`.
    pub action: &'static str,
    /// The settings of a new mirror.
    pub settings: BTreeMap<String, String>,
    /// Why the topic is left alone.
    pub reason: Option<String>,
}

struct Planning<'a> {
    admin: &'a Admin,
    source: &'a Source,
    options: &'a CopyOptions,
    brings_schemas: bool,
    preview: Preview,
    /// The estimated size of all replicas of the new mirrors that stay on the disks.
    needed_bytes: u64,
}

pub fn preview<'a>(
    admin: &'a Admin,
    source: &'a Source,
    options: &'a CopyOptions,
) -> LocalBoxFuture<'a, Result<Preview, Failure>> {
    Box::pin(async move {
        let inventory = Inventory::take(admin, source).await?;
        inventory.check_schemas(&options.scope)?;
        let access = rule_on_access(admin, source, &inventory, options).await?;
        let unmatched = options.scope.unmatched(&inventory.sources);
        let preview = Preview {
            source: source.cluster_id().to_owned(),
            warnings: [access.refusals, access.warnings, unmatched].concat(),
            codes: access.codes.into_iter().map(str::to_owned).collect(),
            ..Preview::default()
        };
        let brings_schemas = inventory.brings_schemas(&options.scope);
        let mut planning =
            Planning { admin, source, options, brings_schemas, preview, needed_bytes: 0 };
        for (name, action) in inventory.actions(&options.scope) {
            let mut row = TopicPreview { action: "leave", topic: name, ..TopicPreview::default() };
            match (inventory.sources.get(&row.topic), action) {
                (None, _) => row.reason = Some("the source no longer lists it".to_owned()),
                (Some(topic), action) => planning.topic(topic, action, &mut row).await?,
            }
            planning.preview.topics.push(row);
        }
        if !options.scope.skips_groups() {
            planning.groups().await?;
        }
        if adds_access(&inventory, options) {
            planning.access().await?;
        }
        planning.check_space().await?;
        planning.account(&inventory).await?;
        Ok(planning.preview)
    })
}

impl Planning<'_> {
    async fn topic(
        &mut self,
        topic: &SourceTopic,
        action: InventoryAction,
        row: &mut TopicPreview,
    ) -> Result<(), Failure> {
        let asked: Vec<_> = (0..topic.partitions.len())
            .map(|index| (topic.name.clone(), partition(index)))
            .collect();
        let ranges: Result<Vec<_>, _> = self.source.bounds(&asked).await.into_iter().collect();
        let ranges = ranges.unwrap_or_else(|error| {
            self.preview.warnings.push(format!("topic {}: {error}", topic.name));
            Vec::new()
        });
        row.partitions = topic.partitions.len();
        row.records = ranges.iter().map(|range| range.end.since(range.start).max(0)).sum();
        match action {
            InventoryAction::Follow(_) => row.action = "follow",
            InventoryAction::Promoted => row.reason = Some("it is promoted".to_owned()),
            InventoryAction::Leave(reason) => row.reason = Some(reason),
            InventoryAction::Create => {
                row.bytes = self.estimate(topic, &ranges, row.records).await;
                row.reason = self.creation(topic, row).await?.err();
            }
        }
        Ok(())
    }

    /// Fills in the settings, or returns the reason why the mirror cannot be created.
    async fn creation(
        &mut self,
        topic: &SourceTopic,
        row: &mut TopicPreview,
    ) -> Result<Result<(), String>, Failure> {
        let read = self.source.topic_settings(std::slice::from_ref(&topic.name)).await;
        let settings = match read.map_err(|error| of_source(&error))?.pop().transpose() {
            Ok(read) => TranslatedSettings::of(
                &topic.name,
                &read.unwrap_or_default(),
                &self.options.scope.settings(&topic.name),
                self.brings_schemas,
            ),
            Err(error) => return Ok(Err(error.to_string())),
        };
        self.preview.warn_of(&settings.omissions(&topic.name));
        let validate =
            |settings| self.admin.validate_topic(new_mirror(self.source, topic, settings));
        let (validated, refusals) = settings.try_creations(validate).await;
        let created = match validated {
            Ok((created, settings)) => {
                row.settings = settings;
                created
            }
            Err(error) => return Ok(Err(Failure::from(error).into_text())),
        };
        let warning = |error| {
            format!("topic {}: the target refuses a setting of the source: {error}", topic.name)
        };
        self.preview.warnings.extend(refusals.iter().map(warning));
        if row.settings.get("remote.storage.enable").is_none_or(|value| value != "true") {
            let replicas = u64::from(created.replication_factor.unsigned_abs());
            self.needed_bytes =
                self.needed_bytes.saturating_add(row.bytes.unwrap_or(0).saturating_mul(replicas));
        }
        row.action = "create";
        Ok(Ok(()))
    }

    /// Scales the first batches of the longest partition up to all offsets.
    async fn estimate(
        &mut self,
        topic: &SourceTopic,
        ranges: &[Range<Offset>],
        records: i64,
    ) -> Option<u64> {
        let (index, longest) =
            ranges.iter().enumerate().max_by_key(|(_, range)| range.end.since(range.start))?;
        let leader = topic.partitions.get(index)?;
        let position = FetchPosition {
            topic: topic.name.clone(),
            topic_id: topic.id,
            partition: partition(index),
            leader_epoch: leader.epoch,
            offset: longest.start,
        };
        if records == 0 {
            return Some(0);
        }
        let mut fetcher = self.source.fetcher(leader.broker?);
        let fetched = fetcher.fetch_one(position, Duration::ZERO, SAMPLE_BYTES).await.ok()?;
        if is_ancient(&fetched.batches) {
            self.preview.warnings.push(format!(
                "topic {} has batches from before Kafka 0.11, so its mirror will stop as `ancient`; copy it with MirrorMaker",
                topic.name
            ));
        }
        let headers: Vec<_> =
            BatchReader::new(fetched.batches).flatten().map(|it| it.header).collect();
        let offsets =
            headers.last()?.next_offset().since(headers.first()?.base_offset.min(longest.start));
        let bytes: u64 = headers.iter().map(|it| it.total_bytes() as u64).sum();
        u64::try_from((i128::from(bytes) * i128::from(records)).checked_div(offsets.into())?).ok()
    }

    async fn groups(&mut self) -> Result<(), Failure> {
        let groups = source_groups(self.source).await.map_err(|error| of_source(&error))?;
        let Preview { topics, warnings, groups: copied, .. } = &mut self.preview;
        let is_copied =
            |name: &str| topics.iter().any(|row| row.topic == name && row.reason.is_none());
        for (group, read) in groups.iter().zip(self.source.group_offsets(&groups).await) {
            match read {
                Ok(read) if read.offsets.iter().any(|it| is_copied(&it.topic)) => {
                    copied.push(group.name.clone());
                }
                Ok(_) => {}
                Err(error) => warnings.push(format!("group {}: {error}", group.name)),
            }
        }
        Ok(())
    }

    async fn access(&mut self) -> Result<(), Failure> {
        let mut omissions = Vec::new();
        let theirs = Rules::of_source(self.source, &self.options.scope, &mut omissions).await?;
        let ours = Rules::of_target(self.admin, &theirs, &mut omissions).await?;
        self.preview.warn_of(&omissions);
        let Preview { warnings, acls, quotas, .. } = &mut self.preview;
        if ours.is_some() {
            (*acls, *quotas) = theirs.counts();
            warnings.extend(theirs.missing_logins(self.admin).await?);
        }
        Ok(())
    }

    /// Warns of the things that would be neither copied nor excluded after the start.
    async fn account(&mut self, inventory: &Inventory) -> Result<(), Failure> {
        let mut planned = inventory.clone();
        for row in self.preview.topics.iter().filter(|row| row.action == "create") {
            let origin = MirrorOrigin { cluster: self.preview.source.clone(), topic: None };
            planned
                .targets
                .insert(row.topic.clone(), (TopicId::NONE, TargetTopicRole::Mirror(origin)));
        }
        let audit =
            run_audit(self.admin, self.source, &planned, &self.options.scope).await.complete()?;
        let adds_access = adds_access(inventory, self.options);
        for finding in audit.findings() {
            // The table has the reasons of those topics, and the start adds those ACLs.
            let is_planned = finding.subject == FindingKind::Topic
                || (finding.subject == FindingKind::Acl && adds_access);
            if !(finding.is_difference && is_planned
                || self.preview.warnings.contains(&finding.message))
            {
                self.preview.warnings.push(finding.message);
                self.preview.codes.extend(finding.code);
            }
        }
        Ok(())
    }

    async fn check_space(&mut self) -> Result<(), Failure> {
        let overview = self.admin.overview().await?;
        let brokers = overview.cluster.brokers.iter();
        let answering = brokers.filter(|broker| !overview.silent.contains(&broker.id));
        let rooms: Vec<_> = answering.map(|broker| writable_bytes(self.admin, broker)).collect();
        let free = join_all(rooms).await.into_iter().sum::<Result<u64, _>>()?;
        if self.needed_bytes > free {
            self.preview.warnings.push(format!(
                "the new mirrors need about {} with their replicas, and the target has {} free; \
                 unless its defaults tier them, add disks, or tier them with --config \
                 remote.storage.enable=true --config local.retention.bytes=SIZE",
                values::size(self.needed_bytes),
                values::size(free)
            ));
        }
        Ok(())
    }
}
