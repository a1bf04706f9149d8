//! Rewrites a command line with habits into the words that clap expects.
//!
//! Finds the command first, because other tools allow options before it, and because the meaning
//! of a habit depends on the command. Leaves every word that it does not understand to clap.

use std::collections::VecDeque;
use std::ffi::OsString;

use clap::{Arg, Command};
use thalweg_operations::failure::Failure;

use super::habit::{Habit, Meaning, name_of};
use super::table::HABITS;

/// The options that clap adds to each command only when it parses.
const BUILT_IN: [&str; 4] = ["--help", "-h", "--version", "-V"];

/// Translates the words of a command line, of which the first is the program. Fails with advice for
/// a habit that has no clear meaning.
pub(crate) fn translate(
    top: &Command,
    words: impl IntoIterator<Item = OsString>,
) -> Result<Vec<OsString>, Failure> {
    let mut line = Line::new(top, words);
    line.find_command();
    line.translate_options()?;
    Ok(line.into_words())
}

/// The arguments for another program that runs the command `name`; `None` if the line has another
/// command. Options before that program's subcommand move behind it. No habit is translated.
pub(crate) fn arguments_of(
    name: &str,
    top: &Command,
    words: impl IntoIterator<Item = OsString>,
) -> Option<Vec<OsString>> {
    let mut line = Line::new(top, words);
    line.find_command();
    if line.path != name {
        return None;
    }
    // The head begins with this program, and ends with the name.
    line.head.pop();
    let mut options: Vec<OsString> = line.head.split_off(1);
    while let Some(option) = line.unread.front().and_then(TypedOption::parse) {
        let own = line.own_option_has_value(&option.name);
        let known = own.or_else(|| later_option_has_value(top, &option.name));
        let Some(has_value) = known else { break };
        options.extend(line.take(option.word_count(has_value)));
    }
    let subcommand = line.unread.pop_front();
    Some(subcommand.into_iter().chain(options).chain(line.unread).collect())
}

/// A command line during its translation.
struct Line<'a> {
    top: &'a Command,
    /// The innermost command that was found so far.
    command: &'a Command,
    /// The names that lead to `command`, such as `topic create`.
    path: String,
    unread: VecDeque<OsString>,
    /// The words up to the name of the command, and the operands that habits have named.
    head: Vec<OsString>,
    /// The other words that were read.
    tail: Vec<OsString>,
    /// The options of [`Meaning::Implies`].
    implied: Vec<String>,
}

/// A word that begins with a hyphen.
struct TypedOption {
    /// With its hyphens: `--topic` or `-t`.
    name: String,
    /// The rest of the word, as in `--topic=orders` or `-torders`.
    attached: Option<String>,
}

impl TypedOption {
    fn parse(word: &OsString) -> Option<Self> {
        let word = word.to_str().filter(|word| word.starts_with('-') && *word != "--")?;
        let is_long = word.starts_with("--");
        let (name, rest) = word.split_at_checked(if is_long { name_of(word).len() } else { 2 })?;
        let attached = match rest.strip_prefix('=') {
            // kcat's `-K=` makes the equals sign the separator.
            Some(value) if is_long || !value.is_empty() => Some(value),
            _ => Some(rest).filter(|rest| !rest.is_empty()),
        };
        Some(Self { name: name.to_owned(), attached: attached.map(str::to_owned) })
    }

    /// The number of its words, including a separate value.
    fn word_count(&self, has_value: bool) -> usize {
        if has_value && self.attached.is_none() { 2 } else { 1 }
    }
}

impl<'a> Line<'a> {
    fn new(top: &'a Command, words: impl IntoIterator<Item = OsString>) -> Self {
        let mut unread: VecDeque<OsString> = words.into_iter().collect();
        let head = unread.pop_front().into_iter().collect();
        Self {
            top,
            command: top,
            path: String::new(),
            unread,
            head,
            tail: Vec::new(),
            implied: Vec::new(),
        }
    }

