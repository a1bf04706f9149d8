//! Finds the problems that only this broker knows of, for the check of the cluster. Never touches a
//! disk.
//!
//! The result has at most one entry for each cause, or for each log directory, so its size is
//! bounded.

use std::collections::BTreeMap;

use thalweg_cluster::{DiskUsage, Image, OwnProblem, StopsInForce};
use thalweg_partition::{Directory, Partition, PartitionTable};
use thalweg_problems::{ProblemKind, Readiness};
use thalweg_protocol::native::{DescribedCopy, ErasureWait, SCHEMAS_TOPIC};
use thalweg_protocol::text::printable;
use thalweg_protocol::{BrokerId, TopicPartition};
use thalweg_safeguards::MutexExt;
use thalweg_storage::LastStop;

use crate::api::Services;
use crate::api::clients::{NotedRefusal, RefusalKind, lasting_refusals};
use crate::api::logs::describe_erasures::awaited_copies;
use crate::api::registry::is_led_here;
use crate::coordinator::HoldReport;
use crate::replication::{disk_usage, leaders_without_log, lost_replicas, usable_bytes};
use crate::tiering::{Losses, led_partitions};

/// The most topics and groups whose refused clients are named. The list of clients has the others.
const REFUSED_RESOURCES_MAX: usize = 5;

/// The age from which an order of erasure is a problem.
const ERASURE_AGE_MS_MAX: i64 = 60 * 60 * 1000;

const LOST_SCHEMAS_REMEDY: &str =
    "import any missing schemas again with their ids; the registry works, and this entry stays";

pub fn own_problems(services: &Services) -> Vec<OwnProblem> {
    let image = services.metadata.image();
    let table = &services.table;
    let me = table.me();
    let mut problems = Vec::new();
    let disks = table.disks();
    let first_of_each =
        || disks.iter().filter_map(|disk| disk.iter().find(|it| !it.dir().is_offline()));
    // A single broker sends no heartbeats, so the metadata knows nothing of its disks.
    if image.brokers().len() == 1 {
        problems.extend(table.directories().iter().filter_map(|it| disk(me, it)));
        problems.extend(first_of_each().filter_map(|it| low_disk(table, it)));
    }
    problems.extend(first_of_each().filter_map(|it| filling_disk(table, it, &image)));
    problems.extend(first_of_each().filter_map(|it| near_limits(me, it)));
    problems.extend(table.directories().iter().filter_map(|it| unconfirmed_folder(me, it)));
    problems.extend(offline_replicas(&image, table));
    problems.extend(open_replicas(&image, table));
    problems.extend(older_disks(&image, table));
    problems.extend(damaged_journals(&image, table));
    problems.extend(registry(services, &image));
    problems.extend(compaction(services));
    problems.extend(old_erasures(services, &image));
    if let Some(holds) = table.queue_holds().and_then(|holds| holds.newest()) {
        problems.extend(HoldReport::of(&holds, table, &image).problems(me));
    }
    problems.extend(refused_clients(services, &image));
    problems.extend(store(services, &image));
    problems.extend(tiered_losses(services, &image));
    problems.extend(services.auth.reloader.failure().map(|reason| {
        let summary = format!("broker {me} cannot use a changed file");
        OwnProblem::new(ProblemKind::ReloadFails, summary, &reason)
    }));
    problems.extend(parts(me, &services.readiness));
    problems.extend(new_partitions(&image, table));
    problems
}

fn disk(me: BrokerId, directory: &Directory) -> Option<OwnProblem> {
    let dir = directory.dir();
    let (state, reason) = directory.state_in_words();
    let path = dir.path().display();
    let (kind, problem, detail) = if dir.is_offline() {
        let problem = format!("has a log directory that is unusable: {path}");
        (ProblemKind::DirectoryOffline, problem, reason.as_str())
    } else if directory.hangs() {
        (ProblemKind::BrokerSick, format!("is sick: the disk of {path} hangs"), "")
    } else if dir.is_full() {
        (ProblemKind::BrokerSick, format!("is sick: {path} is {state}"), reason.as_str())
    } else {
        return None;
    };
    Some(OwnProblem::new(kind, format!("broker {me} {problem}"), detail))
}

