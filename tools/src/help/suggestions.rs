//! Replaces clap's suggestions for an unknown command or option.
//!
//! Clap suggests whatever has similar letters, such as `trash` for `status`. Here a word is first
//! looked up by its meaning. A similar name is suggested only for a likely typing mistake. The last
//! resort is another command that has this name or this option.

use clap::builder::StyledStr;
use clap::error::{ContextKind, ContextValue, ErrorKind};
use clap::{Command, Error};

/// Words that name no command, separated by `|`, and the commands that they mean. A word within a
/// command begins with that command.
#[rustfmt::skip]
pub(super) const MEANINGS: &[(&str, &str)] = &[
    ("publish|send|write|put|pub|topic publish|topic produce|queue publish|queue send", "produce"),
    ("read|tail|cat|subscribe|sub|topic consume|topic read|topic tail", "consume"),
    ("search|grep|topic search", "find"),
    ("forget|redact|topic erase", "erase"),
    ("start|run|server|broker", "serve"),
    ("ui|web|dashboard", "console"),
    ("worker|queue work|queue consume", "work"),
    ("status|info|brokers|cluster describe|cluster info|cluster list", "cluster status"),
    ("health|doctor|cluster health", "cluster check"),
    ("connections|cluster client|cluster clients|cluster connections", "client list"),
    ("du|df|cluster du|cluster df|cluster log-dirs", "cluster disks"),
    ("bundle|debug|cluster bundle|cluster debug", "cluster report"),
    ("log level|cluster loggers|cluster logging", "cluster log-level"),
    ("cluster delete", "cluster remove"),
    ("cluster decommission", "cluster retire"),
    ("cluster reassign|topic reassign|topic move", "cluster move"),
    ("consumer-groups|consumers|lag|group lag", "group list"),
    ("replay|seek|group seek|group rewind|group replay|queue reset|queue purge", "group reset"),
    ("topic truncate|topic trim|topic trim-prefix|topic purge|topic clear|topic empty", "topic delete-records"),
    ("topic restore|topic undelete|undelete|undo", "trash restore"),
    ("topic update|topic edit|topic config|topic add-partitions", "topic alter"),
    ("topic info|topic get", "topic describe"),
    ("topic rm|topic drop", "topic delete"),
    ("topic ls|ls", "topic list"),
    ("queue dlq|queue dead-letters|dlq", "queue letters"),
    ("queue replay|queue requeue", "queue redrive"),
    ("registry|subjects", "schema list"),
    ("schema register", "schema add"),
    ("mirror", "migrate"),
];

/// With more commands that fit, none is suggested.
const SUGGESTED_MAX: usize = 4;

/// A shorter name may have one wrong letter, and a longer name two.
const LONG_NAME_CHARS_MIN: usize = 8;

/// `path` leads to the command within which the error has occurred.
pub(super) fn corrected(mut error: Error, top: &Command, path: &[String]) -> Error {
    let mut tips = match error.remove(ContextKind::Suggested) {
        Some(ContextValue::StyledStrs(tips)) => tips,
        _ => Vec::new(),
    };
    // Passed as a value, an unknown option would become the name of a topic or a group.
    tips.retain(|tip| !tip.to_string().contains("as a value"));
    let own_tip = match error.kind() {
        ErrorKind::InvalidSubcommand => correct_command(&mut error, top, path),
        ErrorKind::UnknownArgument => correct_option(&mut error, top, path),
        _ => None,
    };
    tips.extend(own_tip.map(StyledStr::from));
    if !tips.is_empty() {
        error.insert(ContextKind::Suggested, ContextValue::StyledStrs(tips));
    }
    error
}

fn correct_command(error: &mut Error, top: &Command, path: &[String]) -> Option<String> {
    let typed = error.get(ContextKind::InvalidSubcommand)?.to_string();
    let similar = error.remove(ContextKind::SuggestedSubcommand);
    let line = [path, std::slice::from_ref(&typed)].concat().join(" ");
    let meaning = MEANINGS.iter().find(|(words, _)| words.split('|').any(|word| word == line));
    if let Some((_, command)) = meaning {
        return Some(format!("did you mean {}?", listed(&[(*command).to_owned()])?));
    }
    if let Some(ContextValue::Strings(mut names)) = similar {
        names.retain(|name| is_mistyped(&typed, name));
        if !names.is_empty() {
            error.insert(ContextKind::SuggestedSubcommand, ContextValue::Strings(names));
            return None;
        }
    }
    let namesakes = paths_where(top, &|command| command.get_name() == typed);
    Some(format!("did you mean {}?", listed(&namesakes)?))
}

fn correct_option(error: &mut Error, top: &Command, path: &[String]) -> Option<String> {
    let typed = error.get(ContextKind::InvalidArg)?.to_string();
    let name = typed.strip_prefix("--")?;
    if let Some(similar) = error.remove(ContextKind::SuggestedArg) {
        if is_mistyped(name, similar.to_string().trim_start_matches('-')) {
            error.insert(ContextKind::SuggestedArg, similar);
            return None;
        }
        // Clap has put the suggested option into this line.
        error.remove(ContextKind::Usage);
    }
    let noun = top.find_subcommand(path.first()?)?;
    let has_option =
        |command: &Command| command.get_arguments().any(|it| it.get_long() == Some(name));
    let verbs = paths_where(noun, &has_option);
    let owners: Vec<_> = verbs.iter().map(|verb| format!("{} {verb}", noun.get_name())).collect();
    Some(format!("{typed} is an option of {}", listed(&owners)?))
}

/// The paths of the commands below `parent` that pass the test.
fn paths_where(parent: &Command, test: &dyn Fn(&Command) -> bool) -> Vec<String> {
    let mut paths = Vec::new();
    for command in parent.get_subcommands().filter(|command| !command.is_hide_set()) {
        let name = command.get_name();
        paths.extend(test(command).then(|| name.to_owned()));
        paths.extend(paths_where(command, test).iter().map(|path| format!("{name} {path}")));
    }
    paths
}

/// `None` for no command, and for too many.
fn listed(paths: &[String]) -> Option<String> {
    let commands: Vec<_> = paths.iter().map(|command| format!("`thalweg {command}`")).collect();
    (1..=SUGGESTED_MAX).contains(&commands.len()).then(|| commands.join(" or "))
}

/// Whether the words differ only by an ending, or by a slip of the fingers.
fn is_mistyped(typed: &str, name: &str) -> bool {
    let mistakes_max = if name.len() < LONG_NAME_CHARS_MIN { 1 } else { 2 };
    name.starts_with(typed)
        || typed.starts_with(name)
        || strsim::osa_distance(typed, name) <= mistakes_max
}