    /// Reads up to the name of the innermost command. Moves the options that only a subcommand
    /// understands behind that name.
    fn find_command(&mut self) {
        let mut postponed: Vec<OsString> = Vec::new();
        while self.command.has_subcommands()
            && let Some(word) = self.unread.front()
        {
            if let Some(subcommand) = self.command.find_subcommand(word) {
                self.unread.pop_front();
                self.enter(subcommand);
                continue;
            }
            let Some(option) = TypedOption::parse(word) else { break };
            if let Some(has_value) = self.own_option_has_value(&option.name) {
                let words = self.take(option.word_count(has_value));
                self.head.extend(words);
            } else if let Some(subcommand) = self.verb(&option) {
                self.take_flag(&option);
                self.enter(subcommand);
            } else if let Some(has_value) = later_option_has_value(self.command, &option.name) {
                postponed.extend(self.take(option.word_count(has_value)));
            } else {
                break;
            }
        }
        if self.command.is_subcommand_required_set() {
            // The missing command is the mistake to report, unless a habit has better advice.
            postponed.retain(|word| self.has_hint(word));
        }
        for word in postponed.into_iter().rev() {
            self.unread.push_front(word);
        }
    }

    fn enter(&mut self, subcommand: &'a Command) {
        let name = subcommand.get_name();
        self.command = subcommand;
        format!("{} {name}", self.path).trim_start().clone_into(&mut self.path);
        self.head.push(name.into());
    }

    /// The subcommand for which the option stands.
    fn verb(&self, option: &TypedOption) -> Option<&'a Command> {
        self.habits(&option.name).find_map(|habit| match habit.meaning {
            Meaning::Verb(name) => self.command.find_subcommand(name),
            _ => None,
        })
    }

    fn has_hint(&self, word: &OsString) -> bool {
        let is_hint = |habit: &Habit| matches!(habit.meaning, Meaning::Hint(_));
        TypedOption::parse(word).is_some_and(|option| self.habits(&option.name).any(is_hint))
    }

    /// Translates the words up to `--`.
    fn translate_options(&mut self) -> Result<(), Failure> {
        while let Some(word) = self.unread.front().filter(|word| *word != "--") {
            let mut word_count = 1;
            if let Some(option) = TypedOption::parse(word) {
                if let Some(has_value) = self.own_option_has_value(&option.name) {
                    self.refuse_clash(&option)?;
                    word_count = option.word_count(has_value);
                } else if self.translate_habit(&option)? {
                    continue;
                }
            }
            let words = self.take(word_count);
            self.tail.extend(words);
        }
        Ok(())
    }

    fn refuse_clash(&self, option: &TypedOption) -> Result<(), Failure> {
        // A further option is no value.
        let Some(value) = self.value(option).filter(|value| !value.starts_with('-')) else {
            return Ok(());
        };
        for habit in self.habits(&option.name) {
            if let Meaning::Clash(advice) = habit.meaning
                && habit.capture(&value).is_some()
            {
                let problem = format!("{} takes no value such as {value:?}", option.name);
                return Err(usage(&problem, advice));
            }
        }
        Ok(())
    }

    /// Translates the next option. Returns false if no habit fits, and then reads nothing.
    fn translate_habit(&mut self, option: &TypedOption) -> Result<bool, Failure> {
        let name = &option.name;
        let value = self.value(option);
        let fits = |habit: &&Habit| match (habit.pattern(), &value) {
            (None, _) => option.attached.is_none() || !name.starts_with("--"),
            (Some(_), Some(value)) => habit.capture(value).is_some(),
            (Some(pattern), None) => pattern == "*",
        };
        let Some(habit) = self.habits(name).filter(fits).find(|habit| self.can_follow(habit))
        else {
            return Ok(false);
        };
        if let Meaning::Hint(advice) = habit.meaning {
            let command = format!("thalweg {}", self.path);
            return Err(usage(&format!("`{}` has no option {name}", command.trim_end()), advice));
        }
        let mut captured = "";
        if habit.pattern().is_some() {
            let missing = || Failure::usage(format!("{name} needs a value"));
            captured = value.as_ref().and_then(|value| habit.capture(value)).ok_or_else(missing)?;
            self.take(option.word_count(true));
        } else {
            self.take_flag(option);
        }
        match habit.meaning {
            Meaning::Means(own) => self.tail.push(own.replace('*', captured).into()),
            Meaning::Implies(own) => self.implied.push(own.replace('*', captured)),
            Meaning::Operand if captured.starts_with('-') => {
                let advice = "a name that begins with a hyphen belongs at the end, after `--`";
                return Err(usage(&format!("{name} needs a name, not {captured}"), advice));
            }
            Meaning::Operand => self.head.push(captured.into()),
            Meaning::Needless | Meaning::Verb(_) | Meaning::Hint(_) | Meaning::Clash(_) => {}
        }
        Ok(true)
    }

    /// Whether the command has the argument for which the habit stands.
    fn can_follow(&self, habit: &Habit) -> bool {
        match habit.meaning {
            Meaning::Means(own) | Meaning::Implies(own) => {
                self.own_option_has_value(name_of(own)).is_some()
            }
            Meaning::Operand => self.command.get_positionals().next().is_some(),
            Meaning::Needless | Meaning::Hint(_) => true,
            Meaning::Verb(_) | Meaning::Clash(_) => false,
        }
    }

    /// The habits of the command that have this spelling.
    fn habits(&self, name: &str) -> impl Iterator<Item = &'static Habit> {
        HABITS.iter().filter(move |habit| habit.has_spelling(name) && habit.covers(&self.path))
    }

    /// Whether this option of the command takes a value; `None` if the command lacks the option.
    fn own_option_has_value(&self, name: &str) -> Option<bool> {
        let global = self.top.get_arguments().filter(|argument| argument.is_global_set());
        let mut arguments = self.command.get_arguments().chain(global);
        let own = arguments.find(|argument| has_spelling(argument, name)).map(needs_value);
        own.or_else(|| BUILT_IN.contains(&name).then_some(false))
    }

    /// The text that would be the value of the next option. A long option is never a value.
    fn value(&self, option: &TypedOption) -> Option<String> {
        let next = self.unread.get(1).and_then(|word| word.to_str());
        let next = next.filter(|word| !word.starts_with("--"));
        option.attached.as_deref().or(next).map(str::to_owned)
    }

    fn take(&mut self, word_count: usize) -> Vec<OsString> {
        self.unread.drain(..word_count.min(self.unread.len())).collect()
    }

    /// Reads an option without a value. Leaves the other letters of a word such as `-Ceq` unread.
    fn take_flag(&mut self, option: &TypedOption) {
        self.unread.pop_front();
        if let Some(letters) = &option.attached {
            self.unread.push_front(format!("-{letters}").into());
        }
    }

    fn into_words(mut self) -> Vec<OsString> {
        for implied in self.implied {
            let mut given = self.tail.iter().filter_map(|word| word.to_str());
            if !given.any(|word| name_of(word) == name_of(&implied)) {
                self.tail.push(implied.into());
            }
        }
        self.head.into_iter().chain(self.tail).chain(self.unread).collect()
    }
}

