//! The conditions of a search, and the test of a record against them.
//!
//! A filter has no script language, so that a broker can run the filter of any reader. Once
//! [`RecordFilter::check`] has accepted a filter, a test takes time linear in the size of the
//! record. Only the search for a text in a value with backslashes allocates.

mod decimal;
mod json;
#[cfg(test)]
mod tests;

use std::borrow::Cow;
use std::cmp::Ordering;

use bytes::Bytes;

use self::json::Wildcards;
use crate::TimeRange;
use crate::batch::RecordRef;
use crate::declare::described;

/// The number of times that a text may have been escaped, as in JSON inside a JSON string.
const ESCAPINGS_MAX: usize = 3;

described! {
    /// The conditions that a record must all meet. A filter without conditions matches every
    /// record.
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
        /// The whole key. Only this condition and `keys` can use the key index.
        pub key: Option<Bytes>,
        /// Headers that the record must have.
        pub headers: Vec<HeaderCondition>,
        /// Fields that the value, a JSON document, must have.
        pub fields: Vec<FieldCondition>,
        /// Texts that the value must contain.
        pub texts: Vec<String>,
        /// Whether a record with the framing of a schema registry meets the conditions that need
        /// its schema.
        ///
        /// See [`Self::pass_framed`].
        pub passes_framed: bool,
        /// Comparisons that the value, a JSON document, must meet.
        pub comparisons: Vec<FieldComparison>,
        /// A text that the key must contain.
        pub key_part: Option<String>,
        /// Whether the conditions on the key refer to its decoded text if the key has a schema.
        pub decodes_key: bool,
        /// The range in which the timestamp must lie.
        #[doc(hidden)]
        pub times: TimeRange,
        /// Whole keys in rising order, of which the record must have one, unless the list is empty.
        #[doc(hidden)]
        pub keys: Vec<Bytes>,
    }
}

described! {
    /// A header that a record must have. If a name is repeated, any of its headers may match.
    #[derive(Clone, Debug, PartialEq, Eq)]
    #[non_exhaustive]
    pub struct HeaderCondition {
        /// The header's name.
        pub name: String,
        /// The header's whole value.
        pub value: Bytes,
    }
}

described! {
    /// A field that a JSON value must have.
    #[derive(Clone, Debug, PartialEq, Eq)]
    #[non_exhaustive]
    pub struct FieldCondition {
        /// The names of members and the indexes of elements, with dots between them: `items.0.sku`.
        /// A member's name may itself contain dots.
        pub path: String,
        /// The content of a string, a number, `true`, `false` or `null`. Numbers are compared as
        /// exact decimals: `4.10` equals `4.1`, and no digit of a large integer is lost.
        pub value: String,
    }
}

described! {
    /// A comparison of a field of a JSON value.
    #[derive(Clone, Debug, PartialEq, Eq)]
    #[non_exhaustive]
    pub struct FieldComparison {
        /// The path of a field, in which the name `*` stands for any member or element.
        ///
        /// See [`FieldCondition`].
        pub path: String,
        /// The relation of the field to the value.
        pub operator: Operator,
        /// The content of a string, a number, `true`, `false` or `null`.
        pub value: String,
        /// A field that meets this condition, too.
        pub alternative: Option<FieldCondition>,
    }
}

/// The relation of a field to a value. A missing field meets no relation.
///
/// If the value is a number, an order compares numbers and strings that hold a number. Otherwise it
/// compares strings by their bytes, which also orders times such as `2018-02-01T12:30:00Z`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Operator {
    /// `=`
    Equal,
    /// `!=`
    NotEqual,
    /// `<`
    Less,
    /// `<=`
    LessOrEqual,
    /// `>`
    Greater,
    /// `>=`
    GreaterOrEqual,
}

impl FieldCondition {
    fn is_met(&self, document: &[u8]) -> bool {
        let test = |field: &[u8]| json::equals(field, &self.value);
        json::any_field(document, &self.path, Wildcards::Off, test)
    }
}

impl FieldComparison {
    /// Compares the field at `path` with `value`.
    pub fn new(path: impl Into<String>, operator: Operator, value: impl Into<String>) -> Self {
        Self { path: path.into(), operator, value: value.into(), alternative: None }
    }

    /// Also accepts a JSON value with this field.
    #[must_use]
    pub fn or_field(mut self, path: impl Into<String>, value: impl Into<String>) -> Self {
        self.alternative = Some(FieldCondition { path: path.into(), value: value.into() });
        self
    }

