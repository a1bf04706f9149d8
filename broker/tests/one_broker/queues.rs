//! Queues through the native protocol: locks, key order, retries, dead letters, restarts, and bad
//! input.

use std::time::Duration;

use thalweg_client::{
    Acknowledgement, AdminError, Client, CommitOffset, Compression, DELIVER_AT_HEADER, Delivery,
    LockReceipt, NewQueue, NewTopic, Queue, Record, Verdict,
};
use thalweg_config::BrokerConfig;
use thalweg_harness::until_async;
use thalweg_protocol::{ErrorCode, LeaderEpoch, MemberEpoch, Offset, TimestampMs};
use thalweg_runtime::{Clock, SystemClock};
use thalweg_test::internal::one_broker::{Fixture, create, numbered, publish, read, within};
use thalweg_units::Millis;

use crate::support::trash::{put_into_trash, restore};

const LONG: Duration = Duration::from_secs(20);
const DEAD_LETTERS: (&str, &str) = ("errors.deadletterqueue.topic.name", "dead");
const COPIES: (&str, &str) = ("errors.deadletterqueue.copy.record.enable", "true");

/// The queue `mail` on the topic `jobs`, with one partition.
struct Jobs {
    client: Client,
    queue: Queue,
    fixture: Fixture,
}

impl Jobs {
    async fn start(settings: &[(&str, &str)]) -> Self {
        let fixture = Fixture::start_with(configure);
        let client = fixture.client();
        create(&client, "jobs", 1, &[]).await;
        let queue = NewQueue::new("mail").topic("jobs");
        let queue = settings.iter().fold(queue, |queue, (key, value)| queue.setting(*key, *value));
        within(client.admin().create_queue(queue)).await.unwrap();
        Self { queue: client.queue("mail"), client, fixture }
    }

    fn restart(&mut self) {
        self.fixture.stop();
        self.fixture.restart_with(configure);
        self.client = self.fixture.client();
        self.queue = self.client.queue("mail");
    }

    /// The first letter of each value is its key.
    async fn send(&self, values: &[&str]) {
        self.send_all(values.iter().map(|value| Record::to("jobs").key(&value[..1]).value(*value)))
            .await;
    }

    async fn send_all(&self, records: impl IntoIterator<Item = Record<'_>>) {
        let producer = self.client.producer().build().await.unwrap();
        let mut sent = Vec::new();
        for record in records {
            sent.push(producer.send(record).await.unwrap());
        }
        for result in sent {
            within(result).await.unwrap();
        }
    }

    /// Receives exactly these values.
    async fn take(&self, expected: &[&str]) -> Vec<LockReceipt> {
        let mut all = Vec::new();
        while all.len() < expected.len() {
            all.extend(within(self.queue.receive(100, LONG)).await.unwrap());
        }
        let value = |it: &Delivery| {
            String::from_utf8(it.record.value.as_deref().unwrap().to_vec()).unwrap()
        };
        assert_eq!(all.iter().map(value).collect::<Vec<_>>(), expected);
        all.into_iter().map(|delivery| delivery.receipt).collect()
    }

    async fn assert_nothing_is_ready(&self) {
        assert!(within(self.queue.receive(100, Duration::ZERO)).await.unwrap().is_empty());
    }

    async fn acknowledge(&self, acknowledgement: Acknowledgement) -> Result<(), ErrorCode> {
        within(self.queue.acknowledge([acknowledgement])).await.remove(0).map(drop).map_err(code)
    }

    async fn decide(&self, receipt: &LockReceipt, verdict: Verdict) -> Result<(), ErrorCode> {
        self.acknowledge(Acknowledgement::new(receipt, verdict)).await
    }

