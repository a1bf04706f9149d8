//! Tests of figures, keys and the screen, without a terminal.

use std::time::Duration;

use ratatui::Terminal;
use ratatui::backend::TestBackend;
use thalweg_client::admin::{
    ClientListing, DescribedBroker, DescribedGroup, GroupKind, GroupState, ListedClient,
    MissingShard,
};
use thalweg_client::{
    BrokerId, DescribedPartition, DescribedTopic, ErrorCode, GroupEpoch, LeaderEpoch, Offset,
    PartitionIndex, TopicId,
};
use thalweg_operations::broker_state::BrokerState;
use thalweg_operations::monitor::{Queues, RoundResult, Sample, unknown};
use thalweg_operations::transactions::Holds;
use thalweg_protocol::native::{ApiError, BalancerState, DescribeMovesResponse, DescribedMove};

use super::model::{KeyboardKey, Model, PageRoute};
use super::view;
use thalweg_harness::samples;

fn topic(id: TopicId, name: &str, end: i64) -> DescribedTopic {
    let partition = DescribedPartition {
        partition: PartitionIndex::new(0),
        error: None,
        leader: BrokerId::new(1),
        leader_epoch: LeaderEpoch::new(3),
        replicas: vec![BrokerId::new(1)],
        isr: vec![BrokerId::new(1)],
        log_start: Offset::new(0),
        high_watermark: Offset::new(end),
        log_end: Offset::new(end),
        log_bytes: end * 100,
        eligible: Vec::new(),
        moving: None,
        is_pinned: false,
        may_have_markers: false,
    };
    let partitions = vec![partition];
    DescribedTopic {
        error: None,
        name: name.to_owned(),
        id,
        internal: name.starts_with("__"),
        partitions,
        configs: Vec::new(),
        factor: None,
    }
}

fn sample(at: u64, topics: Vec<DescribedTopic>) -> Sample {
    Sample {
        remote_bytes: std::collections::BTreeMap::new(),
        at: Duration::from_secs(at),
        cluster: samples::cluster(Vec::new()),
        silent: Vec::new(),
        topics,
        groups: Ok(Vec::new()),
        groups_unknown: Vec::new(),
        queues: Queues::default(),
        holds: Holds::default(),
        moves: None,
        clients: None,
    }
}

#[test]
fn dead_broker_is_shown_as_down() {
    let mut sample = sample(1, Vec::new());
    let dead = DescribedBroker { fenced_ms: Some(360_000), ..samples::broker(2, "fenced") };
    let problem = BrokerState::of(&dead, false).problem(&dead);
    sample.silent.push(dead.id);
    sample.cluster.brokers = vec![samples::broker(1, "online"), dead];
    let mut model = Model::new();
    model.apply(RoundResult::Health(Box::default()));
    model.apply(RoundResult::Sample(Box::new(sample)));
    assert_eq!(screen(&model, 1, 80, 12)[1], "checking the cluster", "the list is outdated");
    model.apply(RoundResult::Health(Box::new(problem.into_iter().collect())));
    model.press(KeyboardKey::Char('4'));
    let shown = screen(&model, 1, 80, 12).join("\n");
    assert!(shown.contains("broker 2 is down for 6 min"), "{shown}");
    assert_eq!(shown.matches("down for 6 min").count(), 2, "{shown}");
    assert_eq!(shown.matches("online").count(), 1, "{shown}");
}

#[test]
fn connections_are_shown_by_protocol() {
    let mut sample = sample(1, Vec::new());
    sample.cluster.brokers.push(DescribedBroker {
        host: "10.0.0.21".to_owned(),
        port: 59092,
        native_connections: 12,
        kafka_connections: 3,
        ..samples::broker(1, "online")
    });
    let mut model = Model::new();
    model.apply(RoundResult::Sample(Box::new(sample)));
    model.press(KeyboardKey::Char('4'));
    let shown = screen(&model, 1, 80, 12).join("\n");
    for part in ["10.0.0.21:59092", "online", "NATIVE/KAFKA", "12/3"] {
        assert!(shown.contains(part), "{part} is missing:\n{shown}");
    }
}

#[test]
fn reads_and_their_clients_are_shown() {
    let client = |user: &str, client_id: &str, read_bytes| {
        let mut client = ListedClient::default();
        client.user = user.to_owned();
        client.client_id = client_id.to_owned();
        client.recent.read_bytes = read_bytes;
        client
    };
    let mut listing = ClientListing::default();
    listing.clients = vec![client("zoe", "back\x1b[2Jfill", 10 << 20), client("ann", "shop", 0)];
    listing.topics.entry("events".to_owned()).or_default().read_bytes = 10 << 20;
    let sample = sample(1, vec![topic(TopicId::random(), "events", 0)]);
    let mut model = Model::new();
    model.apply(RoundResult::Sample(Box::new(Sample { clients: Some(listing), ..sample })));
    let lines = screen(&model, 1, 80, 12);
    assert!(lines[0].ends_with("read 1.00 MiB/s"), "{lines:#?}");
    assert!(lines[3].contains("READ/S") && lines[4].contains("1.00 MiB"), "{lines:#?}");
    model.press(KeyboardKey::Char('6'));
    let lines = screen(&model, 1, 80, 12);
    for part in ["zoe", r"back\u{1b}[2Jfill", "1.00 MiB"] {
        assert!(lines[4].contains(part), "{part} is missing: {lines:#?}");
    }
    assert!(lines[5].contains("shop"), "{lines:#?}");
}

