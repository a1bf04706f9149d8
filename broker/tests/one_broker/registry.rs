//! The schema registry with its real log. `broker/registry/tests/` has the routes.

use serde_json::{Value, json};
use thalweg_client::admin::MirrorAppend;
use thalweg_client::{Admin, AdminError, AlterTopic, Client, NewTopic, Record};
use thalweg_harness::Metrics;
use thalweg_protocol::batch::{BatchBuilder, Compression, NO_HEADERS};
use thalweg_protocol::{LeaderEpoch, Offset, PartitionIndex, TimestampMs};
use thalweg_test::internal::one_broker::{Fixture, create};

const TOPIC: &str = "_schemas";
const COMPACT: (&str, &str) = ("cleanup.policy", "compact");

async fn call(admin: &Admin, method: &str, path: &str, body: &Value) -> Value {
    let response = admin.call_registry(method, path, body.to_string()).await.unwrap();
    let body: Value = serde_json::from_slice(&response.body).unwrap();
    assert_eq!(response.is_success(), body.get("error_code").is_none(), "{body}");
    body
}

async fn get(admin: &Admin, path: &str) -> Value {
    call(admin, "GET", path, &Value::Null).await
}

async fn register(admin: &Admin, subject: &str, schema: &str) -> Value {
    call(admin, "POST", &format!("/subjects/{subject}/versions"), &json!({ "schema": schema }))
        .await
}

#[track_caller]
fn assert_error(response: &Value, code: u16, text: &str) {
    assert_eq!(response["error_code"], code, "{response}");
    assert!(response["message"].as_str().unwrap().contains(text), "{response}");
}

#[track_caller]
fn assert_refused<T: std::fmt::Debug>(result: Result<T, AdminError>, text: &str) {
    let error = result.unwrap_err().to_string();
    assert!(error.contains(text), "{error}");
}

/// The key and the value of version 1 of a subject, as another registry writes them.
fn foreign(subject: &str, id: i32) -> (String, String) {
    let key = json!({ "keytype": "SCHEMA", "subject": subject, "version": 1, "magic": 1 });
    (key.to_string(), json!({ "id": id, "schema": "\"int\"" }).to_string())
}

async fn switch(admin: &Admin, is_on: bool) -> Result<(), AdminError> {
    admin.alter_topic(AlterTopic::new(TOPIC).set("schema.registry", is_on.to_string())).await
}

async fn produce(client: &Client, key: &str, value: &str) -> Result<(), String> {
    let producer = client.producer().build().await.unwrap();
    let receipt = producer.send(Record::to(TOPIC).key(key).value(value)).await.unwrap();
    receipt.await.map(drop).map_err(|error| error.to_string())
}

#[tokio::test]
async fn first_change_creates_the_topic_which_outlasts_a_crash() {
    let mut fixture = Fixture::start();
    let admin = fixture.client().admin();
    assert_eq!(get(&admin, "/subjects").await, json!([]));
    assert_error(&register(&admin, "s", "{").await, 42201, "Avro");
    assert_eq!(admin.list_topics().await.unwrap().len(), 0);

    assert_eq!(register(&admin, "s", "\"int\"").await["id"], 1);
    assert_eq!(register(&admin, "s", "\"long\"").await["id"], 2);
    let metrics = Metrics::parse(&fixture.get("/metrics").await.1);
    assert_eq!(metrics.get("thalweg_registry_versions"), Some(2.0));
    assert_eq!(metrics.get("thalweg_registry_changes_total"), Some(2.0));

    fixture.abandon();
    fixture.restart_with(|_| {});
    let admin = fixture.client().admin();
    assert_eq!(get(&admin, "/schemas/ids/2").await["schema"], "\"long\"");
    assert_eq!(register(&admin, "t", "\"string\"").await["id"], 3);
}

