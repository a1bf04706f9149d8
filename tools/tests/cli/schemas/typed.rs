//! The client's typed topics against a real broker: the bytes of each format, evolving schemas,
//! records that cannot be decoded, and a registry that cannot be reached.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::fmt::Debug;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use tempfile::TempDir;
use thalweg_client::{
    Client, ConsumedRecord, Format, NewTopic, OnFailure, Producer, Record, Schema, StartAt,
    TopicError, TypedTopic,
};
use thalweg_harness::Broker;
use tokio::net::{TcpListener, TcpStream};

const AVRO: &str = r#"{"type":"record","name":"Order","namespace":"shop","fields":[
    {"name":"id","type":"long"},{"name":"note","type":["null","string"],"default":null}]}"#;

const PROTO: &str = r#"syntax = "proto3"; package shop;
    message Note { string text = 1; }
    message Order { int64 id = 1; optional string note = 2; }"#;

const JSON_SCHEMA: &str = r#"{"title":"Order","type":"object","additionalProperties":false,
    "properties":{"id":{"type":"integer","minimum":0},"note":{"type":["string","null"]}}}"#;

/// Serves all formats.
#[derive(Clone, PartialEq, Serialize, Deserialize, prost::Message)]
struct Order {
    #[prost(int64, tag = "1")]
    id: i64,
    #[prost(string, optional, tag = "2")]
    note: Option<String>,
}

fn order(id: i64) -> Order {
    Order { id, note: Some("é".to_owned()) }
}

/// A broker, with a client and a producer.
struct Shop {
    client: Client,
    producer: Producer,
    broker: Broker,
    _folder: TempDir,
}

impl Shop {
    async fn start() -> Self {
        let folder = tempfile::tempdir().unwrap();
        let broker = Broker::start(&folder.path().join("data"));
        let client = Client::builder().bootstrap(broker.address.as_str()).build().unwrap();
        let producer = client.producer().build().await.unwrap();
        Self { client, producer, broker, _folder: folder }
    }

    async fn topic<T>(&self, name: &str, format: Format<T>) -> TypedTopic<T> {
        let topic = NewTopic::new(name).partitions(1);
        self.client.admin().create_topic_if_missing(topic).await.unwrap();
        self.client.topic(name, format).await.unwrap()
    }

    /// Sends the value, and returns its record.
    async fn send<T>(&self, topic: &TypedTopic<T>, value: &T) -> ConsumedRecord {
        topic.send(&self.producer, "key", value).await.unwrap().await.unwrap();
        self.records(topic.name()).await.pop().unwrap()
    }

    async fn send_raw(&self, topic: &str, record: Record<'_>) -> ConsumedRecord {
        self.producer.send(record).await.unwrap().await.unwrap();
        self.records(topic).await.pop().unwrap()
    }

    async fn records(&self, topic: &str) -> Vec<ConsumedRecord> {
        let consumer = self.client.consumer().topic(topic, StartAt::Earliest).stop_at_end();
        let mut consumer = consumer.build().await.unwrap();
        let mut records = Vec::new();
        while let Some(record) = consumer.next().await {
            records.push(record.unwrap());
        }
        records
    }

    async fn registry(&self, path: &str) -> Value {
        let response = self.client.admin().call_registry("GET", path, "").await.unwrap();
        serde_json::from_slice(&response.body).unwrap()
    }

    /// Writes a value with one Avro schema, and reads it with another.
    async fn resolve(&self, topic: &str, written: (Value, Value), reader: Value) -> Value {
        let writer = self.topic(topic, Format::avro(written.0.to_string())).await;
        let record = self.send(&writer, &written.1).await;
        let reader = self.topic(topic, Format::avro(reader.to_string())).await;
        match reader.decode(&record).await {
            Ok(value) => value.unwrap(),
            Err(error) => json!({"error": cause(Err::<(), _>(error))}),
        }
    }
}

/// The cause of a record's failure.
fn cause<T: Debug>(decoded: Result<T, TopicError>) -> String {
    let error = decoded.unwrap_err();
    assert!(!error.is_temporary(), "{error}");
    let TopicError::Decode { cause, .. } = error else { panic!("{error:?}") };
    cause.to_string()
}

fn record_of(name: &str, fields: &Value) -> Value {
    json!({"type": "record", "name": name, "fields": fields})
}

