//! Rewrites a pattern from the syntax of RE2, which Kafka uses, to that of the crate `regex`.
//!
//! Only RE2 has `\Q…\E` and octal escapes. It takes `{` literally outside of a repetition, and in a
//! class also `[` and a hyphen that forms no range. Its `\w`, `\d` and `\s` cover only ASCII, so
//! their long repetitions stay small. Mistakes are copied, and the compilation reports them.

pub(super) fn rewrite(pattern: &str) -> String {
    let mut rewriter = Rewriter { rest: pattern, output: String::new() };
    while let Some(next) = rewriter.take() {
        match next {
            '\\' if rewriter.skip("Q") => rewriter.quotation(),
            '\\' => _ = rewriter.escape(),
            '[' => rewriter.class(),
            '{' if !is_repetition(rewriter.rest) => rewriter.literal(next),
            _ => rewriter.output.push(next),
        }
    }
    rewriter.output
}

/// The meaning of an escape or of an element of a class. Only a character can begin a range.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Element {
    Character,
    Class,
}

/// Each method for a construct begins behind the characters that open the construct.
struct Rewriter<'a> {
    rest: &'a str,
    output: String,
}

impl Rewriter<'_> {
    fn quotation(&mut self) {
        let (quoted, rest) = self.rest.split_once(r"\E").unwrap_or((self.rest, ""));
        self.output.push_str(&regex::escape(quoted));
        self.rest = rest;
    }

    fn class(&mut self) {
        let opening = if self.skip("^") { "[^" } else { "[" };
        self.output.push_str(opening);
        // The first element may be a literal `]`.
        while let Some(element) = self.element() {
            if element == Element::Character && !self.rest.starts_with("-]") && self.skip("-") {
                self.output.push('-');
                self.range_end();
            }
            if self.skip("]") {
                self.output.push(']');
                return;
            }
        }
    }

    fn range_end(&mut self) {
        let start = self.output.len();
        if self.element() == Some(Element::Class) {
            // A class cannot end a range. Written with brackets, it would pass for a literal `[`.
            self.output.replace_range(start.., r"\w");
        }
    }

    fn element(&mut self) -> Option<Element> {
        if self.rest.starts_with("[:") && self.copy_through(":]") {
            return Some(Element::Class);
        }
        match self.take()? {
            '\\' => Some(self.escape()),
            other => {
                self.literal(other);
                Some(Element::Character)
            }
        }
    }

    fn escape(&mut self) -> Element {
        if let Some(character) = self.octal() {
            self.literal(character);
            return Element::Character;
        }
        let escaped = self.take();
        if let Some(class) = escaped.and_then(ascii_class) {
            self.output.push_str(class);
            return Element::Class;
        }
        match escaped {
            Some(letter @ ('p' | 'P')) => {
                self.unicode_class(letter == 'P');
                return Element::Class;
            }
            Some('x') => {
                self.output.push_str(r"\x");
                self.copy_argument(2);
            }
            Some(letter) if letter.is_alphanumeric() => self.output.extend(['\\', letter]),
            Some(sign) => self.literal(sign),
            None => self.output.push('\\'),
        }
        Element::Character
    }

    fn unicode_class(&mut self, is_negated: bool) {
        if self.skip("{^") {
            self.output.push_str(if is_negated { r"\p{" } else { r"\P{" });
            self.copy_through("}");
        } else {
            self.output.push_str(if is_negated { r"\P" } else { r"\p" });
            self.copy_argument(1);
        }
    }

    /// Takes up to three octal digits. A single digit other than 0 would be a backreference.
    fn octal(&mut self) -> Option<char> {
        let count = self.rest.chars().take(3).take_while(|digit| digit.is_digit(8)).count();
        let (digits, rest) = self.rest.split_at(count);
        let code = u32::from_str_radix(digits, 8).ok().filter(|code| count > 1 || *code == 0)?;
        self.rest = rest;
        char::from_u32(code)
    }

    /// Copies a text in braces, or else `length` characters.
    fn copy_argument(&mut self, length: usize) {
        if self.rest.starts_with('{') && self.copy_through("}") {
            return;
        }
        let mut characters = self.rest.chars();
        self.output.extend(characters.by_ref().take(length));
        self.rest = characters.as_str();
    }

    /// Returns false, and copies nothing, if `end` is missing.
    fn copy_through(&mut self, end: &str) -> bool {
        let Some((copied, rest)) = self.rest.split_once(end) else { return false };
        self.output.extend([copied, end]);
        self.rest = rest;
        true
    }

    fn literal(&mut self, character: char) {
        self.output.push_str(&regex::escape(&character.to_string()));
    }

    fn take(&mut self) -> Option<char> {
        let mut characters = self.rest.chars();
        let first = characters.next();
        self.rest = characters.as_str();
        first
    }

    fn skip(&mut self, prefix: &str) -> bool {
        let Some(rest) = self.rest.strip_prefix(prefix) else { return false };
        self.rest = rest;
        true
    }
}

const fn ascii_class(letter: char) -> Option<&'static str> {
    Some(match letter {
        'd' => "[0-9]",
        'D' => "[^0-9]",
        's' => r"[\t\n\f\r ]",
        'S' => r"[^\t\n\f\r ]",
        'w' => "[0-9A-Za-z_]",
        'W' => "[^0-9A-Za-z_]",
        _ => return None,
    })
}

/// Whether the text behind a `{` begins like `2}`, `2,}` or `2,5}`.
fn is_repetition(text: &str) -> bool {
    let Some((bounds, _)) = text.split_once('}') else { return false };
    let (min, max) = bounds.split_once(',').unwrap_or((bounds, ""));
    !min.is_empty() && min.chars().chain(max.chars()).all(|digit| digit.is_ascii_digit())
}
