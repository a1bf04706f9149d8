//! Finds the partitions to read and the start offset of each.

use std::collections::{BTreeMap, HashMap};

use futures_util::future::BoxFuture;
use futures_util::stream::{self, StreamExt, TryStreamExt};
use thalweg_protocol::native::{FetchOffsetsRequest, GroupPartitions, OffsetQuery};
use thalweg_protocol::{
    Isolation, LeaderEpoch, MemberEpoch, Offset, PartitionIndex, TimeRange, TopicId, TopicName,
    TopicPartition,
};

use super::commit::Committed;
use super::fetch_buffer::{Activity, PartitionState};
use super::options::{Assigned, ConsumerOptions};
use super::range_end::end_of_times;
use super::start_at::StartAt;
use crate::clock::now;
use crate::error::{AdminError, CallError, ConsumeError};
use crate::router::{Router, UNKNOWN_TOPIC_GRACE, only};

/// The number of concurrent offset lookups.
const LOOKUPS_MAX: usize = 32;

/// All assigned partitions, each with its start offset.
pub(crate) async fn assigned_partitions(
    router: &Router,
    options: &ConsumerOptions,
) -> Result<Vec<PartitionState>, ConsumeError> {
    let stop_before = options.stop_before.fixed();
    let mut wanted = Vec::new();
    for assigned in &options.assigned {
        let times = times_to_return(options, assigned, stop_before);
        let states = partitions(router, assigned).await?;
        wanted.extend(states.into_iter().map(|state| PartitionState { times, ..state }));
    }
    let committed = committed(router, options.group.group.as_deref(), &wanted).await?;
    let mut starts = Vec::with_capacity(wanted.len());
    for state in &wanted {
        let origin = state.origin.unwrap_or(StartAt::Earliest);
        if let Some((offset, _)) = committed.get(&TopicPartition::new(state.id, state.partition)) {
            starts.push(StartAt::Offset(*offset));
        } else if let (StartAt::Committed, Some(group)) = (origin, &options.group.group) {
            let group = group.clone();
            let topic = state.topic.to_string();
            let partition = state.partition;
            return Err(ConsumeError::NothingCommitted { group, topic, partition });
        } else if state.stop.is_some() {
            // The range is resolved already.
            starts.push(StartAt::Offset(state.begin));
        } else {
            starts.push(origin);
        }
    }
    let begins = resolve_all(router, &wanted, &starts, options.isolation).await?;
    for (state, begin) in wanted.iter_mut().zip(begins) {
        if let Some((_, epoch)) = committed.get(&TopicPartition::new(state.id, state.partition)) {
            state.resume_from(begin, *epoch);
        } else {
            state.begin_at(begin);
        }
    }
    if options.stop_at_end {
        lower_stops(router, &mut wanted, stop_before, options.isolation).await?;
    }
    for state in &mut wanted {
        if state.stop.is_some_and(|stop| state.fetch_offset >= stop) {
            state.activity = Activity::Finished;
        }
    }
    Ok(wanted)
}

/// A group gets the records of all times, because its commits would skip the others.
fn times_to_return(options: &ConsumerOptions, assigned: &Assigned, stop: StartAt) -> TimeRange {
    if options.group.group.is_some() {
        return TimeRange::ALL;
    }
    let start = assigned.start.time().filter(|_| options.stop_at_end && assigned.offsets.is_none());
    assigned.times.intersection(TimeRange::new(start, stop.time()))
}

/// Ends each partition before `stop` and at its log end, unless it already ends earlier.
async fn lower_stops(
    router: &Router,
    states: &mut [PartitionState],
    stop: StartAt,
    isolation: Isolation,
) -> Result<(), ConsumeError> {
    let count = states.len();
    let log_ends = resolve_all(router, states, &vec![StartAt::Latest; count], isolation).await?;
    let stops = match stop {
        StartAt::Latest => log_ends.clone(),
        _ => resolve_all(router, states, &vec![stop; count], isolation).await?,
    };
    for ((state, log_end), first_after) in states.iter_mut().zip(log_ends).zip(stops) {
        let log_end = state.stop.map_or(log_end, |earlier| earlier.min(log_end));
        let mut end = first_after.min(log_end);
        if stop.time().is_some() {
            let times = state.times.intersection(TimeRange::new(None, stop.time()));
            let rest = end.max(state.begin)..log_end;
            let late = end_of_times(router, &state.topic, state.partition, rest, times).await;
            end = late.map_err(consume_error)?.unwrap_or(end);
        }
        state.stop = Some(end);
    }
    Ok(())
}

