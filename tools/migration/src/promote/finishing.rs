//! The promotion itself: makes mirrors writable, and stores the offsets at which their copied
//! records end.
//!
//! `promote` first waits until the mirrors are complete, and afterwards checks that the source has
//! got nothing new meanwhile. `fail_over` does neither, so it works without the source.

use std::collections::{BTreeSet, HashSet};
use std::time::Duration;

use futures_util::future::LocalBoxFuture;
use schemars::JsonSchema;
use serde::Serialize;
use thalweg_client::Admin;
use thalweg_operations::migration::{
    self, MigrationState, MirrorStatus, StateEntryChange, mirror_source,
};
use thalweg_operations::queues::find_letter_topic;
use thalweg_operations::schemas::fault_warnings;
use thalweg_operations::{Failure, values};
use thalweg_protocol::native::SCHEMAS_TOPIC;
use thalweg_verdicts::table::promote::FAILOVER;
use thalweg_verdicts::{Ruling, Verdict};
use tokio::time::timeout;

use super::seals::find_seals;
use super::verdict::{
    Aftermath, Audited, LastLook, after_promotion, consequences, failover, last_audit,
    stored_findings,
};
use super::waiting::{PromoteOptions, WaitOutcome, await_readiness, require_accepted};
use crate::audit::run_audit;
use crate::inventory::{Inventory, MirrorOrigin, TargetTopicRole};
use crate::notes::Notes;
use crate::promotions::PromotedTopic;
use crate::rounds::forget_reports;
use crate::source::{Boundary, Source};

/// A coordinator that is down must not hold up the result of a promotion for long.
const QUEUE_SEARCH_MAX: Duration = Duration::from_secs(15);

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
    /// The codes of the refusals and warnings; absent if there are none.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub codes: BTreeSet<&'static str>,
}

impl Promoted {
    fn new(promoted: Vec<String>, ruling: Ruling) -> Self {
        let Ruling { refusals, mut warnings, codes } = ruling;
        // Findings with different details may have the same message.
        let mut printed = HashSet::new();
        warnings.retain(|warning| printed.insert(warning.clone()));
        let loss = (!refusals.is_empty()).then(|| refusals.join("\n"));
        Self { promoted, warnings, loss, codes, ..Self::default() }
    }
}

/// The warnings that are known before a promotion. Fails if a failover has a risk that `given`
/// does not accept.
pub fn promotion_risks<'a>(
    admin: &'a Admin,
    mirrors: &'a [MirrorStatus],
    given: &'a [&'a str],
) -> LocalBoxFuture<'a, Result<Vec<String>, Failure>> {
    Box::pin(async move {
        let is_failover = FAILOVER.is_accepted(given);
        let mut verdict = if is_failover { failover(mirrors) } else { Verdict::default() };
        require_accepted(&verdict, given)?;
        verdict.extend(find_seals(admin, mirrors).await);
        Ok(verdict.report().warnings)
    })
}

/// Promotes without a look at the source.
pub fn fail_over<'a>(
    admin: &'a Admin,
    mirrors: &'a [MirrorStatus],
    given: &'a [&'a str],
) -> LocalBoxFuture<'a, Result<Promoted, Failure>> {
    Box::pin(async move {
        let mut verdict = failover(mirrors);
        require_accepted(&verdict, given)?;
        let topics = make_writable(admin, mirrors, &mut verdict).await?;
        let stored = migration::findings(admin).await.map_err(Failure::into_text);
        let messages = stored.map(|all| all.into_iter().map(|finding| finding.message).collect());
        let repeated = stored_findings(messages, &verdict);
        verdict.extend(repeated);
        Ok(Promoted { forced: true, ..Promoted::new(topics, verdict.report()) })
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
        let mut verdict = Verdict::default();
        let promoted = make_writable(admin, mirrors, &mut verdict).await?;
        verdict.extend(look_again(source, &ready).await);
        verdict.extend(ready.accepted);
        verdict.extend(ready.unproven);
        verdict.extend(ready.records_left);
        let audited = audit_again(admin, source, &topics, options, &mut verdict).await;
        verdict.extend(last_audit(audited.map_err(Failure::into_text)));
        let ruling = verdict.rule(&options.given);
        Ok(Promoted { groups: ready.groups, ..Promoted::new(promoted, ruling) })
    })
}

