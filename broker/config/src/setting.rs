//! Reading, checking and printing of single settings.
//!
//! Owns the macro [`settings`], which declares a setting as one field with its description, type,
//! default and range.

use thalweg_units::{ByteSize, Millis};

use super::error::{ConfigError, SettingOrigin};
use super::nearest::nearest;

/// A value as it was written, before the type of its setting is known.
#[derive(Clone, Debug, PartialEq)]
pub(crate) enum Raw {
    /// From the environment or the command line, where everything is text.
    Loose(String),
    /// A string in the file.
    Text(String),
    /// An integer in the file.
    Integer(i64),
    /// A boolean in the file.
    Bool(bool),
    /// A list in the file.
    List(Vec<Raw>),
    /// A table in the file.
    Table(Vec<RawField>),
    /// A type that no setting has, such as a date, as it was written.
    Other(String),
}

/// A key of a table in the file, with its value.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct RawField {
    pub(crate) name: String,
    pub(crate) line: usize,
    pub(crate) raw: Raw,
}

impl Raw {
    /// The text, from any source.
    pub(crate) fn text(&self) -> Option<&str> {
        match self {
            Self::Loose(text) | Self::Text(text) => Some(text.trim()),
            _ => None,
        }
    }

    /// The integer. The file must contain it without quotes.
    pub(crate) fn integer(&self) -> Option<i64> {
        match self {
            Self::Integer(number) => Some(*number),
            Self::Loose(text) => text.trim().parse().ok(),
            _ => None,
        }
    }

    /// The boolean. The file must contain it without quotes.
    pub(crate) fn bool(&self) -> Option<bool> {
        match self {
            Self::Bool(value) => Some(*value),
            Self::Loose(text) => text.trim().to_ascii_lowercase().parse().ok(),
            _ => None,
        }
    }

    /// The list. Text is split at commas, and may also be written as in the file: `["a", "b"]`.
    pub(crate) fn list(&self) -> Option<Vec<Self>> {
        match self {
            Self::List(items) => Some(items.clone()),
            Self::Loose(text) => {
                let text = text.trim();
                let listed = text.strip_prefix('[').and_then(|rest| rest.strip_suffix(']'));
                let quotes: &[char] = if listed.is_some() { &['"', '\''] } else { &[] };
                let items = listed.unwrap_or(text).split(',');
                let items = items.map(|item| item.trim().trim_matches(quotes));
                let items = items.filter(|item| !item.is_empty());
                Some(items.map(|item| Self::Loose(item.to_owned())).collect())
            }
            _ => None,
        }
    }

    /// The value for messages.
    pub(crate) fn format_value(&self) -> String {
        match self {
            Self::Loose(text) | Self::Text(text) => format!("{text:?}"),
            Self::Integer(number) => number.to_string(),
            Self::Bool(value) => value.to_string(),
            Self::List(items) => {
                let items: Vec<String> = items.iter().map(Self::format_value).collect();
                format!("[{}]", items.join(", "))
            }
            Self::Table(_) => "a table".to_owned(),
            Self::Other(text) => text.clone(),
        }
    }
}

/// The allowed values of a setting. Ranges are checked here, everything else by the type.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Allowed {
    /// An integer.
    Count(u64, u64),
    /// A number of bytes, with or without a unit.
    Size(ByteSize, ByteSize),
    /// A time, with or without a unit.
    Time(Millis, Millis),
    /// One of these words.
    OneOf(&'static [&'static str]),
    /// A description of a format that the type checks.
    Form(&'static str),
}

impl Allowed {
    /// The allowed values in words, for messages and the sample file.
    pub(crate) fn words(&self) -> String {
        match self {
            Self::Count(min, max) => format!("a whole number from {min} to {max}"),
            Self::Size(min, max) => format!("a size from {min} to {max} (such as 65536 or 64KiB)"),
            Self::Time(min, max) => format!("a time from {min} to {max} (such as 1500 or 1500ms)"),
            Self::OneOf(words) => {
                let quoted: Vec<String> = words.iter().map(|word| format!("{word:?}")).collect();
                quoted.join(" or ")
            }
            Self::Form(words) => (*words).to_owned(),
        }
    }

