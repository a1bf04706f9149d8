use bytes::Bytes;

use super::*;

/// A request for these partitions of one topic.
fn request(session_id: i32, session_epoch: i32, partitions: &[i32]) -> FetchRequest {
    let partition = |index: &i32| FetchPartition {
        partition: PartitionIndex::new(*index),
        ..Default::default()
    };
    let topic = FetchTopic {
        topic: "t".to_owned(),
        partitions: partitions.iter().map(partition).collect(),
        ..Default::default()
    };
    let topics = if partitions.is_empty() { Vec::new() } else { vec![topic] };
    FetchRequest { session_id, session_epoch, topics, ..Default::default() }
}

/// The partitions in a request.
fn wanted(request: &FetchRequest) -> Vec<i32> {
    let all = request.topics.iter().flat_map(|topic| &topic.partitions);
    all.map(|partition| partition.partition.get()).collect()
}

/// Sends a request to the session. Its response has records of those partitions in `with_records`.
/// Returns which partitions were read, and which are in the response.
fn exchange(
    session: &mut FetchSession,
    mut request: FetchRequest,
    with_records: &[i32],
) -> (i32, Vec<i32>, Vec<i32>) {
    let begun = session.begin(&mut request, false, 7).unwrap();
    let read = wanted(&request);
    let fetched = |partition: &FetchPartition| FetchedPartition {
        partition_index: partition.partition,
        high_watermark: Offset::new(5),
        records: Some(if with_records.contains(&partition.partition.get()) {
            Bytes::from_static(b"batch")
        } else {
            Bytes::new()
        }),
        ..Default::default()
    };
    let topic = |topic: &FetchTopic| FetchedTopic {
        partitions: topic.partitions.iter().map(fetched).collect(),
        ..Default::default()
    };
    let mut topics: Vec<FetchedTopic> = request.topics.iter().map(topic).collect();
    session.finish(begun, &mut topics, None);
    let returned = topics.iter().flat_map(|topic| &topic.partitions);
    let returned = returned.map(|partition| partition.partition_index.get()).collect();
    (session.id_after(begun), read, returned)
}

#[test]
fn only_changes_are_exchanged() {
    let mut session = FetchSession::default();
    let first = exchange(&mut session, request(0, 0, &[0, 1, 2]), &[]);
    assert_eq!(first, (7, vec![0, 1, 2], vec![0, 1, 2]));
    assert_eq!(exchange(&mut session, request(7, 1, &[]), &[]), (7, vec![0, 1, 2], vec![]));
    // A partition with records is read last next time.
    assert_eq!(exchange(&mut session, request(7, 2, &[]), &[0]), (7, vec![0, 1, 2], vec![0]));
    assert_eq!(exchange(&mut session, request(7, 3, &[0, 3]), &[]), (7, vec![1, 2, 0, 3], vec![3]));
    let forgotten = ForgottenTopic {
        topic: "t".to_owned(),
        partitions: vec![PartitionIndex::new(1), PartitionIndex::new(3)],
        ..Default::default()
    };
    let fewer = FetchRequest { forgotten_topics_data: vec![forgotten], ..request(7, 4, &[]) };
    assert_eq!(exchange(&mut session, fewer, &[]), (7, vec![2, 0], vec![]));
}

#[test]
fn failed_partition_is_reported_each_time() {
    let mut session = FetchSession::default();
    for epoch in 0..3 {
        let mut request = request(if epoch == 0 { 0 } else { 7 }, epoch, &[0]);
        let begun = session.begin(&mut request, false, 7).unwrap();
        let error_code = ErrorCode::NOT_LEADER_OR_FOLLOWER;
        let failed = FetchedPartition { error_code, ..Default::default() };
        let mut topics = vec![FetchedTopic { partitions: vec![failed], ..Default::default() }];
        session.finish(begun, &mut topics, None);
        assert_eq!(topics.len(), 1, "epoch {epoch}");
    }
}

