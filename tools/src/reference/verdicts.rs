//! The reference of the codes in verdicts, from their table.

use std::collections::BTreeSet;

use clap::{Arg, Command};
use thalweg_verdicts::table::COMMANDS;
use thalweg_verdicts::{Certainty, Code, Handling};

use super::commands;
use super::page::{ReferencePage, table};

/// The codes of each command. A command may have several files in the table.
fn codes_by_command() -> Vec<(&'static str, Vec<&'static Code>)> {
    let mut all: Vec<(&str, Vec<&Code>)> = Vec::new();
    for command in COMMANDS {
        match all.iter_mut().find(|(name, _)| *name == command.name) {
            Some((_, codes)) => codes.extend_from_slice(command.codes),
            None => all.push((command.name, command.codes.to_vec())),
        }
    }
    all
}

/// Finds repeated names, and accepting options that neither the command nor a subcommand shows.
fn mistakes(codes: &[&Code], command: &Command) -> Vec<String> {
    let arguments = command.get_subcommands().chain([command]).flat_map(Command::get_arguments);
    let shown = arguments.filter(|arg| !arg.is_hide_set());
    let options: Vec<_> = shown.filter_map(Arg::get_long).map(|long| format!("--{long}")).collect();
    let mut names = BTreeSet::new();
    let mut mistakes = Vec::new();
    for code in codes {
        if !names.insert(code.name) {
            mistakes.push(format!("two codes have the name {}", code.name));
        }
        let own_option = match code.handling {
            Handling::RefuseWithout(option)
            | Handling::RefuseUnlessLeftOut(option)
            | Handling::ChosenBy(option) => Some(option),
            _ => None,
        };
        for option in own_option.into_iter().chain(code.is_acceptable().then_some("--accept")) {
            if !options.iter().any(|known| known == option) {
                mistakes.push(format!("{} needs the unknown option {option}", code.name));
            }
        }
    }
    mistakes
}

/// A row has no message, because the reader has it and comes here with its code.
fn row(code: &Code) -> [String; 4] {
    let certainty = match code.certainty {
        Certainty::Harmless => "harmless",
        Certainty::Lost => "lost",
        Certainty::Unknown => "unknown",
    };
    let handling = match code.handling {
        Handling::Refuse => "refuses".to_owned(),
        Handling::RefuseUnlessLeftOut(option) => format!("refuses; `{option}` leaves it out"),
        Handling::RefuseUnlessAccepted => "needs `--accept`".to_owned(),
        Handling::RefuseWithout(option) => format!("needs `--accept` or `{option}`"),
        Handling::ChosenBy(option) => format!("reports the effect of `{option}`"),
        Handling::Report => "reports".to_owned(),
        Handling::Warn => "warns".to_owned(),
    };
    [format!("`{}`", code.name), certainty.to_owned(), handling, code.meaning.to_owned()]
}

#[test]
fn page_of_verdicts_is_current() {
    let commands = commands::all();
    let mut parts = Vec::new();
    for (name, codes) in codes_by_command() {
        // The exporter is another program, whose options are not known here.
        if !name.starts_with("export") {
            let found = commands.iter().find(|(known, _)| known == name);
            let (_, command) = found.unwrap_or_else(|| panic!("`thalweg {name}` is no command"));
            assert_eq!(mistakes(&codes, command), [""; 0], "in the codes of `thalweg {name}`");
        }
        parts.push(format!("\n## thalweg {name}\n"));
        parts.push(table(
            ["code", "records", "effect", "beyond the message"],
            codes.into_iter().map(row),
        ));
    }
    ReferencePage::read("verdicts").compare(&parts.concat());
}

#[test]
fn repeated_name_and_unknown_option_are_found() {
    let code = Code {
        name: "lost",
        meaning: "Records are lost.",
        certainty: Certainty::Lost,
        handling: Handling::RefuseWithout("--force"),
        sentence: "the step loses {subjects}",
        remedy: "",
        hint: "",
        advises_option: false,
        accepted: "",
    };
    let with_option = |long: &'static str| {
        Command::new("step").args([long, "accept"].map(|long| Arg::new(long).long(long)))
    };
    assert_eq!(mistakes(&[&code], &with_option("force")), [""; 0]);
    assert_eq!(mistakes(&[&code, &code], &with_option("force")), ["two codes have the name lost"]);
    assert_eq!(mistakes(&[&code], &with_option("yes")), ["lost needs the unknown option --force"]);
}
