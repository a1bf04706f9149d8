//! The input of `thalweg produce`: files from different systems, records as `consume` prints them,
//! and signals while reading.

use std::io::{BufRead, BufReader, Write};
use std::process::{Child, ChildStdin, Command, Stdio};
use std::sync::mpsc;
use std::time::Duration;

use rustix::process::{Pid, Signal, kill_process};
use thalweg_harness::{
    Broker, ClosedPort, DEADLINE, ignores_hangup, run, thalweg, until_blocking, wait,
};

use super::broker;

fn consumed(broker: &Broker, topic: &str, format: &str) -> String {
    broker.run(&["consume", topic, "--format", format]).good().stdout
}

#[test]
fn files_of_other_systems_give_the_same_records() {
    let (folder, broker) = broker();
    broker.run(&["topic", "create", "events"]).good();
    let text = "{\"id\":\"größe\"}\n{\"id\":\"b\"}\n";
    let utf16: Vec<u8> =
        format!("\u{FEFF}{text}").encode_utf16().flat_map(u16::to_le_bytes).collect();
    let saved = [
        text.as_bytes().to_vec(),
        format!("\u{FEFF}{text}").into_bytes(),
        text.replace('\n', "\r\n").into_bytes(),
        text.replace('\n', "\n\n").into_bytes(),
        text.replace('\n', "\n\u{FEFF}").into_bytes(),
        utf16,
    ];
    let file = folder.path().join("events.txt");
    let path = file.to_str().unwrap();
    for bytes in &saved {
        std::fs::write(&file, bytes).unwrap();
        broker.run(&["produce", "events", "--file", path, "--key-field", "id"]).good();
    }
    let expected = "größe {\"id\":\"größe\"}\nb {\"id\":\"b\"}\n";
    assert_eq!(consumed(&broker, "events", "%k %v"), expected.repeat(saved.len()));

    std::fs::write(&file, b"PK\x03\x04\x14\0\x06\0rest").unwrap();
    broker.run(&["produce", "events", "--file", path]).failed(1, &["events.txt", "spreadsheet"]);
}

/// A log has NULs after a crash, or after its truncation.
#[test]
fn nul_in_the_middle_of_a_log_is_published() {
    let (_folder, broker) = broker();
    broker.run(&["topic", "create", "logs", "-p", "1"]).good();
    let log = "first\nsecond\n\0\0\0third\nfourth\n";
    let published = broker.run_with(&["produce", "logs"], log.as_bytes()).good();
    assert!(published.stderr.contains("line 3 has a NUL"), "{published:?}");
    assert_eq!(consumed(&broker, "logs", "%v"), log);
}

/// The user can continue at the line that the error names.
#[test]
fn large_file_is_published_up_to_its_refused_line() {
    let (folder, broker) = broker();
    broker.run(&["topic", "create", "events"]).good();
    let file = folder.path().join("events.txt");
    let lines = format!("{}\n", "a".repeat(99)).repeat(3_000);
    std::fs::write(&file, [lines.as_bytes(), b"gr\xFCn\nlast\n"].concat()).unwrap();
    broker.run(&["produce", "events", "--file", file.to_str().unwrap()]).failed(1, &["line 3001"]);
    assert_eq!(broker.records("events"), 3_000);
}

