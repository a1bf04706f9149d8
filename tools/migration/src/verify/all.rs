//! `thalweg migrate verify`: compares the topics, records, keys, groups and ACLs of the source
//! cluster (`theirs`) with their copies in the target (`ours`), and names the first difference.
//!
//! It begins with the *audit*, which lists everything in the source that is neither copied nor
//! excluded, and with the promoted topics. It ends there if a finding is a difference. It waits up
//! to two minutes for the successor of a lost broker. In compacted topics, it reads both logs once
//! more for each 750,000 keys, or up to twice as often.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU64, Ordering};

use futures_util::future::{LocalBoxFuture, try_join_all};
use thalweg_client::{Admin, TopicId};
use thalweg_operations::migration::{Finding, Subject};
use thalweg_operations::{Failure, values};

use super::groups::GroupComparison;
use super::keys::compare_keys;
use super::records::{compare_records, find_divergence, uncompared};
use super::result::Verified;
use super::schemas::clashing_ids;
use crate::audit::run_audit;
use crate::compare::{Logs, Place};
use crate::inventory::{Action, Inventory, Role, of_source};
use crate::mirrors::missing_beginning;
use crate::options::Scope;
use crate::patience::{Patience, patiently};
use crate::plan::Side;
use crate::settings::{Settings, setting, tombstone_retention};
use crate::source::{Boundary, Source};

/// The partitions that are compared at a time.
const READERS: usize = 3;

const NEVER_COMPARED: &str = "never compared: users, quotas, settings of consumer groups, topic \
    settings that are not copied, and records, topics and groups that only the target has";

#[derive(Debug, Default)]
pub struct VerifyProgress {
    pub partitions: AtomicU64,
    pub partitions_done: AtomicU64,
    pub read_bytes: AtomicU64,
}

/// The reason for which a verification ends early.
enum End {
    Different(String),
    Failed(Failure),
}

impl<E: Into<Failure>> From<E> for End {
    fn from(error: E) -> Self {
        Self::Failed(error.into())
    }
}

/// Repeats a comparison while a broker is unavailable.
async fn compare_patiently<T>(mut compare: impl AsyncFnMut() -> Result<T, End>) -> Result<T, End> {
    let mut patience = Patience::default();
    loop {
        match compare().await {
            Err(End::Failed(failure)) => patience.outlast(failure).await.map_err(End::Failed)?,
            result => return result,
        }
    }
}

/// A partition whose records are to be compared.
#[derive(Clone)]
struct Comparison {
    place: Place,
    is_compacted: bool,
}

struct Verification<'a> {
    admin: &'a Admin,
    source: &'a Source,
    scope: &'a Scope,
    progress: &'a VerifyProgress,
    result: Verified,
    comparisons: Vec<Comparison>,
    mirrors: BTreeMap<String, TopicId>,
}

pub fn verify<'a>(
    admin: &'a Admin,
    source: &'a Source,
    scope: &'a Scope,
    progress: &'a VerifyProgress,
) -> LocalBoxFuture<'a, Result<Verified, Failure>> {
    Box::pin(async move {
        let mut verification = Verification {
            admin,
            source,
            scope,
            progress,
            result: Verified::default(),
            comparisons: Vec::new(),
            mirrors: BTreeMap::new(),
        };
        match verification.run().await {
            Ok(()) => Ok(verification.result),
            Err(End::Different(text)) => {
                Ok(Verified { difference: Some(text), ..verification.result })
            }
            Err(End::Failed(failure)) => Err(failure),
        }
    })
}