    /// The smallest and the largest allowed number, if the value is a number.
    pub(crate) fn range(&self) -> Option<(u64, u64)> {
        match self {
            Self::Count(min, max) => Some((*min, *max)),
            Self::Size(min, max) => Some((min.bytes(), max.bytes())),
            Self::Time(min, max) => Some((min.ms(), max.ms())),
            Self::OneOf(_) | Self::Form(_) => None,
        }
    }

    fn holds(&self, number: u64) -> bool {
        self.range().is_none_or(|(min, max)| (min..=max).contains(&number))
    }
}

/// A type of settings.
pub(crate) trait Value: Sized {
    /// The keys of its tables, if it is a list that may contain tables.
    const FIELDS: &'static [&'static str] = &[];

    /// Reads a value; `None` if it has another type.
    fn read(raw: &Raw) -> Option<Self>;

    /// The value as TOML; empty if it is not set.
    fn format_value(&self) -> String;

    /// The number to compare with the range.
    fn number(&self) -> Option<u64> {
        None
    }
}

/// The declaration of one setting.
#[derive(Clone, Copy, Debug)]
pub(crate) struct SettingKey {
    /// The section; empty for the top level.
    pub(crate) section: &'static str,
    /// The name within the section.
    pub(crate) name: &'static str,
    /// The lines of its description.
    pub(crate) doc: &'static [&'static str],
    pub(crate) allowed: Allowed,
}

impl SettingKey {
    /// Section and name.
    pub(crate) fn path(&self) -> String {
        if self.section.is_empty() {
            self.name.to_owned()
        } else {
            format!("{}.{}", self.section, self.name)
        }
    }
}

/// Why a value was refused.
#[derive(Debug)]
pub(crate) enum Refused {
    /// No setting has this name.
    Unknown,
    /// The value is not allowed. Contains the allowed values.
    Value(String),
    /// A key within the value is unknown. Contains the key, its line, and the most similar known
    /// key.
    Within { key: String, line: usize, nearest: Option<String> },
}

/// A group of settings, implemented by [`settings`].
pub(crate) trait Section {
    /// Its settings, in the order of the sample file.
    fn keys() -> Vec<SettingKey>;

    /// Sets the value of a setting.
    fn set(&mut self, name: &str, raw: &Raw) -> Result<(), Refused>;

    /// The value of a setting as TOML; empty if it is not set.
    fn format_value(&self, name: &str) -> Option<String>;
}

/// Reads and checks one value.
pub(crate) fn read<V: Value>(raw: &Raw, allowed: &Allowed) -> Result<V, Refused> {
    if let Raw::List(items) = raw {
        for item in items {
            within(item, V::FIELDS)?;
        }
    }
    V::read(raw)
        .filter(|value| value.number().is_none_or(|number| allowed.holds(number)))
        .ok_or_else(|| Refused::Value(allowed.words()))
}

/// Checks the keys of a table in a list, to report a misspelt one separately.
fn within(item: &Raw, known: &[&str]) -> Result<(), Refused> {
    let Raw::Table(fields) = item else { return Ok(()) };
    for RawField { name, line, .. } in fields {
        if !known.contains(&name.as_str()) {
            let nearest = nearest(name, known.iter().copied()).map(str::to_owned);
            return Err(Refused::Within { key: name.clone(), line: *line, nearest });
        }
    }
    Ok(())
}

/// A value with its source.
#[derive(Clone, Debug)]
pub(crate) struct SourceSetting {
    /// The setting's full name.
    pub(crate) key: String,
    pub(crate) raw: Raw,
    pub(crate) origin: SettingOrigin,
    /// The name that was written instead of `key`, in Kafka's notation.
    pub(crate) alias: Option<String>,
}