/// Text in other encodings and binary data are refused, from a file and from a pipe.
#[test]
fn text_in_other_encodings_is_never_stored_silently() {
    let (folder, broker) = broker();
    broker.run(&["topic", "create", "events"]).good();
    let file = folder.path().join("events.txt");
    let produce = |bytes: &[u8], args: &[&str]| {
        std::fs::write(&file, bytes).unwrap();
        let file = ["produce", "events", "--file", file.to_str().unwrap()];
        broker.run(&[&file, args].concat())
    };
    let russian: Vec<u8> = "Привет, мир\n".encode_utf16().flat_map(u16::to_le_bytes).collect();
    produce(&russian, &[]).failed(1, &["events.txt", "UTF-16 without", "--format bytes"]);
    let word: Vec<u8> = "мир\n".encode_utf16().flat_map(u16::to_le_bytes).collect();
    // The first line is also valid UTF-8, so it is stored, and the command says so.
    produce(&word, &[]).failed(1, &["line 2", "UTF-16 without", "1 of 1 records"]);
    produce(b"a\nb\n\0c\n\xFF\n", &[]).failed(1, &["line 4"]);
    produce(b"\x89PNG\r\n\x1A\n\0\0", &[]).failed(1, &["events.txt", "not UTF-8 text"]);
    let expected = ["line 2", "iconv -f WINDOWS-1252", "--format bytes"];
    produce(b"ok\ngr\xF6\xDFe\n\xFCber\n", &[]).failed(1, &expected);
    produce(b"gr\xFCn\n", &["--format", "key"]).failed(1, &["line 1"]);
    produce(b"ok\n\x01\xF6\xDFe\n", &[]).failed(1, &["line 2", "binary data"]);
    produce(b"\xFF\xFEa\0\n\0\0\xDC\n\0", &[]).failed(1, &["events.txt", "not valid UTF-16"]);
    broker.run_with(&["produce", "events"], b"\x1F\x8B\x08\0rest\n").failed(1, &["gzip -d"]);
    let exact = produce(b"\xFF\xFEa\r\n\0", &["--format", "bytes"]).good();
    assert!(!exact.stderr.contains("warning"), "{exact:?}");
    let stored = broker.run(&["consume", "events", "--format", "json", "--encoding", "base64"]);
    let values: Vec<_> = stored.good().json_lines().iter().map(|it| it["value"].clone()).collect();
    assert_eq!(values, ["PAQ4BEAE", "//5hDQ==", "AA=="]);
    let refused = produce(b"{\"id\":\"gr\xF6\xDFe\"}\n", &["--key-field", "id"]);
    assert!(!refused.failed(1, &["line 1: ", "WINDOWS-1252"]).stderr.contains("warning"));
    // Files that must be text name the line.
    let latin = b"[[topic]]\nname = \"a\"\n# gr\xF6\xDFe\n";
    std::fs::write(&file, latin).unwrap();
    let expected = ["events.txt", "line 3 is ", "iconv -f WINDOWS-1252"];
    broker.run(&["topic", "apply", file.to_str().unwrap()]).failed(1, &expected);
}

#[test]
fn copied_records_are_complete() {
    let (_folder, broker) = broker();
    broker.run(&["topic", "create", "one"]).good();
    broker.run(&["topic", "create", "two"]).good();
    let records =
        br#"{"key":"a","value":"b","timestamp":1517443200000,"headers":[["x","1"],["y",null]]}
{"key":"deleted","value":null}
{"value":"","value_base64":"/wD+","headers":[["z",""]],"headers_base64":[["z","/w=="]]}
{"value":"San Francisco","timestamp":"1906-04-18T13:12:21Z"}
"#;
    broker.run_with(&["produce", "one", "--format", "json"], records).good();
    broker.run_with(&["produce", "one", "--format", "key"], b"gone\n").good();
    let plain = ["consume", "one", "--format", "json"];
    let exact = ["consume", "one", "--format", "json", "--encoding", "base64"];
    let mut copies = String::new();
    for args in [&plain[..], &exact] {
        let printed = broker.run(args).good().stdout;
        broker.run_with(&["produce", "two", "--format", "json"], printed.as_bytes()).good();
        copies += &broker.run(&exact).good().stdout;
    }
    let copied = broker.run(&["consume", "two", "--format", "json", "--encoding", "base64"]).good();
    let strip = |text: &str| -> Vec<serde_json::Value> {
        let mut records: Vec<serde_json::Value> =
            text.lines().map(|line| serde_json::from_str(line).unwrap()).collect();
        for record in &mut records {
            for field in ["topic", "offset"] {
                record.as_object_mut().unwrap().remove(field).unwrap();
            }
        }
        records
    };
    assert_eq!(strip(&copied.stdout), strip(&copies));
    assert_eq!(strip(&copies)[1]["value"], serde_json::Value::Null);
    assert_eq!(strip(&copies)[2]["value"], "/wD+");
    assert_eq!(strip(&copies)[3]["timestamp"], -2_010_394_059_000_i64);
}