impl Verification<'_> {
    async fn run(&mut self) -> Result<(), End> {
        let Self { admin, source, scope, .. } = *self;
        let inventory = patiently(async || Inventory::take(admin, source).await).await?;
        let audit =
            patiently(async || run_audit(admin, source, &inventory, scope).await.complete())
                .await?;
        let remarks = audit.findings.iter().filter(|finding| !finding.is_difference);
        self.result.notes.extend(remarks.map(|finding| finding.message.clone()));
        self.result.acls = audit.equal_acls;
        self.result.findings = audit.findings;
        let mut logs = Logs::new(admin, source, &self.progress.read_bytes);
        self.result.notes.extend(Box::pin(clashing_ids(&mut logs, &inventory)).await);
        let searched = self.find_divergences(&inventory).await;
        self.result.findings.sort_by_key(|finding| !finding.is_difference);
        if let Some(first) = self.result.findings.iter().find(|finding| finding.is_difference) {
            return Err(End::Different(first.message.clone()));
        }
        searched?;
        for (name, action) in inventory.actions(scope) {
            if matches!(action, Action::Follow(_)) {
                compare_patiently(async || self.topic(&inventory, &name).await).await?;
            } else if inventory.has_promoted_topic(&name) {
                self.result.notes.push(format!(
                    "topic {name} is promoted, so at most the end of its copy is compared"
                ));
            }
        }
        self.progress.partitions.store(self.comparisons.len() as u64, Ordering::Relaxed);
        let next = AtomicU64::new(0);
        for part in try_join_all((0..READERS).map(|_| self.read(&next))).await? {
            self.result.add(part);
        }
        self.note_omissions(&inventory);
        if !scope.skips_groups() {
            self.groups().await?;
        }
        audit.pending_setting.map_or(Ok(()), |text| Err(End::Different(text)))
    }

    /// Adds a finding for each promoted topic whose copied records the source has replaced.
    async fn find_divergences(&mut self, inventory: &Inventory) -> Result<(), End> {
        let scope = self.scope;
        for (name, _) in inventory.actions(scope) {
            if !inventory.has_promoted_topic(&name) || inventory.mirrors_target(&name) {
                continue;
            }
            let compared = compare_patiently(async || self.promoted(inventory, &name).await).await;
            match compared {
                Err(End::Different(text)) => {
                    self.result.findings.push(Finding::difference(Subject::Records, &name, text));
                }
                other => other?,
            }
        }
        Ok(())
    }

    async fn topic(&mut self, inventory: &Inventory, name: &str) -> Result<(), End> {
        let different = |text: &str| End::Different(format!("topic {name}: {text}"));
        let theirs = inventory.sources.get(name);
        let theirs = theirs.ok_or_else(|| different("the source no longer lists it"))?;
        let ours = self.admin.describe_topic_metadata(name).await?;
        if matches!(Role::of(&ours), Role::Mirror(origin) if origin.excludes(theirs)) {
            return Err(different("the source's topic was deleted and created again"));
        }
        let there = theirs.partitions.len();
        let here = ours.partitions.len();
        if there != here {
            return Err(different(&format!(
                "the source has {there} partitions, and the mirror {here}"
            )));
        }
        let settings = self.source.topic_settings(&[name.to_owned()]).await;
        let settings = settings.and_then(|mut all| all.pop().transpose());
        let settings = settings.map_err(|error| of_source(&error))?.unwrap_or_default();
        let brings_schemas = inventory.brings_schemas(self.scope);
        let settings = Settings::of(name, &settings, &self.scope.settings(name), brings_schemas);
        if let Some((key, value)) = settings.changes(&ours).first() {
            let here = setting(&ours, key).unwrap_or("not set");
            return Err(different(&format!(
                "{key} is {value} in the source, and {here} in the mirror"
            )));
        }
        self.result.notes.extend(settings.warnings(name));
        if !settings.missing_tiering(&ours).is_empty() {
            self.result.notes.push(format!("topic {name} is tiered only in the source"));
        }
        let is_compacted = tombstone_retention(|key| setting(&ours, key)).is_some();
        self.comparisons
            .extend(Place::all(theirs, ours.id).map(|place| Comparison { place, is_compacted }));
        self.mirrors.insert(name.to_owned(), ours.id);
        self.result.topics += 1;
        Ok(())
    }

    /// Looks for records that only the source has, below the ends that the audit has compared.
    async fn promoted(&mut self, inventory: &Inventory, name: &str) -> Result<(), End> {
        let both = inventory.sources.get(name).zip(inventory.promoted.get(name));
        let Some((theirs, promoted)) = both.filter(|_| !inventory.is_going_back(name)) else {
            return Ok(());
        };
        let ours = self.admin.describe_topic_metadata(name).await?;
        let mut logs = Logs::new(self.admin, self.source, &self.progress.read_bytes);
        let mut notes = Vec::new();
        for (index, mut place) in Place::all(theirs, ours.id).enumerate() {
            let copied_end = promoted.copied.in_source(theirs, index);
            match Box::pin(find_divergence(&mut logs, &mut place, copied_end)).await {
                Ok(None) => {}
                Ok(Some(offset)) => {
                    let remedy = if promoted.left_from(theirs, index) == copied_end {
                        format!("run `thalweg migrate rescue {name}`")
                    } else {
                        "a rescue has passed them, so save them with `thalweg consume`".to_owned()
                    };
                    return Err(End::Different(format!(
                        "{place}: from offset {offset} on, the source has other records than those \
                         that were copied; {remedy}"
                    )));
                }
                Err(failure) if failure.kind().is_retriable() => return Err(End::Failed(failure)),
                Err(failure) => {
                    notes.push(uncompared(&place, failure));
                    continue;
                }
            }
            let end = copied_end.min(logs.end(Side::Source, &place).await?);
            let stable = self.source.offset(name, place.at.partition, Boundary::LastStable).await;
            if stable.is_ok_and(|stable| stable < end) {
                notes.push(format!(
                    "{place}: a transaction that the failover has aborted is still open in the \
                     source; repeat this once it has ended"
                ));
            }
        }
        self.result.notes.extend(notes);
        Ok(())
    }

    /// Compares one partition after the other, until none is left.
    async fn read(&self, next: &AtomicU64) -> Result<Verified, End> {
        let mut logs = Logs::new(self.admin, self.source, &self.progress.read_bytes);
        let mut part = Verified::default();
        let take =
            || self.comparisons.get(usize::try_from(next.fetch_add(1, Ordering::Relaxed)).ok()?);
        while let Some(Comparison { mut place, is_compacted }) = take().cloned() {
            let compare = async || compare_partition(&mut logs, &mut place, is_compacted).await;
            part.add(compare_patiently(compare).await?);
            self.progress.partitions_done.fetch_add(1, Ordering::Relaxed);
        }
        Ok(part)
    }

    async fn groups(&mut self) -> Result<(), End> {
        let Self { admin, source, scope, .. } = *self;
        let comparison =
            GroupComparison { admin, mirrors: &self.mirrors, findings: &self.result.findings };
        let mut part = patiently(async || comparison.run(source, scope).await).await?;
        let difference = part.difference.take();
        self.result.add(part);
        difference.map_or(Ok(()), |text| Err(End::Different(text)))
    }

    /// Names the things about which "equal" says nothing.
    fn note_omissions(&mut self, inventory: &Inventory) {
        let selected: BTreeMap<_, _> = inventory.actions(self.scope).into_iter().collect();
        let others = inventory.actions_where(|name, _| !selected.contains_key(name));
        let notes = &mut self.result.notes;
        if !others.is_empty() {
            let count = values::count(others.len(), "topic");
            let names = values::names(others.into_iter().map(|(name, _)| name));
            notes.push(format!("not compared: {count} that the options leave out: {names}"));
        }
        if self.scope.skips_groups() {
            notes.push("not compared: groups and queues, because of --skip".to_owned());
        }
        if self.scope.skips_acls() {
            notes.push("not compared: ACLs, because of --skip".to_owned());
        }
        notes.push(NEVER_COMPARED.to_owned());
    }
}

async fn compare_partition(
    logs: &mut Logs<'_>,
    place: &mut Place,
    is_compacted: bool,
) -> Result<Verified, End> {
    let name = place.to_string();
    let different = |text: String| End::Different(format!("{name}: {text}"));
    let end = logs.end(Side::Mirror, place).await?;
    let source_end = logs.end(Side::Source, place).await?;
    if source_end < end {
        return Err(different(format!(
            "the source ends at offset {source_end}, and the mirror at {end}"
        )));
    }
    let start = logs.start(Side::Mirror, place).await?;
    let source_start = logs.start(Side::Source, place).await?;
    let mut part = Verified { partitions: 1, ..Verified::default() };
    part.notes.extend(missing_beginning(start, source_start).map(|it| format!("{name}: {it}")));
    part.lag_records = source_end.since(end.max(source_start)).max(0);
    let common = start.max(source_start)..end;
    part.records = compare_records(logs, place, common, is_compacted).await?.map_err(different)?;
    if is_compacted {
        part.keys = compare_keys(logs, place, end).await?.map_err(different)?;
    }
    Ok(part)
}
