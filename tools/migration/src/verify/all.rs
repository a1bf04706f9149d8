//! `thalweg migrate verify`: compares the topics, records, keys, groups and ACLs of the source
//! cluster (`theirs`) with their copies in the target (`ours`), and names the first difference.
//!
//! It begins with the [audit](crate::audit), and with the promoted topics. It ends there if a
//! finding is a difference. It waits up to two minutes for the successor of a lost broker. In
//! compacted topics, it reads both logs once more for each 750,000 keys, or up to twice as often.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU64, Ordering};

use futures_util::future::{LocalBoxFuture, try_join_all};
use thalweg_client::{Admin, Offset, TopicId};
use thalweg_operations::Failure;
use thalweg_verdicts::{Finding, Verdict};

use super::groups::GroupComparison;
use super::records::{compare_partition, find_divergence};
use super::result::{Verified, VerifiedPart};
use super::schemas::compare_schemas;
use super::topics::{
    CopiedEnd, Copies, judge_mirror, judge_omissions, promoted_topic, source_topic,
};
use crate::audit::{listed_findings, run_audit};
use crate::compare::{ComparedPartition, Logs, Side};
use crate::findings::is_difference;
use crate::inventory::{Inventory, InventoryAction, of_source};
use crate::options::Scope;
use crate::retry::{RetryDeadline, with_retries};
use crate::settings::{TranslatedSettings, setting, tombstone_retention};
use crate::source::{Boundary, Source};

/// The partitions that are compared at a time.
const READERS: usize = 3;

#[derive(Debug, Default)]
pub struct VerifyProgress {
    pub partitions: AtomicU64,
    pub partitions_done: AtomicU64,
    pub read_bytes: AtomicU64,
}

/// The reason for which a verification ends early.
enum End {
    Different(Finding),
    Failed(Failure),
}

impl<E: Into<Failure>> From<E> for End {
    fn from(error: E) -> Self {
        Self::Failed(error.into())
    }
}

/// Repeats a comparison while a broker is unavailable.
async fn compare_with_retries<T>(
    mut compare: impl AsyncFnMut() -> Result<T, End>,
) -> Result<T, End> {
    let mut retries = RetryDeadline::default();
    loop {
        match compare().await {
            Err(End::Failed(failure)) => retries.outlast(failure).await.map_err(End::Failed)?,
            result => return result,
        }
    }
}

/// A partition whose records are to be compared.
#[derive(Clone)]
struct Comparison {
    place: ComparedPartition,
    is_compacted: bool,
}

struct Verification<'a> {
    admin: &'a Admin,
    source: &'a Source,
    scope: &'a Scope,
    progress: &'a VerifyProgress,
    result: VerifiedPart,
    comparisons: Vec<Comparison>,
    mirrors: BTreeMap<String, TopicId>,
}

/// `accepted` has the codes that do not keep the clusters from counting as equal.
pub fn verify<'a>(
    admin: &'a Admin,
    source: &'a Source,
    scope: &'a Scope,
    accepted: &'a [&'a str],
    progress: &'a VerifyProgress,
) -> LocalBoxFuture<'a, Result<Verified, Failure>> {
    Box::pin(async move {
        let mut verification = Verification {
            admin,
            source,
            scope,
            progress,
            result: VerifiedPart::default(),
            comparisons: Vec::new(),
            mirrors: BTreeMap::new(),
        };
        match verification.run().await {
            Ok(()) => {}
            Err(End::Different(difference)) => verification.result.verdict.add(difference),
            Err(End::Failed(failure)) => return Err(failure),
        }
        Ok(verification.result.conclude(accepted))
    })
}