#[tokio::test]
async fn latest_version_is_deleted_by_its_number() {
    let fixture = Fixture::start();
    let admin = fixture.client().admin();
    let delete = async |rest: &str| {
        call(&admin, "DELETE", &format!("/subjects/s/versions/{rest}"), &Value::Null).await
    };
    assert_error(&delete("latest").await, 40401, "\"s\"");
    register(&admin, "s", "\"int\"").await;
    register(&admin, "s", "\"long\"").await;
    assert_eq!([delete("latest").await, delete("-1").await], [2, 1]);
    assert_eq!(delete("latest?permanent=True").await, 2);
    assert_eq!(get(&admin, "/subjects/s/versions?deleted=true").await, json!([1]));
}

#[tokio::test]
async fn concurrent_registrations_get_an_id_each() {
    let fixture = Fixture::start();
    let admin = fixture.client().admin();
    let registration = async |size: i64| {
        let schema = json!({ "type": "fixed", "name": "Hash", "size": size }).to_string();
        register(&admin, &format!("s{size}"), &schema).await["id"].as_i64().unwrap()
    };
    let mut ids = futures_util::future::join_all((1..=30).map(registration)).await;
    ids.sort_unstable();
    assert_eq!(ids, (1..=30).collect::<Vec<_>>());
}