/// Resolves one position for each partition. Equal positions in a topic share a lookup.
async fn resolve_all(
    router: &Router,
    states: &[PartitionState],
    positions: &[StartAt],
    isolation: Isolation,
) -> Result<Vec<Offset>, ConsumeError> {
    let mut groups: HashMap<_, Vec<(usize, PartitionIndex)>> = HashMap::new();
    for (slot, (state, position)) in states.iter().zip(positions).enumerate() {
        groups.entry((state.topic.clone(), *position)).or_default().push((slot, state.partition));
    }
    let lookups = stream::iter(groups)
        .map(|((topic, position), members)| async move {
            let (slots, partitions): (Vec<usize>, Vec<PartitionIndex>) =
                members.into_iter().unzip();
            let offsets = look_up_all(router, &topic, &partitions, position, isolation).await?;
            Ok::<_, AdminError>(slots.into_iter().zip(offsets).collect::<Vec<_>>())
        })
        .buffer_unordered(LOOKUPS_MAX);
    let mut found: Vec<(usize, Offset)> = lookups.try_concat().await.map_err(consume_error)?;
    found.sort_unstable();
    Ok(found.into_iter().map(|(_, offset)| offset).collect())
}

/// The group's committed offsets of these partitions.
async fn committed(
    router: &Router,
    group: Option<&str>,
    partitions: &[PartitionState],
) -> Result<BTreeMap<TopicPartition, (Offset, LeaderEpoch)>, ConsumeError> {
    let Some(group) = group.filter(|_| !partitions.is_empty()) else {
        return Ok(BTreeMap::new());
    };
    let mut topics: BTreeMap<TopicId, Vec<PartitionIndex>> = BTreeMap::new();
    for state in partitions {
        topics.entry(state.id).or_default().push(state.partition);
    }
    let of_topic = |(topic, partitions)| GroupPartitions { topic, partitions };
    let request = FetchOffsetsRequest {
        group: group.to_owned(),
        member: String::new(),
        epoch: MemberEpoch::NONE,
        topics: Some(topics.into_iter().map(of_topic).collect()),
    };
    let operation = format!("find what group {group} has committed");
    let asked = router.ask_coordinator(&operation, group, &request, |answer, _| {
        let mut found = BTreeMap::new();
        for topic in answer.topics {
            for one in topic.partitions {
                if let Some(error) = one.error {
                    return Err(error);
                }
                if one.offset != Offset::NONE {
                    let topic_partition = TopicPartition::new(topic.topic, one.partition);
                    found.insert(topic_partition, (one.offset, one.leader_epoch));
                }
            }
        }
        Ok(found)
    });
    asked.await.map_err(consume_error)
}

/// The group's committed offset of a partition.
pub(crate) fn committed_in<'a>(
    router: &'a Router,
    group: &'a str,
    topic: &'a TopicName,
    partition: PartitionIndex,
) -> BoxFuture<'a, Result<Option<Committed>, AdminError>> {
    Box::pin(async move {
        let operation = format!(
            "find what group {group} has committed for partition {partition} of topic {topic}"
        );
        let id = router.topic_id(&operation, topic).await?;
        let request = FetchOffsetsRequest {
            group: group.to_owned(),
            member: String::new(),
            epoch: MemberEpoch::NONE,
            topics: Some(vec![GroupPartitions { topic: id, partitions: vec![partition] }]),
        };
        router
            .ask_coordinator(&operation, group, &request, |answer, _| {
                let found = only(only(answer.topics)?.partitions)?;
                if let Some(error) = found.error {
                    return Err(error);
                }
                Ok((found.offset != Offset::NONE).then(|| Committed {
                    topic: topic.clone(),
                    partition,
                    offset: found.offset,
                    leader_epoch: found.leader_epoch,
                    metadata: found.metadata,
                    time: found.commit_time,
                }))
            })
            .await
    })
}

