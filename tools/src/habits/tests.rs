//! Translates lines for the real commands.

use clap::Command;

use super::habit::{Meaning, name_of};
use super::table::HABITS;
use super::translate;
use crate::cli::Cli;

fn translated(top: &Command, line: &str) -> Result<String, String> {
    let words = std::iter::once("thalweg").chain(line.split(' ')).map(Into::into);
    let words = translate(top, words).map_err(thalweg_operations::failure::Failure::into_text)?;
    Ok(words[1..].iter().map(|word| word.to_str().unwrap()).collect::<Vec<_>>().join(" "))
}

/// All commands below `parent`, with their paths.
fn commands<'a>(parent: &'a Command, path: &str) -> Vec<(String, &'a Command)> {
    let mut all = Vec::new();
    for command in parent.get_subcommands() {
        let path = format!("{path} {}", command.get_name()).trim_start().to_owned();
        all.extend(commands(command, &path));
        all.push((path, command));
    }
    all
}

#[test]
fn lines_of_other_tools_become_valid_lines() {
    let mut top = Cli::definition();
    for (typed, expected) in [
        (
            "consume --bootstrap-server h:1 --topic a --from-beginning --max-messages 2",
            "consume a --broker=h:1 --count=2 --from=beginning",
        ),
        ("consume --topic=a --timeout-ms 50", "consume a --exit-when-idle=50ms"),
        ("consume -t a -p 0 --offset 7 --from-beginning", "consume a -p 0 --from=7"),
        (
            "consume a --property print.key=true --property key.separator=:",
            "consume a --format=%k:%v",
        ),
        ("consume -t a --property print.key=true", r"consume a --format=%k\t%v"),
        ("consume a -X group.id=g", "consume a --group=g"),
        ("-b h:1 -Ceq -ta -o -5 -J", "consume a --broker=h:1 --last=5 --format=json"),
        ("-b h:1 -t a -P -K=", "produce a --broker=h:1 --key-separator=="),
        ("consume a -o s@1517443200000", "consume a --from=@1517443200000"),
        (
            "produce --broker-list h:1 --topic a --property parse.key=true --property key.separator=:",
            "produce a --broker=h:1 --key-separator=:",
        ),
        ("produce a --request-required-acks -1", "produce a --acks=all"),
        ("topic --bootstrap-server h:1 --list -o json", "topic list --broker=h:1 --output=json"),
        ("topic --topic list --partitions 3 --create", "topic create list --partitions 3"),
        ("--output json --broker h:1 topic list", "--output json topic list --broker h:1"),
        ("group --describe --group g --members", "group describe g"),
        (
            "group --group g --topic a --reset-offsets --to-earliest --execute",
            "group reset g --topic a --to-earliest --execute",
        ),
        ("republish 0/1 --to b --topic a", "republish a 0/1 --to b"),
        ("work --group g -b h:1 -- cut -b 1", "work g --broker=h:1 -- cut -b 1"),
        ("transaction list -t a", "transaction list --topic=a"),
    ] {
        assert_eq!(translated(&Cli::definition(), typed).as_deref(), Ok(expected));
        let words = std::iter::once("thalweg").chain(expected.split(' '));
        top.try_get_matches_from_mut(words).unwrap_or_else(|error| panic!("{expected}: {error}"));
    }
}

#[test]
fn unclear_habits_get_advice() {
    let top = Cli::definition();
    for (typed, expected) in [
        ("consume a -f %s", "-f means --follow"),
        ("consume a --property print.offset=true", "--format"),
        ("consume --topic --from-beginning", "--topic needs a value"),
        ("consume -t -x", "needs a name"),
        ("topic list -b", "-b needs a value"),
        ("topic list --command-config admin.properties", "--ca-file"),
        ("migrate --bootstrap-server h:1", "names the source"),
        ("serve -b h:1", "--listen"),
        ("group reset g --from 1h", "--to 1h"),
        ("queue redrive mailers --reason timeout", "thalweg queue letters"),
        ("-b h:1 -L", "thalweg cluster status"),
    ] {
        let advice = translated(&top, typed).unwrap_err();
        assert!(advice.contains(expected), "{typed}: {advice}");
    }
}

#[test]
fn own_options_and_their_values_stay() {
    let top = Cli::definition();
    let check = |line: &str| assert_eq!(translated(&top, line).as_deref(), Ok(line));
    check("consume a -f --format=%k");
    check("consume -- -t");
    check("-vv topic --output json list --help");
    check("topic --no-such-option list");
    for (path, command) in commands(&top, "") {
        for argument in command.get_arguments() {
            let value = if argument.get_action().takes_values() { " 1" } else { "" };
            let long = argument.get_long().map(|long| format!("--{long}"));
            let short = argument.get_short().map(|short| format!("-{short}"));
            long.into_iter().chain(short).for_each(|name| check(&format!("{path} {name}{value}")));
        }
    }
}

#[test]
fn every_command_with_a_broker_knows_kafkas_option() {
    let top = Cli::definition();
    for (path, command) in commands(&top, "") {
        if command.get_arguments().any(|argument| argument.get_long() == Some("broker")) {
            match translated(&top, &format!("{path} --bootstrap-server h:1")) {
                Ok(line) => assert_eq!(line, format!("{path} --broker=h:1")),
                Err(advice) => assert!(path.starts_with("migrate"), "{advice}"),
            }
        }
    }
}

#[test]
fn table_names_only_commands_and_options_that_exist() {
    let top = Cli::definition();
    let all = commands(&top, "");
    let has = |command: &Command, option: &str| {
        let mut arguments = command.get_arguments().chain(top.get_arguments());
        arguments.any(|argument| argument.get_long() == name_of(option).strip_prefix("--"))
    };
    for habit in HABITS {
        for name in habit.commands.split('|').filter(|name| !name.is_empty()) {
            let (_, command) = all.iter().find(|(path, _)| path == name).expect(name);
            if let Meaning::Verb(verb) = habit.meaning {
                assert!(command.find_subcommand(verb).is_some(), "{name} {verb}");
            }
        }
        if let Meaning::Means(option) | Meaning::Implies(option) = habit.meaning {
            let mut covered = all.iter().filter(|(path, _)| habit.covers(path));
            assert!(covered.any(|(_, command)| has(command, option)), "{habit:?}");
        }
    }
}