#[tokio::test]
async fn hostile_schemas_do_not_harm_the_broker() {
    let fixture = Fixture::start();
    let admin = fixture.client().admin();
    let nested = |open: &str, inner: &str, close: &str| {
        [&open.repeat(20_000), inner, &close.repeat(20_000)].concat()
    };
    for (format, schema) in [
        ("AVRO", nested(r#"{"type":"array","items":"#, "\"int\"", "}")),
        ("JSON", nested(r#"{"items":"#, "{}", "}")),
        ("PROTOBUF", nested("message A {", "", "}")),
    ] {
        let body = json!({ "schemaType": format, "schema": schema });
        let response = call(&admin, "POST", "/subjects/s/versions", &body).await;
        assert!(
            response["error_code"] == 42201 || response["error_code"] == 42209,
            "{format}: {response}"
        );
    }
    assert_error(&register(&admin, "s", &"x".repeat(9 << 20)).await, 42209, "bytes");
    assert_error(&get(&admin, &"/long".repeat(20_000)).await, 414, "path");
    assert_eq!(register(&admin, "s", "\"int\"").await["id"], 1);
}

#[tokio::test]
async fn topic_of_the_registry_is_protected() {
    let fixture = Fixture::start();
    let client = fixture.client();
    let alter = || AlterTopic::new(TOPIC);
    let admin = client.admin();
    register(&admin, "s", "\"int\"").await;
    assert!(produce(&client, "key", "value").await.unwrap_err().contains("schema.registry=true"));
    assert_refused(admin.delete_records(TOPIC, 0, 1).await, "schema.registry=true");
    assert_refused(admin.alter_topic(alter().partitions(2)).await, "one partition");
    assert_refused(
        admin.alter_topic(alter().set("cleanup.policy", "compact,delete")).await,
        "cleanup.policy",
    );
    let both = alter().reset("cleanup.policy").reset("schema.registry");
    assert_refused(admin.alter_topic(both).await, "cleanup.policy");
    assert_refused(admin.delete_topic(TOPIC).await, "schema.registry=false");
    let other =
        NewTopic::new("other").config(COMPACT.0, COMPACT.1).config("schema.registry", "true");
    assert_refused(admin.create_topic(other).await, "only the topic _schemas");

    switch(&admin, false).await.unwrap();
    admin.delete_topic(TOPIC).await.unwrap();
    assert_eq!(get(&admin, "/subjects").await, json!([]));
    assert_eq!(register(&admin, "t", "\"long\"").await["version"], 1);
    assert_eq!(get(&admin, "/subjects").await, json!(["t"]));
}

#[tokio::test]
async fn topic_of_another_registry_is_taken_over() {
    let fixture = Fixture::start();
    let client = fixture.client();
    let admin = client.admin();
    create(&client, TOPIC, 2, &[COMPACT]).await;
    assert_refused(switch(&admin, true).await, "one partition");
    admin.delete_topic(TOPIC).await.unwrap();
    create(&client, TOPIC, 1, &[COMPACT]).await;

    let client = fixture.client();
    let (key, value) = foreign("kept", 7);
    produce(&client, &key, &value).await.unwrap();
    produce(&client, "garbage", "garbage").await.unwrap();
    let mut producer = client.producer().transactional("registry").await.unwrap();
    let mut transaction = producer.begin().await.unwrap();
    let (key, value) = foreign("aborted", 8);
    transaction.send(Record::to(TOPIC).key(&key).value(&value)).await.unwrap();
    transaction.flush().await.unwrap();
    transaction.abort().await.unwrap();
    assert_error(&get(&admin, "/subjects").await, 42205, "schema.registry=true");

    switch(&admin, true).await.unwrap();
    assert!(register(&admin, "new", "\"long\"").await["id"].as_i64() > Some(10_007));
    assert_eq!(get(&admin, "/subjects").await, json!(["kept", "new"]));
    let metrics = Metrics::parse(&fixture.get("/metrics").await.1);
    assert_eq!(metrics.get("thalweg_registry_skipped_records_total"), Some(1.0));
}

#[tokio::test]
async fn mirror_is_read_only_until_its_promotion() {
    let fixture = Fixture::start();
    let admin = fixture.client().admin();
    let topic = NewTopic::new(TOPIC).config(COMPACT.0, COMPACT.1).config("schema.registry", "true");
    let topic = || topic.clone().mirror_of("source", LeaderEpoch::FIRST);
    admin.create_topic(topic()).await.unwrap();
    admin.delete_topic(TOPIC).await.unwrap();
    let id = admin.create_topic(topic()).await.unwrap().id;
    assert_eq!(get(&admin, "/subjects").await, json!([]));

    let mut builder = BatchBuilder::new(Compression::None, 1 << 20);
    let (key, value) = foreign("s", 7);
    builder
        .try_append(TimestampMs::new(1), Some(key.as_bytes()), Some(value.as_bytes()), NO_HEADERS)
        .unwrap();
    let append = MirrorAppend::new(TOPIC.parse().unwrap(), id, PartitionIndex::new(0));
    let append = append.at(Offset::ZERO).batches(builder.build_unsequenced());
    admin.append_mirrored(&[append]).await.remove(0).unwrap();
    admin.delete_records(TOPIC, 0, 0).await.unwrap();
    assert_eq!(register(&admin, "s", "\"int\"").await["id"], 7);
    assert_error(&register(&admin, "s", "\"long\"").await, 42205, "mirror");

    admin.promote_topics(&[TOPIC]).await.unwrap().remove(0).unwrap();
    assert!(register(&admin, "s", "\"long\"").await["id"].as_i64() > Some(10_007));
    assert_refused(admin.delete_topic(TOPIC).await, "schema.registry=false");
}

#[tokio::test]
async fn damage_is_not_skipped() {
    let mut fixture = Fixture::start();
    let admin = fixture.client().admin();
    register(&admin, "damaged-subject", "\"int\"").await;
    register(&admin, "other", "\"long\"").await;
    assert!(fixture.stop());
    let mut damaged = 0;
    for folder in std::fs::read_dir(fixture.data()).unwrap() {
        for file in std::fs::read_dir(folder.unwrap().path()).into_iter().flatten() {
            let path = file.unwrap().path();
            let mut bytes = std::fs::read(&path).unwrap_or_default();
            let found = bytes.windows(15).position(|it| it == b"damaged-subject");
            if let Some(at) = found.filter(|_| path.extension().is_some_and(|it| it == "log")) {
                bytes[at] ^= 1;
                std::fs::write(&path, bytes).unwrap();
                damaged += 1;
            }
        }
    }
    assert_eq!(damaged, 1);
    fixture.restart_with(|_| {});
    assert_error(&get(&fixture.client().admin(), "/subjects").await, 50001, "backup");
}