    /// The ready, locked, delayed, waiting and dead records.
    async fn await_figures(&self, expected: [u64; 5]) {
        until_async(&format!("the figures {expected:?}"), async || {
            let details = self.client.admin().describe_queue("mail").await.unwrap();
            let figures = details
                .queue
                .unwrap()
                .pop()
                .map(|it| [it.ready, it.locked, it.delayed, it.waiting, it.dead]);
            if figures == Some(expected) { Ok(()) } else { Err(format!("{figures:?}")) }
        })
        .await;
    }

    async fn await_metric(&self, start: &str) {
        let has_it = async || {
            self.fixture
                .get("/metrics")
                .await
                .1
                .lines()
                .any(|it| it.starts_with(start) && !it.ends_with(" 0"))
        };
        until_async(start, has_it).await;
    }
}

fn configure(config: &mut BrokerConfig) {
    config.groups.offsets_partitions = 1;
    config.groups.lag_interval_ms = Millis::seconds(1);
}

fn now() -> TimestampMs {
    SystemClock::new().wall()
}

#[allow(clippy::needless_pass_by_value, reason = "for `map_err`")]
fn code(error: AdminError) -> ErrorCode {
    error.code().unwrap_or_else(|| panic!("{error}"))
}

#[tokio::test]
async fn keys_wait_for_their_earlier_records() {
    let jobs = Jobs::start(&[("share.ordering", "key")]).await;
    jobs.send(&["a1", "a2", "b1", "a3", "b2"]).await;
    let first = jobs.take(&["a1", "b1"]).await;
    jobs.await_figures([0, 2, 0, 3, 0]).await;
    jobs.decide(&first[1], Verdict::Accept).await.unwrap();
    jobs.take(&["b2"]).await;
    jobs.decide(&first[0], Verdict::Release).await.unwrap();
    let again = jobs.take(&["a1"]).await;
    assert_eq!(again[0].attempt, 2);
    jobs.decide(&again[0], Verdict::Accept).await.unwrap();
    jobs.take(&["a2"]).await;
    let described = within(jobs.client.admin().describe_group("mail")).await.unwrap().group;
    let partition = &described.offsets[0].partitions[0];
    assert_eq!((partition.committed.get(), partition.lag_records), (1, 3));
    jobs.await_metric("thalweg_queue_outcomes_total").await;
}

#[tokio::test]
async fn waiting_worker_gets_a_new_record() {
    let jobs = Jobs::start(&[]).await;
    jobs.assert_nothing_is_ready().await;
    tokio::join!(jobs.take(&["a"]), jobs.send(&["a"]));
}

#[tokio::test]
async fn only_committed_records_are_delivered() {
    let jobs = Jobs::start(&[("share.isolation.level", "read_committed")]).await;
    let mut producer = within(jobs.client.producer().transactional("sender")).await.unwrap();
    let mut transaction = producer.begin().await.unwrap();
    transaction.send(Record::to("jobs").value("aborted")).await.unwrap();
    jobs.await_figures([0, 0, 0, 1, 0]).await;
    jobs.send(&["behind"]).await;
    jobs.assert_nothing_is_ready().await;
    within(transaction.abort()).await.unwrap();
    let mut transaction = producer.begin().await.unwrap();
    transaction.send(Record::to("jobs").value("committed")).await.unwrap();
    within(transaction.commit()).await.unwrap();
    for receipt in jobs.take(&["behind", "committed"]).await {
        jobs.decide(&receipt, Verdict::Accept).await.unwrap();
    }
}

