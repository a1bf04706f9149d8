//! Which records a validated topic accepts, and when a broker asks the registry.

use std::time::Duration;

use serde_json::json;
use thalweg_protocol::batch::{BatchBuilder, BatchLimits, Compression, Scratch, check_visiting};
use thalweg_protocol::{LeaderEpoch, TimestampMs, TopicId, TopicName};
use thalweg_registry::validation::{
    Arrival, BatchSchemas, BatchValidation, KnownSchemas, Listings, Question, Reason, Subjects,
    ValidatedPart, ValidationStep, WAIT_MAX,
};
use thalweg_schema_formats::{KEY_SCHEMA_HEADER, VALUE_SCHEMA_HEADER};
use uuid::Uuid;

use crate::site::{RegistryFixture, avro};

const LIMITS: BatchLimits = BatchLimits {
    batch_bytes_max: 1 << 24,
    inflated_bytes_max: 1 << 24,
    ratio_max: 1_000,
    timestamp_max: TimestampMs::new(i64::MAX),
    timestamp_min: TimestampMs::new(0),
    keys_required: false,
    delay: None,
};

#[derive(Clone, Default)]
struct Record {
    key: Option<Vec<u8>>,
    value: Option<Vec<u8>>,
    header: Option<(&'static str, Vec<u8>)>,
}

fn framed(id: i64) -> Vec<u8> {
    [&[0][..], &u32::try_from(id).unwrap().to_be_bytes(), b"payload"].concat()
}

fn value(bytes: &[u8]) -> Record {
    Record { value: Some(bytes.to_vec()), ..Record::default() }
}

fn with_id(id: i64) -> Record {
    value(&framed(id))
}

fn orders() -> TopicName {
    TopicName::new("orders").unwrap()
}

fn of_values() -> Subjects {
    Subjects::OfValues(orders())
}

fn collect_into(mut schemas: BatchSchemas, records: &[Record]) -> BatchSchemas {
    let mut builder = BatchBuilder::new(Compression::Lz4, 1 << 24);
    for Record { key, value, header } in records {
        let header = header.as_ref().map(|(name, bytes)| (*name, Some(&bytes[..])));
        let time = TimestampMs::new(1);
        builder.try_append(time, key.as_deref(), value.as_deref(), header.as_slice()).unwrap();
    }
    let batch = builder.build_unsequenced();
    check_visiting(&batch, &LIMITS, &mut Scratch::new(), Some(&mut schemas)).unwrap();
    schemas
}

fn schemas_of(records: &[Record]) -> BatchSchemas {
    collect_into(BatchSchemas::new(None, Some(of_values())), records)
}

/// A broker's memory, with the registry that it asks.
struct Broker {
    site: RegistryFixture,
    known: KnownSchemas,
    now: Duration,
    is_mirror: bool,
}

impl Broker {
    fn new() -> Self {
        let known = KnownSchemas::default();
        Self { site: RegistryFixture::new(), known, now: Duration::ZERO, is_mirror: false }
    }

    /// Registers a schema with one field, and returns its id.
    fn register(&mut self, subject: &str, field: &str) -> i64 {
        self.site.register(subject, avro(&[&format!("{field}?")])).1
    }

    /// Lets the time pass until a call begins.
    fn begin_call(&mut self) -> Vec<Question> {
        loop {
            match self.known.next_step(self.now) {
                ValidationStep::Call(questions) => return questions,
                ValidationStep::Wait(time) => self.now += time,
                ValidationStep::Idle => panic!("no call is due"),
            }
        }
    }

    fn listings(&self, questions: &[Question]) -> Listings {
        let registry = &self.site.registry;
        Listings::of(registry, TopicId::NONE, LeaderEpoch::FIRST, self.is_mirror, questions)
    }

    fn call(&mut self) {
        let questions = self.begin_call();
        self.known.check_invariants().unwrap();
        self.known.answered(self.listings(&questions));
        self.known.check_invariants().unwrap();
    }

    fn reasons(&mut self, schemas: &BatchSchemas, arrival: Arrival) -> Vec<Reason> {
        self.known.judge(schemas, arrival).findings.iter().map(|it| it.reason).collect()
    }

    /// The verdict after the call that the batch needs.
    fn judge(&mut self, schemas: &BatchSchemas) -> BatchValidation {
        let arrival = self.known.arrival();
        if self.known.judge(schemas, arrival).unchecked().is_some() {
            self.call();
        }
        self.known.judge(schemas, arrival)
    }

