//! The commands that have verdicts.

use super::{attach, backup, merge, promote, redrive, rescue, verify, way_back};
use crate::Code;

/// The codes of one command.
#[derive(Debug)]
pub struct CommandCodes {
    /// The command as a user types it, without `thalweg`.
    pub name: &'static str,
    pub codes: &'static [&'static Code],
}

pub const COMMANDS: &[CommandCodes] = &[
    CommandCodes { name: "remote attach", codes: attach::ALL },
    CommandCodes { name: "backup create", codes: backup::ALL },
    CommandCodes { name: "queue redrive", codes: redrive::ALL },
    CommandCodes { name: "trash restore", codes: merge::ALL },
    CommandCodes { name: "migrate verify", codes: verify::ALL },
    CommandCodes { name: "migrate promote", codes: promote::ALL },
    CommandCodes { name: "migrate rescue", codes: rescue::ALL },
    CommandCodes { name: "migrate back", codes: way_back::ALL },
];

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Certainty, Handling};

    /// These checks follow the step, so they have nothing left to refuse.
    const AFTER_THE_STEP: &[&Code] = &[
        promote::GROWTH_UNCHECKED,
        promote::STATUS_OUTDATED,
        promote::LETTERS_UNCHECKED,
        promote::REGISTRY_FAULT,
        promote::FINDINGS_UNREAD,
        rescue::MIXED_MEANWHILE,
        rescue::ENCODINGS_UNCOMPARED,
        rescue::STATUS_OUTDATED,
    ];

    #[test]
    fn code_that_advises_its_option_declares_that() {
        let codes = COMMANDS.iter().flat_map(|command| command.codes);
        for code in codes.filter(|code| code.accepted.is_empty()) {
            let advice = [code.remedy, code.hint].concat();
            let advises_option =
                matches!(code.handling, Handling::RefuseWithout(option) if advice.contains(option));
            assert_eq!(code.advises_option, advises_option, "{}", code.name);
        }
    }

    #[test]
    fn only_released_warnings_may_warn_of_a_loss() {
        let released: Vec<_> = include_str!("released_warnings.txt").lines().collect();
        for CommandCodes { name, codes } in COMMANDS {
            for code in codes.iter().filter(|code| code.handling == Handling::Warn) {
                let line = format!("{name}: {}", code.name);
                let may_warn = code.certainty == Certainty::Harmless
                    || AFTER_THE_STEP.contains(code)
                    || released.contains(&line.as_str());
                assert!(may_warn, "{line} is new, so it must refuse its step");
            }
        }
    }
}