#[test]
fn moves_and_skew_are_shown() {
    let moving = |partition, waits_for: Option<&str>| DescribedMove {
        topic: "events".to_owned(),
        partition: PartitionIndex::new(partition),
        from: [1, 2, 3].map(BrokerId::new).into(),
        to: [4, 2, 3].map(BrokerId::new).into(),
        reason: "balance".to_owned(),
        total_bytes: 4 << 30,
        remaining_bytes: 3 << 30,
        bytes_per_second: 10 << 20,
        remaining_ms: Some(300_000),
        waits_for: waits_for.map(str::to_owned),
    };
    let balancer = BalancerState {
        activity: "moving 2 partitions".to_owned(),
        is_settled: false,
        queued: 0,
        pause: None,
        replica_skew: 9,
        leader_skew: 3,
        blocked_moves: Vec::new(),
    };
    let moves = Some(DescribeMovesResponse {
        balance: Some("on".to_owned()),
        moves: vec![moving(0, None), moving(1, Some("broker 4 is down"))],
        drains: Vec::new(),
        balancer: Some(balancer),
    });
    let mut model = Model::new();
    model.apply(RoundResult::Sample(Box::new(Sample { moves, ..sample(1, Vec::new()) })));
    let skew = "skew: replicas 9, leaders 3   balance=on: moving 2 partitions";
    assert_eq!(screen(&model, 1, 80, 12)[2], skew);
    model.press(KeyboardKey::Char('5'));
    let lines = screen(&model, 1, 100, 12);
    for part in ["events:0", "1,2,3 → 4,2,3", "3.00 GiB", "10.0 MiB", "5 min", "balance"] {
        assert!(lines[5].contains(part), "{part} is missing: {lines:#?}");
    }
    assert!(lines[6].ends_with("broker 4 is down"), "{lines:#?}");
}

/// A model with two samples, taken two seconds apart, of these topics: name, first log end and
/// second log end.
fn model(topics: &[(&str, i64, i64)]) -> Model {
    let ids: Vec<TopicId> = topics.iter().map(|_| TopicId::random()).collect();
    let mut model = Model::new();
    for (at, is_second) in [(1, false), (3, true)] {
        let ends = topics.iter().zip(&ids).map(|(&(name, before, now), &id)| {
            topic(id, name, if is_second { now } else { before })
        });
        model.apply(RoundResult::Sample(Box::new(sample(at, ends.collect()))));
    }
    model
}

fn names(model: &Model) -> Vec<String> {
    model.page().rows.into_iter().map(|row| row.name).collect()
}

fn screen(model: &Model, now: u64, width: u16, height: u16) -> Vec<String> {
    let mut terminal = Terminal::new(TestBackend::new(width, height)).unwrap();
    terminal.draw(|frame| view::draw(model, Duration::from_secs(now), frame)).unwrap();
    let cells = terminal.backend().buffer().content().chunks(usize::from(width));
    cells
        .map(|line| line.iter().map(ratatui::buffer::Cell::symbol).collect::<String>())
        .map(|line| line.trim_end().to_owned())
        .collect()
}

#[test]
fn the_busiest_topic_comes_first_and_the_order_can_be_turned() {
    let mut model = model(&[("calm", 0, 2), ("busy", 0, 2_000), ("__own", 0, 9_000)]);
    assert_eq!(names(&model), ["busy", "calm"]);
    model.press(KeyboardKey::Char('r'));
    assert_eq!(names(&model), ["calm", "busy"]);
    model.press(KeyboardKey::Char('i'));
    assert_eq!(names(&model), ["calm", "busy", "__own"]);
}

#[test]
fn the_filter_takes_letters_that_are_commands_elsewhere() {
    let mut model = model(&[("quakes", 0, 0), ("alarms", 0, 0)]);
    for key in
        [KeyboardKey::Char('/'), KeyboardKey::Char('q'), KeyboardKey::Enter, KeyboardKey::Enter]
    {
        model.press(key);
    }
    assert!(!model.has_quit);
    assert_eq!(model.route, PageRoute::Topic("quakes".to_owned()));
    model.press(KeyboardKey::Escape);
    assert_eq!(names(&model).len(), 2);
}

