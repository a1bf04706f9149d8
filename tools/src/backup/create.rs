//! `thalweg backup create`: makes a backup of a running cluster, or brings a backup up to date.
//!
//! A [`Run`] reads groups and settings (the *inventory*), copies the partitions in [`Passes`], and
//! replaces the manifest last. At each stage, it collects facts and obeys their [`verdict`].

use std::collections::BTreeSet;

use clap::Args;
use clap_complete::ArgValueCandidates;
use thalweg_client::{Admin, AdminError, TimestampMs, TopicId, TopicName};
use thalweg_command::connect::Connect;
use thalweg_command::console::Console;
use thalweg_command::runtime::{Runtime, runtime};
use thalweg_operations::access::denied_groups;
use thalweg_operations::clock::{Started, wall_clock};
use thalweg_operations::failure::Failure;
use thalweg_operations::topics::count_hidden;
use thalweg_operations::values::size;
use thalweg_problems::ProblemKind;
use thalweg_protocol::ErrorCode;
use thalweg_units::timestamp;
use thalweg_verdicts::table::backup::{self, PRUNE, SKIP_DAMAGED};
use thalweg_verdicts::{Code, Verdict};

use super::commits::Coordinators;
use super::copy::{PartitionToCopy, Run};
use super::copy_times::CopyTimes;
use super::deleted_topics::carry_over;
use super::earlier::Keeping;
use super::folder::BackupFolder;
use super::inventory::{Inventory, export_access};
use super::journal::Journal;
use super::location::Location;
use super::losses;
use super::manifest::{BackedUpTopic, EarlierState, Manifest};
use super::passes::Passes;
use super::progress::BackupProgress;
use super::summary::{BackupSummary, first_names};
use super::verdict::{self, ClusterFacts, InventoryFacts};
use crate::accept::{Accept, HasCodes};
use crate::complete;

/// Options of `thalweg backup create`.
#[derive(Debug, Args)]
#[command(
    after_help = "The folder or prefix must be empty, missing, or an earlier backup of this cluster.\n\
    A later run copies only new records, except those of compacted topics and after an erasure. Records \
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
    accept: Accept<Self>,
    #[command(flatten)]
    keeping: Keeping,
    #[command(flatten)]
    location: Location,
    #[command(flatten)]
    connect: Connect,
}

impl HasCodes for CreateArgs {
    const CODES: &'static [&'static Code] = backup::ALL;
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

        let sources = inventory.sources(former, self.without_remote);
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
            drops_deleted: self.keeping.is_off(),
        };
        let topics = self.copy_all(&run, &mut inventory, former, access.is_some(), &codes);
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
        run.enforce(&verdict::of_manifest(&manifest, former))?;
        let outcome = former.map_or(Ok(()), |former| {
            keep_or_prune(&run, former, &inventory.deleted_topics, &mut manifest)
        });
        let mut summary = BackupSummary::of(&manifest, access.as_ref());
        summary.codes = &codes | &progress.codes();
        summary.codes.extend(outcome.as_ref().err().map_or_default(Failure::codes));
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
        options.into_iter().flatten().chain(self.accept.codes()).collect()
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
        let coordinators = Coordinators { admin, timeout: self.connect.timeout };
        let await_commits = || runtime.block_on(coordinators.await_markers());
        // Until its marker is written, a commit is missing from the offsets of its group.
        let mut unfinished_commits = await_commits()?;
        let former_topics = former.map_or_default(|former| former.topics.as_slice());
        let mut inventory =
            runtime.block_on(Inventory::take(admin, &self.topics, former_topics))?;
        runtime.block_on(inventory.add_schemas(admin))?;
        runtime.block_on(inventory.find_deleted(admin, former_topics))?;
        // After the groups were read: a transaction whose offsets are in the backup is decided by
        // now.
        unfinished_commits.extend(await_commits()?);

        let former_groups = former.map_or_default(|former| former.groups.as_slice());
        // A user who may copy the users sees everything, and a named topic is never left out.
        let may_miss_topics = self.without_users && self.topics.is_empty();
        let hidden_topics =
            if may_miss_topics { runtime.block_on(count_hidden(admin)) } else { Ok(0) };
        let denied_groups =
            if self.without_users { runtime.block_on(denied_groups(admin))? } else { Vec::new() };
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
            denied_groups,
            may_read_schemas: inventory.may_read_schemas,
            mirror_with_transactions: inventory.mirror_with_transactions().cloned(),
            unfinished_commits,
            inexact_queues: inventory.inexact_queues.clone(),
            missing_dead_letter_topics: inventory.missing_dead_letter_topics(),
        };
        Ok((inventory, facts))
    }

    /// Returns the topics that still exist. The `known` codes are reported already.
    fn copy_all(
        &self,
        run: &Run<'_>,
        inventory: &mut Inventory,
        former: Option<&Manifest>,
        has_access: bool,
        known: &BTreeSet<&str>,
    ) -> Result<Vec<BackedUpTopic>, Failure> {
        let passes = Passes {
            run,
            former,
            names: &self.topics,
            is_without_remote: self.without_remote,
            timeout: self.connect.timeout,
            started: Started::now(),
        };
        let enforce_new = |verdict: Verdict| {
            run.enforce(&verdict.into_iter().filter(|it| !known.contains(it.code.name)).collect())
        };
        let topics = passes.copy_all(inventory, || {
            let (inventory, facts) =
                self.take_inventory(run.runtime, &run.admin, former, has_access)?;
            enforce_new(facts.verdict())?;
            Ok(inventory)
        })?;
        // The first schema, or a mirror's first transaction, may have arrived during the run.
        enforce_new(verdict::of_schemas(inventory.may_read_schemas))?;
        enforce_new(verdict::of_mirror(inventory.mirror_with_transactions()))?;
        Ok(topics)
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
            note_displaced_states(former, manifest, console);
        }
        summary.kept_state = kept.map(|kept| kept.backup.run);
        Ok(())
    }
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
    let found = admin.overview().await?.problems(None).await?;
    Ok(found.problems.iter().any(|problem| problem.code == ProblemKind::MetadataLost.code()))
}

/// Whether the user lacks the right to check the cluster.
fn is_check_unavailable(error: &AdminError) -> bool {
    error.code() == Some(ErrorCode::NotAuthorized)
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
fn note_displaced_states(former: &Manifest, manifest: &Manifest, console: &Console) {
    for state in former.earlier.iter().map(|state| state.backup.run) {
        if manifest.states().all(|kept| kept.run != state) {
            console.note(&format!(
                "note: a backup keeps a limited number of earlier states, so state {state} is gone"
            ));
        }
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
