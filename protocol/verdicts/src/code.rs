//! One row of the table of verdicts.

/// The knowledge that a finding has about its subject.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Certainty {
    /// No record is harmed, but the user should know of a change.
    Harmless,
    /// The step loses, skips or repeats the subject's records, or replaces its value.
    Lost,
    /// The facts cannot rule out a loss.
    Unknown,
}

/// The effect of a finding on the step.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Handling {
    /// The user cannot accept the finding.
    Refuse,
    /// The user cannot accept the finding, but this option leaves its subject out of the step.
    RefuseUnlessLeftOut(&'static str),
    /// The step is refused until the user accepts the code. Then the finding is a warning.
    RefuseUnlessAccepted,
    /// Like `RefuseUnlessAccepted`, but this option accepts the code, too, together with others.
    RefuseWithout(&'static str),
    /// The finding arises only because this option asks for the loss, and the step goes on.
    ChosenBy(&'static str),
    /// A refusal would save no record, usually because the loss has happened already. The finding
    /// is reported, and the step goes on.
    Report,
    /// The finding is [harmless](Certainty::Harmless), and the step goes on.
    Warn,
}

impl Handling {
    /// Whether the finding stops a step for which the user has accepted nothing.
    pub const fn refuses(self) -> bool {
        !matches!(self, Self::ChosenBy(_) | Self::Report | Self::Warn)
    }
}

/// A kind of finding.
///
/// The texts of the message are templates. `{subjects}` stands for the subjects of the findings,
/// and any other `{name}` for a [detail](crate::Finding::with).
#[derive(Debug, PartialEq, Eq)]
pub struct Code {
    /// The name in messages, JSON and the manual. It is unique within its command.
    pub name: &'static str,
    /// The text that the manual adds to the message, in Markdown. It may be empty.
    pub meaning: &'static str,
    pub certainty: Certainty,
    pub handling: Handling,
    /// The sentence that describes the finding.
    pub sentence: &'static str,
    /// The advice to the user. It follows the sentence directly, so it begins with its own
    /// punctuation. It is empty if there is nothing to do.
    pub remedy: &'static str,
    /// Advice that gets a line of its own. It may be empty.
    pub hint: &'static str,
    /// Whether the remedy or the hint advises the accepting option, so that a user who has given
    /// the option gets neither.
    pub advises_option: bool,
    /// The whole message once the user has accepted the code. It is empty if the sentence is true
    /// for a step that goes on, too.
    pub accepted: &'static str,
}

impl Code {
    /// The code as a message shows it, between the sentence and the remedy.
    pub fn label(&self) -> String {
        format!(" [{}]", self.name)
    }

    /// Whether `--accept` takes this code.
    pub const fn is_acceptable(&self) -> bool {
        matches!(self.handling, Handling::RefuseUnlessAccepted | Handling::RefuseWithout(_))
    }

    /// Whether the user has accepted this code. `given` has the names of the accepted codes, and
    /// the options that accept several, such as `--force`.
    pub fn is_accepted(&self, given: &[&str]) -> bool {
        (self.is_acceptable() && given.contains(&self.name))
            || matches!(self.handling, Handling::RefuseWithout(option) if given.contains(&option))
    }
}

/// Declares the codes of one command, and lists them in `ALL`. A row has an optional meaning, the
/// constant, the name, the certainty, the handling, the sentence, the remedy, and optionally the
/// fields `hint`, `advises_option` and `accepted`.
macro_rules! codes {
    ($(
        $(#[doc = $meaning:literal])*
        $constant:ident = $name:literal, $certainty:ident, $handling:ident $(($option:expr))?,
            $sentence:expr, $remedy:expr $(, hint: $hint:expr)?
            $(, advises_option: $advises_option:literal)? $(, accepted: $accepted:literal)?;
    )*) => {
        $(
            $(#[doc = $meaning])*
            pub const $constant: &$crate::Code = &$crate::Code {
                name: $name,
                meaning: concat!($($meaning),*).trim_ascii_start(),
                certainty: $crate::Certainty::$certainty,
                handling: $crate::Handling::$handling $(($option))?,
                sentence: $sentence,
                remedy: $remedy,
                hint: [$($hint,)? ""][0],
                advises_option: [$($advises_option,)? false][0],
                accepted: concat!($($accepted)?),
            };
        )*

        pub const ALL: &[&$crate::Code] = &[$($constant),*];
    };
}

pub(crate) use codes;
