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
    /// No option accepts the finding.
    Refuse,
    /// The step is refused without this option. With the option, the finding is a warning.
    RefuseWithout(&'static str),
    /// The step goes on.
    Warn,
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
    /// The whole message once the user has given the accepting option. It is empty if the sentence
    /// is true for a step that goes on, too.
    pub accepted: &'static str,
}

impl Code {
    /// The code as a message shows it, between the sentence and the remedy.
    pub fn label(&self) -> String {
        format!(" [{}]", self.name)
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
