//! A short run of each measurement of `thalweg bench queue`.

use thalweg_harness::{run, thalweg};

use crate::cli::command_line::broker;

#[test]
fn queue_report_has_every_measurement() {
    let (folder, broker) = broker();
    let options = "--records 600 --keys 50 --jobs 20 --stuck-records 2000 --zipf-records 2000 \
        --duration 50ms --zipf-duration 300ms --output json";
    let mut command = broker.command(&["bench", "queue", "--http", &broker.http]);
    command.args(options.split_whitespace()).arg("--data-dir").arg(folder.path());
    let report = run(&mut command, b"").good().json();
    let figures = report["figures"].as_array().unwrap();
    let value = |what: &str| {
        let figure = figures.iter().find(|it| it["what"].as_str().unwrap().contains(what));
        figure.unwrap_or_else(|| panic!("no {what} in {report}"))["value"].as_f64().unwrap()
    };
    for what in
        ["one key, in single", "idle worker, in single", "50 keys in order", "stuck", "Zipf"]
    {
        assert!(value(what) > 0.0, "{what}");
    }
    let writes = value("idle worker, p50") / value("after a pause, p50");
    assert!((value("idle worker, in single") - writes).abs() < 0.01, "{report}");
    assert!(value("rescanned").abs() < f64::EPSILON, "this backlog fits into the cache");
    for list in ["topic", "group"] {
        let left = broker.run(&[list, "list"]).good().stdout;
        assert!(!left.contains("bench-queue"), "{left}");
    }

    broker.run(&["queue", "create", "bench-queue", "-t", "jobs", "--create-topics"]).good();
    run(&mut command, b"").failed(2, &["group bench-queue exists already"]);
    let small = ["bench", "queue", "--embedded", "--record-size", "7"];
    run(thalweg().args(small), b"").failed(2, &["expected 8 to 512KiB"]);
}