#[tokio::test]
async fn compressed_partitions_keep_their_key_order() {
    let jobs = Jobs::start(&[("share.ordering", "key")]).await;
    create(&jobs.client, "more", 3, &[]).await;
    within(jobs.client.admin().create_queue(NewQueue::new("mail").topic("more"))).await.unwrap();
    let producer = jobs.client.producer().compression(Compression::Zstd).build().await.unwrap();
    for (number, topic) in (0..120_u8).zip(["jobs", "more"].into_iter().cycle()) {
        let key = [number % 12];
        let value = [number / 12; 200];
        drop(producer.send(Record::to(topic).key(&key).value(&value)).await.unwrap());
    }
    let mut finished = [0; 12];
    while finished != [10; 12] {
        let deliveries = within(jobs.queue.receive(5, LONG)).await.unwrap();
        assert!(deliveries.len() <= 5);
        for Delivery { record, receipt, .. } in deliveries {
            let next = &mut finished[usize::from(record.key.unwrap()[0])];
            assert_eq!(record.value.unwrap()[..], [*next; 200]);
            *next += 1;
            jobs.decide(&receipt, Verdict::Accept).await.unwrap();
        }
    }
}

#[tokio::test]
async fn dead_letter_keeps_a_value_above_the_limit_of_its_topic() {
    let jobs = Jobs::start(&[DEAD_LETTERS, COPIES]).await;
    create(&jobs.client, "dead", 1, &[("max.message.bytes", "2000")]).await;
    let mut random = fastrand::Rng::with_seed(1);
    let values = ["v".repeat(5_000), (0..5_000).map(|_| random.alphanumeric()).collect()];
    for (index, value) in values.iter().enumerate() {
        jobs.send(&[value]).await;
        jobs.decide(&jobs.take(&[value]).await[0], Verdict::Reject).await.unwrap();
        let letter = read(&jobs.client, "dead", index + 1).await.remove(index);
        assert_eq!(letter.value.as_deref(), Some(value.as_bytes()));
    }
}

#[tokio::test]
async fn queue_does_not_read_its_own_letters() {
    let jobs = Jobs::start(&[DEAD_LETTERS]).await;
    create(&jobs.client, "dead", 1, &[]).await;
    let admin = jobs.client.admin();
    let error = within(admin.create_queue(NewQueue::new("mail").topic("dead"))).await.unwrap_err();
    assert!(error.to_string().contains("its own dead-letter topic"), "{error}");
}

#[tokio::test]
async fn lock_expires_after_a_restart_without_a_worker() {
    let lock = ("share.record.lock.duration.ms", "1000");
    let mut jobs =
        Jobs::start(&[DEAD_LETTERS, COPIES, lock, ("share.delivery.count.limit", "1")]).await;
    jobs.send(&["a"]).await;
    jobs.take(&["a"]).await;
    jobs.restart();
    // Without its topic, no letter was written before the restart.
    create(&jobs.client, "dead", 1, &[]).await;
    assert_eq!(read(&jobs.client, "dead", 1).await[0].value.as_deref(), Some(&b"a"[..]));
    jobs.await_metric("thalweg_queue_dead_jobs").await;
}

#[tokio::test]
async fn locks_and_receipts_survive_a_restart() {
    let mut jobs = Jobs::start(&[]).await;
    jobs.send(&["a", "b", "c"]).await;
    let receipts = jobs.take(&["a", "b", "c"]).await;
    jobs.decide(&receipts[1], Verdict::Accept).await.unwrap();
    jobs.restart();
    jobs.assert_nothing_is_ready().await;
    let receipt = receipts[0].to_string().parse().unwrap();
    jobs.decide(&receipt, Verdict::Accept).await.unwrap();
    jobs.decide(&receipts[2], Verdict::Return).await.unwrap();
    jobs.take(&["c"]).await;
}

