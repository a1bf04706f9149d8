//! Reads, checks and appends the batches of a merge, at the leader of their partition.
//!
//! This is the only request that reaches the log of a topic in the trash.

use std::sync::Arc;

use bytes::{Bytes, BytesMut};
use thalweg_cluster::TopicMerge;
use thalweg_config::ValidationAction;
use thalweg_partition::{
    Fetched, MirroredAppend, Partition, PartitionError, ReadFrom, ReadRequest, RetrySearch,
};
use thalweg_protocol::batch::{
    AbortFilter, Batch, BatchError, BatchReader, RecordVisitor, without_records,
};
use thalweg_protocol::native::{
    MergeAction, MergeLog, MergePartitionRequest, MergePartitionResponse,
};
use thalweg_protocol::{BrokerId, ErrorCode, Isolation, LeaderEpoch, Offset, TopicPartition};
use thalweg_runtime::run_blocking;
use thalweg_storage::CheckedBatch;
use thalweg_tiering::CacheUser;
use tokio::time::{Instant, timeout};

use crate::api::mirrors::committed;
use crate::api::native_fields::split;
use crate::api::validation::{BatchWithSchemas, RequestValidation, batch_schemas_for};
use crate::api::{
    Authorized, Call, Checked, Context, Failure, Guard, Operation, Permit, Resource, Services,
    Started, refuse_internal,
};
use crate::tiering::remote_reads;

/// The size from which a read takes no further batch.
const READ_BYTES_MAX: usize = 1024 * 1024;

impl Call for MergePartitionRequest {
    type Response = MergePartitionResponse;

    fn rule(&mut self, guard: &Guard<'_>) -> Authorized<Self::Response> {
        guard.require(Operation::Alter, Resource::Cluster)?;
        if self.action == MergeAction::Read {
            guard.view().require_by_public_name(Operation::Read, self.topic)?;
        }
        Ok(Permit::whole())
    }

    fn begin(self, Checked { services, context, .. }: Checked<Self>) -> Started<Self::Response> {
        Started::pending(async move {
            let id = TopicPartition::new(self.topic, self.partition);
            let is_described = self.action == MergeAction::Describe && self.topic == self.newer;
            let readers = is_described.then(|| services.namesake_readers.client_ids(self.newer));
            let readers = readers.unwrap_or_default();
            let (done, error) = split(work(&services, &context, id, self).await);
            let leader =
                services.metadata.image().partition(id).map_or(BrokerId::NONE, |it| it.leader);
            let (log, batches) = done.unzip();
            let batches = batches.unwrap_or_default();
            Ok(MergePartitionResponse { error, leader, log, batches, readers })
        })
    }
}

async fn work(
    services: &Services,
    context: &Context,
    id: TopicPartition,
    request: MergePartitionRequest,
) -> Result<(MergeLog, Bytes), Failure> {
    let MergePartitionRequest { newer, action, offset, end, batches, .. } = request;
    let partition = services.table.get(id)?;
    refuse_internal(services, &partition, "merged")?;
    let merge = services.metadata.image().topic(id.topic).and_then(|topic| topic.merge());
    let merge = merge.filter(|merge| merge.newer == newer);
    let log = describe(&partition, merge).await?;
    match action {
        MergeAction::Describe => Ok((log, Bytes::new())),
        MergeAction::Read => {
            // The copy may not have the marker of a transaction yet.
            let is_copy = merge.is_some() && offset >= log.own_end;
            let isolation =
                if is_copy { Isolation::ReadUncommitted } else { Isolation::ReadCommitted };
            Ok((log, read(services, context, partition, offset, isolation).await?))
        }
        MergeAction::Check => {
            check(services, context, &partition, batches).await?;
            Ok((log, Bytes::new()))
        }
        MergeAction::Append if merge.is_some() && partition.is_mirror() => {
            check(services, context, &partition, batches.clone()).await?;
            let batches =
                without_retries(services, context, &partition, batches, log.own_end).await?;
            let append = MirroredAppend {
                leader_epoch: LeaderEpoch::UNCHECKED,
                expected_end: Some(offset),
                batches,
                fill_to: Some(end),
            };
            append_copy(services, context, &partition, append).await?;
            Ok((describe(&partition, merge).await?, Bytes::new()))
        }
        MergeAction::Append => Err(not_ready(&partition, "knows of no merge with this topic")),
        _ => Err(Failure::new(ErrorCode::InvalidRequest, "the action is unknown")),
    }
}