/// A disk that has filled too slowly for a forecast, or before this start. Among several brokers,
/// the balancer relieves such a disk, or reports why it cannot.
fn low_disk(table: &PartitionTable, directory: &Directory) -> Option<OwnProblem> {
    let dir = directory.dir();
    if dir.is_offline() || dir.is_full() || directory.forecast().is_some() {
        return None;
    }
    let usage = DiskUsage { free_bytes: dir.bytes_left(), ..disk_usage(table, dir)? };
    usage.is_overfull().then(|| {
        let path = dir.path().display();
        let summary = format!("the disk of {path} on broker {} is nearly full", table.me());
        let left = thalweg_units::readable_size(usage.free_bytes);
        let minimum = thalweg_units::readable_size(dir.free_bytes_min());
        let detail = format!(
            "{left} are left for records, and {minimum} must stay free (storage.free_bytes_min)"
        );
        OwnProblem::new(ProblemKind::DiskLow, summary, &detail)
    })
}

fn filling_disk(
    table: &PartitionTable,
    directory: &Directory,
    image: &Image,
) -> Option<OwnProblem> {
    let me = table.me();
    let forecast = directory.forecast()?;
    let time = match forecast.full_in.as_secs() / 60 {
        0..=1 => "a minute".to_owned(),
        minutes @ 2..120 => format!("{minutes} minutes"),
        minutes => format!("{} hours", minutes / 60),
    };
    let path = directory.dir().path().display();
    let summary = format!("the disk of {path} on broker {me} will be full in about {time}");
    let mut sizes: BTreeMap<_, u64> = BTreeMap::new();
    for replica in table.on_disk(directory.dir().disk_id()) {
        *sizes.entry(replica.topic_partition().topic).or_default() +=
            replica.reader().footprint_bytes();
    }
    let causes = forecast.causes(&sizes, usable_bytes(directory.dir())?);
    let topics = causes.iter().filter_map(|(topic, bytes_per_second)| {
        let hourly = thalweg_units::readable_size(bytes_per_second.saturating_mul(3600));
        Some(format!("{} grows by {hourly} an hour", image.topic(*topic)?.name))
    });
    let detail = topics.collect::<Vec<_>>().join(", ");
    Some(OwnProblem::new(ProblemKind::DiskFillsSoon, summary, &detail))
}

fn unconfirmed_folder(me: BrokerId, directory: &Directory) -> Option<OwnProblem> {
    directory.is_unconfirmed().then(|| {
        let path = directory.dir().path().display();
        let summary = format!("broker {me} puts no replicas into the empty folder {path}");
        OwnProblem::new(ProblemKind::FolderUnconfirmed, summary, "it has started without a disk")
    })
}

fn near_limits(me: BrokerId, directory: &Directory) -> Option<OwnProblem> {
    let limits = directory.shares().near_limits();
    let path = directory.dir().path().display();
    let summary = format!("topics will soon be stopped by a limit on {path} of broker {me}");
    (!limits.is_empty())
        .then(|| OwnProblem::new(ProblemKind::SpaceLimitNear, summary, &limits.join(", ")))
}

fn refused_clients(services: &Services, image: &Image) -> Vec<OwnProblem> {
    let me = services.table.me();
    let now = services.clock.now();
    let recent = services.client_table.refusals(NotedRefusal::QUIET_MIN);
    let lasting = |kind| lasting_refusals(&recent, kind);
    // The name of a topic hides the whole detail from users who may not see that topic.
    let event = |refusal: &NotedRefusal| {
        let seconds = now.since(refusal.latest).as_secs();
        format!(
            "{seconds} s ago, the client {} was refused for {}",
            refusal.client,
            refusal.resource()
        )
    };
    let problem = |kind, what: &str, refusal: &NotedRefusal| {
        let detail = format!("{}: {}", event(refusal), printable(&refusal.reason));
        OwnProblem::new(kind, format!("broker {me} keeps refusing {what}"), &detail)
    };
    let batches = lasting(RefusalKind::InvalidBatch);
    let mut problems = Vec::from_iter(batches.first().map(|latest| {
        let partitions = batches.iter().filter_map(|refusal| refusal.partition).collect();
        problem(ProblemKind::WritesRefused, "records of producers", latest)
            .with_partitions(partitions)
    }));
    let finals = lasting(RefusalKind::Final).into_iter().take(REFUSED_RESOURCES_MAX);
    problems.extend(finals.map(|it| problem(ProblemKind::RequestsRefused, "a client", it)));
    // The check adds each of these to the entry of the stop, which has the reason.
    let stops = StopsInForce::of(image);
    let of_stop = |refusal: &NotedRefusal| {
        let partition = refusal.partition?;
        stops.holding_any(image.topic(partition.topic)?)?;
        let summary = format!("broker {me} refuses the records of a stopped topic");
        let problem = OwnProblem::new(ProblemKind::TopicStopped, summary, &event(refusal));
        Some(problem.with_partitions(vec![partition]))
    };
    let stopped = lasting(RefusalKind::NoSpace).into_iter().filter_map(of_stop);
    problems.extend(stopped.take(REFUSED_RESOURCES_MAX));
    problems
}

