//! Clients that speak a protocol which their listener does not serve. The broker's log tells their
//! user what is wrong.

use thalweg_harness::raw::BlockingConnection;
use thalweg_harness::{Broker, thalweg};
use thalweg_protocol::kafka::metadata::MetadataRequest;
use thalweg_protocol::kafka::request_frame;
use thalweg_protocol::native::PREFACE;

/// Sends these first bytes, and waits until the broker has closed the connection and logged this
/// reason.
fn refused(broker: &Broker, address: &str, bytes: &[u8], reason: &str) {
    let mut raw = BlockingConnection::connect(address).unwrap();
    raw.send(bytes).unwrap();
    raw.closed().unwrap();
    broker.log_until(reason);
}

#[test]
fn log_says_what_clients_speak() {
    let temp = tempfile::tempdir().unwrap();
    let data = temp.path().join("data");
    let mut command = thalweg();
    command
        .args(["serve", "--output", "json", "--set", "storage.free_bytes_min=1MiB"])
        .args(["--listen", "127.0.0.1:0", "--listen", "kafka://127.0.0.1:0"])
        .args(["--listen", "native://127.0.0.1:0", "--http", "127.0.0.1:0", "--data-dir"])
        .arg(&data);
    let mut broker = Broker::spawn(&mut command, &data);
    let [both, kafka, native] = broker.addresses.clone().try_into().unwrap();
    let request = |version: i16| {
        let request = MetadataRequest::default();
        let mut frame = request_frame(0, 1, Some("old-tool"), &request).concat();
        frame[6..8].copy_from_slice(&version.to_be_bytes());
        frame
    };
    refused(&broker, &both, b"\x16\x03\x01\x02\x00\x01\x00\x01\xfc", "speaks TLS");
    refused(&broker, &both, b"GET / HTTP/1.1\r\n\r\n", "speaks HTTP");
    refused(&broker, &both, &request(99), "sent Metadata version 99; this broker serves 0 to 13");
    refused(&broker, &kafka, &PREFACE, "the native protocol on a listener for Kafka's only");
    refused(
        &broker,
        &native,
        &request(0),
        "Kafka's protocol on a listener for the native one only",
    );
    let named = broker.log().lines().filter(|line| line.contains("old-tool")).count();
    assert_eq!(named, 1, "one line for each refused client: {}", broker.log());
    assert_eq!(broker.stop(), 0, "{}", broker.log());
}
