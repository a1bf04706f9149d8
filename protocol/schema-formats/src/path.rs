//! The paths by which annotations name the parts of a value, such as `.items[0].price`.

use core::fmt::NumBuffer;

use crate::json::quoted;

/// No two parts of a value have the same path. The path of the whole is `.`, and is stored as an
/// empty text, which needs no allocation.
#[derive(Default)]
pub(crate) struct Path(String);

pub(crate) const WHOLE: &str = ".";

impl Path {
    pub(crate) fn as_str(&self) -> &str {
        if self.0.is_empty() { WHOLE } else { &self.0 }
    }

    /// Quotes a name that could be taken for several steps or for none, as in `.tags["a.b"]`.
    pub(crate) fn push_member(&mut self, name: &str) {
        if name.is_empty() || name.contains(['.', '[']) {
            self.push_in_brackets(&quoted(name));
        } else {
            self.0.extend([".", name]);
        }
    }

    pub(crate) fn push_item(&mut self, index: usize) {
        self.push_in_brackets(index.format_into(&mut NumBuffer::new()));
    }

    fn push_in_brackets(&mut self, step: &str) {
        let start = if self.0.is_empty() { WHOLE } else { "" };
        self.0.extend([start, "[", step, "]"]);
    }

    /// Returns to the outer path with this length.
    pub(crate) fn truncate(&mut self, length: usize) {
        self.0.truncate(if length > WHOLE.len() { length } else { 0 });
    }
}
