//! The commands in `docs/operating/lost-majority.md`, on a cluster that has lost two of its three brokers.

use thalweg_harness::ClosedPort;

use super::script::{Shell, commands};

const PAGE: &str = include_str!("../../../../docs/operating/lost-majority.md");

/// The port of broker 1 on the page; the other brokers have the next ones.
const FIRST_PORT: u16 = 9092;

/// Shell functions for the waits of an operator.
const FUNCTIONS: &str = r#"
eventually() {
    local end=$((SECONDS + 60))
    until "$@"; do
        ((SECONDS < end)) || { echo "not in time: $*"; thalweg cluster status; return 1; } >&2
        sleep 0.1
    done
}
online() { (($(thalweg cluster status | grep -cE "127.0.0.1:[0-9]+ +online") == $1)); }
voting() { (($(thalweg cluster voters | grep -cE " (controller|voter) .* online") == 3)); }
in_sync() { [[ $(thalweg cluster status) == *" 0 without a leader, 0 under-replicated"* ]]; }
"#;

/// The situation in which the page begins: broker 1 is lost with its disk, broker 2 is down, and broker 3 remains.
const BEFORE: &str = "
export THALWEG_BROKER=127.0.0.1:9092
thalweg serve --data-dir data-1 --listen 127.0.0.1:9092 > broker-1.log 2>&1 &
eventually online 1
thalweg serve --data-dir data-2 --listen 127.0.0.1:9093 --join 127.0.0.1:9092 > broker-2.log 2>&1 &
eventually online 2
thalweg serve --data-dir data-3 --listen 127.0.0.1:9094 --join 127.0.0.1:9092 > broker-3.log 2>&1 &
eventually voting
thalweg topic create events --partitions 3
eventually in_sync
seq 300 | sed 's/.*/{\"number\":&}/' | thalweg produce events --key-field number
kill -9 %1 %2 %3
wait
rm -r data-1";

/// The number of records that [`BEFORE`] writes.
const RECORDS: usize = 300;

#[test]
#[ignore = "slow: runs real processes"]
fn every_line_for_a_lost_majority_works() {
    let documented = commands(PAGE, "<!-- tour: lost majority -->");
    for step in ["--unsafe-alone", "--join", "remove 1 --force", "--forget-metadata"] {
        assert!(documented.iter().any(|it| it.contains(step)), "no {step}: {documented:?}");
    }
    let mut lines = vec![BEFORE.to_owned()];
    let mut started = 0;
    for command in documented {
        lines.push(match command.strip_suffix(" &") {
            None => command,
            Some(begun) => {
                started += 1;
                format!("{begun} > started-{started}.log 2>&1 &\neventually online {started}")
            }
        });
    }
    lines
        .push("eventually voting; eventually in_sync; thalweg topic list --output json".to_owned());
    lines.push("thalweg consume events --from beginning".to_owned());

    let ports = [(); 5].map(|()| ClosedPort::reserve());
    for line in &mut lines {
        for (number, port) in (FIRST_PORT..).zip(&ports) {
            *line = line.replace(&format!("127.0.0.1:{number}"), &port.address);
        }
        assert!(!line.contains(":909"), "an address without a reserved port: {line}");
    }
    let shell = Shell::new(&[
        ("THALWEG_HTTP_ADDRESS", "127.0.0.1:0"),
        ("THALWEG_STORAGE__FREE_BYTES_MIN", "1MiB"),
    ]);
    let printed = shell.run(FUNCTIONS, &lines);

    let [.., topics, records] = printed.as_slice() else { panic!("{printed:#?}") };
    let topics: serde_json::Value = serde_json::from_str(topics).unwrap();
    assert_eq!(topics[0]["replication_factor"], 3, "{printed:#?}");
    let mut read: Vec<&str> = records.lines().collect();
    let mut written: Vec<String> = (1..=RECORDS).map(|it| format!("{{\"number\":{it}}}")).collect();
    read.sort_unstable();
    written.sort_unstable();
    assert_eq!(read, written);
}
