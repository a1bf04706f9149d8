//! Runs the commands of the README's tours. One shell executes every `$ ` line of each `console` block marked with `<!-- tour
//! -->`, in order, in an empty folder, on free ports. Each command must succeed and print something. The same applies to
//! blocks marked with `<!-- tour: cluster -->`, which start three brokers and kill one, to those marked with
//! `<!-- tour: secure -->`, and to the marked blocks of the pages in `docs/operating/`.

mod backup;
mod cluster;
mod lost_majority;
mod page;
mod script;
mod secure;
mod tasks;

use script::{Shell, commands, tour};
use thalweg_harness::closed_ports;

const MARK: &str = "<!-- tour -->";

#[test]
fn every_line_of_the_tour_works() {
    let commands = tour(MARK);
    let ports = closed_ports();
    let [listen, http] = ports.each_ref().map(|port| &port.address);
    let shell = Shell::new(&[
        ("THALWEG_LISTENERS", listen),
        ("THALWEG_HTTP_ADDRESS", http),
        ("THALWEG_STORAGE__FREE_BYTES_MIN", "1MiB"),
        ("THALWEG_BROKER", listen),
    ]);
    let line = |command: &String| {
        let command = command.replace("127.0.0.1:9644", http);
        // Redirect the broker's log, so that it does not appear in the output of later commands.
        match command.strip_suffix(" &") {
            Some(begun) => format!("{begun} > broker.log 2>&1 &"),
            None => command,
        }
    };
    let printed = shell.run("", &commands.iter().map(line).collect::<Vec<_>>());
    for (command, printed) in commands.iter().zip(printed) {
        let prints = [
            "thalweg consume",
            "thalweg group",
            "thalweg topic",
            "thalweg cluster",
            "thalweg log",
            "curl",
        ];
        let expected = prints.iter().any(|start| command.starts_with(start));
        assert!(!printed.trim().is_empty() || !expected, "{command} printed nothing");
        if command.contains("$api") {
            check_api_response(command, &printed);
        }
        if command.contains("--until") {
            // "what happened in the first three hours of 5 February 2018"
            let is_then = |line: &str| {
                ["00", "01", "02"]
                    .iter()
                    .any(|hour| line.starts_with(&format!("2018-02-05T{hour}:")))
            };
            assert!(printed.trim().lines().all(is_then), "{command} printed {printed}");
        }
    }
    for checked in ["--until", "$api/topics/orders/find"] {
        assert!(commands.iter().any(|command| command.contains(checked)), "no {checked}");
    }
}

/// `curl` also succeeds with an error response, so the response must show that the request has worked.
fn check_api_response(command: &str, printed: &str) {
    let record = r#""value":"{\"total\":12}""#;
    let expected: &[&str] = match command {
        _ if command.contains("/find?") => &[record, r#""complete":true"#],
        _ if command.contains("?last=") => &[record, r#""key":"4711""#],
        _ if command.contains("?key=") => &[r#""records":1"#],
        _ => &[r#""created":true"#],
    };
    assert!(expected.iter().all(|text| printed.contains(text)), "{command} printed {printed}");
}

#[test]
fn a_readme_without_marks_has_no_tour() {
    assert!(commands("```console\n$ thalweg serve\n```\n", MARK).is_empty());
    let setup = "<!-- tour: setup -->\n```console\n$ cargo build\n```\n";
    assert!(commands(setup, MARK).is_empty());
    let tour = "<!-- tour -->\n```console\n$ a \\\n    b\nout\n$ c\n```\n$ d\n";
    assert_eq!(commands(tour, MARK), ["a b", "c"]);
}
