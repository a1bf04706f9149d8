//! Records typed on a terminal: it shows only the typed lines and the confirmations.

use thalweg_harness::Broker;

use super::terminal::Terminal;

#[test]
fn typed_records_are_counted_line_by_line() {
    let folder = tempfile::tempdir().unwrap();
    let broker = Broker::start(&folder.path().join("data"));
    broker.run(&["topic", "create", "events"]).good();
    let mut terminal = Terminal::start(&mut broker.command(&["produce", "events"]));
    terminal.until("the invitation", |screen| screen.contains("Ctrl-D ends"));
    for (line, count) in [("one\n", "1 delivered"), ("two and a half\n", "2 delivered")] {
        terminal.press(line);
        terminal.until(count, |screen| screen.contains(count));
    }
    terminal.press("\u{4}");
    let lines = terminal.lines();
    let expected = [
        "type a record and press Enter; Ctrl-D ends",
        "one",
        "1 delivered",
        "two and a half",
        "2 delivered",
    ];
    assert_eq!(lines[..5], expected, "{lines:#?}");
    assert!(lines[5].starts_with("published 2 records"), "{lines:#?}");
}
