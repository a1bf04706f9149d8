//! `thalweg cluster recover` asks on a terminal before it changes a folder.

use thalweg_harness::{Broker, run, thalweg};

use super::terminal::Terminal;

#[test]
fn recovery_asks_on_a_terminal() {
    let folder = tempfile::tempdir().unwrap();
    let data = folder.path().join("joined");
    let mut first = Broker::start(&folder.path().join("first"));
    let mut joined = Broker::start_set(&data, &[&format!("join={}", first.address)], &[]);
    assert_eq!((joined.stop(), first.stop()), (0, 0));
    let recover = |options: &[&str]| {
        let mut command = thalweg();
        command.args(["cluster", "recover", "--data-dir"]).arg(&data).args(options);
        command
    };
    let state = || run(&mut recover(&["--output", "json"]), b"").good().json();
    let answer = |option: &str, warning: &str, keys: &str| {
        let mut terminal = Terminal::start(&mut recover(&[option]));
        let screen = terminal.until("the question", |screen| screen.contains("[y/N]"));
        assert!(screen.replace('\n', " ").contains(warning), "{screen}");
        terminal.press(keys);
        terminal.end()
    };
    let before = state();
    assert_eq!(answer("--unsafe-alone", "--new-cluster", "\n"), 1);
    assert_eq!(answer("--new-cluster", "never join", "n\n"), 1);
    assert_eq!(state(), before);
    assert_eq!(answer("--unsafe-alone", "they stop", "y\n"), 0);
    assert_eq!(state()["recovery"], 1);
    assert_eq!(Terminal::start(&mut recover(&["--new-cluster", "--yes"])).end(), 0);
    assert_ne!(state()["cluster"], before["cluster"]);
}
