//! The promotion itself: makes mirrors writable, and stores the offsets at which their copied
//! records end.
//!
//! `promote` first waits until the mirrors are complete, and afterwards checks that the source has
//! got nothing new meanwhile. `fail_over` does neither, so it works without the source.

use std::collections::BTreeMap;
use std::time::Duration;

use futures_util::future::LocalBoxFuture;
use schemars::JsonSchema;
use serde::Serialize;
use thalweg_client::Admin;
use thalweg_operations::Failure;
use thalweg_operations::migration::{
    Change, Finding, MigrationState, MirrorStatus, Skipped, Subject, mirror_source,
};
use thalweg_operations::queues::find_letter_topic;
use thalweg_operations::schemas::fault_warnings;
use thalweg_protocol::native::SCHEMAS_TOPIC;
use tokio::time::timeout;

use super::waiting::{PromoteOptions, Ready, await_readiness, late_mirror};
use crate::audit::{has_grown, run_audit};
use crate::inventory::{Inventory, Origin, Role};
use crate::mirrors::missing_beginning;
use crate::notes::Notes;
use crate::promotions::PromotedTopic;
use crate::rounds::forget_reports;
use crate::source::{Boundary, Source};

/// A coordinator that is down must not hold up the result of a promotion for long.
const QUEUE_SEARCH_MAX: Duration = Duration::from_secs(15);

const SEAL_WARNING: &str = "partitions that had idempotent producers now end with a control \
    record; the Reader of kafka-go returns it as a message, as it does the markers of transactions";

const REGISTRY_WARNING: &str = "the built-in registry now owns _schemas: stop the old registry, and give the serializers \
    the new URL. To run the old registry on this cluster instead, first run \
    `thalweg topic alter _schemas --config schema.registry=false`";

#[derive(Debug, Default, Serialize, JsonSchema)]
pub struct Promoted {
    /// The topics, in the order of their promotion.
    pub promoted: Vec<String>,
    pub forced: bool,
    /// The groups whose offsets here are exactly their last offsets in the source.
    pub groups: Vec<String>,
    pub warnings: Vec<String>,
    /// The reason why records or topics of the source are missing, although the promotion was not
    /// forced.
    #[serde(skip)]
    pub loss: Option<String>,
}

/// Promotes without a look at the source.
pub fn fail_over<'a>(
    admin: &'a Admin,
    mirrors: &'a [MirrorStatus],
) -> LocalBoxFuture<'a, Result<Promoted, Failure>> {
    Box::pin(async move {
        let mut promoted = Promoted { forced: true, ..make_writable(admin, mirrors).await? };
        match thalweg_operations::migration::findings(admin).await {
            Ok(mut findings) => {
                findings.retain(|finding| !promoted.warnings.contains(&finding.message));
                promoted.warnings.extend(findings.into_iter().map(|it| it.message));
            }
            Err(failure) => promoted.warnings.push(failure.into_text()),
        }
        Ok(promoted)
    })
}

/// Copies until nothing would be lost, and then promotes. Without mirrors, only accounts for the
/// source.
pub fn promote<'a>(
    admin: &'a Admin,
    source: &'a Source,
    mirrors: &'a [MirrorStatus],
    options: &'a PromoteOptions,
    notes: &'a Notes,
) -> LocalBoxFuture<'a, Result<Promoted, Failure>> {
    Box::pin(async move {
        let topics: Vec<_> = mirrors.iter().map(|it| it.topic.clone()).collect();
        let ready = await_readiness(admin, source, &topics, options, notes).await?;
        let mut promoted = make_writable(admin, mirrors).await?;
        look_again(source, &ready, &mut promoted).await;
        promoted.groups = ready.groups;
        promoted.warnings.retain(|warning| !ready.warnings.contains(warning));
        promoted.warnings.extend(ready.warnings);
        promoted.loss = promoted.loss.or(ready.loss);
        let stored = audit_again(admin, source, &topics, options, &mut promoted).await;
        promoted.warnings.extend(stored.err().map(|failure| {
            format!("`thalweg migrate status` may be outdated: {}", failure.into_text())
        }));
        Ok(promoted)
    })
}

/// Finds the wanted topics that were left behind, and stores the findings. Otherwise `status` would
/// show those from before the promotion, if no copier runs.
async fn audit_again(
    admin: &Admin,
    source: &Source,
    topics: &[String],
    options: &PromoteOptions,
    promoted: &mut Promoted,
) -> Result<(), Failure> {
    let mut inventory = Inventory::take(admin, source).await?;
    let audit = run_audit(admin, source, &inventory, &options.scope).await.complete()?;
    let is_left = |finding: &&Finding| {
        finding.subject == Subject::Topic
            && finding.is_difference
            && options.wanted.has(&finding.name)
    };
    let left = audit.findings.iter().find(is_left).map(|finding| finding.message.clone());
    let left = left.or_else(|| late_mirror(&inventory, &options.wanted, topics));
    promoted.loss = promoted.loss.take().or(left);
    audit.store(admin, source.cluster_id(), &mut inventory.state).await
}