impl Verification<'_> {
    /// Ends as soon as a step has found a difference.
    async fn run(&mut self) -> Result<(), End> {
        let Self { admin, source, scope, .. } = *self;
        let inventory = with_retries(async || Inventory::take(admin, source).await).await?;
        let audit =
            with_retries(async || run_audit(admin, source, &inventory, scope).await.complete())
                .await?;
        self.result.equal.acls = audit.equal_acls;
        self.result.verdict = audit.verdict.clone();
        let mut logs = Logs::new(admin, source, &self.progress.read_bytes);
        self.result.verdict.extend(Box::pin(compare_schemas(&mut logs, &inventory)).await);
        let mut divergences = Verdict::default();
        let searched = self.find_divergences(&inventory, &mut divergences).await;
        let mut listed = audit.verdict;
        listed.extend(divergences.findings().iter().filter(|it| is_difference(it)).cloned());
        self.result.equal.findings = listed_findings(&listed);
        self.result.verdict.extend(divergences);
        if self.has_difference() {
            return Ok(());
        }
        searched?;
        for (name, action) in inventory.actions(scope) {
            if matches!(action, InventoryAction::Follow(_)) {
                compare_with_retries(async || self.topic(&inventory, &name).await).await?;
            } else if inventory.has_promoted_topic(&name) {
                self.result.verdict.add(promoted_topic(&name));
            }
        }
        self.progress.partitions.store(self.comparisons.len() as u64, Ordering::Relaxed);
        let next = AtomicU64::new(0);
        for part in try_join_all((0..READERS).map(|_| self.read(&next))).await? {
            self.result.add(part);
        }
        self.result.verdict.extend(judge_omissions(&inventory, scope));
        if !scope.skips_groups() {
            let groups = GroupComparison { mirrors: &self.mirrors, verdict: &self.result.verdict };
            let part = with_retries(async || groups.run(admin, source, scope).await).await?;
            self.result.add(part);
        }
        self.result.verdict.extend(audit.pending_setting);
        Ok(())
    }

    fn has_difference(&self) -> bool {
        self.result.verdict.findings().iter().any(is_difference)
    }

    /// Adds the findings about each promoted topic whose copied records the source may have
    /// replaced.
    async fn find_divergences(
        &self,
        inventory: &Inventory,
        verdict: &mut Verdict,
    ) -> Result<(), Failure> {
        for (name, _) in inventory.actions(self.scope) {
            if inventory.has_promoted_topic(&name) && !inventory.mirrors_target(&name) {
                verdict.extend(with_retries(async || self.promoted(inventory, &name).await).await?);
            }
        }
        Ok(())
    }

    async fn topic(&mut self, inventory: &Inventory, name: &str) -> Result<(), End> {
        let theirs = source_topic(inventory, name).map_err(End::Different)?;
        let ours = self.admin.describe_topic_metadata(name).await?;
        let settings = self.source.topic_settings(&[name.to_owned()]).await;
        let settings = settings.and_then(|mut all| all.pop().transpose());
        let settings = settings.map_err(|error| of_source(&error))?.unwrap_or_default();
        let brings_schemas = inventory.brings_schemas(self.scope);
        let settings =
            TranslatedSettings::of(name, &settings, &self.scope.settings(name), brings_schemas);
        self.result.verdict.extend(judge_mirror(theirs, &ours, &settings).map_err(End::Different)?);
        let is_compacted = tombstone_retention(|key| setting(&ours, key)).is_some();
        self.comparisons.extend(
            ComparedPartition::all(theirs, ours.id).map(|place| Comparison { place, is_compacted }),
        );
        self.mirrors.insert(name.to_owned(), ours.id);
        self.result.equal.topics += 1;
        Ok(())
    }

    /// Looks for records that only the source has, below the ends that the audit has compared.
    async fn promoted(&self, inventory: &Inventory, name: &str) -> Result<Verdict, Failure> {
        let mut verdict = Verdict::default();
        let both = inventory.sources.get(name).zip(inventory.promoted.get(name));
        let Some((theirs, promoted)) = both.filter(|_| !inventory.is_going_back(name)) else {
            return Ok(verdict);
        };
        let ours = self.admin.describe_topic_metadata(name).await?;
        let mut logs = Logs::new(self.admin, self.source, &self.progress.read_bytes);
        for (index, mut place) in ComparedPartition::all(theirs, ours.id).enumerate() {
            let offset = promoted.copied.in_source(theirs, index);
            let copies = match Box::pin(self.compare_copies(&mut logs, &mut place, offset)).await {
                Err(failure) if failure.kind().is_retriable() => return Err(failure),
                copies => copies.map_err(Failure::into_text),
            };
            let end = CopiedEnd {
                offset,
                is_passed_by_rescue: promoted.left_from(theirs, index) != offset,
                copies,
            };
            let Some(finding) = end.judge(&place) else { continue };
            let is_final = is_difference(&finding);
            verdict.add(finding);
            if is_final {
                break;
            }
        }
        Ok(verdict)
    }

    async fn compare_copies(
        &self,
        logs: &mut Logs<'_>,
        place: &mut ComparedPartition,
        copied_end: Offset,
    ) -> Result<Copies, Failure> {
        if let Some(offset) = find_divergence(logs, place, copied_end).await? {
            return Ok(Copies::Diverged(offset));
        }
        let end = copied_end.min(logs.end(Side::Source, place).await?);
        let stable = self
            .source
            .offset(&place.name, place.topic_partition.partition, Boundary::LastStable)
            .await;
        let is_open = stable.map_err(|error| of_source(&error))? < end;
        Ok(if is_open { Copies::OpenThere } else { Copies::Equal })
    }

    /// Compares one partition after the other, until none is left.
    async fn read(&self, next: &AtomicU64) -> Result<VerifiedPart, End> {
        let mut logs = Logs::new(self.admin, self.source, &self.progress.read_bytes);
        let mut part = VerifiedPart::default();
        let take =
            || self.comparisons.get(usize::try_from(next.fetch_add(1, Ordering::Relaxed)).ok()?);
        while let Some(Comparison { mut place, is_compacted }) = take().cloned() {
            let compare = async || compare_partition(&mut logs, &mut place, is_compacted).await;
            part.add(with_retries(compare).await?.map_err(End::Different)?);
            self.progress.partitions_done.fetch_add(1, Ordering::Relaxed);
        }
        Ok(part)
    }
}
