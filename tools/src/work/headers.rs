//! Passes the headers of a record to a command, in variables.
//!
//! The system refuses to start a program with too large an environment, so the headers have a
//! budget.
//!
//! `THALWEG_HEADER_<NAME>` has the value of the last header with that name, unless the value is
//! null or has a zero byte. A name is written in capitals, with `_` for each byte that is neither a
//! letter nor a digit.

use std::borrow::Cow;
use std::collections::HashSet;
use std::ffi::{OsStr, OsString};
use std::os::unix::ffi::OsStrExt;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use serde_json::{Value, json};
use thalweg_protocol::batch::HeaderRef;

/// The names of all these variables begin with this text.
pub(super) const PREFIX: &str = "THALWEG_HEADER";

/// The size of the passed headers as JSON, with `OVERHEAD_BYTES` for each.
pub(super) const BYTES_MAX: usize = 32 * 1024;

/// The prefix of a header's variable, and the system's pointer to that variable.
const OVERHEAD_BYTES: usize = 24;

/// The variables for the headers of one record.
pub(super) struct HeaderVariables {
    pub(super) variables: Vec<(String, OsString)>,
    /// The number of headers that exceed the budget.
    pub(super) left_out: usize,
}

impl HeaderVariables {
    /// The last header of a name counts, so the budget goes to the last headers.
    pub(super) fn of(headers: &[HeaderRef<'_>]) -> Self {
        let mut variables = Vec::new();
        let mut passed = Vec::new();
        let mut names = HashSet::new();
        let mut bytes_left = BYTES_MAX;
        for header in headers.iter().rev() {
            let name = variable_name(header.key);
            let is_last = names.insert(name.clone());
            let Some(rest) = bytes_left.checked_sub(cost(header)) else { continue };
            bytes_left = rest;
            passed.push(header);
            if let Some(value) = header.value.filter(|value| is_last && !value.contains(&0)) {
                variables.push((name, OsStr::from_bytes(value).to_owned()));
            }
        }
        passed.reverse();
        let list = |show: Show| {
            let list: Value = passed.iter().map(|header| as_json(header, show)).collect();
            list.to_string().into()
        };
        variables.push((format!("{PREFIX}S"), list(text)));
        let mut values = passed.iter().filter_map(|header| header.value);
        if values.any(|value| str::from_utf8(value).is_err()) {
            variables.push((format!("{PREFIX}S_BASE64"), list(base64)));
        }
        let left_out = headers.len() - passed.len();
        if left_out > 0 {
            variables.push((format!("{PREFIX}S_LEFT_OUT"), left_out.to_string().into()));
        }
        Self { variables, left_out }
    }
}

/// Shells take only letters, digits and underscores in a name.
fn variable_name(header: &[u8]) -> String {
    let letter = |byte: &u8| match byte.to_ascii_uppercase() {
        upper if upper.is_ascii_alphanumeric() => char::from(upper),
        _ => '_',
    };
    format!("{PREFIX}_{}", header.iter().map(letter).collect::<String>())
}

fn cost(header: &HeaderRef<'_>) -> usize {
    let bytes = header.key.len() + header.value.map_or(0, <[u8]>::len);
    if bytes > BYTES_MAX {
        return bytes;
    }
    as_json(header, text).to_string().len() + OVERHEAD_BYTES
}

/// Turns the value of a header into text.
type Show = fn(&[u8]) -> Cow<'_, str>;

fn text(bytes: &[u8]) -> Cow<'_, str> {
    String::from_utf8_lossy(bytes)
}

fn base64(bytes: &[u8]) -> Cow<'_, str> {
    STANDARD.encode(bytes).into()
}

/// The form that `consume --format json` prints.
fn as_json(header: &HeaderRef<'_>, show: Show) -> Value {
    json!([header.key_text(), header.value.map(show)])
}