#[test]
fn a_screen_of_80_by_24_shows_rates_and_says_what_it_cut() {
    let long = "a-name-that-is-much-longer-than-its-column-can-ever-be";
    let model = model(&[(long, 0, 2), ("busy", 0, 3_000_000)]);
    let lines = screen(&model, 3, 80, 24);
    assert_eq!(lines[0], "thalweg top   0 brokers  2 topics  0 groups   1.50M rec/s  143 MiB/s");
    assert_eq!(lines[2], "[1 topics]  2 groups   3 slowest   4 brokers   5 moves   6 clients");
    let head = "TOPIC                         PARTITIONS    REC/S    BYTES/S   RECORDS      SIZE";
    assert_eq!(lines[3], head);
    let busy = "busy                                   1    1.50M    143 MiB     3.00M   286 MiB";
    assert_eq!(lines[4], busy);
    assert!(lines[5].contains('…') && lines[5].ends_with("200 B"), "{:?}", lines[5]);
    assert!(
        lines[23].starts_with("q quit") && lines[23].ends_with("i internal"),
        "{:?}",
        lines[23]
    );
    assert!(screen(&model, 3, 120, 40)[5].starts_with(long));
}

/// Regression test: the selection used to be a position in the table. When rates changed the order,
/// Enter opened another topic.
#[test]
fn what_was_chosen_stays_chosen_when_the_order_changes() {
    let mut model = model(&[("first", 0, 30), ("second", 0, 20), ("third", 0, 10)]);
    model.press(KeyboardKey::Down);
    model.press(KeyboardKey::Char('r'));
    assert_eq!(model.selected(&model.page()), 1);
    model.press(KeyboardKey::Down);
    model.press(KeyboardKey::Char('r'));
    assert_eq!((names(&model)[0].as_str(), model.selected(&model.page())), ("first", 0));
    model.press(KeyboardKey::Down);
    model.press(KeyboardKey::Enter);
    assert_eq!(model.route, PageRoute::Topic("second".to_owned()));
}

#[test]
fn figures_stay_when_nobody_answers_and_their_age_is_told() {
    let mut model = model(&[("busy", 0, 20)]);
    model.apply(RoundResult::Silence { reason: "refused".to_owned() });
    let lines = screen(&model, 15, 80, 24);
    assert_eq!(lines[1], "NO ANSWER, figures are 12.0 s old: refused");
    assert!(lines[4].starts_with("busy"));
}

fn shards(numbers: std::ops::Range<i32>, code: ErrorCode, why: &str) -> Vec<MissingShard> {
    let shard = |number| MissingShard {
        shard: PartitionIndex::new(number),
        error: ApiError::new(code, format!("shard {number} of __consumer_offsets {why}")),
    };
    numbers.map(shard).collect()
}

fn not_described(group: &str, code: ErrorCode, why: &str) -> DescribedGroup {
    DescribedGroup {
        error: Some(ApiError::new(code, why)),
        group: group.to_owned(),
        kind: GroupKind::Consumer,
        state: GroupState::Empty,
        epoch: GroupEpoch::new(-1),
        assignor: String::new(),
        members: Vec::new(),
        offsets: Vec::new(),
        rebalances: 0,
        stall_ms: 0,
        commits_per_minute: 0,
    }
}

/// The text on the screen for these missing shards and groups.
fn said(shards: &[MissingShard], groups: &[DescribedGroup]) -> Vec<String> {
    let mut model = model(&[("busy", 0, 20)]);
    let mut sample = sample(4, Vec::new());
    sample.groups_unknown = unknown::by_cause(shards, groups);
    model.apply(RoundResult::Sample(Box::new(sample)));
    let lines = screen(&model, 4, 80, 24);
    assert!(lines[23].starts_with("q quit"), "{lines:?}");
    let told = lines.iter().skip(1).take_while(|line| !line.starts_with("[1 topics]"));
    told.cloned().collect()
}

/// Regression test: only the first reason used to be shown, and only of shards, which hid the
/// reasons of partitions.
#[test]
fn unknown_groups_are_counted_by_cause() {
    let loading = ErrorCode::CoordinatorLoading;
    let mut missing = shards(0..2, loading, "could not be written and is read anew; ask again");
    missing.extend(shards(10..22, loading, "is loading; ask again"));
    let groups = [
        not_described("a", ErrorCode::TimedOut, "no answer within 500 ms"),
        not_described("b", ErrorCode::UnknownGroup, "there is no group \"b\""),
        not_described("c", ErrorCode::TimedOut, "no answer within 900 ms"),
    ];
    let expected = [
        "groups of 12 shards unknown: shard 10 of __consumer_offsets is loading; ask aga…",
        "groups of 2 shards unknown: shard 0 of __consumer_offsets could not be written …",
        "2 groups unknown: no answer within 500 ms",
    ];
    assert_eq!(said(&missing, &groups), expected);
    let alone = said(&missing[1..2], &groups[1..2]);
    let expected =
        "groups of 1 shard unknown: shard 1 of __consumer_offsets could not be written a…";
    assert_eq!(alone, [expected]);
}

#[test]
fn however_many_causes_there_are_the_figures_have_room() {
    let why = ["is lost", "is found", "is late", "is new", "is old", "is blue"];
    let missing: Vec<_> =
        (0..).zip(why).flat_map(|(it, why)| shards(it..it + 1, ErrorCode::Internal, why)).collect();
    let said = said(&missing, &[]);
    assert_eq!(said.len(), 4, "{said:?}");
    assert_eq!(said[3], "groups unknown for 3 other causes as well");
}