#[tokio::test]
async fn each_format_has_the_bytes_of_confluent() {
    let shop = Shop::start().await;
    let text = r#"{"id":3,"note":"é"}"#;
    let message = b"\x02\x02\x08\x03\x12\x02\xc3\xa9";
    let cases: [(&str, Format<Order>, &[u8]); 4] = [
        ("avro", Format::avro(AVRO), b"\x06\x02\x04\xc3\xa9"),
        ("protobuf", Format::protobuf(PROTO, "Order"), message),
        ("prost", Format::prost(PROTO, "shop.Order"), message),
        ("json-schema", Format::json_schema(JSON_SCHEMA), text.as_bytes()),
    ];
    for (name, format, payload) in cases {
        let topic = shop.topic(name, format).await;
        let record = shop.send(&topic, &order(3)).await;
        let version = shop.registry(&format!("/subjects/{name}-value/versions/1")).await;
        let id = u32::try_from(version["id"].as_u64().unwrap()).unwrap();
        let framed = [&[0], &id.to_be_bytes()[..], payload].concat();
        assert_eq!(record.value.as_deref(), Some(&*framed), "{name}");
        assert_eq!(topic.decode(&record).await.unwrap(), Some(order(3)), "{name}");

        // The header has the guid, and the indexes of a Protobuf message.
        let guid = version["guid"].as_str().unwrap().replace('-', "");
        let guid = u128::from_str_radix(&guid, 16).unwrap().to_be_bytes();
        let (indexes, bare) = payload.split_at(if payload == message { 2 } else { 0 });
        let header = [&[1], &guid[..], indexes].concat();
        let record = Record::to(name).value(bare).header("__value_schema_id", &header);
        let record = shop.send_raw(name, record).await;
        assert_eq!(topic.decode(&record).await.unwrap(), Some(order(3)), "{name}");

        let extreme = Order { id: i64::MAX, note: None };
        let record = shop.send(&topic, &extreme).await;
        assert_eq!(topic.decode(&record).await.unwrap(), Some(extreme), "{name}");
        let tombstone = shop.send_raw(name, Record::to(name).key("key")).await;
        assert_eq!(topic.decode(&tombstone).await.unwrap(), None, "{name}");
    }
    let plain = shop.topic("plain", Format::json()).await;
    let record = shop.send(&plain, &order(3)).await;
    assert_eq!(record.value.as_deref(), Some(text.as_bytes()));
    assert_eq!(plain.decode(&record).await.unwrap(), Some(order(3)));
}

#[derive(Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "UPPERCASE")]
enum State {
    Open,
    Paid,
}

#[derive(Debug, PartialEq, Serialize, Deserialize)]
enum Event {
    Created { id: u8 },
    Cancelled { id: u8 },
}

#[derive(Debug, PartialEq, Serialize, Deserialize)]
struct Invoice {
    state: State,
    scan: Vec<u8>,
    stamp: Option<Vec<u8>>,
    hash: [u8; 2],
    total: String,
    paid_at: i64,
    weight: f64,
    counts: BTreeMap<String, u32>,
    events: Vec<Event>,
}

#[tokio::test]
async fn avro_types_match_serde_types() {
    let shop = Shop::start().await;
    let event = |name| record_of(name, &json!([{"name": "id", "type": "int"}]));
    let decimal = json!({"type": "bytes", "logicalType": "decimal", "precision": 30, "scale": 2});
    let fields = json!([
        {"name": "state", "type": {"type": "enum", "name": "State", "symbols": ["PAID", "OPEN"]}},
        {"name": "scan", "type": "bytes"},
        {"name": "stamp", "type": ["null", "bytes"]},
        {"name": "hash", "type": {"type": "fixed", "name": "Hash", "size": 2}},
        {"name": "total", "type": decimal},
        {"name": "paid_at", "type": {"type": "long", "logicalType": "timestamp-millis"}},
        {"name": "weight", "type": "double"},
        {"name": "counts", "type": {"type": "map", "values": "long"}},
        {"name": "events", "type": {"type": "array", "items": [event("a.Created"), event("a.Cancelled")]}},
    ]);
    let schema = record_of("Other", &fields).to_string();
    let topic = shop.topic("invoices", Format::avro(schema)).await;
    let invoice = Invoice {
        state: State::Paid,
        scan: vec![0, 255],
        stamp: Some(b"abcd".to_vec()),
        hash: [7, 8],
        total: "12345678901234567890123.45".to_owned(),
        paid_at: 1_799_427_000_000,
        // A quick parser of floats misses the last bit of this number.
        weight: 83.0 / 9.0,
        counts: [("a".to_owned(), u32::MAX)].into(),
        events: vec![Event::Cancelled { id: 1 }, Event::Created { id: 2 }],
    };
    let record = shop.send(&topic, &invoice).await;
    assert!(
        record.value.as_ref().unwrap()[5..].starts_with(b"\x00\x04\x00\xff\x02\x08abcd\x07\x08")
    );
    assert_eq!(topic.decode(&record).await.unwrap(), Some(invoice));
}

