//! Every way in which the product reads records. Each reader reports its records, and all else that
//! it has said.

use std::fmt::Write as _;
use std::time::Duration;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use serde_json::Value;
use thalweg_client::{
    Acknowledgement, Isolation, NewQueue, Offset, PartitionIndex, RecordFilter, StartAt,
    TimestampMs, Verdict,
};
use thalweg_harness::ask::describe;
use thalweg_harness::raw::Connection;
use thalweg_harness::until_blocking;
use thalweg_protocol::AbortedTransaction;
use thalweg_protocol::batch::{AbortFilter, BatchReader};
use thalweg_protocol::kafka::ErrorCode;
use thalweg_protocol::kafka::fetch::{FetchPartition, FetchRequest, FetchTopic};

use super::model::{AwkwardTopic, CITY, Days, timestamp};
use super::site::{AwkwardCluster, HEADER};
use crate::cli::web::tasks::html;

/// A key and a value.
type Content = (Option<Vec<u8>>, Option<Vec<u8>>);

#[derive(Debug, Default)]
pub struct ReaderOutput {
    /// The offsets, with the content if the reader returns bytes.
    pub records: Vec<(i64, Option<Content>)>,
    pub words: String,
}

/// The records of the model that a reader is meant to return.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Reach {
    /// All records, also beyond damage.
    All,
    /// Those that have a value, also beyond damage.
    Values,
    /// Those before the first damage.
    UntilDamage,
    /// The same, and the reader takes no times.
    WholeUntilDamage,
    /// All records or, at damage, none. The reader takes no times.
    WholeOrNothing,
}

pub type Read = fn(&AwkwardCluster, &AwkwardTopic, Days) -> ReaderOutput;

pub const READERS: [(&str, Reach, Read); 17] = [
    ("the Rust consumer", Reach::UntilDamage, rust_consumer),
    ("the Rust batches of ranges", Reach::UntilDamage, rust_batches),
    ("the Rust search", Reach::All, rust_search),
    ("Kafka's fetch", Reach::WholeUntilDamage, kafka_fetch),
    ("a queue", Reach::WholeUntilDamage, queue),
    ("consume", Reach::UntilDamage, |site, topic, days| command(site, "consume", topic, days, "")),
    ("consume --last", Reach::WholeOrNothing, |site, topic, days| {
        command(site, "consume", topic, days, "--last 99")
    }),
    ("find --header", Reach::All, |site, topic, days| {
        command(site, "find", topic, days, &format!("--header {}={}", HEADER.0, HEADER.1))
    }),
    ("find --contains", Reach::Values, |site, topic, days| {
        command(site, "find", topic, days, &format!("--contains {CITY}"))
    }),
    ("find --field", Reach::Values, |site, topic, days| {
        command(site, "find", topic, days, &format!("--field $.city=={CITY}"))
    }),
    ("an HTTP read", Reach::UntilDamage, http_read),
    ("a download of records", Reach::UntilDamage, |site, topic, days| {
        let path = format!("/v1/topics/{}/records?download=jsonl&{}", topic.name, query(days));
        ReaderOutput::of_json(site.http().get(&path).json_lines(), "")
    }),
    ("a stream of events", Reach::UntilDamage, http_events),
    ("an HTTP search", Reach::All, |site, topic, days| http_search(site, topic, days, "no_groups")),
    ("a download of hits", Reach::All, |site, topic, days| {
        http_search(site, topic, days, "download=jsonl&partial=true")
    }),
    ("the console's listing", Reach::All, console_listing),
    ("the console's search", Reach::All, console_search),
];

/// The range as names and values of options.
fn bounds(days: Days) -> Vec<(&'static str, String)> {
    let given = [("from", days.from), ("until", days.until)].into_iter();
    given.filter_map(|(name, day)| Some((name, format!("@{}", timestamp(day?))))).collect()
}

fn query(days: Days) -> String {
    bounds(days).iter().map(|(name, value)| format!("{name}={value}")).collect::<Vec<_>>().join("&")
}

fn positions(days: Days) -> (StartAt, StartAt) {
    let time = |day| StartAt::Time(TimestampMs::new(timestamp(day)));
    (days.from.map_or(StartAt::Earliest, time), days.until.map_or(StartAt::Latest, time))
}

impl ReaderOutput {
    fn add(&mut self, offset: Offset, key: Option<&[u8]>, value: Option<&[u8]>) {
        self.records.push((offset.get(), Some((key.map(Vec::from), value.map(Vec::from)))));
    }

    fn of_json(lines: Vec<Value>, words: &str) -> Self {
        let mut seen = Self { records: Vec::new(), words: words.to_owned() };
        for mut line in lines {
            let bytes = |name: &str| match line[format!("{name}_base64")].as_str() {
                Some(exact) => Some(STANDARD.decode(exact).unwrap()),
                None => line[name].as_str().map(Vec::from),
            };
            if let Some(offset) = line["offset"].as_i64() {
                seen.records.push((offset, Some((bytes("key"), bytes("value")))));
            } else {
                if line["kind"] == "end" {
                    assert_eq!(
                        line["complete"],
                        line["gaps"].as_array().unwrap().is_empty(),
                        "{line}"
                    );
                    line["hints"].take();
                }
                seen.words += &line.to_string();
            }
        }
        seen
    }

