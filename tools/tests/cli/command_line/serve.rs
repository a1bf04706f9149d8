//! `thalweg serve`: rejected settings, the announcement, and clean stops.

use std::io::{BufRead, BufReader};
use std::process::{Command, Stdio};

use rustix::process::{Pid, Signal, kill_process};
use thalweg_harness::{Broker, ClosedPort, ignores_hangup, run, thalweg, until_blocking, wait};
use thalweg_launcher::process;

use super::broker;

#[test]
fn all_invalid_settings_are_named() {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("broker.toml");
    std::fs::write(&file, "node_id = 1\nnode_idd = 2\n[limits]\nframe_bytes_max = \"1B\"\n")
        .unwrap();
    let mut command = thalweg();
    command
        .args(["serve", "--set", "storage.flush_thread=2", "--set", "oops", "--config"])
        .arg(&file);
    let texts = [
        "broker.toml:2",
        "node_idd",
        "did you mean \"node_id\"",
        "frame_bytes_max",
        "storage.flush_threads",
        "write it as key=value",
    ];
    run(&mut command, b"").failed(2, &texts);
    run(thalweg().args(["serve", "--listen", "nonsense"]), b"")
        .failed(2, &["--listen", "nonsense"]);
    run(thalweg().args(["serve", "--config", "no-such.toml"]), b"").failed(2, &["no-such.toml"]);
    run(thalweg().arg("serve").env("THALWEG_NODE_IDD", "2"), b"")
        .failed(2, &["THALWEG_NODE_IDD", "node_id"]);
}

/// An existing cluster applies the values, as Kafka does: its log must say that records are deleted
/// after minutes.
#[test]
fn seconds_instead_of_milliseconds_are_refused_or_logged() {
    let folder = tempfile::tempdir().unwrap();
    let settings = ["topic_defaults.retention.ms=604800"];
    let data = folder.path().join("data");
    let mut first = thalweg();
    process::serve(&mut first, &data, process::ANY_PORT, "off", &settings);
    run(&mut first, b"").failed(2, &["7d if you mean seconds, or 604800ms"]);
    assert_eq!(Broker::start_set(&data, &["topic_defaults.retention.ms=604800ms"], &[]).stop(), 0);

    let broker = Broker::start_set(&data, &settings, &[]);
    broker.log_until("topic_defaults.retention.ms=604800 is in milliseconds, about 10 min");
    let runtime = tokio::runtime::Runtime::new().unwrap();
    let builder = thalweg_client::Client::builder().bootstrap(&broker.address);
    let admin = runtime.block_on(async { builder.build().unwrap().admin() });
    let topic = thalweg_client::NewTopic::new("events").config("segment.ms", "86400");
    runtime.block_on(admin.create_topic(topic)).unwrap();
    broker.log_until("segment.ms=86400 is in milliseconds, about 86 s; if you mean 1d, ");
    let change = thalweg_client::AlterTopic::new("events").set("retention.ms", "2592000");
    runtime.block_on(admin.alter_topic(change)).unwrap();
    broker.log_until("retention.ms=2592000 is in milliseconds, about 43 min; if you mean 30d, ");
}

#[test]
fn json_log_tells_why_start_fails() {
    let (folder, broker) = broker();
    let other = folder.path().join("other");
    let serve = |settings: &[&str], code: i32, text: &str| {
        let mut command = thalweg();
        command.args(["serve", "--http", "off", "--set", "log.format=json", "--data-dir"]);
        let ran = run(command.arg(&other).args(settings), b"").failed(code, &[text]);
        for line in ran.stderr.lines() {
            let line: serde_json::Value = serde_json::from_str(line).unwrap();
            assert!(line["message"].is_string(), "{line}");
        }
    };
    serve(&["--listen", &broker.address], 1, "choose another port");
    serve(&["--set", "storage.flush_thread=2"], 2, "storage.flush_threads");
    serve(&["--set", "log.level=lots=of=them"], 2, "log.level");
    let missing = folder.path().join("missing.toml");
    serve(&["--config", missing.to_str().unwrap()], 2, "missing.toml");
}