#[tokio::test]
async fn avro_reader_resolves_the_schema_of_the_writer() {
    let shop = Shop::start().await;
    let state = |symbols: Value| json!({"type": "enum", "name": "State", "symbols": symbols, "default": "OTHER"});
    let event = |name| record_of(name, &json!([{"name": "id", "type": "int"}]));
    let old = json!([
        {"name": "dropped", "type": {"type": "map", "values": ["null", event("Inner")]}},
        {"name": "count", "type": "int"},
        {"name": "name", "type": "string"},
        {"name": "state", "type": state(json!(["OTHER", "LOST"]))},
        {"name": "event", "type": ["null", event("Cancelled")]},
    ]);
    let new = json!([
        {"name": "event", "type": [event("Created"), event("Cancelled"), "null"]},
        {"name": "title", "aliases": ["name"], "type": ["null", "string"], "default": null},
        {"name": "currency", "type": "string", "default": "EUR"},
        {"name": "state", "type": state(json!(["OPEN", "OTHER"]))},
        {"name": "count", "type": "double"},
    ]);
    let value = json!({
        "dropped": {"a": {"id": 1}, "b": null},
        "count": 2, "name": "tea", "state": "LOST", "event": {"id": 4},
    });
    let written = (record_of("Order", &old), value);
    let expected = json!({
        "event": {"Cancelled": {"id": 4}},
        "title": "tea", "currency": "EUR", "state": "OTHER", "count": 2.0,
    });
    assert_eq!(shop.resolve("evolved", written, record_of("Order", &new)).await, expected);
    let versions = shop.registry("/subjects/evolved-value/versions").await;
    assert_eq!(versions, json!([1]), "a reader registers nothing");

    let field = |name, kind| record_of("Order", &json!([{"name": name, "type": kind}]));
    let time = |unit| json!({"type": "long", "logicalType": unit});
    for (topic, reader, expected) in [
        ("added", field("other", json!("long")), "at .other: the writer lacks this field"),
        ("narrowed", field("at", json!("int")), "at .at: the reader has int"),
        ("unit", field("at", time("timestamp-micros")), "but the writer timestamp-millis"),
    ] {
        let written = (field("at", time("timestamp-millis")), json!({"at": 5}));
        let read = shop.resolve(topic, written, reader).await;
        assert!(read["error"].as_str().is_some_and(|it| it.contains(expected)), "{read}");
    }
}

#[tokio::test]
async fn protobuf_reader_matches_fields_by_number() {
    #[derive(Debug, PartialEq, Serialize, Deserialize)]
    #[serde(deny_unknown_fields)]
    struct NewOrder {
        order_id: i64,
        state: State,
        scan: Vec<u8>,
        tags: Vec<String>,
        paid_at: Option<String>,
    }
    const NEW: &str = r#"syntax = "proto3"; package shop;
        import "google/protobuf/timestamp.proto";
        message Order {
            int64 order_id = 1; State state = 3; bytes scan = 4; repeated string tags = 5;
            google.protobuf.Timestamp paid_at = 6;
        }
        enum State { OPEN = 0; PAID = 1; }"#;
    let shop = Shop::start().await;
    let old = shop.topic("orders", Format::prost(PROTO, "Order")).await;
    let new = Format::protobuf(Schema::new(NEW).subject("shop.Order"), "Order");
    let new = shop.topic("orders", new).await;

    let record = shop.send(&old, &order(3)).await;
    let defaults =
        NewOrder { order_id: 3, state: State::Open, scan: vec![], tags: vec![], paid_at: None };
    assert_eq!(new.decode(&record).await.unwrap().as_ref(), Some(&defaults));

    let paid_at = Some("2027-01-08T16:00:00Z".to_owned());
    let full = NewOrder { state: State::Paid, scan: vec![0, 255], paid_at, ..defaults };
    let record = shop.send(&new, &full).await;
    assert_eq!(new.decode(&record).await.unwrap(), Some(full));
    assert_eq!(old.decode(&record).await.unwrap(), Some(Order { id: 3, note: None }));

    let notes = shop.topic("orders", Format::protobuf(Schema::latest(), "Note")).await;
    let note = shop.send(&notes, &json!({})).await;
    assert!(cause(old.decode(&note).await).ends_with("its type is shop.Note, not shop.Order"));
}

