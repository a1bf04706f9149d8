//! Brokers that run with `--secure`, or with the files of `thalweg security init`.

use std::fs;
use std::io::Write;
use std::net::TcpStream;

use serde_json::Value;
use thalweg_harness::{Broker, ClosedPort, run, until_blocking};
use thalweg_protocol::kafka::api_versions::ApiVersionsRequest;
use thalweg_protocol::kafka::request_frame;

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

fn wait_for_brokers(desk: &Desk, count: usize) {
    until_blocking("all brokers are online", || {
        let status = desk.run("cluster status --output json");
        let is_online = |broker: &&Value| broker["health"] == "online";
        status.code == 0
            && status.json()["brokers"].as_array().unwrap().iter().filter(is_online).count()
                == count
    });
}

#[test]
fn secure_broker_keeps_its_files_and_admits_the_admin() {
    let desk = Desk::new();
    let port = ClosedPort::reserve();
    let options = format!("--secure --listen {}", port.address);
    let mut broker = start(&desk, "first", &options);
    desk.run("topic create orders").good();
    run(&mut desk.command("produce orders"), b"paid\n").good();
    let list = format!("topic list --broker {}", port.address);
    desk.run(&list).failed(1, &["TLS"]);
    desk.run(&format!("{list} --ca-file thalweg-security/ca.pem")).failed(1, &["--user"]);
    let files = desk.private_files("thalweg-security");
    assert_eq!(broker.stop(), 0);
    for secret in ["admin.password", "cluster.secret"] {
        assert!(!broker.log().contains(desk.read(&format!("thalweg-security/{secret}")).trim()));
    }

    let _broker = start(&desk, "second", &options);
    assert_eq!(desk.run("consume orders").good().stdout, "paid\n");
    assert_eq!(desk.private_files("thalweg-security"), files);
}

#[test]
fn context_never_changes_its_cluster_silently() {
    let desk = Desk::new();
    let port = ClosedPort::reserve();
    let options =
        |folder: &str, address: &str| format!("--secure --data-dir {folder} --listen {address}");
    let mut first = start(&desk, "first", &options("one", &port.address));
    first.log_until("admin, with the password in ");
    desk.run("topic create orders").good();
    let settings = desk.private_files("thalweg-security");

    let second = start(&desk, "second", &options("two", "127.0.0.1:0"));
    second.log_until("secure-local stays with cluster");
    desk.run("topic describe orders").good();
    assert_eq!(desk.private_files("thalweg-security"), settings);
    let contexts = desk.run("context list --output json").good().json();
    let own = contexts[1]["context"].as_str().unwrap();
    desk.run(&format!("topic describe orders --context {own}")).failed(1, &["no topic"]);

    assert_eq!(first.stop(), 0);
    start(&desk, "third", &options("three", &port.address)).log_until("no longer means cluster");
}

#[test]
fn context_of_a_cluster_that_is_gone_is_replaced() {
    let desk = Desk::new();
    let options = |folder: &str| format!("--secure --data-dir {folder} --listen 127.0.0.1:0");
    let context_count =
        || desk.run("context list --output json").good().json().as_array().unwrap().len();
    assert_eq!(start(&desk, "first", &options("one")).stop(), 0);
    // The next cluster has the same folder, and then another folder.
    for folder in ["one", "two"] {
        fs::remove_dir_all(desk.path("one")).unwrap();
        let mut fresh = start(&desk, &format!("fresh-{folder}"), &options(folder));
        fresh.log_until("whose data is gone");
        desk.run("topic create orders --context secure-local").good();
        assert_eq!((fresh.stop(), context_count()), (0, 1));
    }
    // Beside a cluster that stays, fresh clusters share one more context.
    for name in ["third", "fourth"] {
        let mut beside = start(&desk, name, &options("three"));
        beside.log_until("secure-local stays with cluster");
        assert_eq!((beside.stop(), context_count()), (0, 2));
        fs::remove_dir_all(desk.path("three")).unwrap();
    }
}

#[test]
fn client_id_cannot_forge_a_line_of_the_log() {
    let desk = Desk::new();
    let broker = start(&desk, "broker", "--listen 127.0.0.1:0");
    let client_id = Some("a\nINFO audit: \u{1b}[2J");
    let request = request_frame(0, 1, client_id, &ApiVersionsRequest::default()).concat();
    let mut socket = TcpStream::connect(broker.address.as_str()).unwrap();
    // The length of the next frame is refused, which the broker logs.
    socket.write_all(&[request, vec![0x7f; 4]].concat()).unwrap();
    until_blocking("the client is logged", || broker.log().contains("[2J"));
    assert!(broker.log().contains(r"peer=a\nINFO audit: \u{1b}[2J"), "{}", broker.log());
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs Linux")]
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

#[test]
#[ignore = "slow: runs real processes"]
fn second_broker_joins_with_the_same_folder() {
    let desk = Desk::new();
    let first = start(&desk, "first", "--secure --listen 127.0.0.1:0");
    let options = format!("--secure --listen 127.0.0.1:0 --join {}", first.address);
    let _second = start(&desk, "second", &options);
    wait_for_brokers(&desk, 2);
}

#[test]
#[ignore = "slow: runs real processes"]
fn three_brokers_form_a_cluster_from_the_files_of_init() {
    let desk = Desk::new();
    let ports = [(); 3].map(|()| ClosedPort::reserve());
    let hosts = ports.each_ref().map(|port| port.address.as_str());
    desk.run(&format!("security init keys --hosts {}", hosts.join(","))).good();
    let _brokers = ports.each_ref().map(|port| {
        let config = format!("--config keys/{}/broker.toml", port.address.replace(':', "-"));
        launch(&desk, &port.socket_address().port().to_string(), &config)
    });
    wait_for_brokers(&desk, 3);
    desk.run("topic create orders --replication-factor 3").good();
    run(&mut desk.command("produce orders"), b"paid\n").good();

    desk.run("security cert keys --user billing").good();
    desk.run("user grant billing --read orders").good();
    let billing =
        format!("--broker {} --ca-file keys/ca.pem --cert-file keys/billing.user.pem", hosts[0]);
    assert_eq!(desk.run(&format!("consume orders {billing}")).good().stdout, "paid\n");
    desk.run(&format!("topic create other {billing}")).failed(1, &["User:billing"]);
}