/// The way back for records in a folder that was set aside: see docs/operating/restoring.md.
#[test]
fn dumped_records_are_published_again() {
    let (folder, mut broker) = broker();
    broker.run(&["topic", "create", "one", "two"]).good();
    let records =
        br#"{"key":"a","value":"b","timestamp":1517443200000,"headers":[["x","1"],["y",null]]}
{"key":"deleted","value":null}
{"value":"","value_base64":"/wD+"}
"#;
    broker.run_with(&["produce", "one", "--format", "json"], records).good();
    assert_eq!(broker.stop(), 0, "{}", broker.log());
    let mut dump = thalweg();
    dump.args(["log", "dump", "--records", "--output", "json"]).arg(folder.path().join("data"));
    let dumped = run(&mut dump, b"").good().stdout;
    let dumped = dumped.lines().filter_map(|line| line.strip_prefix(r#"{"kind":"record","#));
    let dumped: Vec<String> = dumped.map(|line| format!("{{{line}")).collect();
    let broker = broker.restart();
    broker.run_with(&["produce", "two", "--format", "json"], dumped.join("\n").as_bytes()).good();
    let read = |topic: &str| {
        let printed = broker.run(&["consume", topic, "--format", "json"]).good().stdout;
        printed.replace(&format!("\"topic\":\"{topic}\""), "")
    };
    assert_eq!(read("one").lines().count(), 3);
    assert_eq!(read("one"), read("two"));
}

#[test]
fn keys_come_from_options() {
    let (_folder, broker) = broker();
    broker.run(&["topic", "create", "events"]).good();
    let produce = |args: &[&str], input: &[u8]| {
        broker.run_with(&[&["produce", "events"], args].concat(), input)
    };
    produce(&["--key", "k"], b"one\n").good();
    produce(&["--key-separator", ": "], b"a: b: c\n").good();
    produce(&["--key-separator", r"\t"], b"tab\tvalue\n").good();
    let long = b"{\"id\":12345678901234567891}\n";
    produce(&["--key-field", "id"], long).good();
    let expected = "k=one\na=b: c\ntab=value\n12345678901234567891={\"id\":12345678901234567891}\n";
    assert_eq!(consumed(&broker, "events", "%k=%v"), expected);
    produce(&["--key-separator", ":"], b"a:1\nb\n").failed(1, &["line 2", "1 of 1 records"]);
    produce(&["--format", "json", "--key", "k"], b"").failed(2, &["leave out --format"]);
}

#[test]
fn wrong_line_is_named_with_its_file() {
    let (folder, broker) = broker();
    broker.run(&["topic", "create", "events"]).good();
    let good = "{\"at\":\"2020-01-01\"}\n".repeat(6);
    let one = folder.path().join("one");
    let two = folder.path().join("two");
    std::fs::write(&one, &good).unwrap();
    std::fs::write(&two, format!("{good}{{\"at\":\"2099-01-01\"}}\n{good}")).unwrap();
    let files = ["--file", one.to_str().unwrap(), "--file", two.to_str().unwrap()];
    let args = [&["produce", "events", "--timestamp-field", "at"][..], &files].concat();
    // The broker rejects the whole batch because of one record.
    broker.run(&args).failed(1, &["two: line 7: ", "of 19 records"]);
}

#[test]
fn record_above_topic_limit_is_named_and_others_are_stored() {
    let (_folder, broker) = broker();
    broker.run(&["topic", "create", "small", "--config", "segment.bytes=65536"]).good();
    let lines = |from: u32| {
        (from..from + 20_000).fold(String::new(), |text, n| text + &format!("line {n}\n"))
    };
    broker.run_with(&["produce", "small"], lines(0).as_bytes()).good();
    let large = format!("before\n{}\nafter\n", "x".repeat(70_000));
    let expected =
        ["line 2: ", "refused a record: ", "at most 65536 ", "segment.bytes", "2 of 3 records"];
    broker.run_with(&["produce", "small"], large.as_bytes()).failed(1, &expected);
    assert_eq!(consumed(&broker, "small", "value"), lines(0) + "before\nafter\n");
}

#[test]
fn copy_carries_records_up_to_the_limit_of_the_topic() {
    /// The header of the batch, and the lengths and deltas of the record.
    const OVERHEAD_BYTES: usize = 61 + 11;
    let (_folder, broker) = broker();
    broker.run(&["topic", "create", "old", "new", "--config", "max.message.bytes=1048588"]).good();
    broker.run(&["topic", "create", "wide", "--config", "max.message.bytes=3000000"]).good();
    let lines = |bytes: usize| format!("first\n{}\nlast\n", "x".repeat(bytes));
    let fitting = lines(1_048_588 - OVERHEAD_BYTES);
    broker.run_with(&["produce", "old"], fitting.as_bytes()).good();
    let printed = consumed(&broker, "old", "json");
    broker.run_with(&["produce", "new", "--format", "json"], printed.as_bytes()).good();
    assert_eq!(consumed(&broker, "new", "value"), fitting);

    let large = lines(2_000_000);
    broker.run_with(&["produce", "wide"], large.as_bytes()).good();
    assert_eq!(consumed(&broker, "wide", "value"), large);
    broker
        .run_with(&["produce", "old"], large.as_bytes())
        .failed(1, &["line 2: ", "max.message.bytes", "1 of 1"]);
    // The limit applies after compression.
    broker.run_with(&["produce", "old", "--compression", "lz4"], large.as_bytes()).good();
}

/// Starts a `produce` that waits for more input.
fn reading(broker: &Broker, args: &[&str]) -> Child {
    let mut command = broker.command(&[&["produce", "events"], args].concat());
    command.stdin(Stdio::piped()).stdout(Stdio::null()).stderr(Stdio::piped()).spawn().unwrap()
}

fn errors(child: &mut Child) -> mpsc::Receiver<String> {
    let mut stream = child.stderr.take().unwrap();
    let (sender, errors) = mpsc::channel();
    std::thread::spawn(move || sender.send(std::io::read_to_string(&mut stream).unwrap()));
    errors
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs Linux")]
fn signals_end_reading_and_lose_no_line() {
    let (_folder, broker) = broker();
    broker.run(&["topic", "create", "events"]).good();
    let mut signals = vec![(Signal::TERM, "SIGTERM"), (Signal::INT, "SIGINT")];
    // Commands started with `nohup` ignore the end of their terminal.
    if !ignores_hangup() {
        signals.push((Signal::HUP, "SIGHUP"));
    }
    for (signal, name) in &signals {
        // Without the signal, the last batch would be sent only after a minute.
        let mut produce = reading(&broker, &["--linger", "1min"]);
        let told = errors(&mut produce);
        let mut stdin = produce.stdin.take().unwrap();
        stdin.write_all(&b"line\n".repeat(20)).unwrap();
        stdin.write_all(b"half").unwrap();
        until_read(&stdin);
        kill_process(Pid::from_child(&produce), *signal).unwrap();
        assert_eq!(wait(&mut produce).code(), Some(1));
        let told = told.recv_timeout(DEADLINE).unwrap();
        let expected = [name, "20 of 20 records", "not the 4 bytes of a last line"];
        assert!(expected.iter().all(|part| told.contains(part)), "{told}");
        drop(stdin);
    }
    assert_eq!(consumed(&broker, "events", "value"), "line\n".repeat(20 * signals.len()));
}

/// Waits until the command has read everything that was written.
fn until_read(stdin: &ChildStdin) {
    until_blocking("standard input is read", || rustix::io::ioctl_fionread(stdin).unwrap() == 0);
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs Linux")]
fn second_signal_ends_command_without_broker() {
    let (_folder, mut broker) = broker();
    broker.run(&["topic", "create", "events"]).good();
    let mut produce = reading(&broker, &[]);
    let told = errors(&mut produce);
    let mut stdin = produce.stdin.take().unwrap();
    stdin.write_all(b"line\n").unwrap();
    until_read(&stdin);
    broker.kill();
    stdin.write_all(b"line\n").unwrap();
    until_read(&stdin);
    // Two signals that arrive at the same time count as one.
    let (_ends, tick) = mpsc::channel::<()>();
    while produce.try_wait().unwrap().is_none() {
        kill_process(Pid::from_child(&produce), Signal::INT).unwrap();
        _ = tick.recv_timeout(Duration::from_millis(50));
    }
    assert_eq!(wait(&mut produce).code(), Some(1));
    let told = told.recv_timeout(DEADLINE).unwrap();
    assert!(told.contains("ended at once"), "{told}");
    let mut usage = broker.command(&["produce", "--help"]);
    assert!(run(&mut usage, b"").good().stdout.contains("tombstone"));
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs Linux")]
fn stop_that_waits_for_a_broker_says_how_to_end_at_once() {
    let (folder, mut broker) = broker();
    broker.run(&["topic", "create", "events"]).good();
    let errors = folder.path().join("errors");
    let mut command = broker.command(&["produce", "events"]);
    command.stdin(Stdio::piped()).stderr(std::fs::File::create(&errors).unwrap());
    let mut produce = command.spawn().unwrap();
    let mut stdin = produce.stdin.take().unwrap();
    stdin.write_all(b"line\n").unwrap();
    until_read(&stdin);
    broker.kill();
    stdin.write_all(b"line\n").unwrap();
    until_read(&stdin);
    kill_process(Pid::from_child(&produce), Signal::TERM).unwrap();
    until_blocking("the command explains its wait", || {
        std::fs::read_to_string(&errors).unwrap().contains("SIGTERM ends the command at once")
    });
    kill_process(Pid::from_child(&produce), Signal::TERM).unwrap();
    assert_eq!(wait(&mut produce).code(), Some(1));
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs Linux")]
fn given_timeout_does_not_limit_the_delivery() {
    let (_folder, mut broker) = broker();
    broker.run(&["topic", "create", "events"]).good();
    let (mut produce, mut stdin) = until_blocking("a command that has started in time", || {
        let mut produce = reading(&broker, &["--timeout", "500ms"]);
        let mut stdin = produce.stdin.take().unwrap();
        drop(stdin.write_all(b"line\n"));
        let has_ended = until_blocking("the line is stored, or the command ends", || {
            let has_ended = produce.try_wait().unwrap().is_some();
            (has_ended || broker.records("events") > 0).then_some(has_ended)
        });
        (!has_ended).then_some((produce, stdin))
    });
    broker.kill();
    drop(stdin.write_all(b"line\n"));
    // Without the note, the lines end with the delivery timeout.
    let mut notes = BufReader::new(produce.stderr.take().unwrap()).lines();
    assert!(notes.any(|note| note.unwrap().contains("--delivery-timeout limits")));
    assert!(produce.try_wait().unwrap().is_none());
    produce.kill().unwrap();
    wait(&mut produce);
}

/// Regression: a command panicked when it could not write its log.
#[test]
fn closed_standard_error_is_no_failure() {
    let (_folder, broker) = broker();
    let mut command = broker.command(&["-vvv", "topic", "list"]);
    let mut listing = command.stdout(Stdio::null()).stderr(Stdio::piped()).spawn().unwrap();
    drop(listing.stderr.take());
    assert!(wait(&mut listing).success());
}

/// The id of the child process of `parent`; `None` if `parent` has ended.
fn child_of(parent: &mut Child) -> Option<Pid> {
    let children = format!("/proc/{0}/task/{0}/children", parent.id());
    until_blocking("the process has a child or ends", || {
        let listed = std::fs::read_to_string(&children).unwrap_or_default();
        let child = listed.split_whitespace().find_map(|it| Pid::from_raw(it.parse().unwrap()));
        (child.is_some() || parent.try_wait().unwrap().is_some()).then_some(child)
    })
}

/// The kernel ignores signals for the first process of a container unless the process handles them.
#[test]
#[ignore = "needs root"]
fn first_process_of_a_container_obeys_signals() {
    let (_folder, broker) = broker();
    broker.run(&["topic", "create", "events"]).good();
    let closed = ClosedPort::reserve();
    let commands: [&[&str]; 4] = [
        &["consume", "events", "--follow"],
        &["consume", "events", "--follow", "--group", "readers"],
        &["topic", "list", "--broker", &closed.address, "--timeout", "5min"],
        &["produce", "events", "--linger", "5min"],
    ];
    for (args, codes) in commands.into_iter().zip([[143, 143], [0, 143], [143, 143], [1, 143]]) {
        let command = broker.command(args);
        let mut contained = Command::new("unshare");
        contained.args(["--pid", "--fork", "--kill-child", "--"]);
        contained.arg(command.get_program()).args(args).env("THALWEG_BROKER", &broker.address);
        contained.stdin(Stdio::piped()).stdout(Stdio::null()).stderr(Stdio::piped());
        let mut contained = contained.spawn().unwrap();
        let first = child_of(&mut contained).expect("this machine allows new namespaces");
        // Repeat the signal, because the command may not watch for signals yet.
        let (_ends, tick) = mpsc::channel::<()>();
        while contained.try_wait().unwrap().is_none() {
            _ = kill_process(first, Signal::TERM);
            _ = tick.recv_timeout(Duration::from_millis(200));
        }
        let code = wait(&mut contained).code().unwrap();
        assert!(codes.contains(&code), "{args:?} ended with {code}");
    }
}