/// A broker reports its own replicas. A leader also reports the store, and the brokers that are
/// down.
fn old_erasures(services: &Services, image: &Image) -> Option<OwnProblem> {
    let table = &*services.table;
    let me = table.me();
    let now = services.clock.stamp();
    let orders = image.erasures().orders();
    let old = orders.filter(|(_, order)| now.since(order.ordered) > ERASURE_AGE_MS_MAX);
    let waiting = old.filter_map(|(topic_partition, _)| {
        let leads = image.partition(topic_partition)?.leader == me;
        let is_known = |copy: &DescribedCopy| copy.wait != ErasureWait::Unknown;
        let mut copies = awaited_copies(image, table, topic_partition).into_iter();
        Some((topic_partition, copies.find(|it| it.broker == me || (leads && is_known(it)))?))
    });
    let (partitions, copies): (Vec<_>, Vec<_>) = waiting.unzip();
    let DescribedCopy { broker, wait, detail } = copies.first()?;
    let copy =
        if *broker == BrokerId::NONE { "the store".to_owned() } else { format!("broker {broker}") };
    let summary = format!("an erasure has waited for more than an hour, now for {copy}");
    let cause = if detail.is_empty() { wait.name() } else { &format!("{}: {detail}", wait.name()) };
    Some(OwnProblem::new(ProblemKind::ErasureWaits, summary, cause).with_partitions(partitions))
}

fn offline_replicas(image: &Image, table: &PartitionTable) -> Option<OwnProblem> {
    let lost = lost_replicas(image, table);
    let lost: Vec<_> =
        lost.map(|(topic, entry)| TopicPartition::new(topic.id, entry.index)).collect();
    let reason = match table.get(*lost.first()?) {
        Ok(partition) => partition.offline_reason().unwrap_or_default().to_owned(),
        Err(error) => error.to_string(),
    };
    let noun = if lost.len() == 1 { "replica" } else { "replicas" };
    let summary = format!("{} {noun} offline on broker {}", lost.len(), table.me());
    Some(OwnProblem::new(ProblemKind::ReplicasOffline, summary, &reason).with_partitions(lost))
}

/// The partitions whose only replica is on an older copy of a disk. None after a loss of metadata:
/// then the metadata is outdated, and not the disk.
fn older_disks(image: &Image, table: &PartitionTable) -> Option<OwnProblem> {
    let me = table.me();
    let older = &image.broker(me)?.older_copies;
    if older.is_empty() || table.has_lost_metadata() {
        return None;
    }
    let affected = image.partitions().filter(|(_, entry)| {
        entry.is_only_copy(me) && entry.replica(me).is_some_and(|it| older.contains(&it.directory))
    });
    let affected: Vec<_> =
        affected.map(|(topic, entry)| TopicPartition::new(topic.id, entry.index)).collect();
    if affected.is_empty() {
        return None;
    }
    let summary =
        format!("broker {me} may have lost records, because a disk seems to be an older copy");
    let problem = OwnProblem::new(ProblemKind::BrokerRestoring, summary, "");
    let remedy = "bring the newer disk back before clients write, or send the newest records \
                  again; this entry ends with the broker's next start";
    Some(OwnProblem { remedy: remedy.to_owned(), ..problem.with_partitions(affected) })
}

/// The partitions whose only replica may lack its last records, because this start has found both
/// the journal damaged and the page cache lost. Their logs need not show any gap.
fn damaged_journals(image: &Image, table: &PartitionTable) -> Option<OwnProblem> {
    let me = table.me();
    let damage_of = |replica: &Partition| {
        let dir = replica.dir();
        let damage = dir.journal_report()?.damage.clone()?;
        let is_only_copy = image.partition(replica.topic_partition())?.is_only_copy(me);
        (is_only_copy && dir.last_stop() == LastStop::Unclean)
            .then_some((replica.topic_partition(), damage))
    };
    let affected: BTreeMap<_, _> = table.online().iter().filter_map(|it| damage_of(it)).collect();
    let summary = format!("broker {me} may have lost records, because its journal was damaged");
    let problem = OwnProblem::new(ProblemKind::RecordsLost, summary, affected.values().next()?);
    let remedy = "check the disk, and send the records from before the crash again; this entry \
                  ends with the broker's next start";
    let problem = problem.with_partitions(affected.into_keys().collect());
    Some(OwnProblem { remedy: remedy.to_owned(), ..problem })
}