fn not_ready(partition: &Partition, reason: &str) -> Failure {
    let name = partition.public_name();
    let message = format!("{name}:{}: the leader {reason}", partition.topic_partition().partition);
    Failure::new(ErrorCode::LeaderNotAvailable, message)
}

async fn describe(
    partition: &Arc<Partition>,
    merge: Option<TopicMerge>,
) -> Result<MergeLog, Failure> {
    let epoch = partition.check_leads(LeaderEpoch::UNCHECKED)?;
    if !partition.knows_high_watermark() {
        return Err(not_ready(partition, "does not know the high watermark yet"));
    }
    // In this order: a log that was held and stable at this end can get no further record.
    let hold = partition.hold().unwrap_or(0);
    let last_stable = partition.last_stable_offset();
    let log_end = partition.reader().log_end();
    let last_own_epoch = merge.map(|merge| LeaderEpoch::new(merge.first_epoch.get() - 1));
    let own = last_own_epoch.and_then(|epoch| partition.reader().epoch_end(epoch));
    let own_end = own.map_or(log_end, |found| found.end);
    let log = Arc::clone(partition);
    let is_stable = own_end <= last_stable;
    let records_end =
        run_blocking(move || if is_stable { log.records_end(own_end) } else { own_end }).await;
    let log_start = partition.log_start();
    partition.check_leads(epoch)?;
    Ok(MergeLog { log_start, records_end, own_end, last_stable, log_end, hold })
}

async fn read(
    services: &Services,
    context: &Context,
    partition: Arc<Partition>,
    offset: Offset,
    isolation: Isolation,
) -> Result<Bytes, Failure> {
    let request = ReadRequest {
        from: ReadFrom::Leader,
        isolation,
        leader_epoch: LeaderEpoch::UNCHECKED,
        last_epoch: LeaderEpoch::UNCHECKED,
        offset,
        bytes_max: READ_BYTES_MAX,
        at_least_one: true,
    };
    let log = Arc::clone(&partition);
    let mut fetched = run_blocking(move || log.fetch(&request)).await?;
    if fetched.remote().is_some() {
        let cache = services.cache.as_ref();
        let fill = remote_reads::fill_waiting(cache, &partition, &mut fetched, CacheUser::Consumer);
        let loading = |_| not_ready(&partition, "is loading the records from the store");
        timeout(context.timeout / 2, fill).await.map_err(loading)??;
    }
    context.meter.read([(partition.topic_partition().topic, fetched.bytes() as u64)]);
    let name = partition.to_string();
    let batches = run_blocking(move || without_aborted_records(fetched, name)).await?;
    if batches.is_empty() {
        return Err(not_ready(&partition, "cannot read these records yet"));
    }
    Ok(batches)
}

/// An aborted batch keeps its header, so that its producer can continue its sequence in the copy.
fn without_aborted_records(mut fetched: Fetched, name: String) -> Result<Bytes, PartitionError> {
    let mut filter = AbortFilter::new(std::mem::take(&mut fetched.aborted));
    let records = fetched.into_records();
    let stored = match records.copy_to_vec(0..records.len()) {
        Ok(stored) => Bytes::from(stored),
        Err(error) => return Err(PartitionError::Read { name, error }),
    };
    let mut batches = BytesMut::with_capacity(stored.len());
    for batch in BatchReader::new(stored) {
        let batch = batch.and_then(|batch| batch.verify_checksum().map(|()| batch));
        let batch = batch.map_err(|error| PartitionError::Batch { name: name.clone(), error })?;
        if filter.admits(&batch.header) || batch.header.attributes.is_control() {
            batches.extend_from_slice(batch.bytes());
        } else {
            batches.extend_from_slice(&without_records(&batch.header).1);
        }
    }
    Ok(batches.freeze())
}

