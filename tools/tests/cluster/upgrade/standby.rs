//! A standby that the earlier release has begun continues with this build, while its primary is not
//! upgraded.

use thalweg_harness::{Broker, Ran, program, run, thalweg};

use super::{old, old_program, serve};

#[test]
#[ignore = "needs the earlier release"]
fn standby_of_the_earlier_release_continues() {
    let folder = tempfile::tempdir().unwrap();
    let primary_data = folder.path().join("primary");
    let standby_data = folder.path().join("standby");
    let primary = Broker::spawn(&mut old(&primary_data, &[]), &primary_data);
    let mut standby = Broker::spawn(&mut old(&standby_data, &[]), &standby_data);
    let produce =
        |topic, lines: &str| primary.run_with(&["produce", topic], lines.as_bytes()).good();
    let migrate = |mut command: std::process::Command, standby: &Broker, words: &str| -> Ran {
        command.arg("migrate").args(words.split(' ')).args(["--timeout", "1m"]);
        run(command.args(["--from", &primary.address, "--broker", &standby.address]), b"")
    };
    for topic in ["orders", "promoted"] {
        primary.run(&["topic", "create", topic, "-p", "1"]).good();
        produce(topic, "1\n2\n");
    }
    migrate(program(&old_program()), &standby, "--once").good();
    migrate(program(&old_program()), &standby, "promote promoted --yes").good();

    standby.kill();
    let mut upgraded = serve(thalweg(), &standby_data, "127.0.0.1:0", &[]);
    let standby = Broker::spawn(&mut upgraded, &standby_data);
    produce("orders", "3\n");
    produce("promoted", "forgotten\n");
    migrate(thalweg(), &standby, "--once").good();
    migrate(thalweg(), &standby, "verify").failed(1, &["partition 0 from offset 2 to 2"]);
    migrate(thalweg(), &standby, "rescue promoted --yes").good();
    migrate(thalweg(), &standby, "verify").good();
    migrate(thalweg(), &standby, "promote --all --yes").good();
    for (topic, records) in [("orders", "1\n2\n3\n"), ("promoted", "1\n2\nforgotten\n")] {
        assert_eq!(standby.run(&["consume", topic]).good().stdout, records);
    }
}