fn new_partitions(image: &Image, table: &PartitionTable) -> Option<OwnProblem> {
    let waiting = leaders_without_log(image, table);
    if waiting.is_empty() {
        return None;
    }
    let summary = format!("broker {} leads new partitions that take no writes yet", table.me());
    let problem = OwnProblem::new(ProblemKind::NotReady, summary, "").with_partitions(waiting);
    let remedy = "wait until it has created their logs; its own log reports failures".to_owned();
    Some(OwnProblem { remedy, ..problem })
}

/// The problems of replicas whose logs are open.
fn open_replicas(image: &Image, table: &PartitionTable) -> Vec<OwnProblem> {
    let replicas = table.online();
    let find = |kind, what: &str, is_affected: &dyn Fn(&Partition) -> bool| {
        let affected: Vec<_> = replicas.iter().filter(|it| is_affected(it)).collect();
        let detail = first_damage(affected.first()?).unwrap_or_default();
        let problem = OwnProblem::new(kind, format!("broker {} has {what}", table.me()), &detail);
        Some(problem.with_partitions(affected.iter().map(|it| it.topic_partition()).collect()))
    };
    // The registry continues after a marked loss, and nobody can delete its records. So that loss
    // is a warning, or the check would fail for ever.
    let schemas = image.topic_named(SCHEMAS_TOPIC).filter(|topic| topic.is_registry());
    let schemas = schemas.map(|topic| topic.id);
    let lacks_schemas = |partition: &Partition| {
        schemas == Some(partition.topic_partition().topic)
            && partition.marked_loss_end().is_some()
            && !partition.is_damaged()
    };
    let found = [
        find(
            ProblemKind::ReplicasStopped,
            "replicas that have stopped, because they contradict their leaders",
            &Partition::is_halted,
        ),
        find(
            ProblemKind::ReplicasDamaged,
            "damaged records that are not repaired yet",
            &Partition::needs_repair,
        ),
        find(
            ProblemKind::ReplicasDiffer,
            "replicas with other records than another replica",
            &|partition| partition.disputed_offset().is_some(),
        ),
        find(
            ProblemKind::RecordsLost,
            "damaged records that no other replica can replace",
            &|partition| partition.has_lost_records() && !lacks_schemas(partition),
        ),
        find(ProblemKind::RegistryFaults, "lost records of the schema registry", &lacks_schemas)
            .map(|problem| OwnProblem { remedy: LOST_SCHEMAS_REMEDY.to_owned(), ..problem }),
    ];
    found.into_iter().flatten().collect()
}

fn first_damage(partition: &Partition) -> Option<String> {
    let Some(range) = partition.damage().into_iter().next() else {
        if let Some(offset) = partition.disputed_offset() {
            return Some(format!("{partition} differs at offset {offset}"));
        }
        let end = partition.marked_loss_end()?;
        return Some(format!("{partition} has lost records that end before offset {end}"));
    };
    let from = range.from;
    let next_good = range.next_good;
    Some(format!("{partition} is unreadable from offset {from} until {next_good}"))
}

fn registry(services: &Services, image: &Image) -> Option<OwnProblem> {
    match services.registry.standing().filter(|_| is_led_here(services, image))? {
        Ok(0) => None,
        Ok(faults) => {
            let noun = if faults == 1 { "fault" } else { "faults" };
            let summary = format!("the schema registry has found {faults} {noun} in _schemas");
            Some(OwnProblem::new(ProblemKind::RegistryFaults, summary, ""))
        }
        Err(reason) => {
            let summary = format!("broker {} cannot load the schema registry", services.table.me());
            Some(OwnProblem::new(ProblemKind::RegistryNotLoaded, summary, &reason))
        }
    }
}

fn compaction(services: &Services) -> Option<OwnProblem> {
    let failure = |topic_partition| {
        Some((topic_partition, services.compactor.standing(topic_partition).failure?))
    };
    let replicas = services.table.online().into_iter();
    let (failed, reasons): (Vec<_>, Vec<_>) =
        replicas.filter_map(|it| failure(it.topic_partition())).unzip();
    let summary = format!("broker {} cannot compact", services.table.me());
    let problem = OwnProblem::new(ProblemKind::CompactionFails, summary, reasons.first()?);
    Some(problem.with_partitions(failed))
}