#[tokio::test]
async fn late_repeated_and_false_receipts() {
    let jobs = Jobs::start(&[("share.record.lock.duration.ms", "1000")]).await;
    jobs.send(&["a"]).await;
    let expired = jobs.take(&["a"]).await.remove(0);
    let changes = [("share.record.lock.duration.ms", None::<&str>)];
    within(jobs.client.admin().alter_group_settings("mail", changes)).await.unwrap();
    let current = jobs.take(&["a"]).await.remove(0);
    let changed = |change: fn(&mut LockReceipt)| {
        let mut receipt = current.clone();
        change(&mut receipt);
        receipt
    };
    for wrong in [
        expired,
        changed(|it| it.offset = Offset::new(i64::MAX)),
        changed(|it| it.offset = Offset::new(i64::MIN)),
        changed(|it| it.leader_epoch = it.leader_epoch.next()),
    ] {
        assert_eq!(jobs.decide(&wrong, Verdict::Accept).await, Err(ErrorCode::LockLost), "{wrong}");
    }
    for text in ["", "jobs", "jobs~0~0~1~0", &format!("{current}~1")] {
        assert!(text.parse::<LockReceipt>().is_err(), "{text}");
    }
    for verdict in [Verdict::Renew, Verdict::Accept, Verdict::Accept] {
        jobs.decide(&current, verdict).await.unwrap();
    }
    assert_eq!(jobs.decide(&current, Verdict::Release).await, Err(ErrorCode::LockLost));
    jobs.await_figures([0; 5]).await;
}

#[tokio::test]
async fn records_wait_for_back_off_and_delay() {
    let jobs = Jobs::start(&[("share.retry.backoff.ms", "600000")]).await;
    let soon = now().plus(300);
    let late = i64::MAX.to_string();
    let soon_text = soon.get().to_string();
    let records = [("late", &*late), ("a", "no number"), ("b", "-5"), ("soon", &soon_text)];
    jobs.send_all(
        records.map(|(value, due)| Record::to("jobs").value(value).header(DELIVER_AT_HEADER, due)),
    )
    .await;
    let receipts = jobs.take(&["a", "b", "soon"]).await;
    assert!(now() >= soon);
    jobs.decide(&receipts[0], Verdict::Release).await.unwrap();
    let delayed =
        |index: usize, delay| Acknowledgement::new(&receipts[index], Verdict::Release).delay(delay);
    jobs.acknowledge(delayed(1, Duration::from_millis(50))).await.unwrap();
    jobs.acknowledge(delayed(2, Duration::MAX)).await.unwrap();
    jobs.take(&["b"]).await;
    jobs.await_figures([0, 1, 3, 0, 0]).await;
}

#[tokio::test]
async fn too_many_delayed_records_pause_the_scan() {
    let jobs = Jobs::start(&[]).await;
    let late = now().plus(3_600_000).get().to_string();
    jobs.send_all((0..40_010).map(|_| Record::to("jobs").header(DELIVER_AT_HEADER, &late))).await;
    tokio::select! {
        received = jobs.queue.receive(1, Duration::from_mins(1)) => panic!("{received:?}"),
        () = jobs.await_figures([0, 0, 40_000, 10, 0]) => {}
    }
    jobs.await_metric("thalweg_queue_paused_scans_total").await;
    jobs.await_metric("thalweg_queue_limited_records").await;
}

#[tokio::test]
async fn dead_letters_wait_for_their_topic() {
    let limit = ("share.delivery.count.limit", "1");
    let jobs = Jobs::start(&[DEAD_LETTERS, COPIES, limit, ("share.ordering", "key")]).await;
    jobs.send(&["a1", "b1", "a2"]).await;
    let receipts = jobs.take(&["a1", "b1"]).await;
    jobs.acknowledge(Acknowledgement::new(&receipts[0], Verdict::Reject).reason("no address"))
        .await
        .unwrap();
    jobs.decide(&receipts[1], Verdict::Release).await.unwrap();
    jobs.await_metric("thalweg_queue_dead_letter_failures_total").await;
    jobs.await_figures([0, 0, 0, 1, 2]).await;
    jobs.assert_nothing_is_ready().await;

    create(&jobs.client, "dead", 1, &[]).await;
    jobs.take(&["a2"]).await;
    let letter = read(&jobs.client, "dead", 2).await.remove(0);
    assert_eq!(letter.value.as_deref(), Some(&b"a1"[..]));
    for (name, value) in
        [("topic", "jobs"), ("offset", "0"), ("group", "mail"), ("message", "rejected: no address")]
    {
        let found = letter.headers.last(&format!("__dlq.errors.{name}")).flatten();
        assert_eq!(found, Some(value.as_bytes()), "{name}");
    }
}

