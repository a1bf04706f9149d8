//! Brokers that run with `--secure`, or with the files of `thalweg security init`.

use std::fs;

use thalweg_harness::Broker;

use super::security_files::Desk;

const OPTIONS: &str = "--output json --http 127.0.0.1:0 --set storage.free_bytes_min=1MiB";

/// `name` tells the logs apart.
fn launch(desk: &Desk, name: &str, options: &str) -> Broker {
    Broker::launch(&mut desk.command(&format!("serve {OPTIONS} {options}")), &desk.path(name))
}

fn start(desk: &Desk, name: &str, options: &str) -> Broker {
    let mut broker = launch(desk, name, options);
    broker.wait_until_ready();
    broker
}

#[test]
fn start_renews_a_certificate_that_no_longer_fits() {
    let desk = Desk::new();
    let certificate_after = |options: &str| {
        assert_eq!(start(&desk, "broker", &format!("--secure keys {options}")).stop(), 0);
        desk.identity("keys/broker.pem").certificate().clone()
    };
    let first = certificate_after("--listen 127.0.0.1:0");
    assert!(!first.covers("127.0.0.2"));
    assert!(certificate_after("--listen 127.0.0.2:0").covers("127.0.0.2"));

    desk.run("security cert keys --renew --days 5").good();
    let renewed = certificate_after("--listen 127.0.0.1:0");
    assert!(renewed.expires() >= first.expires() && renewed.covers("127.0.0.2"));
}

#[test]
fn secure_refuses_settings_that_weaken_it() {
    let desk = Desk::new();
    fs::write(desk.path("open.toml"), "access.mode = \"open\"").unwrap();
    for (options, message) in [
        ("--listen 127.0.0.1:0 --config open.toml", "--secure contradicts access.mode"),
        ("--listen 127.0.0.1:0 --set tls.mode=optional", "--secure contradicts tls.mode"),
        ("--listen 127.0.0.1:0?tls=off", "a listener that does not require TLS"),
        ("--listen 127.0.0.1:0 --set tls.cert_file=own.pem", "--secure contradicts tls.cert_file"),
    ] {
        desk.run(&format!("serve --secure {OPTIONS} {options}")).failed(2, &[message]);
        assert!(!desk.path("thalweg-security").exists(), "{options}");
    }
}
