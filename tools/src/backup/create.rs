//! `thalweg backup create`: makes a backup of a running cluster, or brings a backup up to date.
//!
//! A [`Run`] reads groups and settings (the *inventory*), copies the partitions, and replaces the
//! manifest last. At each stage, it collects facts and obeys their [`verdict`].

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Mutex;

use clap::Args;
use clap_complete::ArgValueCandidates;
use thalweg_client::{Admin, AdminError, CallError, TimestampMs, TopicId, TopicName};
use thalweg_command::console::Console;
use thalweg_command::runtime::{Runtime, runtime};
use thalweg_operations::clock::wall_clock;
use thalweg_operations::failure::Failure;
use thalweg_operations::topics::count_hidden;
use thalweg_operations::values::size;
use thalweg_problems::ProblemKind;
use thalweg_protocol::ErrorCode;
use thalweg_protocol::native::SCHEMAS_TOPIC;
use thalweg_safeguards::MutexExt;
use thalweg_units::timestamp;
use thalweg_verdicts::Verdict;
use thalweg_verdicts::table::backup::{PRUNE, SKIP_DAMAGED};

use super::copy::{PartitionToCopy, Run};
use super::copy_times::CopyTimes;
use super::decided::await_markers;
use super::deleted_topics::{carry_over, is_deleted};
use super::earlier::Keeping;
use super::folder::BackupFolder;
use super::inventory::{Inventory, export_access};
use super::journal::Journal;
use super::location::Location;
use super::losses;
use super::manifest::{BackedUpPartition, BackedUpTopic, EarlierState, Manifest, PartitionRef};
use super::progress::BackupProgress;
use super::summary::{BackupSummary, first_names};
use super::verdict::{self, ClusterFacts, InventoryFacts};
use crate::complete;
use crate::connect::Connect;

/// Options of `thalweg backup create`.
#[derive(Debug, Args)]
#[command(
    after_help = "The folder or prefix must be empty, missing, or an earlier backup of this cluster.\n\
    A later run copies only new records, except those of compacted topics. Records \
    that the cluster has deleted, such as by retention, leave the backup, too. \
    If a command has deleted them, the state before that run stays for up to seven days: see `thalweg backup list`.\n\
    A deleted topic stays in the backup until --prune; each run updates the other topics, and then ends with 1.\n\
    Any other run that fails or is interrupted leaves the former backup as it was, and the next run continues its work."
)]
#[expect(clippy::struct_excessive_bools, reason = "independent options")]
pub(crate) struct CreateArgs {
    /// Back up only this topic and the cluster's schemas; repeat the option for several (default:
    /// all topics)
    #[arg(long = "topic", value_name = "NAME", add = ArgValueCandidates::new(complete::topics))]
    topics: Vec<TopicName>,
    /// Leave out users, ACLs and quotas, which only `admin` and the super users may copy
    #[arg(long)]
    without_users: bool,
    /// Leave out the records of tiered topics that are only in their store; a restore then needs
    /// that store
    #[arg(long)]
    without_remote: bool,
    /// Let the backup lose topics, groups, settings and users that this run does not copy, and
    /// records that the cluster has lost or cannot read
    #[arg(long)]
    prune: bool,
    /// Go on after records that are damaged in the cluster, and mark them as lost
    #[arg(long)]
    skip_damaged: bool,
    #[command(flatten)]
    keeping: Keeping,
    #[command(flatten)]
    location: Location,
    #[command(flatten)]
    connect: Connect,
}

