//! Invalid options are rejected before a broker starts.

use thalweg_harness::{ClosedPort, run, thalweg};

fn rejected(args: &[&str], texts: &[&str]) {
    run(thalweg().arg("bench").args(args), b"").failed(2, texts);
}

#[test]
fn invalid_options_are_rejected() {
    rejected(&[], &["Usage: thalweg bench"]);
    rejected(&["produce", "--embedded", "--broker", "a:1"], &["cannot be used with"]);
    rejected(&["produce", "--records", "0"], &["0 is not in 1.."]);
    rejected(&["produce", "--rate", "0"], &["0 is not in 1.."]);
    rejected(&["produce", "--embedded", "--rate", "5,9,9"], &["9 follows 9", "rising"]);
    rejected(&["produce", "--embedded", "--plot", "a.svg"], &["--rate"]);
    rejected(&["plot", "--to", "a.svg"], &["FILE"]);
    rejected(&["plot", "--to", "a.svg", "=a"], &["NAME=FILE"]);
    rejected(&["plot", "--to", "a.json", "b.json"], &["a.json", ".svg"]);
    rejected(&["plot", "--to", "a.svg", "x/a.json", "y/a.json"], &["two series", "NAME=FILE"]);
    rejected(&["plot", "--to", "a.svg", "a", "b", "c", "d", "e", "f", "g"], &["at most 6"]);
    rejected(&["plot", "--to", "a.svg", "a", "--p99-below", "0ms"], &["--p99-below 0"]);
    rejected(&["produce", "--duration", "0"], &["--duration 0", "10s"]);
    rejected(&["produce", "--duration", "soon"], &["500ms"]);
    rejected(&["produce", "--record-size", "0"], &["at least one byte"]);
    rejected(&["produce", "--record-size", "2MiB"], &["--batch-bytes 1048576", "raise"]);
    rejected(&["produce", "--payload", "noise"], &["random, half-random, zero or file:PATH"]);
    rejected(&["produce", "--verify", "--record-size", "31"], &["a stamp of 32 bytes"]);
    rejected(&["mixed", "--record-size", "31"], &["a stamp of 32 bytes"]);
    rejected(&["consume", "--consumers", "9"], &["--consumers 9", "--partitions 8"]);
    rejected(&["consume", "--rate", "7"], &["--rate", "with producers"]);
    rejected(&["end-to-end", "--acks", "none"], &["--acks none"]);
    rejected(&["produce", "--one-at-a-time", "--acks", "none"], &["--acks none"]);
    rejected(&["produce", "--send-many", "9", "--rate", "9"], &["--send-many", "one by one"]);
    rejected(&["produce", "--producers", "1001"], &["1001 is not in 1..=1000"]);
}

#[test]
fn every_command_has_help() {
    for workload in
        ["machine", "produce", "consume", "end-to-end", "mixed", "groups", "transactions", "plot"]
    {
        let ran = run(thalweg().args(["bench", workload, "--help"]), b"").good();
        assert!(ran.stdout.contains("Usage: thalweg bench"), "{ran:?}");
    }
}

#[test]
fn errors_name_missing_broker_and_files() {
    let base = ["bench", "produce", "--no-control", "--timeout", "300ms"];
    let closed = ClosedPort::reserve();
    let address = &*closed.address;
    run(thalweg().args(base).args(["--broker", address]), b"").failed(1, &[address]);
    run(thalweg().args(base).args(["--embedded", "--payload", "file:no-such-file"]), b"")
        .failed(1, &["cannot read no-such-file"]);
    let folder = ["--embedded", "--data-dir", "no-such-folder"];
    run(thalweg().args(base).args(folder), b"").failed(1, &["no-such-folder"]);
}