/// Applies the topic's rules for keys and schemas. Its limits for times and sizes bind only
/// producers.
async fn check(
    services: &Services,
    context: &Context,
    partition: &Arc<Partition>,
    batches: Bytes,
) -> Result<(), Failure> {
    let log = Arc::clone(partition);
    let inspected = run_blocking(move || inspect_all(&log, batches)).await?;
    let mut validation = RequestValidation::new(context.timeout);
    for batch in inspected {
        validation.admit_slowly(&services.validator, &context.rights, partition, batch).await?;
    }
    Ok(())
}

/// The batches whose schemas have to be checked. Fails for a record that lacks a needed key.
fn inspect_all(partition: &Partition, batches: Bytes) -> Result<Vec<BatchWithSchemas>, Failure> {
    let rejects = partition.validation().is_some_and(|it| it.action == ValidationAction::Reject);
    let needs_keys = partition.settings().keys_required;
    let mut inspected = Vec::new();
    if !rejects && !needs_keys {
        return Ok(inspected);
    }
    let unreadable = |error: BatchError| Failure::new(error.code(), error.to_string());
    for batch in BatchReader::new(batches) {
        let batch = batch.map_err(unreadable)?;
        if batch.header.attributes.is_control() || batch.header.record_count == 0 {
            continue;
        }
        let mut schemas = batch_schemas_for(partition).filter(|_| rejects);
        let has_keys = visit_records(&batch, schemas.as_mut()).map_err(unreadable)?;
        if needs_keys && !has_keys {
            let message = "it has no key, and the deleted topic is compacted";
            return Err(Failure::new(ErrorCode::InvalidRecord, message));
        }
        inspected.push(BatchWithSchemas::new(
            CheckedBatch::new(batch.header, batch.bytes().clone()),
            schemas,
        ));
    }
    Ok(inspected)
}

/// Shows the records to the visitor. Returns whether all of them have keys.
fn visit_records(
    batch: &Batch,
    mut visitor: Option<&mut impl RecordVisitor>,
) -> Result<bool, BatchError> {
    let records = batch.records()?;
    let mut has_keys = true;
    for (index, record) in (0..).zip(records.iter()) {
        let record = record?;
        has_keys &= record.key.is_some();
        if let Some(visitor) = &mut visitor {
            visitor.visit(index, record.key, record.value, record.headers);
        }
    }
    if let Some(visitor) = visitor {
        visitor.finish(batch.header.record_count);
    }
    Ok(has_keys)
}

async fn without_retries(
    services: &Services,
    context: &Context,
    partition: &Arc<Partition>,
    copies: Bytes,
    own_end: Offset,
) -> Result<Bytes, Failure> {
    let log = Arc::clone(partition);
    let mut search = run_blocking(move || RetrySearch::new(&log, copies, own_end)).await?;
    while let Some(offset) = search.next_offset() {
        let log = Arc::clone(partition);
        let stored = read(services, context, log, offset, Isolation::ReadCommitted).await?;
        let compared = run_blocking(move || search.compare(stored)).await;
        search = compared.map_err(|error| Failure::new(error.code(), error.to_string()))?;
    }
    Ok(search.finish())
}

async fn append_copy(
    services: &Services,
    context: &Context,
    partition: &Arc<Partition>,
    append: MirroredAppend,
) -> Result<(), Failure> {
    let deadline = Instant::now() + context.timeout;
    let log = Arc::clone(partition);
    let now = services.clock.stamp();
    let mut accepted = run_blocking(move || log.append_mirrored(&append, now)).await?;
    context.meter.wrote(partition.topic_partition().topic, accepted.written_bytes);
    committed(partition, &mut accepted, deadline).await
}
