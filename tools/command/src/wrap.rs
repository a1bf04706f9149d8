//! Wraps text at the width of a terminal.

use std::io::IsTerminal;
use std::os::fd::AsFd;

use rustix::termios::tcgetwinsize;

/// For a terminal that does not report its width.
const TERMINAL_WIDTH: usize = 80;

/// The characters in a line of the terminal; `None` for a pipe or a file.
pub(crate) fn terminal_width(stream: &(impl AsFd + IsTerminal)) -> Option<usize> {
    let known = || tcgetwinsize(stream).ok().map(|size| usize::from(size.ws_col));
    stream.is_terminal().then(|| known().filter(|width| *width > 0).unwrap_or(TERMINAL_WIDTH))
}

/// The columns that a text takes on a terminal: two for a wide character, none for colour codes.
pub fn width(text: &str) -> usize {
    console::measure_text_width(text)
}

/// Wraps a cell of a table: after spaces and punctuation, and within words that are longer than a
/// line.
pub(crate) fn cell(text: &str, width_max: usize) -> Vec<String> {
    let mut lines = vec![String::new()];
    let mut left = width_max;
    for word in text.split_inclusive([' ', ',', ';', '/', '.', ':', '-', '_']) {
        let needed = width(word.trim_end());
        if needed > left && left < width_max {
            lines.push(String::new());
            left = width_max;
        }
        for char in word.chars() {
            let char_width = width(char.encode_utf8(&mut [0; 4]));
            if char_width > left && left < width_max && char != ' ' {
                lines.push(String::new());
                left = width_max;
            }
            if let Some(line) = lines.last_mut() {
                line.push(char);
                left = left.saturating_sub(char_width);
            }
        }
    }
    lines.iter().map(|line| line.trim_end().to_owned()).collect()
}

/// Wraps sentences at spaces and keeps their indentation. After a short label, such as
/// `killed   process 7`, the following lines start below the text. Commands in backquotes are never
/// broken, so that they can be copied; neither are the fields of a line with several, which are
/// separated by three spaces.
pub fn prose(text: &str, width_max: usize) -> String {
    let lines = text.split('\n').map(|line| {
        let content = line.trim_start_matches(' ');
        let indent = line.get(..line.len() - content.len()).unwrap_or_default();
        if width(line) <= width_max {
            line.to_owned()
        } else if let Some((label, text)) = labelled(content) {
            let column = " ".repeat(indent.len() + width(label));
            let text = joined(words(text), " ", &column, width_max);
            format!("{indent}{label}{}", text.trim_start_matches(' '))
        } else if content.contains(FIELD_GAP) {
            joined(content.split(FIELD_GAP), FIELD_GAP, indent, width_max)
        } else {
            joined(words(content), " ", indent, width_max)
        }
    });
    lines.collect::<Vec<_>>().join("\n")
}

const FIELD_GAP: &str = "   ";

const LABEL_WIDTH_MAX: usize = 16;

/// Splits a line into a short label with its spaces, and the text; `None` for a line with more
/// columns.
fn labelled(line: &str) -> Option<(&str, &str)> {
    let mut text = line.get(line.find("  ")?..)?.trim_start_matches(' ');
    // The escape code that ends the label's colour belongs to the label.
    while let Some((_, behind)) = text.strip_prefix("\x1b[").and_then(|code| code.split_once('m')) {
        text = behind.trim_start_matches(' ');
    }
    let label = line.strip_suffix(text)?;
    (width(label) <= LABEL_WIDTH_MAX && !text.contains("  ")).then_some((label, text))
}

/// Joins parts to lines that are as long as possible.
fn joined<'a>(
    parts: impl Iterator<Item = &'a str>,
    gap: &str,
    indent: &str,
    width_max: usize,
) -> String {
    let mut text = indent.to_owned();
    let mut used = indent.len();
    for part in parts {
        let needed = width(part);
        let is_first = used == indent.len();
        if !is_first && used + gap.len() + needed > width_max {
            text.extend(["\n", indent]);
            used = indent.len();
        } else if !is_first {
            text.push_str(gap);
            used += gap.len();
        }
        text.push_str(part);
        used += needed;
    }
    text
}

/// The words of a line. Text in backquotes counts as one word.
fn words(line: &str) -> impl Iterator<Item = &str> {
    let mut is_quoted = false;
    line.split(move |char| {
        is_quoted ^= char == '`';
        char == ' ' && !is_quoted
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn cells_break_behind_punctuation_and_within_long_words() {
        assert_eq!(cell("orders.eu-west", 10), ["orders.eu-", "west"]);
        assert_eq!(cell("not in sync: 2", 6), ["not in", "sync:", "2"]);
        assert_eq!(cell("abcdefgh", 3), ["abc", "def", "gh"]);
        assert_eq!(cell("", 3), [""]);
        assert_eq!(cell("ab cd", 2), ["ab", "cd"]);
    }

    #[test]
    fn wide_characters_take_two_columns() {
        assert_eq!(width("\x1b[1m订单\x1b[0m 🌋"), 7);
        assert_eq!(width("e\u{301}"), 1);
        assert_eq!(cell("订单编号", 5), ["订单", "编号"]);
    }

    #[test]
    fn prose_keeps_its_indentation_commands_and_columns() {
        assert_eq!(prose("  hint: is there one", 12), "  hint: is\n  there one");
        assert_eq!(prose("see `thalweg topic list` now", 10), "see\n`thalweg topic list`\nnow");
        assert_eq!(prose("topic a   id b   and more", 17), "topic a   id b\nand more");
        assert_eq!(prose("  2  one two three", 13), "  2  one two\n     three");
        assert_eq!(prose("\x1b[2ma  \x1b[0m one two", 8), "\x1b[2ma  \x1b[0m one\n    two");
        assert_eq!(prose("\x1b[1mone\x1b[0m two", 7), "\x1b[1mone\x1b[0m two");
    }
}