#[tokio::test]
async fn mistakes_of_a_sender_are_refused() {
    let shop = Shop::start().await;
    let status = |error: TopicError| match error {
        TopicError::RegistryRefused { status, .. } if !error.is_temporary() => status,
        _ => panic!("{error:?}"),
    };
    let open = async |format| shop.client.topic::<Order>("orders", format).await;
    assert_eq!(status(open(Format::avro(Schema::latest())).await.unwrap_err()), Some(404));
    let careful = open(Format::avro(Schema::new(AVRO).without_registering())).await.unwrap();
    assert_eq!(status(careful.encode(&order(1)).await.unwrap_err()), Some(404));

    let registered = open(Format::avro(AVRO)).await.unwrap().encode(&order(1)).await.unwrap();
    assert_eq!(careful.encode(&order(1)).await.unwrap(), registered);
    let incompatible = open(Format::avro(AVRO.replace("long", "int"))).await.unwrap();
    assert_eq!(status(incompatible.encode(&order(1)).await.unwrap_err()), Some(409));

    for format in [
        Format::avro("{"),
        Format::protobuf(PROTO, "Typo"),
        Format::json_schema(Schema::latest()),
        Format::avro(Schema::latest().reference("Money", "money", 1)),
    ] {
        let error = open(format).await.unwrap_err();
        assert!(matches!(error, TopicError::InvalidSchema { .. }), "{error:?}");
    }
    let checked = shop.topic("checked", Format::json_schema(JSON_SCHEMA)).await;
    let error = checked.send(&shop.producer, "key", &order(-1)).await.unwrap_err();
    assert!(matches!(error, TopicError::Encode { .. }), "{error:?}");
    assert!(shop.records("checked").await.is_empty());
}

#[tokio::test]
async fn undecodable_record_fails_with_its_position() {
    let shop = Shop::start().await;
    let orders = shop.topic("orders", Format::avro(AVRO)).await;
    let other = shop.topic("other", Format::json_schema(JSON_SCHEMA)).await;
    let good = orders.encode(&order(1)).await.unwrap();
    let values = [
        (b"{}".to_vec(), "it names no schema"),
        (b"\0\0\0\x01\0\x02\0".to_vec(), "has no schema 256"),
        (good[..7].to_vec(), "truncated"),
        ([&good[..], b"!"].concat(), "1 bytes follow"),
        ([&good[..8], b"\xff\xff"].concat(), "at .note: the value does not fit"),
        (other.encode(&order(1)).await.unwrap(), "another format"),
    ];
    for (offset, (value, expected)) in values.iter().enumerate() {
        let record = shop.send_raw("orders", Record::to("orders").value(value)).await;
        let error = orders.decode(&record).await.unwrap_err();
        let position = format!("cannot decode offset {offset} of topic orders, partition 0");
        assert!(error.to_string().starts_with(&position), "{error}");
        let cause = cause(Err::<(), _>(error));
        assert!(cause.contains(expected), "{cause}");
    }
}

#[tokio::test]
async fn handler_gets_values_and_no_record_is_skipped() {
    let shop = Shop::start().await;
    let orders = shop.topic("orders", Format::avro(AVRO)).await;
    shop.topic::<Order>("invalid", Format::json()).await;
    shop.send(&orders, &order(1)).await;
    shop.send_raw("orders", Record::to("orders").key("key")).await;
    shop.send_raw("orders", Record::to("orders").value("garbage")).await;
    shop.send(&orders, &order(2)).await;
    let process = async || {
        let consumer = shop.client.consumer().group("billing").subscribe([&orders]);
        consumer.stop_at_end().build().await.unwrap().process()
    };
    let seen = RefCell::new(Vec::new());
    let note = async |order: Option<Order>, _| {
        seen.borrow_mut().push(order.map(|order| order.id));
        Ok(())
    };

    let needs_value = |order: Order, record| note(Some(order), record);
    let error = process().await.run_typed(&orders, needs_value).await.unwrap_err();
    assert!(format!("{error:?}").contains("Tombstone"), "{error:?}");
    assert_eq!(seen.take(), [Some(1)]);

    let error = process().await.run_typed(&orders, note).await.unwrap_err();
    assert!(error.to_string().contains("cannot decode offset 2"), "{error}");
    assert_eq!(seen.take(), [None]);

    let tolerant = process().await.on_failure(OnFailure::send_to("invalid"));
    tolerant.run_typed(&orders, note).await.unwrap();
    assert_eq!(seen.take(), [Some(2)]);
    let letters = shop.records("invalid").await;
    assert_eq!(Vec::from_iter(letters.into_iter().map(|it| it.value.unwrap())), ["garbage"]);
}

