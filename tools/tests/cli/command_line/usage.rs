//! Wrong usage exits with code 2 and names the valid forms; failures exit with code 1 and advice.

use thalweg_harness::{ClosedPort, run, thalweg};

fn usage(args: &[&str], texts: &[&str]) {
    run(thalweg().args(args), b"").failed(2, texts);
}

/// The subcommands that a help text lists: under `Commands:`, or at the top under several headings.
fn subcommands(help: &str, is_top: bool) -> Vec<&str> {
    let list = if is_top {
        help.split("\nOptions:\n").next()
    } else {
        help.split("\n\n").find(|section| section.starts_with("Commands:\n"))
    };
    let rows = list.unwrap_or_default().lines().filter_map(|line| line.strip_prefix("  "));
    // A line that continues a description is indented further, so its first word is empty.
    let names = rows.filter_map(|row| row.split(' ').next());
    names.filter(|name| !["", "help"].contains(name)).collect()
}

#[test]
fn help_and_version_are_no_errors() {
    let mut pending = vec![String::new()];
    let mut checked = 0;
    while let Some(command) = pending.pop() {
        let ran = run(thalweg().args(command.split_whitespace()).arg("--help"), b"").good();
        assert!(ran.stdout.contains(&format!("Usage: thalweg{command}")), "{ran:?}");
        let names = subcommands(&ran.stdout, command.is_empty());
        pending.extend(names.iter().map(|name| format!("{command} {name}")));
        checked += 1;
    }
    assert!(checked > 100, "the help lists only {checked} commands");
    let version = run(thalweg().arg("--version"), b"").good().stdout;
    assert_eq!(version, concat!("thalweg ", env!("RELEASE"), "\n"));
}

#[test]
fn help_lists_every_command_under_a_heading() {
    let help = run(thalweg().arg("--help"), b"").good().stdout;
    let (overview, _) = help.split_once("\nOptions:\n").unwrap();
    // The description and the usage come first.
    let sections: Vec<&str> = overview.split("\n\n").skip(2).collect();
    assert_eq!(sections.len(), 6, "a heading has lost its first command: {help}");
    let mut listed = Vec::new();
    for section in sections {
        let (heading, rows) = section.split_once('\n').unwrap();
        assert!(heading.ends_with(':'), "{help}");
        for row in rows.lines() {
            assert!(row.len() <= 80, "move details into a second paragraph: {row}");
            listed.extend(row.split_whitespace().next());
        }
    }

    // Without a command, an option brings an error that names all commands.
    let error = run(thalweg().arg("--verbose"), b"").stderr;
    let (_, names) = error.split_once("[subcommands: ").unwrap();
    let (names, _) = names.split_once(']').unwrap();
    let expected: Vec<&str> =
        names.split(", ").filter(|name| !["man", "help"].contains(name)).collect();
    assert_eq!(listed, expected);
}

#[test]
fn help_names_kafka_and_the_first_steps() {
    let help = run(thalweg().arg("--help"), b"").good().stdout;
    assert!(help.starts_with("A Kafka-compatible"), "{help}");
    assert!(help.contains("Where to begin:\n  thalweg demo --console"), "{help}");
}

#[test]
fn commands_accept_each_others_verbs() {
    for (noun, alias, verb) in [
        ("topic", "add", "create"),
        ("queue", "set", "alter"),
        ("schema", "describe", "show"),
        ("user", "delete", "remove"),
    ] {
        let help = run(thalweg().args([noun, alias, "--help"]), b"").good().stdout;
        assert!(help.contains(&format!("Usage: thalweg {noun} {verb}")), "{help}");
    }
    usage(&["cluster", "delete"], &["unrecognized subcommand"]);
    for short in ["-c", "-s"] {
        usage(&["migrate", short, "oops"], &["invalid value 'oops' for '--config"]);
    }
}

