//! Parses `sasl.jaas.config`: `MODULE required name="value" name="value";`.

use std::collections::BTreeMap;

use super::properties::QUOTES;

/// One login module. Not `Debug`, because its options are secrets.
pub(super) struct Jaas {
    /// The name of the class, without its package.
    pub(super) module: String,
    pub(super) options: BTreeMap<String, String>,
}

/// The error completes a sentence about the setting, and has no part of the text.
pub(super) fn parse(text: &str) -> Result<Jaas, &'static str> {
    const SHAPE: &str = "is malformed; expected MODULE required username=\"NAME\" \
                         password=\"PASSWORD\"; with a backslash before each line break";
    let (class, rest) = word(text.trim_start());
    let (flag, mut rest) = word(rest.trim_start());
    let module = class.rsplit('.').next().unwrap_or_default();
    let is_flag = |it: &&str| it.eq_ignore_ascii_case(flag);
    if !module.chars().all(char::is_alphanumeric)
        || !["required", "requisite", "sufficient", "optional"].iter().any(is_flag)
    {
        return Err(SHAPE);
    }
    let mut options = BTreeMap::new();
    loop {
        rest = rest.trim_start();
        if rest.is_empty() || rest.starts_with(';') {
            return Ok(Jaas { module: module.to_owned(), options });
        }
        let (name, after) = word(rest);
        let after = after.trim_start().strip_prefix('=').ok_or(SHAPE)?.trim_start();
        let (value, after) = value(after).ok_or("has a quotation mark that is never closed")?;
        options.insert(name.to_ascii_lowercase(), value);
        rest = after;
    }
}

/// Splits off a name.
fn word(text: &str) -> (&str, &str) {
    let is_end = |char: char| char.is_whitespace() || matches!(char, '=' | ';');
    text.split_at(text.find(is_end).unwrap_or(text.len()))
}

/// Splits off a value. Within quotation marks, a backslash escapes the next character.
fn value(text: &str) -> Option<(String, &str)> {
    let mut chars = text.chars();
    let Some(opening) = chars.next().filter(|char| QUOTES.contains(char)) else {
        let end = text.find(|char: char| char.is_whitespace() || char == ';');
        let (value, rest) = text.split_at(end.unwrap_or(text.len()));
        return Some((value.to_owned(), rest));
    };
    let closing = match opening {
        '“' => '”',
        '„' => '“',
        '‘' => '’',
        straight => straight,
    };
    let mut value = String::new();
    loop {
        match chars.next()? {
            '\\' => value.push(chars.next()?),
            char if char == closing => return Some((value, chars.as_str())),
            char => value.push(char),
        }
    }
}