/// Finds the wanted topics that were left behind, and stores the findings. Otherwise `status` would
/// show those from before the promotion, if no copier runs.
async fn audit_again(
    admin: &Admin,
    source: &Source,
    topics: &[String],
    options: &PromoteOptions,
    verdict: &mut Verdict,
) -> Result<(), Failure> {
    let mut inventory = Inventory::take(admin, source).await?;
    let audit = run_audit(admin, source, &inventory, &options.scope).await.complete()?;
    let wanted = &options.wanted;
    let audited = Audited { wanted, topics, inventory: &inventory, audit: &audit.verdict };
    verdict.extend(audited.topics_left());
    audit.store(admin, source.cluster_id(), &mut inventory.state).await
}

async fn look_again(source: &Source, ready: &WaitOutcome) -> Verdict {
    let ends = ready.ends_now(source).await;
    let starts = source.offsets(&ready.partitions, Boundary::Start).await;
    let before = ready.partitions.iter().zip(&ready.readiness);
    let now = ends.into_iter().zip(starts);
    let looks = before.zip(now).map(|((partition, before), (source_end, start))| LastLook {
        partition,
        before,
        source_end,
        source_start: start.ok(),
    });
    after_promotion(looks.collect())
}

/// Returns the topics in the order of their promotion, and adds the consequences to the verdict.
async fn make_writable(
    admin: &Admin,
    mirrors: &[MirrorStatus],
    verdict: &mut Verdict,
) -> Result<Vec<String>, Failure> {
    let mut promoted = Vec::new();
    if mirrors.is_empty() {
        return Ok(promoted);
    }
    // Ask again, because the last copied records may be the first with a producer id.
    verdict.extend(find_seals(admin, mirrors).await);
    // The schemas come last, because the producers of other topics may still register schemas in
    // the source.
    let (schemas, others): (Vec<_>, Vec<_>) =
        mirrors.iter().partition(|it| it.topic == SCHEMAS_TOPIC);
    for mirrors in [others, schemas].into_iter().filter(|it| !it.is_empty()) {
        let names: Vec<_> = mirrors.iter().map(|it| it.topic.clone()).collect();
        let results = admin.promote_topics(&names).await;
        results.and_then(|all| all.into_iter().collect::<Result<(), _>>()).map_err(|error| {
            let hint = "some topics may be promoted; the same command finishes the others";
            Failure::from(error).with_hint(hint)
        })?;
        promoted.extend(names);
    }
    let unrecorded = store_ends(admin, mirrors).await.err().map(Failure::into_text);
    let mut aftermath = Aftermath { unrecorded, ..Aftermath::default() };
    if mirrors.iter().any(|mirror| mirror.topic == SCHEMAS_TOPIC) {
        aftermath.registry_faults = fault_warnings(admin).await;
    }
    for mirror in mirrors {
        if let Err(failure) = forget_reports(admin, &mirror.topic, mirror.partitions).await {
            aftermath.reports_kept = Some(failure.into_text());
            break;
        }
    }
    let search = find_letter_mirrors(admin, &promoted, &mut aftermath.letter_mirrors);
    aftermath.letters_unchecked = match timeout(QUEUE_SEARCH_MAX, Box::pin(search)).await {
        Ok(searched) => searched.err().map(Failure::into_text),
        Err(_) => Some(format!("the search has ended after {}", values::span(QUEUE_SEARCH_MAX))),
    };
    verdict.extend(consequences(mirrors, aftermath));
    Ok(promoted)
}

/// Finds the visible queues of the promoted topics that cannot write their dead letters yet.
async fn find_letter_mirrors(
    admin: &Admin,
    promoted: &[String],
    found: &mut Vec<(String, String)>,
) -> Result<(), Failure> {
    for queue in admin.list_groups(&[]).await?.queues() {
        if let Ok(Some(topic)) = find_letter_topic(admin, &queue).await
            && !promoted.contains(&topic)
            && let Ok(described) = admin.describe_topic_metadata(&topic).await
            && mirror_source(&described).is_some()
            && let Ok(details) = admin.describe_group(&queue).await
            && details.group.offsets.iter().any(|read| promoted.contains(&read.name))
        {
            found.push((queue, topic));
        }
    }
    Ok(())
}

async fn store_ends(admin: &Admin, mirrors: &[MirrorStatus]) -> Result<(), Failure> {
    let mut changes = Vec::new();
    for mirror in mirrors {
        let origin = MirrorOrigin::parse(&mirror.source);
        let topic = admin.describe_topic_metadata(&mirror.topic).await?;
        let TargetTopicRole::Promoted(end_epoch) = TargetTopicRole::of(&topic) else {
            return Err(Failure::failed(format!(
                "a broker still takes {} for a mirror",
                topic.name
            )));
        };
        let entry = PromotedTopic::of(admin, &topic, end_epoch, origin.topic).await?;
        changes.push(StateEntryChange::set(&origin.cluster, &topic.name, &entry));
    }
    MigrationState::read(admin).await?.store(admin, changes).await
}