    fn is_met(&self, document: &[u8]) -> bool {
        let order = |field: &[u8]| json::order(field, &self.value);
        let test = |field: &[u8]| match self.operator {
            Operator::Equal => json::equals(field, &self.value),
            Operator::NotEqual => !json::equals(field, &self.value),
            Operator::Less => order(field).is_some_and(Ordering::is_lt),
            Operator::LessOrEqual => order(field).is_some_and(Ordering::is_le),
            Operator::Greater => order(field).is_some_and(Ordering::is_gt),
            Operator::GreaterOrEqual => order(field).is_some_and(Ordering::is_ge),
        };
        json::any_field(document, &self.path, Wildcards::On, test)
            || self.alternative.as_ref().is_some_and(|field| field.is_met(document))
    }
}

/// The JSON of each field at `path`, which is written as in a [`FieldComparison`].
pub fn fields_at<'a>(document: &'a [u8], path: &str) -> Vec<&'a [u8]> {
    let mut fields = Vec::new();
    json::any_field(document, path, Wildcards::On, |field| {
        fields.push(field);
        false
    });
    fields
}

/// Whether a comparison takes this text for a number.
pub fn is_number(text: &str) -> bool {
    decimal::compare(text.as_bytes(), text.as_bytes()).is_some()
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
    /// The filter has too many keys.
    #[error("the search has {count} keys; use at most {}", RecordFilter::KEYS_MAX)]
    TooManyKeys {
        /// The number of keys.
        count: usize,
    },
    /// The keys are not in rising order.
    #[error("the keys of the search are not in rising order")]
    UnsortedKeys,
}

impl FilterError {
    /// Always false: the same filter fails again.
    pub const fn is_temporary(&self) -> bool {
        false
    }
}

impl RecordFilter {
    /// The maximum number of conditions on headers, fields and texts together.
    pub const CONDITIONS_MAX: usize = 16;
    /// The maximum number of keys.
    pub const KEYS_MAX: usize = 100_000;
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

