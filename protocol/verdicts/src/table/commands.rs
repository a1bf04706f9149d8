//! The commands that have verdicts.

use super::{
    attach, backup, copy, erase, export, merge, promote, redrive, rescue, verify, way_back,
};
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
    CommandCodes { name: "erase", codes: erase::ALL },
    CommandCodes { name: "export run", codes: export::ALL },
    CommandCodes { name: "migrate", codes: copy::ALL },
    CommandCodes { name: "migrate verify", codes: verify::ALL },
    CommandCodes { name: "migrate promote", codes: promote::ALL },
    CommandCodes { name: "migrate rescue", codes: rescue::ALL },
    CommandCodes { name: "migrate back", codes: way_back::ALL },
];

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Certainty, Handling};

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
    fn exactly_the_harmless_codes_warn() {
        let mut wrong = Vec::new();
        for CommandCodes { name, codes } in COMMANDS {
            for code in *codes {
                if (code.handling == Handling::Warn) != (code.certainty == Certainty::Harmless) {
                    wrong.push(format!("{name}: {}", code.name));
                }
            }
        }
        assert_eq!(wrong, [""; 0], "refuse a loss that the user can prevent, and report others");
    }
}