/// The problems with the store of tiered topics. If the metadata already reports that this broker
/// cannot use the store, the failures of its uploads and sweeps are left out.
fn store(services: &Services, image: &Image) -> Vec<OwnProblem> {
    let me = services.table.me();
    let report = services.tiering.locked();
    let failing = || report.backlogs.iter().filter(|(_, backlog)| backlog.problem.is_some());
    let upload_error = failing().find_map(|(_, backlog)| backlog.problem.as_ref());
    let is_reported = image.tiering().problems().contains_key(&me);
    let mut problems = Vec::new();
    if let Some(error) = upload_error.or(report.write_error()).filter(|_| !is_reported) {
        let summary = format!("broker {me} cannot write to the store");
        let problem = OwnProblem::new(ProblemKind::UploadsFail, summary, error);
        problems.push(
            problem
                .with_partitions(failing().map(|(topic_partition, _)| *topic_partition).collect()),
        );
    }
    if let Some(error) = report.mending_error.as_ref().filter(|_| !is_reported) {
        let summary = format!("broker {me} cannot store missing or damaged objects again");
        problems.push(OwnProblem::new(ProblemKind::ObjectsMissing, summary, error));
    }
    let damaged = services.cache.as_ref().map(|cache| cache.objects().known_damage().partitions());
    if let Some(damaged) = damaged.filter(|partitions| !partitions.is_empty()) {
        let summary = format!("broker {me} has found damaged or missing objects in the store");
        let caveat = report.damage_caveat(image).unwrap_or_default();
        problems.push(
            OwnProblem::new(ProblemKind::ObjectsMissing, summary, caveat).with_partitions(damaged),
        );
    }
    if let Some(damage) = report.catalog_damage() {
        let summary = format!("broker {me} has found that {damage}");
        let problem = OwnProblem::new(ProblemKind::ObjectsMissing, summary, "");
        let remedy = "`thalweg remote catalogs` names the objects; the store's owner writes them \
                      again within tiering.sweep_delay_ms, so keep that cluster running";
        problems.push(OwnProblem { remedy: remedy.to_owned(), ..problem });
    }
    if let Some(missing @ 1..) = report.sweep.as_ref().map(|(_, sweep)| sweep.missing_objects) {
        let summary = format!(
            "the last sweep of broker {me} has missed at least {missing} of the store's objects"
        );
        problems.push(OwnProblem::new(ProblemKind::ObjectsMissing, summary, ""));
    }
    if let Some(reason) =
        report.sweep.as_ref().and_then(|(_, sweep)| sweep.problem.as_ref()).filter(|_| !is_reported)
    {
        let summary = format!("the last sweep of broker {me} is incomplete");
        problems.push(OwnProblem::new(ProblemKind::SweepFails, summary, reason));
    }
    problems
}

/// The tiered partitions with records that neither a disk nor the store has.
fn tiered_losses(services: &Services, image: &Image) -> Vec<OwnProblem> {
    let me = services.table.me();
    let led = led_partitions(&services.table, image);
    let Losses { lost, unsearched } = Losses::of(&led, &services.tiering.locked().loss_searches);
    let mut problems = Vec::new();
    if !lost.is_empty() {
        let summary = format!("broker {me} lacks records that were lost before their upload");
        let problem = OwnProblem::new(ProblemKind::RecordsLost, summary, "");
        let remedy = "consumers must skip the offsets, which a read or `thalweg remote verify` \
                      names; send the records again if their source still has them; this entry \
                      ends when retention or `thalweg topic delete-records` passes the offsets";
        problems.push(OwnProblem { remedy: remedy.to_owned(), ..problem.with_partitions(lost) });
    }
    if !unsearched.is_empty() {
        let summary = format!("broker {me} has not searched the store for lost records yet");
        let problem = OwnProblem::new(ProblemKind::PartlyChecked, summary, "");
        let remedy = "try again later, or run `thalweg remote verify`".to_owned();
        problems.push(OwnProblem { remedy, ..problem.with_partitions(unsearched) });
    }
    problems
}

/// The problems that parts of the broker have reported. The first part of each kind stands for the
/// others.
fn parts(me: BrokerId, readiness: &Readiness) -> Vec<OwnProblem> {
    let mut by_kind: BTreeMap<ProblemKind, Vec<(String, String)>> = BTreeMap::new();
    for listed in readiness.listed() {
        by_kind.entry(listed.kind).or_default().push((listed.part, listed.text));
    }
    let describe = |(kind, parts): (ProblemKind, Vec<(String, String)>)| {
        let ((part, reason), others) = parts.split_first()?;
        let state = if kind == ProblemKind::NotReady { " is not ready" } else { "" };
        let summary = match others.len() {
            0 => format!("broker {me}{state}: {part}"),
            more => format!("broker {me}{state}: {part} and {more} more"),
        };
        Some(OwnProblem::new(kind, summary, reason))
    };
    by_kind.into_iter().filter_map(describe).collect()
}
