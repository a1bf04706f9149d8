//! Errors in settings: the name, the value, its source, and the allowed values.

use std::fmt;
use std::io;
use std::path::PathBuf;

/// The source of a setting's value.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum SettingOrigin {
    /// A line of the configuration file.
    File {
        path: PathBuf,
        /// The line, counted from 1.
        line: usize,
    },
    /// An environment variable.
    Environment(String),
    /// A command line option, as it was written.
    Flag(String),
}

impl fmt::Display for SettingOrigin {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::File { path, line } => write!(f, "{}:{line}", path.display()),
            Self::Environment(variable) => write!(f, "environment variable {variable}"),
            Self::Flag(flag) => write!(f, "option {flag}"),
        }
    }
}

/// One error in the broker's configuration.
#[derive(Debug, thiserror::Error)]
pub enum ConfigError {
    /// The configuration file cannot be read.
    #[error("cannot read the configuration file {}: {error}", path.display())]
    Read { path: PathBuf, error: io::Error },
    /// The configuration file has a mistake in its syntax.
    #[error("{origin}: {message}")]
    Syntax {
        origin: SettingOrigin,
        /// The message of the parser.
        message: String,
    },
    /// No setting has this name.
    #[error("{origin}: there is no setting {key:?}{}", did_you_mean(nearest.as_deref()))]
    Unknown {
        key: String,
        /// The position of the name.
        origin: SettingOrigin,
        /// The most similar known name.
        nearest: Option<String>,
    },
    /// A setting of Kafka that cannot be applied.
    #[error("{origin}: {message}")]
    Kafka { origin: SettingOrigin, message: String },
    /// The value has the wrong type or is out of range.
    #[error("{origin}: {key} cannot be {found}; allowed is {allowed}")]
    Value {
        key: String,
        /// The position of the value.
        origin: SettingOrigin,
        found: String,
        /// The allowed values, in words.
        allowed: String,
    },
    /// A password on the command line.
    #[error(
        "{origin}: other users of this machine can see the options of a process; put the password into a file, and set {key}_file"
    )]
    Password { key: String, origin: SettingOrigin },
    /// A `--set` without `=`.
    #[error("option --set {0:?}: write it as key=value")]
    Pair(String),
    /// Two settings contradict each other.
    #[error("{0}")]
    Together(String),
}

/// All errors in the broker's configuration, in the order in which they were found.
#[derive(Debug)]
pub struct ConfigErrors(pub Vec<ConfigError>);

impl fmt::Display for ConfigErrors {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (index, error) in self.0.iter().enumerate() {
            if index > 0 {
                f.write_str("\n")?;
            }
            write!(f, "{error}")?;
        }
        Ok(())
    }
}

impl std::error::Error for ConfigErrors {}

/// Why settings of a topic are refused.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum TopicConfigError {
    /// No topic setting has this name.
    #[error("there is no topic setting {key:?}{}", did_you_mean(*nearest))]
    Unknown {
        key: String,
        /// The most similar known name.
        nearest: Option<&'static str>,
    },
    /// No topic setting with this name can have a default.
    #[error("there is no default for topics named {key:?}{}", did_you_mean(*nearest))]
    NoDefault {
        key: String,
        /// The most similar known name.
        nearest: Option<&'static str>,
    },
    /// The value has the wrong type or is out of range.
    #[error("{key} cannot be {found}; allowed is {allowed}")]
    Value {
        key: &'static str,
        found: String,
        /// The allowed values, in words.
        allowed: String,
    },
    /// Values are to be added to a setting that is not a list, or removed from it.
    #[error("{0} is not a list: set its value instead of changing a part of it")]
    NotList(&'static str),
    /// The same setting is given twice.
    #[error("{0} is given twice")]
    Twice(&'static str),
    /// Two settings contradict each other.
    #[error("{0}")]
    Together(String),
}

fn did_you_mean(nearest: Option<&str>) -> String {
    nearest.map_or_default(|name| format!("; did you mean {name:?}?"))
}