impl CreateArgs {
    pub(super) fn run(self, console: &mut Console) -> Result<(), Failure> {
        let runtime = runtime()?;
        let admin = runtime.block_on(async { self.connect.client() })?.admin();
        let cluster = runtime.block_on(admin.cluster_id())?;
        let (folder, former) = self.open()?;
        let former = former.as_ref();
        let metadata_check = runtime.block_on(has_lost_metadata(&admin));
        let facts = ClusterFacts {
            folder: folder.to_string(),
            former,
            cluster,
            can_check_metadata: !metadata_check.as_ref().is_err_and(is_check_unavailable),
            has_lost_metadata: metadata_check.map_err(|error| error.to_string()),
        };
        let mut codes = self.enforce(&facts.verdict(), console)?;
        let started_at = wall_clock().get();
        let access =
            if self.without_users { None } else { runtime.block_on(export_access(&admin))? };
        let (mut inventory, facts) =
            self.take_inventory(&runtime, &admin, former, access.is_some())?;
        codes.extend(self.enforce(&facts.verdict(), console)?);

        let sources = sources(&inventory, former, self.without_remote);
        let log_starts = sources
            .iter()
            .map(|source| (source.topic_partition(), source.described.log_start.get()))
            .collect();
        let journal = Journal::open(&folder, cluster, former, &log_starts)?;
        let number = journal.run;
        let progress = start_progress(&sources, &folder, console);
        let run = Run {
            number,
            admin,
            runtime: &runtime,
            folder: &folder,
            journal: &journal,
            progress: &progress,
            given_options: &self.given_options(),
        };
        let topics = self.copy_all(&run, &mut inventory, former);
        let topics = topics.map_err(|cause| unfinished(cause, journal.abandon()))?;
        let mut manifest = Manifest {
            cluster,
            run: number,
            started_at,
            topics,
            groups: inventory.groups,
            access: access
                .as_ref()
                .map(|access| folder.write_access(number, access))
                .transpose()?,
            settings: inventory.settings.unwrap_or_default(),
            earlier: Vec::new(),
            copy_times: CopyTimes::default(),
        };
        run.enforce(&verdict::of_manifest(&manifest, inventory.may_read_schemas))?;
        let outcome = former.map_or(Ok(()), |former| {
            keep_or_prune(&run, former, &inventory.deleted_topics, &mut manifest)
        });
        let mut summary = BackupSummary::of(&manifest, access.as_ref());
        summary.codes = &codes | &progress.codes();
        summary.codes.extend(outcome.as_ref().err().map(Failure::codes).unwrap_or_default());
        self.commit(&run, former, &mut manifest, &mut summary, console)?;
        summary.copied_bytes = Some(progress.bytes());
        summary.print(&format!("copied {} to {folder}", size(progress.bytes())), console)?;
        outcome
    }

    /// The backup, and its manifest without the expired states.
    fn open(&self) -> Result<(BackupFolder, Option<Manifest>), Failure> {
        let given_timeout = self.connect.timeout_source.is_given.then_some(self.connect.timeout);
        let (folder, mut former) = self.location.open_to_write(given_timeout)?;
        if let Some(former) = &mut former {
            self.keeping.expire(&mut former.earlier, wall_clock().get());
        }
        Ok((folder, former))
    }