/// Finds the records that the source has got during the promotion, and those that only the mirror
/// has deleted.
async fn look_again(source: &Source, ready: &Ready, promoted: &mut Promoted) {
    let ends = ready.ends_now(source).await;
    let starts = source.offsets(&ready.partitions, Boundary::Start).await;
    let mut grown: BTreeMap<_, Vec<_>> = BTreeMap::new();
    let mut doubt = None;
    let partitions =
        ready.partitions.iter().zip(&ready.readiness).zip(ends.into_iter().zip(starts));
    for (((topic, partition), before), (end, source_start)) in partitions {
        match end {
            Ok(end) if end > before.source_end => grown.entry(topic).or_default().push(format!(
                "partition {partition} from offset {} to {}",
                before.source_end,
                end.plus(-1)
            )),
            Ok(_) => {}
            Err(cause) => {
                doubt = Some(format!("topic {topic} may have grown in the source: {cause}"));
            }
        }
        let starts = before.progress.mirror.zip(source_start.ok());
        let missing =
            starts.and_then(|(mirror, theirs)| missing_beginning(mirror.log_start, theirs));
        let missing =
            missing.map(|missing| format!("topic {topic}, partition {partition}: {missing}"));
        promoted.warnings.extend(missing);
    }
    promoted.warnings.extend(doubt);
    let losses: Vec<_> =
        grown.into_iter().map(|(topic, ranges)| has_grown(topic, ranges)).collect();
    promoted.loss = (!losses.is_empty()).then(|| losses.join("\n"));
}

async fn make_writable(admin: &Admin, mirrors: &[MirrorStatus]) -> Result<Promoted, Failure> {
    let mut promoted = Promoted::default();
    if mirrors.is_empty() {
        return Ok(promoted);
    }
    promoted.warnings.push(SEAL_WARNING.to_owned());
    for mirror in mirrors.iter().filter(|mirror| mirror.skipped_records > 0) {
        let sentence = Skipped::sentence(mirror.skipped_records);
        promoted.warnings.push(format!("topic {}: {sentence}", mirror.topic));
    }
    // The schemas come last, because the producers of other topics may still register schemas in
    // the source.
    let (schemas, others): (Vec<_>, Vec<_>) =
        mirrors.iter().partition(|it| it.topic == SCHEMAS_TOPIC);
    for mirrors in [others, schemas].into_iter().filter(|it| !it.is_empty()) {
        let names: Vec<_> = mirrors.iter().map(|it| it.topic.clone()).collect();
        let results = admin.promote_topics(&names).await;
        results.and_then(|all| all.into_iter().collect::<Result<(), _>>()).map_err(|error| {
            let hint = "hint: some topics may be promoted; the same command finishes the others";
            Failure::from(error).map_text(|text| format!("{text}\n  {hint}"))
        })?;
        promoted.promoted.extend(names);
    }
    promoted.warnings.extend(store_ends(admin, mirrors).await.err().map(|failure| {
        format!("the promotion is not recorded until a copier runs: {}", failure.into_text())
    }));
    if mirrors.iter().any(|mirror| mirror.topic == SCHEMAS_TOPIC) {
        promoted.warnings.push(REGISTRY_WARNING.to_owned());
        promoted.warnings.extend(fault_warnings(admin).await);
    }
    for mirror in mirrors {
        if let Err(failure) = forget_reports(admin, &mirror.topic, mirror.partitions).await {
            promoted
                .warnings
                .push(format!("the copier's reports are not deleted: {}", failure.into_text()));
            break;
        }
    }
    _ = timeout(QUEUE_SEARCH_MAX, Box::pin(warn_of_letter_mirrors(admin, &mut promoted))).await;
    Ok(promoted)
}

/// Names the visible queues of the promoted topics that cannot write their dead letters yet.
async fn warn_of_letter_mirrors(admin: &Admin, promoted: &mut Promoted) {
    let Ok((_, queues)) = admin.list_groups_and_queues(&[]).await else { return };
    for queue in queues {
        if let Ok(Some(topic)) = find_letter_topic(admin, &queue).await
            && !promoted.promoted.contains(&topic)
            && let Ok(described) = admin.describe_topic_metadata(&topic).await
            && mirror_source(&described).is_some()
            && let Ok(group) = admin.describe_group(&queue).await
            && group.offsets.iter().any(|read| promoted.promoted.contains(&read.name))
        {
            promoted.warnings.push(format!(
                "topic {topic} is still a read-only mirror, so the dead jobs of queue {queue} stay \
                 unfinished; promote it, too"
            ));
        }
    }
}

async fn store_ends(admin: &Admin, mirrors: &[MirrorStatus]) -> Result<(), Failure> {
    let mut changes = Vec::new();
    for mirror in mirrors {
        let origin = Origin::parse(&mirror.source);
        let topic = admin.describe_topic_metadata(&mirror.topic).await?;
        let Role::Promoted(end_epoch) = Role::of(&topic) else {
            return Err(Failure::failed(format!(
                "a broker still takes {} for a mirror",
                topic.name
            )));
        };
        let entry = PromotedTopic::of(admin, &topic, end_epoch, origin.topic).await?;
        changes.push(Change::set(&origin.cluster, &topic.name, &entry));
    }
    MigrationState::read(admin).await?.store(admin, changes).await
}