    /// Those of `ids` that these subjects accept.
    fn accepted(&mut self, subjects: &Subjects, ids: &[i64]) -> Vec<i64> {
        let passes = |id: &i64| {
            let schemas =
                collect_into(BatchSchemas::new(None, Some(subjects.clone())), &[with_id(*id)]);
            self.judge(&schemas).findings.is_empty()
        };
        ids.iter().copied().filter(passes).collect()
    }
}

#[test]
fn only_nulls_and_registered_ids_pass() {
    let mut broker = Broker::new();
    let id = broker.register("orders-value", "a");
    let records = [
        with_id(id),
        Record::default(),
        with_id(17),
        value(b""),
        value(br#"{"secret":1}"#),
        value(&[0, 0, 0, 1]),
        with_id(0),
        with_id(id),
        with_id(16),
    ];
    let verdict = broker.judge(&schemas_of(&records));
    assert_eq!(verdict.invalid_indexes(), [2, 3, 4, 5, 6, 8]);
    let found = verdict.findings.iter().map(|it| (it.reason, it.first, it.records));
    let expected = [(Reason::UnknownSchema, 2, 2), (Reason::NoSchemaId, 3, 4)];
    assert_eq!(found.collect::<Vec<_>>(), expected);
    let message = verdict.fault().unwrap().to_string();
    let start = "record 2: the value has schema id 17, which is no version of subject orders-value";
    assert!(message.starts_with(start), "{message}");
}

#[test]
fn header_counts_before_the_first_bytes() {
    let mut broker = Broker::new();
    let id = broker.register("orders-value", "a");
    let version = broker.site.get("/subjects/orders-value/versions/1");
    let guid: Uuid = version["guid"].as_str().unwrap().parse().unwrap();
    let by_guid = |guid: Uuid| [&[1][..], guid.as_bytes()].concat();
    let headed = |name, header, record| Record { header: Some((name, header)), ..record };
    let records = [
        headed(VALUE_SCHEMA_HEADER, by_guid(guid), value(b"bare")),
        headed(VALUE_SCHEMA_HEADER, framed(id), value(b"")),
        headed(VALUE_SCHEMA_HEADER, by_guid(Uuid::nil()), with_id(id)),
        headed(VALUE_SCHEMA_HEADER, b"text".to_vec(), with_id(id)),
        headed(KEY_SCHEMA_HEADER, framed(id), value(b"bare")),
        headed("trace", b"text".to_vec(), with_id(id)),
        headed(VALUE_SCHEMA_HEADER, framed(17), Record::default()),
    ];
    assert_eq!(broker.judge(&schemas_of(&records)).invalid_indexes(), [2, 3, 4]);
}

#[test]
fn keys_have_their_own_subject() {
    let mut broker = Broker::new();
    let of_key = broker.register("orders-key", "a");
    let of_value = broker.register("orders-value", "b");
    let record = |key| Record { key: Some(framed(key)), ..with_id(of_value) };
    let both = BatchSchemas::new(Some(Subjects::OfKeys(orders())), Some(of_values()));
    let verdict = broker.judge(&collect_into(both, &[record(of_key), record(of_value)]));
    assert_eq!(verdict.invalid_indexes(), [1]);
    assert_eq!(verdict.fault().unwrap().part, ValidatedPart::Key);
}

#[test]
fn each_strategy_has_its_subjects() {
    let mut broker = Broker::new();
    let own = broker.register("orders-value", "a");
    let in_context = broker.register(":.staging:orders-value", "b");
    let longer = broker.register("orders-values", "c");
    let by_record = broker.register("orders-shop.Order", "d");
    let other = broker.register("orders2-value", "e");
    let ids = [own, in_context, longer, by_record, other, 99];
    assert_eq!(broker.accepted(&of_values(), &ids), ids[..2]);
    assert_eq!(broker.accepted(&Subjects::OfTopic(orders()), &ids), ids[..4]);
    assert_eq!(broker.accepted(&Subjects::All, &ids), ids[..5]);
}

#[test]
fn alias_stands_for_its_subject() {
    let mut broker = Broker::new();
    let shared = broker.register("shared", "a");
    let other = broker.register("shared-2", "b");
    broker.site.ok("PUT /config/orders-value", json!({ "alias": "shared" }));
    assert_eq!(broker.accepted(&of_values(), &[shared, other]), [shared]);
}

#[test]
fn only_a_permanent_deletion_ends_a_schema() {
    let mut broker = Broker::new();
    let id = broker.register("orders-value", "a");
    broker.known.want([of_values()].into());
    broker.site.delete("/subjects/orders-value");
    assert_eq!(broker.accepted(&of_values(), &[id]), [id]);
    broker.site.delete("/subjects/orders-value?permanent=true");
    broker.call();
    assert_eq!(broker.now, Duration::from_secs(5));
    assert_eq!(broker.accepted(&of_values(), &[id]), [0; 0]);
}

#[test]
fn call_that_began_before_the_batch_refuses_nothing() {
    let mut broker = Broker::new();
    broker.known.want([of_values()].into());
    let questions = broker.begin_call();
    let outdated = broker.listings(&questions);
    let batch = schemas_of(&[with_id(broker.register("orders-value", "a"))]);
    let arrival = broker.known.arrival();
    assert_eq!(broker.reasons(&batch, arrival), [Reason::Unchecked]);
    broker.known.answered(outdated);
    assert_eq!(broker.reasons(&batch, arrival), [Reason::Unchecked]);
    broker.call();
    assert_eq!(broker.now, Duration::from_millis(10));
    assert_eq!(broker.reasons(&batch, arrival), []);
}

#[test]
fn follower_knows_its_schemas_throughout_an_outage() {
    let mut broker = Broker::new();
    let id = broker.register("orders-value", "a");
    broker.known.want([of_values()].into());
    broker.call();
    broker.begin_call();
    let began = broker.now;
    while broker.now < began + Duration::from_mins(2) {
        assert_eq!(broker.known.is_in_outage(broker.now), broker.now >= began + WAIT_MAX);
        broker.known.failed(broker.now);
        broker.begin_call();
    }
    let arrival = broker.known.arrival();
    assert_eq!(broker.reasons(&schemas_of(&[with_id(id)]), arrival), []);
    assert_eq!(broker.reasons(&schemas_of(&[with_id(17)]), arrival), [Reason::Unchecked]);
    assert_eq!(broker.reasons(&schemas_of(&[value(b"text")]), arrival), [Reason::NoSchemaId]);
    broker.known.failed(broker.now);
    broker.call();
    assert!(!broker.known.is_in_outage(broker.now));
    assert_eq!(broker.reasons(&schemas_of(&[with_id(17)]), arrival), [Reason::UnknownSchema]);
}

#[test]
fn mirror_rules_no_schema_out() {
    let mut broker = Broker::new();
    broker.is_mirror = true;
    let batch = schemas_of(&[with_id(1)]);
    let arrival = broker.known.arrival();
    for _ in 0..3 {
        assert_eq!(broker.reasons(&batch, arrival), [Reason::Unchecked]);
        broker.call();
    }
    broker.register("orders-value", "a");
    assert_eq!(broker.reasons(&batch, arrival), [Reason::Unchecked]);
    broker.call();
    assert_eq!(broker.reasons(&batch, arrival), []);
    assert_eq!(broker.now, Duration::from_millis(30));
}

#[test]
fn unchanged_registry_sends_no_listing() {
    let mut broker = Broker::new();
    broker.register("orders-value", "a");
    broker.known.want([of_values()].into());
    broker.call();
    let questions = broker.begin_call();
    let listings = broker.listings(&questions);
    assert_eq!(listings.changed, [None]);
    broker.known.answered(listings);
    assert_eq!(broker.known.id_count(), 1);
}

#[test]
fn listing_without_a_replica_is_forgotten() {
    let mut broker = Broker::new();
    broker.register("orders-value", "a");
    broker.known.want([of_values()].into());
    broker.call();
    broker.known.want([].into());
    assert_eq!(broker.known.next_step(Duration::from_secs(5)), ValidationStep::Idle);
    assert_eq!(broker.known.id_count(), 0);
}

#[test]
fn many_topics_share_few_calls() {
    let mut broker = Broker::new();
    let topic = |number| Subjects::OfValues(TopicName::new(&format!("t{number}")).unwrap());
    broker.known.want((0..1_200).map(topic).collect());
    for expected in [1_000, 200, 1_000] {
        let questions = broker.begin_call();
        assert_eq!(questions.len(), expected);
        broker.known.answered(broker.listings(&questions));
    }
    assert_eq!(broker.now, Duration::from_secs(5));
}

#[test]
fn batch_with_too_many_schemas_is_bounded() {
    let mut broker = Broker::new();
    let records: Vec<_> = (1..=3_000).map(with_id).collect();
    let verdict = broker.judge(&schemas_of(&records));
    let found = verdict.findings.iter().map(|it| (it.reason, it.first, it.records));
    let expected = [(Reason::UnknownSchema, 0, 1_000), (Reason::TooManySchemas, 1_000, 2_000)];
    assert_eq!(found.collect::<Vec<_>>(), expected);
    assert_eq!(verdict.invalid_indexes(), (0..1_000).collect::<Vec<_>>());
}

#[test]
fn invalid_record_behind_many_runs_is_named() {
    let mut broker = Broker::new();
    let ids = ["a", "b"].map(|field| broker.register("orders-value", field));
    let mut records: Vec<_> = ids.into_iter().cycle().take(3_000).map(with_id).collect();
    records.push(value(b"text"));
    assert_eq!(broker.judge(&schemas_of(&records)).invalid_indexes(), [3_000]);
}