async fn partitions(
    router: &Router,
    assigned: &Assigned,
) -> Result<Vec<PartitionState>, ConsumeError> {
    let started_at = now();
    let deadline = started_at + router.options().api_timeout;
    let unreachable = |last: CallError| {
        let operation = format!("find the leaders of topic {}", assigned.topic);
        consume_error(AdminError::after(&operation, 1, now() - started_at, last))
    };
    let found = router.topic(&assigned.topic, deadline, UNKNOWN_TOPIC_GRACE);
    let Some(mut topic) = found.await.map_err(unreachable)? else {
        return Err(ConsumeError::UnknownTopic { topic: assigned.topic.to_string() });
    };
    let start = Some(assigned.start);
    let Some(partition) = assigned.partition else {
        // Cached metadata may lack recently added partitions.
        let seen = router.image().version;
        router.refresh(seen).await.map_err(unreachable)?;
        if let Some(newer) = router.image().topics.get(&assigned.topic) {
            topic = newer.clone();
        }
        let count = i32::try_from(topic.partitions.len()).unwrap_or(i32::MAX);
        let state = |partition| {
            let partition = PartitionIndex::new(partition);
            PartitionState::new(&topic.name, topic.id, partition, Offset::ZERO, start)
        };
        return Ok((0..count).map(state).collect());
    };
    if topic.leadership(partition).is_none() {
        let seen = router.image().version;
        router.refresh(seen).await.map_err(unreachable)?;
        if let Some(newer) = router.image().topics.get(&assigned.topic) {
            topic = newer.clone();
        }
    }
    if topic.leadership(partition).is_none() {
        return Err(ConsumeError::UnknownPartition {
            topic: topic.name.to_string(),
            partition,
            partitions: topic.partitions.len(),
        });
    }
    let mut state = PartitionState::new(&topic.name, topic.id, partition, Offset::ZERO, start);
    if let Some(offsets) = &assigned.offsets {
        state.begin_at(offsets.start);
        state.stop = Some(offsets.end);
    }
    Ok(vec![state])
}

/// Resolves a start position to an offset.
pub(crate) fn resolve<'a>(
    router: &'a Router,
    topic: &'a TopicName,
    partition: PartitionIndex,
    start: StartAt,
    isolation: Isolation,
) -> BoxFuture<'a, Result<Offset, ConsumeError>> {
    Box::pin(async move {
        let offsets = look_up_all(router, topic, &[partition], start, isolation).await;
        Ok(offsets.map_err(consume_error)?[0])
    })
}

/// Returns one offset for each partition, in their order.
async fn look_up_all(
    router: &Router,
    topic: &TopicName,
    partitions: &[PartitionIndex],
    start: StartAt,
    isolation: Isolation,
) -> Result<Vec<Offset>, AdminError> {
    let start = start.for_lookup();
    let query = match (start, start.time()) {
        (_, Some(time)) => OffsetQuery::AtOrAfter(time),
        (StartAt::Offset(offset), _) => return Ok(vec![offset; partitions.len()]),
        (StartAt::Committed, _) => return Err(crate::ConfigError::NoGroup.into()),
        (StartAt::Earliest, _) => OffsetQuery::Earliest,
        _ => OffsetQuery::Latest,
    };
    let list = |query| router.list_offsets(topic, partitions, query, isolation);
    if !matches!(query, OffsetQuery::AtOrAfter(_)) {
        return Ok(list(query).await?.into_iter().map(|it| it.offset).collect());
    }
    // A partition without so recent a record starts at its end. An end that is looked up after the
    // search would skip the records that arrive in between.
    let ends = list(OffsetQuery::Latest).await?;
    let pairs = list(query).await?.into_iter().zip(ends);
    Ok(pairs
        .map(|(hit, end)| if hit.offset == Offset::NONE { end.offset } else { hit.offset })
        .collect())
}

/// The end for a consumer with `stop_at_end`: the log end, or an earlier position.
pub(crate) async fn end(
    router: &Router,
    topic: &TopicName,
    partition: PartitionIndex,
    stop_before: StartAt,
    isolation: Isolation,
) -> Result<Offset, ConsumeError> {
    let end = resolve(router, topic, partition, StartAt::Latest, isolation).await?;
    if stop_before == StartAt::Latest {
        return Ok(end);
    }
    let stop_before = stop_before.fixed();
    let first_after = resolve(router, topic, partition, stop_before, isolation).await?.min(end);
    let Some(time) = stop_before.time() else { return Ok(first_after) };
    let times = TimeRange::new(None, Some(time));
    let late = end_of_times(router, topic, partition, first_after..end, times).await;
    Ok(late.map_err(consume_error)?.unwrap_or(first_after))
}

/// Converts an error of a shared lookup to the consumer's error type.
pub(crate) fn consume_error(error: AdminError) -> ConsumeError {
    match error {
        AdminError::Unreachable { operation, waited_ms, last, .. } => {
            ConsumeError::Unreachable { operation, waited_ms, last }
        }
        AdminError::Refused { operation, code, message, detail } => {
            ConsumeError::Refused { operation, code, message, detail }
        }
        AdminError::Config(error) => ConsumeError::Config(error),
    }
}
