//! Compaction on a real broker, on request and automatically, with readers before, during and after
//! a run.

use std::collections::BTreeMap;

use thalweg_client::admin::CompactionStatus;
use thalweg_client::{AdminError, Client, ErrorCode, Offset, Record, StartAt};
use thalweg_harness::until_async;
use thalweg_test::internal::one_broker::{Fixture, create, numbered, publish, within};
use thalweg_units::Millis;

const SMALL: [(&str, &str); 3] =
    [("cleanup.policy", "compact"), ("segment.bytes", "4096"), ("max.message.bytes", "2048")];

/// Writes `rounds` values for each of ten keys.
async fn write_rounds(client: &Client, topic: &'static str, rounds: i32) {
    let producer = client.producer().build().await.unwrap();
    for round in 0..rounds {
        for key in 0..10 {
            let key = format!("key {key}");
            let value = format!("round {round}");
            let record = Record::to(topic).partition(0).key(&key).value(&value);
            within(producer.send(record).await.unwrap()).await.unwrap();
        }
    }
    within(producer.close()).await.unwrap();
}

/// Reads all records up to `end`, grouped by key.
async fn read_to(client: &Client, topic: &str, end: i64) -> BTreeMap<String, Vec<(i64, String)>> {
    let mut consumer = client.consumer().topic(topic, StartAt::Earliest).build().await.unwrap();
    let mut found: BTreeMap<String, Vec<(i64, String)>> = BTreeMap::new();
    loop {
        let record = within(consumer.next()).await.unwrap().unwrap();
        let text = |bytes: &[u8]| String::from_utf8(bytes.to_vec()).unwrap();
        let key = record.key.as_deref().map(text).unwrap();
        let value = record.value.as_deref().map(text).unwrap();
        found.entry(key).or_default().push((record.offset.get(), value));
        if record.offset.get() >= end - 1 {
            return found;
        }
    }
}

/// Requests a run and waits until it has ended.
async fn compacted(client: &Client, topic: &str) -> CompactionStatus {
    let admin = client.admin();
    let requested = admin.compact(topic, 0).await.unwrap();
    if !requested.waits {
        return requested;
    }
    until_async("the compaction ends", async || {
        Some(admin.compaction_status(topic, 0).await.unwrap()).filter(|status| !status.waits)
    })
    .await
}

#[tokio::test]
async fn compaction_keeps_the_last_record_of_each_key() {
    // On a slow machine, an automatic run would come before the requested run.
    let mut fixture = Fixture::start_with(|config| {
        config.storage.compaction_check_interval_ms = Millis::hours(1);
    });
    let client = fixture.client();
    create(&client, "keys", 1, &SMALL).await;
    write_rounds(&client, "keys", 30).await;
    // This reader starts before the run and continues after it.
    let mut early = client.consumer().topic("keys", StartAt::Earliest).build().await.unwrap();
    assert_eq!(within(early.next()).await.unwrap().unwrap().offset.get(), 0);
    let status = compacted(&client, "keys").await;
    assert_eq!((status.failure.as_deref(), status.runs), (None, 1), "{status:?}");
    assert_eq!(status.cleaned_end.get(), 300);
    assert!(status.after_bytes < status.before_bytes / 4, "{status:?}");
    let expected = |client: Client| async move {
        let found = read_to(&client, "keys", 300).await;
        assert_eq!(found.len(), 10);
        for (place, (key, records)) in found.into_iter().enumerate() {
            let last = 290 + i64::try_from(place).unwrap();
            assert_eq!(records, [(last, "round 29".to_owned())], "{key}");
        }
    };
    expected(client.clone()).await;
    let mut last = 0;
    while last < 299 {
        last = within(early.next()).await.unwrap().unwrap().offset.get();
    }
    // Reading from a removed offset starts at the next record.
    let start = StartAt::Offset(Offset::new(137));
    let mut inside = client.consumer().topic("keys", start).build().await.unwrap();
    assert_eq!(within(inside.next()).await.unwrap().unwrap().offset.get(), 290);
    drop((early, inside));
    drop(client);
    assert!(fixture.stop(), "not a clean stop");
    fixture.restart_with(|_| {});
    expected(fixture.client()).await;
    write_rounds(&fixture.client(), "keys", 1).await;
    let again = compacted(&fixture.client(), "keys").await;
    assert_eq!(again.cleaned_end.get(), 310);
}

#[tokio::test]
async fn due_log_is_compacted_automatically() {
    let fixture = Fixture::start_with(|config| {
        config.storage.compaction_check_interval_ms = Millis::new(10);
    });
    let client = fixture.client();
    let settings = [&SMALL[..], &[("min.cleanable.dirty.ratio", "0.1")]].concat();
    create(&client, "due", 1, &settings).await;
    write_rounds(&client, "due", 30).await;
    until_async("the topic is compacted", async || {
        let status = client.admin().compaction_status("due", 0).await.unwrap();
        (status.runs > 0 && status.cleaned_end.get() > 200).then_some(()).ok_or(status)
    })
    .await;
    let found = read_to(&client, "due", 300).await;
    assert!(found.values().all(|records| records.last().unwrap().1 == "round 29"));
}

#[tokio::test]
async fn compaction_needs_its_policy_and_keys() {
    let fixture = Fixture::start();
    let client = fixture.client();
    create(&client, "plain", 1, &[]).await;
    let producer = client.producer().build().await.unwrap();
    publish(&producer, "plain", 0, &numbered("v", 3)).await;
    let error = client.admin().compact("plain", 0).await.unwrap_err();
    assert_eq!(error.code(), Some(ErrorCode::InvalidConfig), "{error}");
    assert!(error.to_string().contains("cleanup.policy"), "{error}");
    let missing: AdminError = client.admin().compact("plain", 7).await.unwrap_err();
    assert_eq!(missing.code(), Some(ErrorCode::UnknownPartition), "{missing}");
    create(&client, "keys", 1, &SMALL).await;
    let refused = within(producer.send(Record::to("keys").value("x")).await.unwrap()).await;
    assert!(refused.unwrap_err().to_string().contains("no key"));
}
