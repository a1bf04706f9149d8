//! `thalweg backup create`: makes a backup of a running cluster, or brings a backup up to date.
//!
//! Each execution is a *run*, and `former` is the manifest of the last complete run. A run reads
//! groups and settings (the *inventory*), checks that the backup would lose nothing, copies the
//! partitions, and replaces the manifest last.

use std::collections::BTreeMap;

use clap::Args;
use clap_complete::ArgValueCandidates;
use thalweg_broker::base::ProblemKind;
use thalweg_client::{Admin, AdminError, CallError, ClusterId, TimestampMs, TopicName};
use thalweg_operations::clock::wall_clock;
use thalweg_operations::failure::Failure;
use thalweg_operations::timestamp;
use thalweg_operations::topics::count_hidden;
use thalweg_operations::values::{count, size};
use thalweg_protocol::ErrorCode;
use thalweg_protocol::native::SCHEMAS_TOPIC;

use super::copy::{Run, Source};
use super::decided::await_markers;
use super::earlier::Keeping;
use super::folder::Folder;
use super::inventory::{Inventory, export_access};
use super::journal::Journal;
use super::location::Location;
use super::losses::{self, DroppedRecords, dropped_records};
use super::manifest::{EarlierState, Manifest, Partition, PartitionRef, Topic};
use super::progress::Progress;
use super::schemas::FORBIDDEN_WARNING;
use super::summary::{Summary, first_names};
use crate::complete;
use crate::connect::Connect;
use crate::console::Console;
use crate::runtime::runtime;

const WITHOUT_REMOTE_WARNING: &str = "warning: the older records of tiered topics are only in their store, so this backup \
    does not protect them against the deletion of their topic, nor against the loss of the store";

