//! The commands that have verdicts.

use super::{attach, backup, merge, promote, redrive, rescue, verify, way_back};
use crate::Code;

/// The codes of one command.
#[derive(Debug)]
pub struct Command {
    /// The command as a user types it, without `thalweg`.
    pub name: &'static str,
    pub codes: &'static [&'static Code],
}

pub const COMMANDS: &[Command] = &[
    Command { name: "remote attach", codes: attach::ALL },
    Command { name: "backup create", codes: backup::ALL },
    Command { name: "queue redrive", codes: redrive::ALL },
    Command { name: "trash restore", codes: merge::ALL },
    Command { name: "migrate verify", codes: verify::ALL },
    Command { name: "migrate promote", codes: promote::ALL },
    Command { name: "migrate rescue", codes: rescue::ALL },
    Command { name: "migrate back", codes: way_back::ALL },
];

#[cfg(test)]
mod tests {
    use super::*;
    use crate::words::fill;

    /// A user finds the entry of a message in the manual only by its fixed words.
    #[test]
    fn no_sentence_is_only_placeholders() {
        for Command { name, codes } in COMMANDS {
            for code in *codes {
                let fixed = fill(code.sentence, |_| Some(""));
                let words = fixed.split(' ').filter(|word| word.contains(char::is_alphabetic));
                assert!(words.count() >= 2, "{} of `thalweg {name}`: {}", code.name, code.sentence);
            }
        }
    }
}
