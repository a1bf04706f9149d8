//! The unmodified kcat, with the old librdkafka 2.0 of Debian 12.
//!
//! `make test-slow` provides it.

use std::io::Write;
use std::process::{Command, Output, Stdio};

use thalweg_protocol::batch::{BatchReader, Compression};
use thalweg_test::internal::one_broker::{Fixture, create, numbered, publish, read, values};
use thalweg_units::Millis;

use crate::kafka::client::KafkaClient;

/// Runs kcat for one broker.
pub struct Kcat {
    broker: String,
}

impl Kcat {
    pub fn for_broker(fixture: &Fixture) -> Self {
        Self { broker: fixture.address() }
    }

    /// Runs kcat to its end, and returns what it writes.
    pub async fn run(&self, options: &str, input: &str) -> String {
        let output = self.output(options, input).await;
        let errors = String::from_utf8_lossy(&output.stderr);
        assert!(output.status.success(), "kcat {options}: {errors}");
        String::from_utf8(output.stdout).unwrap()
    }

    async fn output(&self, options: &str, input: &str) -> Output {
        let mut kcat = Command::new("kcat")
            .args(["-b", &self.broker])
            .args(options.split_whitespace())
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(Stdio::piped())
            .spawn()
            .unwrap();
        kcat.stdin.take().unwrap().write_all(input.as_bytes()).unwrap();
        let ended = tokio::task::spawn_blocking(|| kcat.wait_with_output());
        ended.await.unwrap().unwrap()
    }
}

#[tokio::test]
#[ignore = "needs kcat"]
async fn produces_to_a_new_topic_and_reads_it() {
    let fixture = Fixture::start();
    let kcat = Kcat::for_broker(&fixture);
    kcat.run("-P -t new", "hi\n").await;
    assert_eq!(kcat.run("-C -t new -o beginning -e", "").await, "hi\n");
    let listed = kcat.run("-L", "").await;
    assert!(listed.contains("topic \"new\" with 1 partitions"), "{listed}");
    assert!(listed.contains(&format!("at {}", fixture.address())), "{listed}");
    assert_eq!(values(&read(&fixture.client(), "new", 1).await), ["hi"]);
}

#[tokio::test]
#[ignore = "needs kcat"]
async fn reads_records_of_the_native_client() {
    let fixture = Fixture::start();
    let kcat = Kcat::for_broker(&fixture);
    let native = fixture.client();
    create(&native, "events", 1, &[]).await;
    publish(&native.producer().build().await.unwrap(), "events", 0, &numbered("v", 1_000)).await;
    let expected = numbered("v", 1_000).join("\n") + "\n";
    assert_eq!(kcat.run("-C -t events -o beginning -e -q", "").await, expected);
    assert_eq!(kcat.run("-C -t events -o -2 -e -q", "").await, "v998\nv999\n");
}

#[tokio::test]
#[ignore = "needs kcat"]
async fn commits_a_transaction() {
    let fixture = Fixture::start();
    let kcat = Kcat::for_broker(&fixture);
    kcat.run("-P -t new -X transactional.id=payments", "a\nb\n").await;
    let read = kcat.run("-C -t new -o beginning -c 2 -X isolation.level=read_committed", "").await;
    assert_eq!(read, "a\nb\n");
}

/// Up to release 2.11, librdkafka compresses only if certain versions are listed, and says nothing
/// otherwise.
#[tokio::test]
#[ignore = "needs kcat"]
async fn old_librdkafka_compresses() {
    let fixture = Fixture::start();
    let kcat = Kcat::for_broker(&fixture);
    let value = "compressible ".repeat(100);
    for (name, codec) in [
        ("gzip", Compression::Gzip),
        ("snappy", Compression::Snappy),
        ("lz4", Compression::Lz4),
        ("zstd", Compression::Zstd),
    ] {
        kcat.run(&format!("-P -t {name} -z {name}"), &value).await;
        let fetched = KafkaClient::connect(&fixture).await.fetch(11, name, 0).await;
        let batch = BatchReader::new(fetched.records.unwrap()).next().unwrap().unwrap();
        assert_eq!(batch.header.attributes.compression(), Ok(codec), "{name}");
        assert_eq!(
            kcat.run(&format!("-C -t {name} -o beginning -e -q"), "").await.trim(),
            value.trim()
        );
    }
}

/// The codec of the producer does not matter.
#[tokio::test]
#[ignore = "needs kcat"]
async fn reads_records_in_the_codec_of_their_topic() {
    let fixture = Fixture::start();
    let kcat = Kcat::for_broker(&fixture);
    for (name, codec) in [
        ("uncompressed", Compression::None),
        ("gzip", Compression::Gzip),
        ("snappy", Compression::Snappy),
        ("lz4", Compression::Lz4),
        ("zstd", Compression::Zstd),
    ] {
        let configs = [("compression.type", name), ("compression.zstd.level", "9")];
        create(&fixture.client(), name, 1, &configs).await;
        for sent_in in ["none", "gzip", "zstd"] {
            kcat.run(&format!("-P -t {name} -z {sent_in} -K: -H a=1"), &format!("k:{sent_in}\n"))
                .await;
        }
        let fetched = KafkaClient::connect(&fixture).await.fetch(11, name, 0).await;
        let stored = BatchReader::new(fetched.records.unwrap());
        let stored = stored.map(|batch| batch.unwrap().header.attributes.compression().unwrap());
        assert_eq!(stored.collect::<Vec<_>>(), [codec; 3], "{name}");
        let read = kcat.run(&format!("-C -t {name} -o beginning -e -q -f %o:%k=%s,%h;"), "").await;
        assert_eq!(read, "0:k=none,a=1;1:k=gzip,a=1;2:k=zstd,a=1;");
    }
}

#[tokio::test]
#[ignore = "needs kcat"]
async fn idempotent_producer_keeps_keys_and_headers() {
    let fixture = Fixture::start();
    let kcat = Kcat::for_broker(&fixture);
    kcat.run("-P -t keyed -K: -H a=1 -H a=2 -X enable.idempotence=true", "k:v\n").await;
    let read = kcat.run("-C -t keyed -o beginning -e -q -f %k=%s,%h", "").await;
    assert_eq!(read, "k=v,a=1,a=2");
}

#[tokio::test]
#[ignore = "needs kcat"]
async fn group_continues_where_it_stopped() {
    let fixture = Fixture::start_with(|config| config.groups.initial_delay_ms = Millis::new(0));
    let kcat = Kcat::for_broker(&fixture);
    kcat.run("-P -t events", "a\nb\n").await;
    let consume = "-q -e -X auto.offset.reset=earliest -G workers events";
    assert_eq!(kcat.run(consume, "").await, "a\nb\n");
    kcat.run("-P -t events", "c\n").await;
    assert_eq!(kcat.run(consume, "").await, "c\n");
}