#[test]
fn requests_outside_of_the_session_are_refused() {
    let mut session = FetchSession::default();
    let mut refuse = |session_id, epoch, has_ids| {
        session.begin(&mut request(session_id, epoch, &[]), has_ids, 7)
    };
    assert_eq!(refuse(3, 1, false), Err(ErrorCode::FETCH_SESSION_ID_NOT_FOUND));
    // A client that has connected again begins a new session with its old id.
    assert!(refuse(3, 0, false).is_ok_and(|begun| begun.session_id == 7));
    assert_eq!(refuse(3, 1, false), Err(ErrorCode::FETCH_SESSION_ID_NOT_FOUND));
    assert_eq!(refuse(7, 2, false), Err(ErrorCode::INVALID_FETCH_SESSION_EPOCH));
    assert_eq!(refuse(7, 1, true), Err(ErrorCode::FETCH_SESSION_TOPIC_ID_ERROR));
    // A request without a session leaves it alone, the last one ends it.
    assert!(refuse(0, -1, false).is_ok_and(|begun| begun.session_id == 0));
    assert!(refuse(7, 1, false).is_ok_and(|begun| begun.session_id == 7));
    assert!(refuse(7, -1, false).is_ok_and(|begun| begun.session_id == 0));
    assert_eq!(refuse(7, 2, false), Err(ErrorCode::FETCH_SESSION_ID_NOT_FOUND));
}

#[test]
fn size_follows_partitions_and_names() {
    let mut session = FetchSession::default();
    let all: Vec<i32> = (0..10_000).collect();
    assert_eq!(exchange(&mut session, request(0, 0, &all), &[]).0, 7);
    let wide = session.size();
    assert_eq!(wide.partitions, 10_000);
    assert!((500_000..1_500_000).contains(&wide.bytes), "{wide:?}");

    let mut long = request(7, 1, &[0, 0]);
    long.topics[0].topic = "x".repeat(249);
    exchange(&mut session, long, &[]);
    assert_eq!(session.size().partitions, 10_001);
    assert!(session.size().bytes > wide.bytes + 249);

    let partitions = all.into_iter().map(PartitionIndex::new).collect();
    let forgotten = ForgottenTopic { topic: "t".to_owned(), partitions, ..Default::default() };
    let fewer = FetchRequest { forgotten_topics_data: vec![forgotten], ..request(7, 2, &[]) };
    assert_eq!(exchange(&mut session, fewer, &[]), (7, vec![0], vec![]));
    assert!(session.size().bytes < 1_000);
}

#[test]
fn long_names_are_not_remembered() {
    let mut session = FetchSession::default();
    let named = |length: usize, mut request: FetchRequest| {
        request.topics[0].topic = "x".repeat(length);
        request
    };
    assert_eq!(exchange(&mut session, named(250, request(0, 0, &[0])), &[]).0, 0);
    assert_eq!(exchange(&mut session, named(249, request(0, 0, &[0])), &[]).0, 7);
    let refused = session.begin(&mut named(250, request(7, 1, &[0])), false, 7);
    assert_eq!(refused, Err(ErrorCode::FETCH_SESSION_ID_NOT_FOUND));
    assert_eq!(session.size(), SessionSize::default());
}

#[test]
fn preferred_read_replica_is_reported_at_the_same_offsets() {
    let mut session = FetchSession::default();
    for (id, epoch, preferred_read_replica) in [(0, 0, BrokerId::NONE), (7, 1, BrokerId::new(2))] {
        let begun = session.begin(&mut request(id, epoch, &[0]), false, 7).unwrap();
        let fetched = FetchedPartition { preferred_read_replica, ..Default::default() };
        let mut topics = vec![FetchedTopic { partitions: vec![fetched], ..Default::default() }];
        session.finish(begun, &mut topics, None);
        assert_eq!(topics.len(), 1, "epoch {epoch}");
    }
}

/// Consumers with `read_committed` compute their lag from it.
#[test]
fn end_of_a_transaction_is_a_change() {
    let mut session = FetchSession::default();
    let mut is_reported = |epoch, last_stable| {
        let begun = session.begin(&mut request(7, epoch, &[0]), false, 7).unwrap();
        let partitions = vec![FetchedPartition {
            high_watermark: Offset::new(5),
            last_stable_offset: Offset::new(last_stable),
            ..Default::default()
        }];
        let mut topics = vec![FetchedTopic { partitions, ..Default::default() }];
        session.finish(begun, &mut topics, None);
        !topics.is_empty()
    };
    assert_eq!([is_reported(0, 2), is_reported(1, 2), is_reported(2, 5)], [true, false, true]);
}