/// Options of `thalweg backup create`.
#[derive(Debug, Args)]
#[command(
    after_help = "The folder or prefix must be empty, missing, or an earlier backup of this cluster.\n\
    A later run copies only new records, except those of compacted topics. Records \
    that the cluster has deleted, such as by retention, leave the backup, too. \
    If a command has deleted them, the state before that run stays for up to seven days: see `thalweg backup list`.\n\
    A run that fails or is interrupted leaves the former backup as it was, and the next run continues its work."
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
    /// records that the cluster has lost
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
        check_cluster(&folder, former, cluster)?;
        check_metadata(runtime.block_on(has_lost_metadata(&admin)), former.is_some(), console)?;
        let started_at = wall_clock().get();
        let access =
            if self.without_users { None } else { runtime.block_on(export_access(&admin))? };
        // Until its marker is written, a commit is missing from the offsets of its group.
        let mut unfinished_commits =
            runtime.block_on(await_markers(&admin, self.connect.timeout))?;
        let mut inventory = runtime.block_on(Inventory::take(&admin, &self.topics))?;
        runtime.block_on(inventory.add_schemas(&admin))?;
        if let Some(former) = former.filter(|_| !self.prune) {
            let hidden_groups =
                runtime.block_on(inventory.hidden_groups(&admin, &former.groups))?;
            check_complete(former, &inventory, &hidden_groups, access.is_some())?;
            if self.without_remote {
                check_keeps_history(former)?;
            }
        }

        // After the groups were read: a transaction whose offsets are in the backup is decided by
        // now.
        unfinished_commits.extend(runtime.block_on(await_markers(&admin, self.connect.timeout))?);
        warn(unfinished_commits, &inventory, console);
        runtime.block_on(self.warn_of_hidden_topics(&admin, console));

        let sources = sources(&inventory, former, self.without_remote);
        let log_starts =
            sources.iter().map(|source| (source.at(), source.described.log_start.get())).collect();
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
            prunes: self.prune,
            skips_damaged: self.skip_damaged,
        };
        let partitions = self.copy_all(&run, &mut inventory, former);
        let partitions = partitions.map_err(|cause| unfinished(cause, journal.abandon()))?;
        let mut partitions = partitions.into_iter();
        let topics = inventory.topics.into_iter().map(|(topic, described)| Topic {
            partitions: partitions.by_ref().take(described.partitions.len()).collect(),
            ..topic
        });
        let mut manifest = Manifest {
            cluster,
            run: number,
            started_at,
            topics: topics.collect(),
            groups: inventory.groups,
            access: access
                .as_ref()
                .map(|access| folder.write_access(number, access))
                .transpose()?,
            settings: inventory.settings.unwrap_or_default(),
            earlier: Vec::new(),
        };
        let mut summary = Summary::of(&manifest, access.as_ref());
        summary.kept_state = self.commit(&run, former, &mut manifest, console)?;
        summary.copied_bytes = Some(progress.bytes());
        if !summary.without_remote.is_empty() {
            console.note(WITHOUT_REMOTE_WARNING);
        }
        summary.print(&format!("copied {} to {folder}", size(progress.bytes())), console)
    }

    /// The backup, and its manifest without the expired states.
    fn open(&self) -> Result<(Folder, Option<Manifest>), Failure> {
        let given_timeout = self.connect.timeout_source.is_given.then_some(self.connect.timeout);
        let (folder, mut former) = self.location.open_to_write(given_timeout)?;
        if let Some(former) = &mut former {
            self.keeping.expire(&mut former.earlier, wall_clock().get());
        }
        Ok((folder, former))
    }

    /// Makes `manifest` the current state. Returns the number of `former`, if it stays as an
    /// earlier state.
    fn commit(
        &self,
        run: &Run<'_>,
        former: Option<&Manifest>,
        manifest: &mut Manifest,
        console: &Console,
    ) -> Result<Option<u32>, Failure> {
        let Some(former) = former else { return run.folder.commit(manifest).map(|()| None) };
        if !self.keeping.is_off() {
            let now = wall_clock().get();
            let losses = losses::find(run, former, manifest, now)?;
            manifest.earlier = self.keeping.states_after(former, losses, now);
        }
        run.folder.commit(manifest)?;
        note_newer_format(former, manifest, console);
        note_dropped_records(former, manifest, console);
        let kept = manifest.earlier.last().filter(|state| state.backup.run == former.run);
        if let Some(kept) = kept {
            note_kept_state(kept, console);
            note_displaced_state(former, manifest, console);
        }
        Ok(kept.map(|kept| kept.backup.run))
    }

    async fn warn_of_hidden_topics(&self, admin: &Admin, console: &Console) {
        // A user who may copy the users sees everything, and a named topic is never left out.
        if !self.without_users || !self.topics.is_empty() {
            return;
        }
        match count_hidden(admin).await {
            Ok(0) => {}
            Ok(hidden) => console.note(&format!(
                "warning: the backup lacks {} that this user may not describe; that number includes internal topics",
                count(hidden, "topic")
            )),
            Err(error) => console.note(&format!(
                "warning: the backup has only the topics and groups that this user may see, and there may be others: {error}"
            )),
        }
    }

    /// Copies `_schemas` after all other topics. Returns the partitions in the order of the
    /// inventory.
    fn copy_all(
        &self,
        run: &Run<'_>,
        inventory: &mut Inventory,
        former: Option<&Manifest>,
    ) -> Result<Vec<Partition>, Failure> {
        let copy = |inventory: &Inventory, of_schemas: bool| {
            let mut sources = sources(inventory, former, self.without_remote);
            sources.retain(|source| (source.topic.name.as_str() == SCHEMAS_TOPIC) == of_schemas);
            run.progress.each(&sources, |source| {
                let partition = run.copy(source)?;
                if let Some(log) = inventory.queue_logs.get(&source.at()) {
                    log.check(run, source, &partition)?;
                }
                Ok(partition)
            })
        };
        let mut partitions = copy(inventory, false)?;
        // The first schema may have been registered meanwhile.
        if !run.runtime.block_on(inventory.add_schemas(&run.admin))? {
            run.progress.note(FORBIDDEN_WARNING);
        }
        partitions.extend(copy(inventory, true)?);
        Ok(partitions)
    }
}