#[tokio::test]
async fn dead_letters_wait_for_the_promotion_of_their_topic() {
    let jobs = Jobs::start(&[DEAD_LETTERS, COPIES, ("share.ordering", "key")]).await;
    let mirror = NewTopic::new("dead").partitions(1).mirror_of("source/dead", LeaderEpoch::FIRST);
    within(jobs.client.admin().create_topic(mirror)).await.unwrap();
    jobs.send(&["a1", "a2"]).await;
    jobs.decide(&jobs.take(&["a1"]).await[0], Verdict::Reject).await.unwrap();
    jobs.await_metric("thalweg_queue_dead_letter_failures_total").await;
    jobs.await_figures([0, 0, 0, 1, 1]).await;

    within(jobs.client.admin().promote_topics(&["dead"])).await.unwrap().remove(0).unwrap();
    jobs.take(&["a2"]).await;
    assert_eq!(read(&jobs.client, "dead", 1).await[0].value.as_deref(), Some(&b"a1"[..]));
}

#[tokio::test]
async fn reset_needs_a_queue_without_members() {
    let jobs = Jobs::start(&[]).await;
    jobs.send(&["a", "b"]).await;
    for receipt in jobs.take(&["a", "b"]).await {
        jobs.decide(&receipt, Verdict::Accept).await.unwrap();
    }
    let admin = jobs.client.admin();
    let second = || [CommitOffset::new("jobs", 0, Offset::new(1))];
    let joined = within(jobs.queue.heartbeat("w", MemberEpoch::JOIN)).await.unwrap();
    assert_eq!(joined.topics[0].name, "jobs");
    within(jobs.queue.heartbeat("w", joined.epoch)).await.unwrap();
    assert_eq!(within(admin.describe_queue("mail")).await.unwrap().group.members.len(), 1);
    within(admin.reset_queue("mail", second())).await.unwrap_err();
    within(jobs.queue.heartbeat("w", MemberEpoch::LEAVE)).await.unwrap();
    within(admin.commit_group_offsets("mail", second())).await.unwrap_err();
    within(admin.reset_queue("mail", second())).await.unwrap();
    assert_eq!(jobs.take(&["b"]).await[0].attempt, 1);

    within(admin.delete_group("mail")).await.unwrap();
    let refused = within(jobs.queue.receive(1, LONG)).await.map(drop).map_err(code);
    assert_eq!(refused, Err(ErrorCode::UnknownGroup));
}

#[tokio::test]
async fn group_becomes_a_queue_at_its_offsets() {
    let mut jobs = Jobs::start(&[]).await;
    publish(&jobs.client.producer().build().await.unwrap(), "jobs", 0, &numbered("r", 3)).await;
    let admin = jobs.client.admin();
    within(admin.commit_group_offsets("old", [CommitOffset::new("jobs", 0, Offset::new(2))]))
        .await
        .unwrap();
    jobs.queue = jobs.client.queue("old");
    let refused = within(jobs.queue.receive(1, LONG)).await.map(drop).map_err(code);
    assert_eq!(refused, Err(ErrorCode::GroupKind));
    within(admin.create_queue(NewQueue::new("old").topic("jobs"))).await.unwrap();
    jobs.take(&[&numbered("r", 3)[2]]).await;
}