/// Whether a habit, or an option of a command below `parent`, takes a value; `None` if there is no
/// such option.
fn later_option_has_value(parent: &Command, name: &str) -> Option<bool> {
    let habit = HABITS.iter().find(|habit| habit.has_spelling(name));
    habit
        .map(|habit| habit.pattern().is_some())
        .or_else(|| find_below(parent, name).map(needs_value))
}

fn find_below<'a>(parent: &'a Command, name: &str) -> Option<&'a Arg> {
    parent.get_subcommands().find_map(|command| {
        let own = command.get_arguments().find(|argument| has_spelling(argument, name));
        own.or_else(|| find_below(command, name))
    })
}

fn has_spelling(argument: &Arg, name: &str) -> bool {
    if let Some(long) = name.strip_prefix("--") {
        let aliases = argument.get_all_aliases().unwrap_or_default();
        return argument.get_long() == Some(long) || aliases.contains(&long);
    }
    let aliases = argument.get_all_short_aliases().unwrap_or_default();
    let letter = name.chars().nth(1);
    letter.is_some_and(|letter| argument.get_short() == Some(letter) || aliases.contains(&letter))
}

fn needs_value(argument: &Arg) -> bool {
    argument.get_action().takes_values()
        && argument.get_num_args().is_none_or(|count| count.min_values() > 0)
}

fn usage(problem: &str, advice: &str) -> Failure {
    Failure::usage(problem).with_hint(advice)
}