fn start_progress(sources: &[Source<'_>], folder: &Folder, console: &Console) -> Progress {
    let mut progress = Progress::new(sources.iter().map(Source::estimate).sum(), console);
    if sources.iter().any(Source::reads_store) && !folder.medium().buffers_files() {
        progress.add_threads_for_remote_reads();
    }
    progress
}

fn check_cluster(
    folder: &Folder,
    former: Option<&Manifest>,
    cluster: ClusterId,
) -> Result<(), Failure> {
    let Some(former) = former.filter(|former| former.cluster != cluster) else { return Ok(()) };
    Err(Failure::failed(format!(
        "{folder} is a backup of cluster {}, and the brokers belong to cluster {cluster}: name another folder",
        former.cluster
    )))
}

async fn has_lost_metadata(admin: &Admin) -> Result<bool, AdminError> {
    let found = admin.survey().await?.problems(None).await?;
    Ok(found.problems.iter().any(|problem| problem.code == ProblemKind::MetadataLost.code()))
}

/// A first backup needs neither the right to check the cluster, nor a release that has the check.
fn is_check_unavailable(error: &AdminError) -> bool {
    error.code() == Some(ErrorCode::NotAuthorized)
        || matches!(error, AdminError::Unreachable { last: CallError::Unsupported { .. }, .. })
}

/// Refuses to update a backup from a cluster that has lost metadata: its settings and groups may be
/// outdated, and a restored broker would delete records by those settings. A first backup only gets
/// a warning.
fn check_metadata(
    is_lost: Result<bool, AdminError>,
    is_update: bool,
    console: &mut Console,
) -> Result<(), Failure> {
    match is_lost {
        Ok(true) if is_update => {
            return Err(Failure::failed(
                "nothing was changed, because the cluster has lost metadata, so the backup may have newer settings and groups\n  \
                 hint: follow the advice of `thalweg cluster check`, and back up into a new folder until then",
            ));
        }
        Ok(true) => console.note(
            "warning: the cluster has lost metadata, so this backup may have outdated settings, by which a restored broker \
             deletes records; see `thalweg cluster check`",
        ),
        Err(error) if is_update => console.note(&format!(
            "warning: the cluster was not checked for lost metadata, after which an update replaces the backup's settings \
             and groups by outdated ones: {error}"
        )),
        Err(error) if !is_check_unavailable(&error) => {
            console.note(&format!("warning: the cluster's metadata was not checked: {error}"));
        }
        Ok(false) | Err(_) => {}
    }
    Ok(())
}

/// Names the parts that the backup will lack.
fn warn(mut unfinished_commits: Vec<String>, inventory: &Inventory, console: &mut Console) {
    unfinished_commits.sort();
    unfinished_commits.dedup();
    if !unfinished_commits.is_empty() {
        console.note(&format!(
            "warning: the backup may have only a part of the last commit of {}, whose markers were not written in time",
            first_names(&unfinished_commits)
        ));
    }
    if !inventory.inexact_queues.is_empty() {
        console.note(&format!(
            "warning: the backup has only the start offsets of some partitions, so after a restore these queues repeat the later jobs \
             that they have finished: {}. A coordinator exports the jobs from metadata version 6 on, and up to 32 MiB for a queue",
            first_names(&inventory.inexact_queues)
        ));
    }
    let missing = inventory.missing_dead_letter_topics();
    if !missing.is_empty() {
        console.note(&format!(
            "warning: the backup has queues without their dead-letter topics, which must be created after a restore: {}",
            first_names(&missing)
        ));
    }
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

/// Names the records that have left the backup because the log start has risen. Retention is the
/// usual cause, so this is no warning.
fn note_dropped_records(former: &Manifest, manifest: &Manifest, console: &Console) {
    let named = |records: &DroppedRecords<'_>| {
        let PartitionRef { topic, at, .. } = records.former;
        let first = records.offsets.start;
        let last = records.offsets.end - 1;
        format!("{}:{} (offsets {first} to {last})", topic.name, at.partition)
    };
    let dropped: Vec<_> = dropped_records(former, manifest).iter().map(named).collect();
    if !dropped.is_empty() {
        console.note(&format!(
            "note: the backup has dropped records that the cluster no longer has, in {}: {}",
            count(dropped.len(), "partition"),
            first_names(&dropped)
        ));
    }
}

fn note_kept_state(kept: &EarlierState, console: &Console) {
    console.note(&format!(
        "note: until {}, `thalweg backup restore --state {}` restores the state before this run, which still has: {}",
        timestamp::print(TimestampMs::new(kept.expires_at)),
        kept.backup.run,
        first_names(&kept.losses)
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
    let cause = cause.into_text();
    let kept = size(kept_bytes);
    Failure::failed(format!(
        "{cause}\n  the next run continues after the {kept} that are copied already"
    ))
}

/// Refuses a run that would remove topics, partitions, groups, settings or users from the backup.
/// After a mistake in the cluster, it may be their only copy.
fn check_complete(
    former: &Manifest,
    inventory: &Inventory,
    hidden_groups: &[String],
    has_access: bool,
) -> Result<(), Failure> {
    let copied: BTreeMap<_, _> = inventory
        .topics
        .iter()
        .map(|(topic, described)| (topic.id, described.partitions.len()))
        .collect();
    let has_shrunk =
        |topic: &&Topic| copied.get(&topic.id).is_some_and(|now| *now < topic.partitions.len());
    let missing = former.topics.iter().filter(|topic| !copied.contains_key(&topic.id));
    let missing: Vec<String> = missing.map(|topic| topic.name.to_string()).collect();
    let loss = if !missing.is_empty() {
        let topics = count(missing.len(), "topic");
        let named = first_names(&missing);
        format!("{topics} that the cluster has deleted or that this run leaves out: {named}")
    } else if let Some(topic) = former.topics.iter().find(has_shrunk) {
        format!("partitions of topic {} that the cluster has lost", topic.name)
    } else if former.access.is_some() && !has_access {
        "its users, ACLs and quotas".to_owned()
    } else if !hidden_groups.is_empty() {
        let groups = count(hidden_groups.len(), "group");
        let named = first_names(hidden_groups);
        format!("{groups} for which this user lacks the right describe: {named}")
    } else if !former.settings.is_empty() && inventory.settings.is_none() {
        "the cluster's settings, for which this user lacks the right describe-configs".to_owned()
    } else {
        return Ok(());
    };
    Err(would_lose(&loss))
}

/// Refuses to leave out the older records of tiered topics if the backup has them.
fn check_keeps_history(former: &Manifest) -> Result<(), Failure> {
    let whole =
        former.topics.iter().filter(|topic| topic.is_tiered() && !topic.is_without_remote());
    let whole: Vec<String> = whole.map(|topic| topic.name.to_string()).collect();
    if whole.is_empty() {
        return Ok(());
    }
    let topics = count(whole.len(), "tiered topic");
    let named = first_names(&whole);
    Err(would_lose(&format!("the older records of {topics} with --without-remote: {named}")))
}

fn would_lose(loss: &str) -> Failure {
    Failure::failed(format!(
        "nothing was changed, because the backup would lose {loss}\n  \
         hint: back up into a new folder to keep them, or give them up with --prune"
    ))
}

/// All partitions to copy, in the order of the inventory.
fn sources<'a>(
    inventory: &'a Inventory,
    former: Option<&'a Manifest>,
    without_remote: bool,
) -> Vec<Source<'a>> {
    let former = former.into_iter().flat_map(Manifest::partitions);
    let former: BTreeMap<_, &Partition> = former
        .map(|PartitionRef { at, partition, .. }| ((at.topic, at.partition), partition))
        .collect();
    let mut sources = Vec::new();
    for (topic, described) in &inventory.topics {
        let is_without_remote = without_remote && topic.is_tiered();
        sources.extend(described.partitions.iter().map(|described| {
            let at = (topic.id, described.partition);
            let local_bytes = u64::try_from(described.log_bytes).unwrap_or(0);
            let whole_bytes = inventory.tiered_bytes.get(&at).filter(|_| !is_without_remote);
            let bytes = whole_bytes.map_or(local_bytes, |whole| local_bytes.max(*whole));
            Source { topic, described, bytes, is_without_remote, former: former.get(&at).copied() }
        }));
    }
    sources
}