    fn of_html(rows: &str, words: String) -> Self {
        let offsets = html::attributes(rows, "data-offset");
        Self { records: offsets.iter().map(|it| (it.parse().unwrap(), None)).collect(), words }
    }
}

fn rust_consumer(site: &AwkwardCluster, topic: &AwkwardTopic, days: Days) -> ReaderOutput {
    let client = site.client();
    let (from, until) = positions(days);
    let mut seen = ReaderOutput::default();
    site.runtime.block_on(async {
        let partitions = [PartitionIndex::new(0)];
        let ranges = client.ranges(topic.name, &partitions, from, until, Isolation::ReadCommitted);
        let ranges = ranges.await.unwrap();
        seen.words.extend(ranges[0].deleted().map(|_| "deleted"));
        seen.words.extend(ranges[0].held_back().map(|_| "open transaction"));
        let builder = client.consumer().topic(topic.name, from).stop_before(until);
        let mut consumer = builder.build().await.unwrap();
        while let Some(record) = consumer.next().await {
            match record {
                Ok(it) => seen.add(it.offset, it.key.as_deref(), it.value.as_deref()),
                Err(error) => seen.words += &error.to_string(),
            }
        }
    });
    seen
}

fn rust_batches(site: &AwkwardCluster, topic: &AwkwardTopic, days: Days) -> ReaderOutput {
    let client = site.client();
    let (from, until) = positions(days);
    let mut seen = ReaderOutput::default();
    site.runtime.block_on(async {
        let partitions = [PartitionIndex::new(0)];
        let ranges = client.ranges(topic.name, &partitions, from, until, Isolation::ReadCommitted);
        let ranges = ranges.await.unwrap();
        seen.words.extend(ranges[0].deleted().map(|_| "deleted"));
        seen.words.extend(ranges[0].held_back().map(|_| "open transaction"));
        let mut consumer = client.consumer().ranges(&ranges).build().await.unwrap();
        while let Some(batch) = consumer.next_batch().await {
            match batch {
                Ok(batch) => {
                    for record in batch.records().unwrap().iter().map(Result::unwrap) {
                        seen.add(record.offset, record.key, record.value);
                    }
                }
                Err(error) => seen.words += &error.to_string(),
            }
        }
    });
    seen
}

fn rust_search(site: &AwkwardCluster, topic: &AwkwardTopic, days: Days) -> ReaderOutput {
    let client = site.client();
    let (from, until) = positions(days);
    let mut seen = ReaderOutput::default();
    site.runtime.block_on(async {
        let builder =
            client.search(topic.name, RecordFilter::new()).start_at(from).stop_before(until);
        let mut search = builder.start().await.unwrap();
        while let Some(page) = search.next().await {
            for hit in page.unwrap().hits {
                seen.add(hit.offset, hit.key.as_deref(), hit.value.as_deref());
            }
        }
        assert_eq!(search.is_complete(), search.gaps().is_empty());
        seen.words = format!("{:?}", search.gaps());
    });
    seen
}

/// Reads as a client of Kafka does, from the log start to the last stable offset.
fn kafka_fetch(site: &AwkwardCluster, topic: &AwkwardTopic, _: Days) -> ReaderOutput {
    let described =
        site.runtime.block_on(site.client().admin().describe_topic(topic.name)).unwrap();
    let mut position = described.partitions[0].log_start;
    let mut seen = ReaderOutput::default();
    let address = site.address_of(described.partitions[0].leader.get());
    site.runtime.block_on(async {
        let mut connection = Connection::connect(address).await;
        loop {
            let partition = FetchPartition {
                partition: PartitionIndex::new(0),
                fetch_offset: position,
                partition_max_bytes: 1 << 20,
                ..Default::default()
            };
            let topic = topic.name.to_owned();
            let partitions = vec![partition];
            let topics = vec![FetchTopic { topic, partitions, ..Default::default() }];
            let request = FetchRequest { isolation_level: 1, topics, ..Default::default() };
            let fetched = connection
                .try_kafka(11, &request)
                .await
                .unwrap()
                .responses
                .remove(0)
                .partitions
                .remove(0);
            if fetched.error_code != ErrorCode::NONE {
                assert_eq!(fetched.error_code, ErrorCode::CORRUPT_MESSAGE);
                return seen.words.push_str("corrupt");
            }
            let aborted = fetched.aborted_transactions.iter().flatten();
            let mut filter = AbortFilter::new(aborted.map(|it| AbortedTransaction {
                producer: it.producer_id,
                first_offset: it.first_offset,
            }));
            for batch in BatchReader::new(fetched.records.unwrap_or_default()).map(Result::unwrap) {
                position = batch.header.next_offset();
                if filter.admits(&batch.header) {
                    for record in batch.records().unwrap().iter().map(Result::unwrap) {
                        seen.add(record.offset, record.key, record.value);
                    }
                }
            }
            if position >= fetched.last_stable_offset {
                return seen
                    .words
                    .extend((position < fetched.high_watermark).then_some("open transaction"));
            }
        }
    });
    seen
}

