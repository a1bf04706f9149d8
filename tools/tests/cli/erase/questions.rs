//! The questions on a terminal.

use super::ErasureSite;
use crate::cli::screen::terminal::Terminal;

fn asked(site: &ErasureSite, arguments: &str) -> Terminal {
    let words: Vec<_> = ["erase"].into_iter().chain(arguments.split(' ')).collect();
    let mut terminal = Terminal::start(&mut site.broker.command(&words));
    terminal.until("the question", |screen| screen.contains("[y/N]"));
    terminal
}

#[test]
fn consent_holds_for_the_records_that_were_shown() {
    let site = ErasureSite::start();
    site.create("orders", "");
    let mut terminal = asked(&site, "orders --key anna");
    site.run_with("produce orders --key anna", "later\n").good();
    terminal.press("y\n");
    assert_eq!(terminal.end(), 0);
    assert_eq!(site.missing("orders"), [3, 4]);
    assert_eq!(site.run("consume orders --from 30").good().stdout, "later\n");
}

#[test]
fn newer_topic_and_large_share_need_another_answer() {
    let site = ErasureSite::start();
    site.create("orders", "");
    let mut terminal = asked(&site, "orders --contains street");
    let is_asked = |times| move |screen: &str| screen.matches("more than a tenth").count() == times;
    site.run("topic delete orders --purge --yes").good();
    site.create("orders", "");
    terminal.press("y\n");
    terminal.until("the second question", is_asked(1));
    terminal.press("orders\n");
    terminal.until("the new preview", |screen| screen.matches("[y/N]").count() == 2);
    terminal.press("y\n");
    terminal.until("the second question again", is_asked(2));
    terminal.press("y\n");
    assert_eq!((terminal.end(), site.missing("orders")), (1, Vec::new()));
}