#[test]
fn a_second_broker_on_the_same_folder_or_port_is_refused() {
    let (folder, broker) = broker();
    let data = folder.path().join("data");
    let serve = |listen: &str, http: &str, data: &std::path::Path| {
        let mut command = thalweg();
        command.args(["serve", "--listen", listen, "--http", http, "--data-dir"]).arg(data);
        run(&mut command, b"")
    };
    let other = folder.path().join("other");
    serve("127.0.0.1:0", "off", &data).failed(1, &[data.to_str().unwrap()]);
    serve(&broker.address, "off", &other).failed(1, &[&broker.address, "choose another port"]);
    serve("127.0.0.1:0", &broker.http, &other).failed(1, &[&broker.http]);
    // The running broker must not be affected.
    broker.run(&["topic", "create", "events"]).good();
}

#[test]
fn foreign_folder_is_not_changed() {
    let folder = tempfile::tempdir().unwrap();
    std::fs::write(folder.path().join("precious.txt"), "mine").unwrap();
    let mut command = thalweg();
    command
        .args(["serve", "--listen", "127.0.0.1:0", "--http", "off", "--data-dir"])
        .arg(folder.path());
    run(&mut command, b"").failed(1, &[folder.path().to_str().unwrap()]);
    assert_eq!(std::fs::read_to_string(folder.path().join("precious.txt")).unwrap(), "mine");
}

#[test]
fn signals_stop_cleanly() {
    let (folder, mut broker) = broker();
    broker.run(&["topic", "create", "events"]).good();
    // Under `nohup`, brokers outlive their terminal.
    let hangup = (!ignores_hangup()).then_some(Signal::HUP);
    let signals: Vec<Signal> = [Signal::TERM, Signal::INT].into_iter().chain(hangup).collect();
    for signal in &signals {
        broker.run_with(&["produce", "events"], b"line").good();
        broker.signal(*signal);
        assert_eq!(broker.stop_after_signal(), 0, "{}", broker.log());
        assert!(folder.path().join("data/clean-stop").exists(), "{}", broker.log());
        broker = broker.restart();
    }
    let lines = "line\n".repeat(signals.len());
    assert_eq!(broker.run(&["consume", "events"]).good().stdout, lines);
}

/// A start may wait for other brokers without end.
#[test]
#[ignore = "slow: runs real processes"]
fn signal_ends_start_that_waits() {
    let folder = tempfile::tempdir().unwrap();
    let nobody = ClosedPort::reserve();
    let mut command = thalweg();
    command.args(["serve", "--listen", "127.0.0.1:0", "--http", "off", "--join", &nobody.address]);
    command.arg("--data-dir").arg(folder.path().join("data"));
    let mut broker = command.stdin(Stdio::null()).stderr(Stdio::piped()).spawn().unwrap();
    let mut log = BufReader::new(broker.stderr.take().unwrap()).lines().map(Result::unwrap);
    assert!(log.any(|line| line.contains("cannot call another broker")));
    kill_process(Pid::from_child(&broker), Signal::TERM).unwrap();
    // Without the signal the broker would report later that it cannot join.
    assert!(log.any(|line| line.contains("still starting: stopping at once")));
    assert_eq!(wait(&mut broker).code(), Some(1));
}

/// systemd and many shells start programs with a soft limit of 1,024.
#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs Linux")]
fn soft_limit_of_open_files_is_raised() {
    let folder = tempfile::tempdir().unwrap();
    let data = folder.path().join("data");
    let mut command = Command::new("sh");
    command.args(["-c", "ulimit -Sn 256 && exec \"$0\" \"$@\""]).arg(thalweg().get_program());
    let broker = Broker::start_through(&mut command, &data, &data);
    let limits = std::fs::read_to_string(format!("/proc/{}/limits", broker.pid())).unwrap();
    let files = limits.lines().find_map(|line| line.strip_prefix("Max open files")).unwrap();
    let [soft, hard] = [0, 1].map(|column| files.split_whitespace().nth(column).unwrap());
    assert_eq!(soft, hard);
    assert_ne!(soft, "256", "vacuous: the hard limit is as low");
}

/// A load balancer needs time to notice that the broker is about to stop.
#[test]
fn serves_during_stop_delay() {
    let folder = tempfile::tempdir().unwrap();
    let data = folder.path().join("data");
    let mut broker = Broker::start_set(&data, &["stop_delay_ms=1h"], &[]);
    assert_eq!(broker.get("/readyz").0, 200);
    broker.signal(Signal::TERM);
    broker.log_until("serving on");
    let (code, told) = broker.get("/readyz");
    assert!(code == 503 && told.contains("stopping"), "{code} {told}");
    broker.run(&["topic", "create", "events"]).good();
    // A second signal stops the broker at once.
    broker.signal(Signal::TERM);
    assert_eq!(broker.stop_after_signal(), 1);
}