/// The content of all sources.
#[derive(Debug, Default)]
pub(crate) struct Collected {
    /// In the order in which they are applied.
    pub(crate) settings: Vec<SourceSetting>,
    pub(crate) warnings: Vec<String>,
    pub(crate) errors: Vec<ConfigError>,
    /// Whether access is open although Kafka's settings have an authorizer.
    pub(crate) is_opened_as_in_kafka: bool,
    /// Whether a setting with an effect is given under Kafka's name.
    pub(crate) has_kafka_settings: bool,
}

/// Declares a group of settings, each as a field with description, type, default and allowed
/// values.
macro_rules! settings {
    (
        $(#[$meta:meta])*
        pub struct $name:ident in $section:literal {
            $(
                $(#[doc = $doc:literal])+
                $field:ident: $type:ty = $default:expr, $allowed:expr;
            )*
        }
        $(with { $( $(#[$inner_meta:meta])* $inner:ident: $inner_type:ty, )* })?
    ) => {
        $(#[$meta])*
        #[derive(Clone, Debug, PartialEq)]
        pub struct $name {
            $( $(#[doc = $doc])+ pub $field: $type, )*
            $($( $(#[$inner_meta])* pub $inner: $inner_type, )*)?
        }

        impl Default for $name {
            fn default() -> Self {
                Self {
                    $( $field: $default, )*
                    $($( $inner: Default::default(), )*)?
                }
            }
        }

        impl $crate::setting::Section for $name {
            fn keys() -> Vec<$crate::setting::SettingKey> {
                vec![$(
                    $crate::setting::SettingKey {
                        section: $section,
                        name: stringify!($field),
                        doc: &[$($doc),+],
                        allowed: $allowed,
                    },
                )*]
            }

            fn set(
                &mut self,
                name: &str,
                raw: &$crate::setting::Raw,
            ) -> Result<(), $crate::setting::Refused> {
                match name {
                    $(
                        stringify!($field) => {
                            self.$field = $crate::setting::read(raw, &$allowed)?;
                        }
                    )*
                    _ => return Err($crate::setting::Refused::Unknown),
                }
                Ok(())
            }

            fn format_value(&self, name: &str) -> Option<String> {
                match name {
                    $(
                        stringify!($field) => {
                            Some($crate::setting::Value::format_value(&self.$field))
                        }
                    )*
                    _ => None,
                }
            }
        }
    };
}
pub(crate) use settings;

impl Value for ByteSize {
    fn read(raw: &Raw) -> Option<Self> {
        match raw {
            Raw::Integer(bytes) => u64::try_from(*bytes).ok().map(Self::new),
            other => other.text()?.parse().ok(),
        }
    }

    fn format_value(&self) -> String {
        format!("{:?}", self.to_string())
    }

    fn number(&self) -> Option<u64> {
        Some(self.bytes())
    }
}

impl Value for Millis {
    fn read(raw: &Raw) -> Option<Self> {
        match raw {
            Raw::Integer(ms) => u64::try_from(*ms).ok().map(Self::new),
            other => other.text()?.parse().ok(),
        }
    }

    fn format_value(&self) -> String {
        format!("{:?}", self.to_string())
    }

    fn number(&self) -> Option<u64> {
        Some(self.ms())
    }
}

/// Integers without a sign that fit into 64 bits.
macro_rules! whole_numbers {
    ($($type:ty),*) => {
        $(
            impl Value for $type {
                fn read(raw: &Raw) -> Option<Self> {
                    Self::try_from(raw.integer()?).ok()
                }

                fn format_value(&self) -> String {
                    self.to_string()
                }

                fn number(&self) -> Option<u64> {
                    u64::try_from(*self).ok()
                }
            }
        )*
    };
}
whole_numbers!(u16, u32, usize, i32);