#[tokio::test]
async fn handler_gets_only_the_topics_of_its_type() {
    let shop = Shop::start().await;
    let orders = shop.topic::<Order>("orders", Format::json()).await;
    let returns = shop.topic("returns", Format::json()).await;
    shop.send(&returns, &order(1)).await;
    let process = async || {
        let consumer = shop.client.consumer().group("billing").subscribe([&orders, &returns]);
        consumer.stop_at_end().build().await.unwrap().process()
    };
    let seen = RefCell::new(Vec::new());
    let note = async |order: Order, _| {
        seen.borrow_mut().push(order.id);
        Ok(())
    };
    let error = process().await.run_typed(&orders, note).await.unwrap_err();
    assert!(error.to_string().contains("takes the type of topic orders"), "{error}");
    let both = orders.clone().also_in([&returns]);
    process().await.run_typed(&both, note).await.unwrap();
    assert_eq!(seen.take(), [1]);
}

#[tokio::test]
async fn nan_never_becomes_another_value() {
    const GAUGE: &str = r#"syntax = "proto3"; message Gauge { optional double level = 1; }"#;

    #[derive(Clone, Serialize, Deserialize, prost::Message)]
    struct Gauge {
        #[prost(double, optional, tag = "1")]
        level: Option<f64>,
    }

    let shop = Shop::start().await;
    let gauge = Gauge { level: Some(f64::NAN) };
    let with_prost = shop.topic("gauges", Format::prost(GAUGE, "Gauge")).await;
    let record = shop.send(&with_prost, &gauge).await;
    let read = with_prost.decode(&record).await.unwrap().unwrap();
    assert!(read.level.unwrap().is_nan());
    let with_serde = shop.topic::<Gauge>("gauges", Format::protobuf(GAUGE, "Gauge")).await;
    assert!(cause(with_serde.decode(&record).await).contains("NaN"));
    let error = with_serde.encode(&gauge).await.unwrap_err();
    assert!(error.to_string().contains("NaN, which is not finite"), "{error}");
}

#[tokio::test]
#[ignore = "slow: a failure of the registry is remembered for ten seconds"]
async fn record_waits_for_an_unreachable_registry() {
    let shop = Shop::start().await;
    let record = shop.send(&shop.topic("orders", Format::avro(AVRO)).await, &order(1)).await;
    // This port stays silent until it forwards to the broker.
    let port = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let cut_off = Client::builder().bootstrap(port.local_addr().unwrap().to_string());
    let cut_off = cut_off.api_timeout(Duration::from_secs(2)).build().unwrap();
    let orders = cut_off.topic::<Order>("orders", Format::avro(AVRO)).await.unwrap();
    let errors = [orders.encode(&order(1)).await.err(), orders.decode(&record).await.err()];
    assert!(
        errors.iter().all(|it| it.as_ref().is_some_and(TopicError::is_temporary)),
        "{errors:?}"
    );

    let address = shop.broker.address.clone();
    tokio::spawn(async move {
        while let Ok((mut client, _)) = port.accept().await {
            let mut broker = TcpStream::connect(&address).await.unwrap();
            tokio::spawn(
                async move { tokio::io::copy_bidirectional(&mut client, &mut broker).await },
            );
        }
    });
    let consumer = shop.client.consumer().group("billing").subscribe([&orders]).stop_at_end();
    let process = consumer.build().await.unwrap().process();
    assert!(orders.decode(&record).await.is_err(), "the run begins during the failure");
    let seen = RefCell::new(Vec::new());
    let note = async |order: Order, _| {
        seen.borrow_mut().push(order);
        Ok(())
    };
    process.run_typed(&orders, note).await.unwrap();
    assert_eq!(seen.take(), [order(1)]);
}