#[test]
fn addresses_are_printed() {
    let folder = tempfile::tempdir().unwrap();
    let mut broker = Broker::start(&folder.path().join("data"));
    broker.log_until(&format!("listens on {}", broker.address));
    broker.log_until(&format!("http://{}/metrics", broker.http));
    broker.log_until("of which this is the controller");
    broker.log_until(&format!("thalweg serve --join {}", broker.address));
    assert_eq!(broker.stop(), 0);
}

#[test]
fn options_set_listeners_disks_and_json_logs() {
    let folder = tempfile::tempdir().unwrap();
    let one = folder.path().join("one");
    let two = folder.path().join("two");
    let mut command = thalweg();
    command
        .args([
            "serve",
            "--output",
            "json",
            "--http",
            "off",
            "--node-id",
            "7",
            "--set",
            "log.format=json",
        ])
        .args([
            "--set",
            "storage.free_bytes_min=1MiB",
            "--listen",
            "127.0.0.1:0",
            "--listen",
            "127.0.0.1:0",
            "--data-dir",
        ])
        .arg(&one)
        .arg("--data-dir")
        .arg(&two);
    let broker = Broker::spawn(&mut command, &one);
    let [first, second] = &*broker.addresses else { panic!("{:?}", broker.addresses) };
    assert!(*first == broker.address && first != second, "{first} {second}");
    assert_eq!(broker.http, "");
    let status =
        broker.run(&["cluster", "status", "--broker", second, "--output", "json"]).good().json();
    assert_eq!(status["brokers"][0]["broker"], 7);
    assert_eq!(status["brokers"][0]["directories"].as_array().unwrap().len(), 2);
    for line in broker.log().lines() {
        serde_json::from_str::<serde_json::Value>(line).unwrap();
    }
}

#[test]
fn configuration_is_read_however_it_was_saved() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("broker.toml");
    let text = "\u{FEFF}listeners = [\"nowhere\"]\r\n";
    for bytes in [
        text.as_bytes().to_vec(),
        text.encode_utf16().flat_map(u16::to_le_bytes).collect::<Vec<_>>(),
    ] {
        std::fs::write(&path, bytes).unwrap();
        let ran = run(thalweg().arg("serve").arg("--config").arg(&path), b"");
        ran.failed(2, &["broker.toml", "listeners", "nowhere"]);
    }
}

#[test]
fn data_folder_is_shown_from_the_root() {
    let folder = tempfile::tempdir().unwrap();
    let data = folder.path().canonicalize().unwrap().join("data");
    let broker = Broker::start_through(thalweg().current_dir(&folder), "./data".as_ref(), &data);
    broker.log_until(&format!("data     {}\n", data.display()));
    let status = broker.run(&["cluster", "status", "--output", "json"]).good().json();
    assert_eq!(status["brokers"][0]["directories"][0]["path"], data.to_str().unwrap());
}

#[test]
fn wrong_advertised_address_is_named_in_the_hint() {
    let folder = tempfile::tempdir().unwrap();
    let wrong = ClosedPort::reserve();
    let mut command = thalweg();
    let data = folder.path().join("data");
    let listen = format!("127.0.0.1:0?advertised={}", wrong.address);
    process::serve(&mut command, &data, &listen, "off", &["storage.free_bytes_min=1MiB"]);
    let broker = Broker::spawn(&mut command, &data);
    broker.run(&["topic", "create", "events"]).good();
    let hint = format!("hint: a broker advertises {} ", wrong.address);
    for (command, limit) in [("consume", "--timeout"), ("produce", "--delivery-timeout")] {
        // On a busy machine the time may be over before the first answer.
        let ran = until_blocking("the hint", || {
            let ran = broker.run_with(&[command, "events", limit, "300ms"], b"line");
            if ran.stderr.contains(&hint) { Ok(ran) } else { Err(ran.stderr) }
        });
        assert!(ran.code == 1 && !ran.stderr.contains("is a broker running"), "{ran:?}");
    }
    let given = ["consume", "events", "--timeout", "100ms", "--broker", &wrong.address];
    assert!(!broker.run(&given).failed(1, &["is a broker running"]).stderr.contains("advertis"));
}
