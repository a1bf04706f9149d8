//! Runs the commands of the README's tours, and of the pages in `docs/operating/`.
//!
//! A shell executes every `$ ` line of the `console` blocks with a tour's mark, in order and on
//! free ports. Each command must succeed. The README's tours share one folder, as they do for a
//! reader: `<!-- tour -->`, then `<!-- tour: cluster -->`, then `<!-- tour: secure -->`.

mod backup;
mod cluster;
mod lost_majority;
mod one_broker;
mod page;
mod queues;
mod schemas;
mod script;
mod secure;
mod tasks;
mod tiering;

use script::{Shell, commands, tour};

const MARK: &str = "<!-- tour -->";

#[test]
fn first_tour_works_without_kcat() {
    let mut commands = tour(MARK);
    commands.retain(|command| !command.contains("kcat"));
    one_broker::check(&mut Shell::new(&[]), &commands);
}

#[test]
#[ignore = "needs kcat"]
fn readme_tours_work_in_order_in_one_folder() {
    let mut shell = Shell::new(&[]);
    one_broker::check(&mut shell, &tour(MARK));
    cluster::check(&mut shell);
    secure::check(&mut shell);
    // The example in Rust comes last, and needs the first broker again.
    let again = ["thalweg serve &", "thalweg consume greetings", "kill %1; wait"].map(String::from);
    assert_eq!(one_broker::run(&mut shell, &again)[1], "hello\n");
}

#[test]
fn a_readme_without_marks_has_no_tour() {
    assert!(commands("```console\n$ thalweg serve\n```\n", MARK).is_empty());
    let setup = "<!-- tour: setup -->\n```console\n$ cargo build\n```\n";
    assert!(commands(setup, MARK).is_empty());
    let tour = "<!-- tour -->\n```console\n$ a \\\n    b\nout\n$ c\n```\n$ d\n";
    assert_eq!(commands(tour, MARK), ["a b", "c"]);
}