/// Accepts records in key order, until the queue reports an error or its description has no ready
/// record.
fn queue(site: &AwkwardCluster, topic: &AwkwardTopic, _: Days) -> ReaderOutput {
    let client = site.client();
    let name = format!("queue-{}", topic.name);
    let mut seen = ReaderOutput::default();
    let new = NewQueue::new(&name).topic(topic.name).setting("share.ordering", "key");
    let new = new.setting("share.isolation.level", "read_committed");
    site.runtime.block_on(client.admin().create_queue(new)).unwrap();
    let queue = client.queue(&name);
    let words = until_blocking("the queue has no ready record", || {
        let deliveries = match site.runtime.block_on(queue.receive(100, Duration::ZERO)) {
            Ok(deliveries) => deliveries,
            Err(error) => return Some(error.to_string()),
        };
        for delivery in &deliveries {
            let record = &delivery.record;
            let accept = Acknowledgement::new(&delivery.receipt, Verdict::Accept);
            seen.add(record.offset, record.key.as_deref(), record.value.as_deref());
            site.runtime.block_on(queue.acknowledge([accept])).remove(0).unwrap();
        }
        let described = describe(&site.broker, &name);
        if described["partitions"][0]["is_held"] == true {
            return Some("open transaction".to_owned());
        }
        (described["lag_records"] == 0).then(String::new)
    });
    ReaderOutput { words, ..seen }
}

fn command(
    site: &AwkwardCluster,
    name: &str,
    topic: &AwkwardTopic,
    days: Days,
    options: &str,
) -> ReaderOutput {
    let mut line = format!("{name} {} {options} --format json{}", topic.name, topic.short_wait());
    for (name, value) in bounds(days) {
        write!(line, " --{name} {value}").unwrap();
    }
    let ran = site.run(&line);
    let is_incomplete = ["damaged", "open transaction"].iter().any(|it| ran.stderr.contains(it));
    assert_eq!(ran.code != 0, is_incomplete, "{line}: {ran:?}");
    ReaderOutput::of_json(ran.json_lines(), &ran.stderr)
}

fn http_read(site: &AwkwardCluster, topic: &AwkwardTopic, days: Days) -> ReaderOutput {
    let reply = site.http().get(&format!("/v1/topics/{}/records?{}", topic.name, query(days)));
    ReaderOutput::of_json(reply.json_lines(), reply.header("thalweg-left-out").unwrap_or_default())
}

fn http_events(site: &AwkwardCluster, topic: &AwkwardTopic, days: Days) -> ReaderOutput {
    let path = format!("/v1/topics/{}/records?{}", topic.name, query(days));
    let mut stream = site.http().header("accept", "text/event-stream").open("GET", &path, b"");
    let events = std::iter::from_fn(|| stream.event()).filter(|event| !event.data.is_empty());
    ReaderOutput::of_json(
        events.map(|event| serde_json::from_str(&event.data).unwrap()).collect(),
        "",
    )
}

fn http_search(
    site: &AwkwardCluster,
    topic: &AwkwardTopic,
    days: Days,
    parameter: &str,
) -> ReaderOutput {
    let (name, value) = HEADER;
    let path =
        format!("/v1/topics/{}/find?header={name}={value}&{parameter}&{}", topic.name, query(days));
    ReaderOutput::of_json(site.http().send("POST", &path, b"").good().json_lines(), "")
}

fn console_listing(site: &AwkwardCluster, topic: &AwkwardTopic, days: Days) -> ReaderOutput {
    let page = site.http().get(&format!("/topics/{}?{}", topic.name, query(days))).good().text();
    ReaderOutput::of_html(&page, html::text(&page, "records-status"))
}

fn console_search(site: &AwkwardCluster, topic: &AwkwardTopic, days: Days) -> ReaderOutput {
    let condition = format!("{}={}", HEADER.0, HEADER.1);
    let bounds = bounds(days);
    let mut fields = vec![("by", "header"), ("q", condition.as_str())];
    fields.extend(bounds.iter().map(|(name, value)| (*name, value.as_str())));
    let updates =
        site.http().form(&format!("/topics/{}/search", topic.name), &fields).good().json_lines();
    let rows: String = updates.iter().map(|update| update["rows"].as_str().unwrap()).collect();
    let last = updates.last().unwrap();
    let status = last["status"].as_str().unwrap();
    assert_eq!(last["state"] == "complete", !status.contains("left-out"), "{last}");
    ReaderOutput::of_html(&rows, status.to_owned())
}
