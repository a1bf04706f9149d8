//! The README's first screen and its five-minute tour, which use one broker.

use thalweg_harness::closed_ports;

use super::script::{ANNOUNCED, Shell};

/// Runs the commands on free ports, and returns the output of each.
pub fn run(shell: &mut Shell, commands: &[String]) -> Vec<String> {
    let ports = closed_ports();
    let [listen, http] = ports.each_ref().map(|port| &port.address);
    shell.set_variables(&[
        ("THALWEG_LISTENERS", listen),
        ("THALWEG_HTTP_ADDRESS", http),
        ("THALWEG_STORAGE__FREE_BYTES_MIN", "1MiB"),
        ("THALWEG_BROKER", listen),
    ]);
    let line = |command: &String| {
        let command = command.replace("127.0.0.1:9644", http).replace("127.0.0.1:9092", listen);
        // Redirect the broker's log, so that it does not appear in the output of later commands.
        match command.strip_suffix(" &") {
            Some(begun) => format!("{begun} > broker.log 2>&1 &"),
            // Unlike our own commands, kcat does not wait for a broker that is starting.
            None if command.contains("kcat") => format!("announced broker.log\n{command}"),
            None => command,
        }
    };
    shell.run(ANNOUNCED, &commands.iter().map(line).collect::<Vec<_>>())
}

pub fn check(shell: &mut Shell, commands: &[String]) {
    let printed = run(shell, commands);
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
        if command.starts_with("kcat") {
            assert_eq!(printed, "hello\n", "{command}");
        }
        if command.starts_with("thalweg work") {
            assert_eq!(printed, "mail to ann\n", "{command}");
        }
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
    for checked in ["thalweg work", "--until", "$api/topics/orders/find"] {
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