#[test]
fn usage_errors_list_valid_values() {
    usage(&[], &["Usage: thalweg"]);
    usage(&["topik"], &["unrecognized subcommand 'topik'", "topic"]);
    usage(&["topic", "create"], &["NAME"]);
    usage(&["topic", "create", "x", "--partitions", "0"], &["0 is not in 1.."]);
    usage(&["topic", "create", "x", "--config", "oops"], &["write it as key=value"]);
    usage(&["topic", "alter", "x"], &["nothing to change", "--reset KEY"]);
    usage(
        &["topic", "delete-records", "x", "--before", "soon"],
        &["an offset such as 4711, or \"end\""],
    );
    usage(&["produce", "x", "--acks", "some"], &["possible values", "none", "leader", "all"]);
    usage(&["produce", "x", "--compression", "rar"], &["possible values", "snappy", "zstd"]);
    usage(&["produce", "x", "--key-field", "a..b"], &["properties.net"]);
    usage(&["produce", "x", "--linger", "soon"], &["500ms"]);
    usage(&["consume", "x", "--format", "xml"], &["expected: value; json; csv; or a pattern"]);
    usage(&["consume", "x", "--format", "%x"], &["there is no field %x"]);
    usage(&["consume", "x", "--from", "yesterday"], &["expected: beginning; end; an offset"]);
    usage(&["consume", "x", "--last", "-5"], &["expected a whole number, such as 10"]);
    usage(&["consume", "x", "--from", "-5"], &["--last 5 reads the newest records"]);
    usage(&["consume", "x", "--partition", "-1"], &["-1 is not in 0..="]);
    usage(&["consume", "x", "--encoding", "hex"], &["text", "base64"]);
    usage(&["consume", "x", "--group", "g", "--partition", "0"], &["cannot be used with"]);
    usage(&["consume", "x", "--instance", "a"], &["--group <GROUP>"]);
    usage(&["group", "reset", "g"], &["--to-earliest", "--to-time", "--from-file"]);
    usage(
        &["group", "reset", "g", "--to-offset", "end"],
        &["expected a non-negative offset", "--to-latest"],
    );
    usage(&["group", "reset", "g", "--to-offset", "-5"], &["expected a non-negative offset"]);
    usage(&["group", "reset", "g", "--to-time", "soon"], &["2018-02-01T12:30:00Z"]);
    usage(&["group", "reset", "g", "--by-duration", "3600"], &["write 3600s or 3600ms"]);
    usage(&["group", "reset", "g", "--shift-by", "0"], &["-100 (back)"]);
    usage(&["group", "reset", "g", "--by-duration", "x", "--topic", "t"], &["500ms"]);
    usage(&["group", "reset", "g", "--to-latest", "--topic", "t:x"], &["events:0,3"]);
    usage(&["group", "reset", "g", "--to-latest", "--to-earliest"], &["cannot be used with"]);
    usage(&["group", "list", "--state", "dead"], &["empty", "reconciling", "stable"]);
    usage(&["group", "delete-offsets", "g"], &["--topic"]);
    usage(&["group", "describe"], &["<GROUP>"]);
    usage(&["topic", "list", "--broker", "nowhere"], &["the port is missing", "127.0.0.1:9092"]);
    usage(&["topic", "list", "--output", "yaml"], &["table", "json"]);
    usage(&["completions", "cmd"], &["bash", "zsh"]);
    usage(&["log", "verify"], &["PATHS"]);
}

#[test]
fn unknown_command_for_queues_leads_to_groups() {
    usage(&["queue", "reset", "mailers"], &["\"reset\"", "`thalweg group reset`"]);
}

#[test]
fn unreachable_broker_is_explained() {
    let closed = ClosedPort::reserve();
    let address = &*closed.address;
    for command in [
        &["topic", "list"][..],
        &["cluster", "status"],
        &["consume", "x"],
        &["produce", "x"],
        &["topic", "describe", "x"],
    ] {
        let mut command_line = thalweg();
        command_line.args(command).args(["--broker", address, "--timeout", "300ms"]);
        let texts = [
            &*format!("error: nobody listens on {address} (tried for "),
            "hint: is a broker running there? `thalweg serve` starts one",
        ];
        run(&mut command_line, b"").failed(1, &texts);
    }
}

#[test]
fn short_timeout_without_unit_is_noted() {
    let closed = ClosedPort::reserve();
    let mut list = thalweg();
    list.args(["topic", "list", "--broker", &closed.address, "--timeout", "10"]);
    let texts = ["note: a time of 10 means 10 milliseconds; for seconds, write 10s"];
    run(&mut list, b"").failed(1, &texts);
}

#[test]
#[ignore = "slow: runs real processes"]
fn commands_report_retries() {
    // A server that accepts connections but never answers, like a suspended broker.
    let silent = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let silent = silent.local_addr().unwrap().to_string();
    let closed = ClosedPort::reserve();
    for (address, why) in [(&closed.address, "nobody listens on"), (&silent, "no answer yet")] {
        for command in [&["topic", "list"][..], &["group", "list"], &["consume", "x"]] {
            let mut command_line = thalweg();
            command_line.args(command).args(["--broker", address, "--timeout", "2500ms"]);
            let ran = run(&mut command_line, b"");
            ran.failed(1, &["still trying after 2 s", why]);
        }
    }
}

#[test]
fn completions_are_scripts() {
    for (shell, text) in [
        ("bash", "-F _clap_complete_thalweg thalweg"),
        ("zsh", "#compdef thalweg"),
        ("fish", "complete --keep-order --exclusive --command thalweg"),
    ] {
        let ran = run(thalweg().args(["completions", shell]), b"").good();
        assert!(ran.stdout.contains(text), "{shell}");
    }
}

#[test]
fn missing_files_are_named() {
    run(thalweg().args(["log", "verify", "no-such-folder"]), b"")
        .failed(1, &["cannot read no-such-folder"]);
    run(thalweg().args(["log", "dump", "no-such-file"]), b"")
        .failed(1, &["cannot read no-such-file"]);
}