    fn given_options(&self) -> Vec<&'static str> {
        let options = [self.prune.then_some(PRUNE), self.skip_damaged.then_some(SKIP_DAMAGED)];
        options.into_iter().flatten().collect()
    }

    /// Like [`Run::enforce`], before the run has written anything.
    fn enforce(
        &self,
        verdict: &Verdict,
        console: &Console,
    ) -> Result<BTreeSet<&'static str>, Failure> {
        let enforced = verdict::enforce(verdict, &self.given_options(), |line| console.note(line));
        enforced.map_err(|refusal| {
            refusal.map_text(|reasons| format!("nothing was changed, because {reasons}"))
        })
    }

    fn take_inventory<'a>(
        &self,
        runtime: &Runtime,
        admin: &Admin,
        former: Option<&'a Manifest>,
        has_access: bool,
    ) -> Result<(Inventory, InventoryFacts<'a>), Failure> {
        let await_commits = || runtime.block_on(await_markers(admin, self.connect.timeout));
        // Until its marker is written, a commit is missing from the offsets of its group.
        let mut unfinished_commits = await_commits()?;
        let former_topics = former.map(|former| former.topics.as_slice()).unwrap_or_default();
        let mut inventory =
            runtime.block_on(Inventory::take(admin, &self.topics, former_topics))?;
        runtime.block_on(inventory.add_schemas(admin))?;
        runtime.block_on(inventory.find_deleted(admin, former_topics))?;
        // After the groups were read: a transaction whose offsets are in the backup is decided by
        // now.
        unfinished_commits.extend(await_commits()?);

        let former_groups = former.map(|former| former.groups.as_slice()).unwrap_or_default();
        // A user who may copy the users sees everything, and a named topic is never left out.
        let may_miss_topics = self.without_users && self.topics.is_empty();
        let hidden_topics =
            if may_miss_topics { runtime.block_on(count_hidden(admin)) } else { Ok(0) };
        let topics = inventory.topics.iter();
        let facts = InventoryFacts {
            former,
            partition_counts: topics
                .map(|(topic, described)| (topic.id, described.partitions.len()))
                .collect(),
            deleted_topics: inventory.deleted_topics.clone(),
            is_without_remote: self.without_remote,
            has_access,
            has_settings: inventory.settings.is_some(),
            hidden_groups: runtime.block_on(inventory.hidden_groups(admin, former_groups))?,
            hidden_topics: hidden_topics.map_err(|error| error.to_string()),
            unfinished_commits: unfinished_commits.into_iter().collect(),
            inexact_queues: inventory.inexact_queues.clone(),
            missing_dead_letter_topics: inventory.missing_dead_letter_topics(),
        };
        Ok((inventory, facts))
    }

    /// Makes `manifest` the current state. Tells `summary` whether `former` stays as an earlier
    /// state, and what the backup has dropped.
    fn commit(
        &self,
        run: &Run<'_>,
        former: Option<&Manifest>,
        manifest: &mut Manifest,
        summary: &mut BackupSummary,
        console: &Console,
    ) -> Result<(), Failure> {
        let now = wall_clock().get();
        manifest.note_copy_times(former, now);
        let Some(former) = former else { return run.folder.commit(manifest) };
        if !self.keeping.is_off() {
            let losses = losses::find(run, former, manifest, now)?;
            manifest.earlier = self.keeping.states_after(former, losses, now);
        }
        run.folder.commit(manifest)?;
        note_newer_format(former, manifest, console);
        // Retention is the usual cause of dropped records, so they get no warning.
        let ruling = losses::verdict(former, manifest).rule(&[]);
        summary.codes.extend(ruling.codes);
        for message in ruling.warnings {
            console.note(&format!("note: {message}"));
        }
        let kept = manifest.earlier.last().filter(|state| state.backup.run == former.run);
        if let Some(kept) = kept {
            note_kept_state(kept, console);
            note_displaced_state(former, manifest, console);
        }
        summary.kept_state = kept.map(|kept| kept.backup.run);
        Ok(())
    }

    /// Copies `_schemas` after all other topics. Returns the topics that still exist.
    fn copy_all(
        &self,
        run: &Run<'_>,
        inventory: &mut Inventory,
        former: Option<&Manifest>,
    ) -> Result<Vec<BackedUpTopic>, Failure> {
        let deleted = Mutex::default();
        let copy = |inventory: &Inventory, of_schemas: bool| {
            let mut sources = sources(inventory, former, self.without_remote);
            sources.retain(|source| (source.topic.name.as_str() == SCHEMAS_TOPIC) == of_schemas);
            run.progress
                .each(&sources, |source| copy_unless_deleted(run, inventory, source, &deleted))
        };
        let mut partitions = copy(inventory, false)?;
        // The first schema may have been registered meanwhile.
        run.runtime.block_on(inventory.add_schemas(&run.admin))?;
        partitions.extend(copy(inventory, true)?);

        let mut partitions = partitions.into_iter();
        let mut topics = Vec::new();
        for (topic, described) in &inventory.topics {
            let copies: Vec<_> = partitions.by_ref().take(described.partitions.len()).collect();
            let complete: Option<Vec<_>> = copies.into_iter().collect();
            topics.extend(complete.map(|partitions| BackedUpTopic { partitions, ..topic.clone() }));
        }
        inventory.remove_deleted(std::mem::take(&mut deleted.locked()));
        Ok(topics)
    }
}

/// `None` if the topic is deleted during the run, which `deleted` then remembers.
fn copy_unless_deleted(
    run: &Run<'_>,
    inventory: &Inventory,
    source: &PartitionToCopy<'_>,
    deleted: &Mutex<BTreeSet<TopicId>>,
) -> Result<Option<BackedUpPartition>, Failure> {
    if deleted.locked().contains(&source.topic.id) {
        return Ok(None);
    }
    let copied = run.copy(source).and_then(|partition| {
        if let Some(log) = inventory.queue_logs.get(&source.topic_partition()) {
            log.check(run, source, &partition)?;
        }
        Ok(partition)
    });
    // A run that another partition has ended must not wait for one more request.
    let is_explained = || {
        run.progress.check().is_ok()
            && matches!(run.runtime.block_on(is_deleted(&run.admin, source.topic)), Ok(true))
    };
    if copied.is_err() && is_explained() {
        deleted.locked().insert(source.topic.id);
        return Ok(None);
    }
    copied.map(Some)
}