    /// Requires a key that contains this text. The key index does not help with this condition.
    #[must_use]
    pub fn key_contains(mut self, text: impl Into<String>) -> Self {
        self.key_part = Some(text.into());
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

    /// Requires a JSON value that meets this comparison.
    #[must_use]
    pub fn compare(mut self, comparison: FieldComparison) -> Self {
        self.comparisons.push(comparison);
        self
    }

    /// Requires a value that contains this text, as it is or with the escapes of JSON. The rest of
    /// the value may be binary.
    #[must_use]
    pub fn contains(mut self, text: impl Into<String>) -> Self {
        self.texts.push(text.into());
        self
    }

    /// Leaves the conditions on a value with a schema to the client, which can decode the value.
    /// Such a value begins with a zero byte and the four bytes of its schema's id, or its record
    /// has the header `__value_schema_id`. With `decodes_key`, the same applies to the keys that
    /// the key index has not ruled out, and to `__key_schema_id`.
    #[must_use]
    pub const fn pass_framed(mut self) -> Self {
        self.passes_framed = true;
        self
    }

    /// Checks the limits that bound the cost of [`Self::matches`].
    pub fn check(&self) -> Result<(), FilterError> {
        let count =
            self.headers.len() + self.fields.len() + self.comparisons.len() + self.texts.len();
        if count > Self::CONDITIONS_MAX {
            return Err(FilterError::TooManyConditions { count });
        }
        if self.keys.len() > Self::KEYS_MAX {
            return Err(FilterError::TooManyKeys { count: self.keys.len() });
        }
        if !self.keys.is_sorted() {
            return Err(FilterError::UnsortedKeys);
        }
        for HeaderCondition { name, value } in &self.headers {
            check_size("a header's name", name.len(), Self::TEXT_BYTES_MAX)?;
            check_size("a header's value", value.len(), Self::TEXT_BYTES_MAX)?;
        }
        let alternatives = self.comparisons.iter().filter_map(|it| it.alternative.as_ref());
        for FieldCondition { path, value } in self.fields.iter().chain(alternatives) {
            check_field(path, value)?;
        }
        for FieldComparison { path, value, .. } in &self.comparisons {
            check_field(path, value)?;
        }
        let mut texts = self.texts.iter().chain(&self.key_part);
        texts.try_for_each(|text| check_size("a text", text.len(), Self::TEXT_BYTES_MAX))
    }

    /// Whether the record meets all conditions.
    pub fn matches(&self, record: &RecordRef<'_>) -> bool {
        self.test(record, self.passes_framed)
    }

    /// Whether a record that does not match might match once it is decoded with its schema.
    pub fn might_match_decoded(&self, record: &RecordRef<'_>) -> bool {
        (key_has_schema(record) || value_has_schema(record)) && self.test(record, true)
    }

    /// Tests the cheapest conditions first.
    fn test(&self, record: &RecordRef<'_>, passes_framed: bool) -> bool {
        let has_header = |wanted: &HeaderCondition| {
            record.headers.iter().any(|header| {
                header.key == wanted.name.as_bytes() && header.value == Some(&*wanted.value)
            })
        };
        let passes_key = passes_framed && self.decodes_key && key_has_schema(record);
        let passes_value = passes_framed && value_has_schema(record);
        self.times.contains(record.timestamp)
            && (passes_key || self.matches_key(record.key))
            && self.headers.iter().all(has_header)
            && (passes_value || self.matches_value(record.value))
    }

    /// Whether the key meets its conditions, regardless of `passes_framed`.
    pub fn matches_key(&self, key: Option<&[u8]>) -> bool {
        let is_listed = |key: &[u8]| self.keys.binary_search_by(|it| it[..].cmp(key)).is_ok();
        self.key.as_deref().is_none_or(|wanted| key == Some(wanted))
            && (self.keys.is_empty() || key.is_some_and(is_listed))
            && self.key_part.as_ref().is_none_or(|text| key.is_some_and(|key| contains(key, text)))
    }

    /// The keys that a search looks up in the key index. It scans the log if there are none.
    #[doc(hidden)]
    pub fn indexed_keys(&self) -> &[Bytes] {
        match &self.key {
            Some(key) => std::slice::from_ref(key),
            None if self.passes_framed && self.decodes_key => &[],
            None => &self.keys,
        }
    }

    /// Whether the value meets its conditions, regardless of `passes_framed`.
    pub fn matches_value(&self, value: Option<&[u8]>) -> bool {
        let Some(value) = value else { return !self.tests_values() };
        self.texts.iter().all(|text| contains(value, text))
            && self.fields.iter().all(|field| field.is_met(value))
            && self.comparisons.iter().all(|comparison| comparison.is_met(value))
    }

    /// Whether the filter has a condition on values.
    pub const fn tests_values(&self) -> bool {
        !(self.texts.is_empty() && self.fields.is_empty() && self.comparisons.is_empty())
    }
}

fn key_has_schema(record: &RecordRef<'_>) -> bool {
    is_framed(record.key)
        || (record.key.is_some() && record.headers.last("__key_schema_id").is_some())
}

fn value_has_schema(record: &RecordRef<'_>) -> bool {
    is_framed(record.value)
        || (record.value.is_some() && record.headers.last("__value_schema_id").is_some())
}

/// Registries count their schemas from 1, so a small 64-bit integer is no framing.
fn is_framed(bytes: Option<&[u8]>) -> bool {
    matches!(bytes, Some([0, a, b, c, d, ..]) if [*a, *b, *c, *d] != [0; 4])
}

fn check_field(path: &str, value: &str) -> Result<(), FilterError> {
    check_size("a field's path", path.len(), RecordFilter::PATH_BYTES_MAX)?;
    check_size("a field's value", value.len(), RecordFilter::TEXT_BYTES_MAX)?;
    if path.split('.').any(str::is_empty) {
        return Err(FilterError::EmptyName { path: path.to_owned() });
    }
    Ok(())
}

fn check_size(part: &'static str, bytes: usize, bytes_max: usize) -> Result<(), FilterError> {
    if bytes > bytes_max { Err(FilterError::TooLong { part, bytes, bytes_max }) } else { Ok(()) }
}

/// Encoders of JSON may escape any character: Python writes `ü` as `\u00fc`, and PHP `/` as `\/`.
fn contains(value: &[u8], text: &str) -> bool {
    let unescaped =
        std::iter::successors(Some(Cow::from(value)), |text| json::unescape(text).map(Cow::from));
    unescaped.take(1 + ESCAPINGS_MAX).any(|value| contains_bytes(&value, text))
}

/// Searches with the linear algorithm of `str`. A text is valid UTF-8, so in a binary value it can
/// only occur inside a valid part.
fn contains_bytes(value: &[u8], text: &str) -> bool {
    match str::from_utf8(value) {
        Ok(value) => value.contains(text),
        Err(_) => value.utf8_chunks().any(|chunk| chunk.valid().contains(text)),
    }
}
