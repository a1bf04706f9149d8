//! The commands of the manual's page on queues.

use super::one_broker::run;
use super::script::{Shell, commands};

const PAGE: &str = include_str!("../../../../docs/queues.md");

#[test]
#[ignore = "slow: runs real processes"]
fn every_line_for_queues_works() {
    let mut lines = vec!["thalweg serve &".to_owned()];
    lines.extend(commands(PAGE, "<!-- tour: queues -->"));
    lines.push("kill %1; wait".to_owned());
    let printed = run(&mut Shell::new(&[]), &lines);
    for (command, expected) in [
        ("queue create mailers", "created topic dlq.mailers"),
        ("THALWEG_KEY", "ann: invoice"),
        ("consume dlq.mailers", "exit code 1: mailbox is full"),
        ("work second-try", "retrying reminder"),
        ("xargs echo sending", "sending goodbye"),
        ("/accept", r#"{"records":1}"#),
    ] {
        let output = &printed[lines.iter().position(|line| line.contains(command)).unwrap()];
        assert!(output.contains(expected), "{command} printed {output}");
    }
}
