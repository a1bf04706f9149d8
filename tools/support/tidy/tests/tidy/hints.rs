//! Finds messages that put a text into a command without quoting it for the shell.
//!
//! People copy the commands of hints, and clients choose the names of groups and subjects. A value
//! in a command must therefore come from `shell_word`, or have a name that stands for plain values.

use crate::source::Source;

/// The names of values that have no sign with a meaning for a shell: numbers, addresses, the names
/// of topics, and the words of our own commands. A constant is plain, too.
const PLAIN: &str = "topic partition topic_partition index offset position positions from until \
    start broker draining owner cluster port join process factor minimum wanted state \
    command verb part option options setting";

/// Its commands are the headings of the generated manual.
const REFERENCE: &str = "tools/src/reference/";

pub(crate) fn unquoted(files: &[Source]) -> Vec<String> {
    let mut complaints = Vec::new();
    for file in files.iter().filter(|file| !file.is_test() && !file.path.starts_with(REFERENCE)) {
        let code = file.shipped();
        for (position, literal) in string_literals(code) {
            for name in commands(literal).flat_map(placeholders) {
                if !is_plain(name) && !is_quoted(name, code, position) {
                    let line = code[..position].lines().count();
                    complaints.push(format!(
                        "{}:{line}: a command contains {{{name}}}; write `let NAME = \
                         shell_word(…)`, or use a name of `PLAIN` if it fits the value",
                        file.path
                    ));
                }
            }
        }
    }
    complaints
}

/// The position and the content of each string literal outside of comments.
fn string_literals(code: &str) -> Vec<(usize, &str)> {
    let mut literals = Vec::new();
    let mut signs = code.char_indices();
    while let Some((position, sign)) = signs.next() {
        if code[position..].starts_with("//") {
            signs.find(|(_, sign)| *sign == '\n');
        } else if code[position..].starts_with("'\"'") {
            signs.nth(1);
        } else if sign == '"' {
            let mut is_escaped = false;
            let end = signs.find(|(_, sign)| {
                let ends = *sign == '"' && !is_escaped;
                is_escaped = *sign == '\\' && !is_escaped;
                ends
            });
            literals.extend(end.map(|(end, _)| (position, &code[position + 1..end])));
        }
    }
    literals
}

/// Several words between backticks, except a line of a file, and each `thalweg` with a subcommand
/// in the other text, up to the end of its line or column.
fn commands(literal: &str) -> impl Iterator<Item = &str> {
    literal.split('`').enumerate().filter_map(|(index, part)| {
        if index % 2 == 1 {
            return (part.contains(' ') && !part.contains(": ")).then_some(part);
        }
        let (_, command) = part.split_once("thalweg ")?;
        let line = command.split("\\n").next()?.split("  ").next()?;
        line.starts_with(char::is_lowercase).then_some(line)
    })
}

/// The name is empty for `{}`.
fn placeholders(command: &str) -> impl Iterator<Item = &str> {
    command.split('{').skip(1).filter_map(|rest| Some(rest.split_once('}')?.0))
}

fn is_plain(name: &str) -> bool {
    name.starts_with(char::is_uppercase) || PLAIN.split(' ').any(|plain| plain == name)
}

/// Whether the assignment of this name that is nearest to the literal calls `shell_word`.
fn is_quoted(name: &str, code: &str, position: usize) -> bool {
    let assignment = format!(" {name} = ");
    let nearest = code.match_indices(&assignment).min_by_key(|(found, _)| found.abs_diff(position));
    let line = nearest.and_then(|(found, _)| code[found..].lines().next());
    !name.is_empty() && line.is_some_and(|line| line.contains("shell_word("))
}

#[test]
fn unquoted_name_is_found() {
    let count = |code: &str| unquoted(&[Source::sample("tools/src/a.rs", code)]).len();
    assert_eq!(count(r#"format!("`thalweg queue alter {group}` changes it")"#), 1);
    assert_eq!(count(r#"format!("run thalweg user add {}", name)"#), 1);
    assert_eq!(count(r#"let quote = '"'; format!("a \" and `touch {path}`")"#), 1);
    assert_eq!(count(r#"let group = printable(name); format!("`thalweg work {group}`")"#), 1);
    assert_eq!(count(r#"let group = shell_word(name); format!("`thalweg work {group}`")"#), 0);
    assert_eq!(count(r#"format!("queue {group}: `thalweg topic describe {topic}`")"#), 0);
    assert_eq!(count("// \"`thalweg work {group}`\"\n"), 0);
}
