//! The conditions of a search, and the test of a record against them.
//!
//! A filter has no script language, so that a broker can run the filter of any reader. Once
//! [`RecordFilter::check`] has accepted a filter, a test takes time linear in the size of the
//! record and allocates nothing.

mod decimal;
mod json;
#[cfg(test)]
mod tests;

use bytes::Bytes;

use crate::batch::RecordRef;

/// The conditions that a record must all meet. A filter without conditions matches every record.
///
/// ```
/// use thalweg_protocol::filter::RecordFilter;
///
/// let filter = RecordFilter::new().key("order-17").field("customer.id", "42");
/// assert_eq!(filter.check(), Ok(()));
/// ```
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct RecordFilter {
    /// The whole key. Only this condition can use the key index.
    pub key: Option<Bytes>,
    /// Headers that the record must have.
    pub headers: Vec<HeaderCondition>,
    /// Fields that the value, a JSON document, must have.
    pub fields: Vec<FieldCondition>,
    /// Texts that the value must contain.
    pub texts: Vec<String>,
    /// Whether a value with the framing of a schema registry counts as having all fields and texts.
    pub passes_framed: bool,
}

/// A header that a record must have. If a name is repeated, any of its headers may match.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct HeaderCondition {
    /// The header's name.
    pub name: String,
    /// The header's whole value.
    pub value: Bytes,
}

/// A field that a JSON value must have.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct FieldCondition {
    /// The names of members and the indexes of elements, with dots between them: `items.0.sku`.
    /// A member's name may itself contain dots.
    pub path: String,
    /// The content of a string, a number, `true`, `false` or `null`. Numbers are compared as exact
    /// decimals: `4.10` equals `4.1`, and no digit of a large integer is lost.
    pub value: String,
}

/// The reason why a broker does not run a filter.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum FilterError {
    /// The filter has too many conditions.
    #[error(
        "the search has {count} conditions on headers, fields and texts; use at most {}",
        RecordFilter::CONDITIONS_MAX
    )]
    TooManyConditions {
        /// The number of conditions.
        count: usize,
    },
    /// A part of a condition is too long.
    #[error("{part} to search for has {bytes} bytes; use at most {bytes_max}")]
    TooLong {
        /// The part, such as `a text`.
        part: &'static str,
        /// Its size.
        bytes: usize,
        /// Its limit.
        bytes_max: usize,
    },
    /// The path of a field has an empty name.
    #[error(
        "the path {path:?} has an empty name; write names with dots between them: properties.net"
    )]
    EmptyName {
        /// The path.
        path: String,
    },
}

impl RecordFilter {
    /// The maximum number of conditions on headers, fields and texts together.
    pub const CONDITIONS_MAX: usize = 16;
    /// The maximum size of a field's path. It also bounds the depth of the recursion into a value.
    pub const PATH_BYTES_MAX: usize = 256;
    /// The maximum size of a text, of a header's name or value, and of a field's value.
    pub const TEXT_BYTES_MAX: usize = 16 * 1024;

    /// A filter that matches every record.
    pub fn new() -> Self {
        Self::default()
    }

    /// Requires this key, instead of any key that was required before.
    #[must_use]
    pub fn key(mut self, key: impl Into<Bytes>) -> Self {
        self.key = Some(key.into());
        self
    }

    /// Requires a header with this name and value.
    #[must_use]
    pub fn header(mut self, name: impl Into<String>, value: impl Into<Bytes>) -> Self {
        self.headers.push(HeaderCondition { name: name.into(), value: value.into() });
        self
    }

    /// Requires a JSON value with this field; see [`FieldCondition`].
    #[must_use]
    pub fn field(mut self, path: impl Into<String>, value: impl Into<String>) -> Self {
        self.fields.push(FieldCondition { path: path.into(), value: value.into() });
        self
    }

    /// Requires a value that contains the bytes of this text. The rest of the value may be binary.
    #[must_use]
    pub fn contains(mut self, text: impl Into<String>) -> Self {
        self.texts.push(text.into());
        self
    }

    /// Leaves the fields and texts of a value with a schema to the client, which can decode the
    /// value. Such a value begins with a zero byte and the four bytes of its schema's id.
    #[must_use]
    pub const fn pass_framed(mut self) -> Self {
        self.passes_framed = true;
        self
    }

    /// Checks the limits that bound the cost of [`Self::matches`].
    pub fn check(&self) -> Result<(), FilterError> {
        let count = self.headers.len() + self.fields.len() + self.texts.len();
        if count > Self::CONDITIONS_MAX {
            return Err(FilterError::TooManyConditions { count });
        }
        for HeaderCondition { name, value } in &self.headers {
            check_size("a header's name", name.len(), Self::TEXT_BYTES_MAX)?;
            check_size("a header's value", value.len(), Self::TEXT_BYTES_MAX)?;
        }
        for FieldCondition { path, value } in &self.fields {
            check_size("a field's path", path.len(), Self::PATH_BYTES_MAX)?;
            check_size("a field's value", value.len(), Self::TEXT_BYTES_MAX)?;
            if path.split('.').any(str::is_empty) {
                return Err(FilterError::EmptyName { path: path.clone() });
            }
        }
        let mut texts = self.texts.iter();
        texts.try_for_each(|text| check_size("a text", text.len(), Self::TEXT_BYTES_MAX))
    }

    /// Whether the record meets all conditions. The cheapest conditions are tested first.
    pub fn matches(&self, record: &RecordRef<'_>) -> bool {
        let has_header = |wanted: &HeaderCondition| {
            record.headers.iter().any(|header| {
                header.key == wanted.name.as_bytes() && header.value == Some(&*wanted.value)
            })
        };
        let is_passed = self.passes_framed && matches!(record.value, Some([0, _, _, _, _, ..]));
        self.key.as_deref().is_none_or(|key| record.key == Some(key))
            && self.headers.iter().all(has_header)
            && (is_passed || self.matches_value(record.value))
    }

    /// Whether the value has all texts and fields, regardless of `passes_framed`.
    pub fn matches_value(&self, value: Option<&[u8]>) -> bool {
        let has_text = |text: &String| value.is_some_and(|value| contains(value, text));
        let has_field = |wanted: &FieldCondition| {
            value.is_some_and(|value| json::has_field(value, &wanted.path, &wanted.value))
        };
        self.texts.iter().all(has_text) && self.fields.iter().all(has_field)
    }
}

fn check_size(part: &'static str, bytes: usize, bytes_max: usize) -> Result<(), FilterError> {
    if bytes > bytes_max { Err(FilterError::TooLong { part, bytes, bytes_max }) } else { Ok(()) }
}

/// Searches with the linear algorithm of `str`. A text is valid UTF-8, so in a binary value it can
/// only occur inside a valid part.
fn contains(value: &[u8], text: &str) -> bool {
    match str::from_utf8(value) {
        Ok(value) => value.contains(text),
        Err(_) => value.utf8_chunks().any(|chunk| chunk.valid().contains(text)),
    }
}
