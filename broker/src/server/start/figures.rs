//! Metrics that are computed when they are rendered.

use std::sync::Arc;

use thalweg_cluster::{Heartbeats, Image, MetadataHandle};
use thalweg_metrics::{Metrics, amount};
use thalweg_partition::{Directory, PartitionTable};
use thalweg_protocol::LeaderEpoch;
use thalweg_safeguards::invariants::violations;
use thalweg_service::replication::measure_trash;
use thalweg_storage::DirState;

use crate::server::capacity::limits::ConnectionLimits;

/// Computes the metrics of directories, partitions and topics for each rendering.
pub(super) fn show_figures(
    table: &Arc<PartitionTable>,
    metadata: &MetadataHandle,
    metrics: &Arc<Metrics>,
) {
    // Weak references, because the metrics must keep neither the broker nor the thread of its
    // metadata alive.
    let table = Arc::downgrade(table);
    let counts = Arc::downgrade(metrics);
    let image = metadata.subscribe();
    let queue = metadata.queue();
    metrics.before_render(move || {
        let (Some(table), Some(metrics)) = (table.upgrade(), counts.upgrade()) else { return };
        let figures = &metrics.broker;
        figures.topics.set(amount(image.borrow().live_topic_count() as u64));
        let newest = Arc::clone(&image.borrow());
        figures.trash_bytes.set(amount(trash_bytes(&table, &newest)));
        show_access(&image.borrow(), &metrics);
        let differing = image.borrow().settings().warnings_of_defaults().len();
        figures.differing_defaults.set(amount(differing as u64));
        figures.metadata_queue.set(amount(queue() as u64));
        figures.invariant_violations.absolute(violations());
        // All directories share one table of open files, and one budget for the newest batches.
        if let Some(directory) = table.directories().first() {
            let files = directory.dir().open_files().counts();
            figures.open_files.set(amount(files.open as u64));
            let recent = directory.dir().recent_budget().map_or(0, |budget| budget.used_bytes());
            figures.recent_batches_bytes.set(amount(recent as u64));
        }
        show_partitions(&table, &metrics);
    });
}

fn trash_bytes(table: &PartitionTable, image: &Image) -> u64 {
    if !image.has_trash() {
        return 0;
    }
    measure_trash(table, image).iter().flat_map(|disk| disk.bytes.values()).sum()
}

fn show_access(image: &Image, metrics: &Metrics) {
    let access = image.access();
    let figures = &metrics.security;
    figures.users.set(amount(access.user_count() as u64));
    figures.acls.set(amount(access.acls().len() as u64));
    figures.quotas.set(amount(access.quotas().len() as u64));
}

/// Shows whether the controller responds to this broker.
pub(super) fn show_controller(heartbeats: &Arc<Heartbeats>, metrics: &Arc<Metrics>) {
    let heartbeats = Arc::downgrade(heartbeats);
    let counts = Arc::downgrade(metrics);
    metrics.before_render(move || {
        let (Some(heartbeats), Some(metrics)) = (heartbeats.upgrade(), counts.upgrade()) else {
            return;
        };
        metrics.replication.controller_answers.set(u32::from(heartbeats.is_current()));
    });
}

/// Shows the limits of connections and their current usage.
pub(super) fn show_limits(limits: &Arc<ConnectionLimits>, metrics: &Arc<Metrics>) {
    let figures = &metrics.connections;
    figures.open_max.set(amount(limits.admission.connections_max() as u64));
    figures.request_memory_max_bytes.set(amount(limits.memory.pending.bytes_max() as u64));
    figures.answer_memory_max_bytes.set(amount(limits.memory.responses.bytes_max() as u64));
    let limits = Arc::clone(limits);
    let counts = Arc::downgrade(metrics);
    metrics.before_render(move || {
        let Some(metrics) = counts.upgrade() else { return };
        let figures = &metrics.connections;
        figures.request_memory_bytes.set(amount(limits.memory.frames.taken() as u64));
        figures.waiting_memory_bytes.set(amount(limits.memory.pending.taken() as u64));
        figures.answer_memory_bytes.set(amount(limits.memory.responses.taken() as u64));
    });
}

/// Shows the offsets of each partition, and the number of partitions in each state.
fn show_partitions(table: &PartitionTable, metrics: &Metrics) {
    let mut leading = 0_u64;
    let mut following = 0;
    let mut read_only = 0;
    let mut offline = table.offline().len() as u64;
    let mut log_bytes = vec![0; table.directories().len()];
    for partition in table.online() {
        let bytes = partition.show();
        let place = |dir: &Arc<Directory>| Arc::ptr_eq(dir.dir(), partition.dir());
        if let Some(place) = table.directories().iter().position(place)
            && let Some(sum) = log_bytes.get_mut(place)
        {
            *sum += bytes;
        }
        if partition.offline_reason().is_some() {
            continue;
        }
        let count = match partition.dir().state() {
            DirState::Offline { .. } => &mut offline,
            DirState::ReadOnly { .. } => &mut read_only,
            DirState::Online if partition.leads_in(LeaderEpoch::FIRST) => &mut leading,
            DirState::Online => &mut following,
        };
        *count += 1;
    }
    for (directory, bytes) in table.directories().iter().zip(log_bytes) {
        directory.show(bytes);
    }
    let figures = &metrics.broker;
    figures.partitions_leading.set(amount(leading));
    figures.partitions_following.set(amount(following));
    figures.partitions_read_only.set(amount(read_only));
    figures.partitions_offline.set(amount(offline));
}