#[tokio::test]
async fn group_takes_the_given_start_where_it_has_no_offset() {
    let mut jobs = Jobs::start(&[]).await;
    create(&jobs.client, "two", 2, &[]).await;
    let producer = jobs.client.producer().build().await.unwrap();
    let admin = jobs.client.admin();
    publish(&producer, "two", 1, &numbered("old", 2)).await;
    within(admin.commit_group_offsets("old", [CommitOffset::new("two", 0, Offset::ZERO)]))
        .await
        .unwrap();
    let queue = NewQueue::new("old").topic("two").start_at(thalweg_client::StartAt::Latest);
    within(admin.create_queue(queue)).await.unwrap();
    publish(&producer, "two", 1, &numbered("new", 1)).await;
    jobs.queue = jobs.client.queue("old");
    jobs.take(&[&numbered("new", 1)[0]]).await;
}

#[tokio::test]
async fn receiver_does_not_bring_back_a_removed_topic() {
    let jobs = Jobs::start(&[("share.auto.offset.reset", "earliest")]).await;
    jobs.send(&["a"]).await;
    jobs.decide(&jobs.take(&["a"]).await[0], Verdict::Accept).await.unwrap();
    create(&jobs.client, "other", 1, &[]).await;
    jobs.send_all([Record::to("other").value("b")]).await;
    let admin = jobs.client.admin();
    within(admin.delete_group("mail")).await.unwrap();
    within(admin.create_queue(NewQueue::new("mail").topic("other"))).await.unwrap();
    jobs.take(&["b"]).await;
    assert_eq!(within(admin.describe_group("mail")).await.unwrap().group.offsets.len(), 1);
}

#[tokio::test]
async fn invalid_settings_change_nothing() {
    let jobs = Jobs::start(&[]).await;
    let admin = jobs.client.admin();
    let before = within(admin.group_settings("mail")).await.unwrap();
    for (key, value) in [
        ("share.nothing", "1"),
        ("share.record.lock.duration.ms", "0"),
        ("share.retry.backoff.ms", "soon"),
        (DEAD_LETTERS.0, "__consumer_offsets"),
    ] {
        let changes = [("share.ordering", Some("key")), (key, Some(value))];
        let error = within(admin.alter_group_settings("mail", changes)).await.unwrap_err();
        assert!(error.to_string().contains(key), "{error}");
    }
    assert_eq!(within(admin.group_settings("mail")).await.unwrap(), before);
}

#[tokio::test]
async fn restored_topic_has_its_unfinished_jobs() {
    let jobs = Jobs::start(&[("share.ordering", "key")]).await;
    jobs.send(&["a1", "b1", "a2"]).await;
    let first = jobs.take(&["a1", "b1"]).await;
    jobs.decide(&first[1], Verdict::Accept).await.unwrap();
    let topic = put_into_trash(&jobs.client, "jobs").await;
    assert!(jobs.client.admin().describe_group("mail").await.unwrap().group.offsets.is_empty());
    restore(&jobs.client, topic, "jobs").await;
    jobs.await_figures([0, 1, 0, 1, 0]).await;
    jobs.decide(&first[0], Verdict::Accept).await.unwrap();
    jobs.take(&["a2"]).await;
}

#[tokio::test]
async fn jobs_outlast_a_namesake_and_a_restart_in_the_trash() {
    let mut jobs = Jobs::start(&[]).await;
    jobs.send(&["a1"]).await;
    jobs.decide(&jobs.take(&["a1"]).await[0], Verdict::Accept).await.unwrap();
    jobs.send(&["b1"]).await;
    let topic = put_into_trash(&jobs.client, "jobs").await;
    create(&jobs.client, "jobs", 1, &[]).await;
    jobs.restart();
    jobs.send(&["new"]).await;
    jobs.decide(&jobs.take(&["new"]).await[0], Verdict::Accept).await.unwrap();
    restore(&jobs.client, topic, "jobs").await;
    jobs.restart();
    jobs.take(&["b1"]).await;
    let described = within(jobs.client.admin().describe_group("mail")).await.unwrap().group;
    let mut topics: Vec<_> = described.offsets.iter().map(|it| it.name.as_str()).collect();
    topics.sort_unstable();
    assert_eq!(topics, ["displaced", "jobs"]);
}
