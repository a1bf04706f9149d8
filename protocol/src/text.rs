//! Keeps the texts of clients from becoming commands, for a terminal or for a shell.

use std::fmt::Write;

/// Whether a character commands a terminal, ends a line, reorders the text around it, or cannot be
/// seen.
pub fn is_invisible(character: char) -> bool {
    character.is_control()
        || matches!(
            character,
            '\u{61c}' | '\u{200b}' | '\u{200e}' | '\u{200f}' | '\u{2028}'..='\u{202e}' | '\u{2066}'..='\u{2069}' | '\u{feff}'
        )
}

/// Escapes the [invisible](is_invisible) characters in a client's text, so that it cannot command a
/// terminal or forge a line.
pub fn printable(text: &str) -> String {
    // Most texts are copied at once. Without an early end, the compiler tests many bytes together.
    if text.bytes().fold(true, |is_plain, byte| is_plain & matches!(byte, b' '..=b'~')) {
        return text.to_owned();
    }
    let mut printable = String::with_capacity(text.len());
    for char in text.chars() {
        if is_invisible(char) {
            printable.extend(char.escape_debug());
        } else {
            printable.push(char);
        }
    }
    printable
}

/// Quotes a text, if necessary, for a command that the user copies. The word is printable, and has
/// no backtick, because backticks enclose the commands in messages.
pub fn shell_word(text: &str) -> String {
    let is_plain = |char: char| char.is_alphanumeric() || "/._-+:,@%".contains(char);
    let needs_escape = |char: char| is_invisible(char) || char == '`';
    if !text.is_empty() && text.chars().all(is_plain) {
        return text.to_owned();
    }
    if !text.contains(needs_escape) {
        return format!("'{}'", text.replace('\'', r"'\''"));
    }
    let mut word = "$'".to_owned();
    for char in text.chars() {
        // A shell without `$'…'` would end the word at an escaped apostrophe, so that is a number.
        if needs_escape(char) || matches!(char, '\'' | '\\') {
            for byte in char.encode_utf8(&mut [0; 4]).bytes() {
                // Writing to a string cannot fail.
                _ = write!(word, "\\{byte:03o}");
            }
        } else {
            word.push(char);
        }
    }
    word + "'"
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn word_is_quoted_only_as_far_as_necessary() {
        assert_eq!(shell_word("billing.eu-1"), "billing.eu-1");
        assert_eq!(shell_word(""), "''");
        assert_eq!(shell_word("it's; $HOME"), r"'it'\''s; $HOME'");
        assert_eq!(shell_word("a\n`b'\u{9b}"), r"$'a\012\140b\047\302\233'");
    }
}
