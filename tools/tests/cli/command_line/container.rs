//! The options and the health check that the container image relies on. `packaging/image-test.sh`
//! runs the image itself.

use std::process::Command;

use rustix::process::Signal;
use thalweg_harness::{Broker, ClosedPort, run, thalweg, until_blocking};

use super::broker;

fn until_status(broker: &Broker, wanted: u16) {
    until_blocking("the status of /readyz", || match broker.get("/readyz") {
        (status, _) if status == wanted => Ok(()),
        (_, body) => Err(body),
    });
}

#[test]
fn health_check_finds_the_port_in_the_settings() {
    let (folder, broker) = broker();
    let is_ready = |command: &mut Command| {
        assert_eq!(run(command, b"").good().stdout.lines().next(), Some("ready"));
    };
    until_status(&broker, 200);
    is_ready(thalweg().args(["ready", "--http", &broker.http]));

    let everywhere = broker.http.replace("127.0.0.1", "0.0.0.0");
    is_ready(thalweg().arg("ready").env("THALWEG_HTTP_ADDRESS", &everywhere));

    // Options of `serve` may complete the file, so the file need not be valid alone.
    let file = folder.path().join("broker.toml");
    let text = format!("http_address = {everywhere:?}\nlisteners = [\"0.0.0.0:9092\"]\n");
    std::fs::write(&file, text).unwrap();
    is_ready(thalweg().arg("ready").env("THALWEG_CONFIG", &file));
}

#[test]
fn health_check_fails_with_the_reason() {
    let folder = tempfile::tempdir().unwrap();
    let broker = Broker::start_set(&folder.path().join("data"), &["stop_delay_ms=1h"], &[]);
    broker.signal(Signal::TERM);
    until_status(&broker, 503);
    let ask = |address: &str| run(thalweg().args(["ready", "--http", address]), b"");
    let ran = ask(&broker.http).failed(1, &[]);
    assert!(ran.stdout.starts_with("not ready\n") && ran.stdout.contains("stop"), "{ran:?}");

    let closed = ClosedPort::reserve();
    ask(&closed.address).failed(1, &[&closed.address, "--http"]);
    run(thalweg().arg("ready").env("THALWEG_HTTP_ADDRESS", "off"), b"").failed(1, &["fixed port"]);
}

#[test]
fn settings_win_over_the_defaults_of_a_container() {
    let folder = tempfile::tempdir().unwrap();
    let data = folder.path().join("data");
    let variables = [("THALWEG_CONTAINER", "true"), ("KAFKA_NUM_PARTITIONS", "7")];
    let broker = Broker::start_set(&data, &[], &variables);
    broker.log_until(&format!("clients  {}\n", broker.address));
    broker.run(&["topic", "create", "events"]).good();
    broker.run_with(&["produce", "events", "--partition", "6"], b"line").good();
    assert!(data.is_dir());
}

#[test]
fn published_address_must_be_usable() {
    let serve = |address: &str| {
        let mut command = thalweg();
        command.args(["serve", "--advertise", address]);
        command
    };
    run(&mut serve("localhost:19092"), b"").failed(2, &["--container"]);
    run(serve("19092").arg("--container"), b"").failed(2, &["--advertise", "HOST:PORT"]);
}
