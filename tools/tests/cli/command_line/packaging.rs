//! The parts of the program that the packages rely on: man pages, messages to systemd, and the
//! service's settings.

use std::os::unix::net::UnixDatagram;

use thalweg_harness::{Broker, DEADLINE, run, thalweg};

#[test]
fn each_command_has_a_man_page() {
    let folder = tempfile::tempdir().unwrap();
    let pages = folder.path().join("man1");
    run(thalweg().arg("man").arg(&pages), b"").good();
    let page = |name| std::fs::read_to_string(pages.join(name)).unwrap();
    assert!(page("thalweg.1").contains(r"thalweg\-serve(1)"));
    assert!(page("thalweg-serve.1").contains("THALWEG_CONFIG"));
    assert!(page("thalweg-topic-create.1").contains(r"\-\-partitions"));
    run(thalweg().arg("man").arg(pages.join("thalweg.1")), b"")
        .failed(1, &["cannot write man pages into", "thalweg.1"]);
}

#[test]
fn systemd_is_told_of_start_and_stop() {
    let folder = tempfile::tempdir().unwrap();
    let data = folder.path().join("data");
    let address = folder.path().join("notify");
    let systemd = UnixDatagram::bind(&address).unwrap();
    systemd.set_read_timeout(Some(DEADLINE)).unwrap();
    let expect = |start: &str| {
        let mut bytes = [0; 256];
        let length = systemd.recv(&mut bytes).unwrap();
        let message = String::from_utf8_lossy(&bytes[..length]);
        assert!(message.starts_with(start), "{message}");
    };
    let mut broker = Broker::start_through(thalweg().env("NOTIFY_SOCKET", &address), &data, &data);
    expect("STATUS=starting");
    expect("READY=1\n");
    assert_eq!(broker.stop(), 0, "{}", broker.log());
    expect("STOPPING=1\n");
}

#[test]
fn service_settings_work_even_if_systemd_is_gone() {
    let folder = tempfile::tempdir().unwrap();
    let data = folder.path().join("data");
    let settings = concat!(env!("CARGO_MANIFEST_DIR"), "/../packaging/broker.toml");
    let mut command = thalweg();
    command.env("THALWEG_CONFIG", settings).env("NOTIFY_SOCKET", folder.path().join("gone"));
    let mut broker = Broker::start_through(&mut command, &data, &data);
    broker.log_until("cannot notify systemd");
    assert_eq!(broker.stop(), 0, "{}", broker.log());
}