/// Gives up the `deleted` topics of the former run, or else carries them over into `manifest`. The
/// run then completes, and ends with the returned failure.
fn keep_or_prune(
    run: &Run<'_>,
    former: &Manifest,
    deleted: &BTreeSet<TopicId>,
    manifest: &mut Manifest,
) -> Result<(), Failure> {
    // A restore from the trash may have brought `_schemas` back during the run.
    let is_copied =
        |topic: &BackedUpTopic| manifest.topics.iter().any(|copied| copied.id == topic.id);
    let deleted = former.topics.iter().filter(|it| deleted.contains(&it.id) && !is_copied(it));
    let deleted: Vec<_> = deleted.collect();
    let outcome = run.enforce(&verdict::of_deleted_topics(&deleted));
    if outcome.is_err() {
        for (name, kept_name) in carry_over(former, &deleted, manifest) {
            run.progress.note(&format!(
                "note: a newer topic has the name {name}, so the backup keeps the deleted topic as {kept_name}"
            ));
        }
    }
    outcome
}

fn start_progress(
    sources: &[PartitionToCopy<'_>],
    folder: &BackupFolder,
    console: &Console,
) -> BackupProgress {
    let mut progress =
        BackupProgress::new(sources.iter().map(PartitionToCopy::estimate).sum(), console);
    if sources.iter().any(PartitionToCopy::reads_store) && !folder.medium().buffers_files() {
        progress.add_threads_for_remote_reads();
    }
    progress
}

async fn has_lost_metadata(admin: &Admin) -> Result<bool, AdminError> {
    let found = admin.survey().await?.problems(None).await?;
    Ok(found.problems.iter().any(|problem| problem.code == ProblemKind::MetadataLost.code()))
}

/// Whether the user lacks the right to check the cluster, or the release lacks the check.
fn is_check_unavailable(error: &AdminError) -> bool {
    error.code() == Some(ErrorCode::NotAuthorized)
        || matches!(error, AdminError::Unreachable { last: CallError::Unsupported { .. }, .. })
}

fn note_newer_format(former: &Manifest, manifest: &Manifest, console: &Console) {
    let before = former.format();
    let format = manifest.format();
    if before < format {
        console.note(&format!(
            "note: the backup now has format {format} instead of {before}, so an earlier release may refuse to restore it"
        ));
    }
}

fn note_kept_state(kept: &EarlierState, console: &Console) {
    console.note(&format!(
        "note: until {}, `thalweg backup restore --state {state}` restores the state before this run, which still has: {}",
        timestamp::print(TimestampMs::new(kept.expires_at)),
        first_names(&kept.losses),
        state = kept.backup.run
    ));
}

/// For a run that has kept a state.
fn note_displaced_state(former: &Manifest, manifest: &Manifest, console: &Console) {
    let states = former.earlier.len();
    if let Some(oldest) = former.earlier.first().filter(|_| manifest.earlier.len() <= states) {
        console.note(&format!(
            "note: a backup has at most {states} earlier states, so state {} is gone",
            oldest.backup.run
        ));
    }
}

/// Adds to the cause of a failed run that its files of `kept_bytes` remain.
fn unfinished(cause: Failure, kept_bytes: u64) -> Failure {
    if kept_bytes == 0 {
        return cause;
    }
    let kept = size(kept_bytes);
    cause.with_postscript(format!(
        "  the next run continues after the {kept} that are copied already"
    ))
}

/// All partitions to copy, in the order of the inventory.
fn sources<'a>(
    inventory: &'a Inventory,
    former: Option<&'a Manifest>,
    without_remote: bool,
) -> Vec<PartitionToCopy<'a>> {
    let former = former.into_iter().flat_map(Manifest::partitions);
    let former: BTreeMap<_, &BackedUpPartition> = former
        .map(|PartitionRef { topic_partition, partition, .. }| {
            ((topic_partition.topic, topic_partition.partition), partition)
        })
        .collect();
    let mut sources = Vec::new();
    for (topic, described) in &inventory.topics {
        let is_without_remote = without_remote && topic.is_tiered();
        sources.extend(described.partitions.iter().map(|described| {
            let at = (topic.id, described.partition);
            let local_bytes = u64::try_from(described.log_bytes).unwrap_or(0);
            let whole_bytes = inventory.tiered_bytes.get(&at).filter(|_| !is_without_remote);
            let bytes = whole_bytes.map_or(local_bytes, |whole| local_bytes.max(*whole));
            PartitionToCopy {
                topic,
                described,
                bytes,
                is_without_remote,
                former: former.get(&at).copied(),
            }
        }));
    }
    sources
}
