//! The README's tour of a secured broker: kcat works with the printed settings, and only with them.

use thalweg_harness::closed_ports;

use super::script::{ANNOUNCED, Shell, tour};

/// Copies the settings from the screen, and reads as a member of the user's group.
const PRINTED: &str = "
thalweg user add audit --read orders | sed -n '/^# librdkafka/,/^$/p' > copied
kcat -F copied -G audit -o beginning -c 1 orders";

pub fn check(shell: &mut Shell) {
    let commands = tour("<!-- tour: secure -->");
    let ports = closed_ports();
    let [listen, http] = ports.each_ref().map(|port| &port.address);
    shell.set_variables(&[
        ("THALWEG_LISTENERS", listen),
        ("THALWEG_HTTP_ADDRESS", http),
        ("THALWEG_STORAGE__FREE_BYTES_MIN", "1MiB"),
        ("THALWEG_BROKER", ""),
        ("THALWEG_CONTEXT", "secure-local"),
    ]);
    let line = |command: &String| match command.strip_suffix(" &") {
        Some(begun) => format!("{begun} > secure.log 2>&1 &\nannounced secure.log"),
        None => command.replace("127.0.0.1:9092", listen),
    };
    let mut lines: Vec<_> = commands.iter().map(line).collect();
    let stop = lines.iter().position(|line| line.starts_with("kill ")).unwrap();
    lines.insert(stop, PRINTED.to_owned());
    lines.push("cat billing.password".to_owned());
    lines.push("cat secure.log".to_owned());
    let printed = shell.run(ANNOUNCED, &lines);
    let printed_by = |part: &str| {
        let index = lines.iter().position(|line| line.contains(part)).unwrap();
        printed[index].trim()
    };

    assert_eq!(printed_by(PRINTED), "paid");
    assert_eq!(printed_by("-C -t orders"), "paid");
    assert_eq!(printed_by("thalweg consume"), "paid");
    assert_eq!(printed_by("kcat -b"), "refused");
    assert!(printed_by("user can").ends_with("refused"), "{printed:#?}");
    assert!(!printed_by("cat secure.log").contains(printed_by("cat billing.password")));
}
