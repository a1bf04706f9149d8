//! The errors of tables, and their messages for the user.

use arrow_schema::ArrowError;
use parquet::errors::ParquetError;
use thalweg_operations::{Failure, FailureKind};
use thalweg_tiering::{StoreError, StoreErrorKind};
use thalweg_verdicts::table::export;
use thalweg_verdicts::{Code, Finding, Subject};

/// Never contains a secret.
#[derive(Debug, thiserror::Error)]
pub enum TableError {
    #[error("{}", .0.clone().into_wording())]
    Options(Failure),
    /// The exporter must not write to this place.
    #[error("{}", Finding::new(.code, Subject::Other(.place.clone())).with("cause", .cause).message())]
    Refused { code: &'static Code, place: String, cause: String },
    #[error("{url}: {error}")]
    Store { url: String, error: StoreError },
    #[error("the catalog {url} {problem}")]
    Catalog { url: String, problem: String, is_transient: bool },
    /// Other programs have changed the table during every attempt to commit.
    #[error("cannot commit to {0}, because other programs keep changing it; try again later")]
    Contended(String),
    /// The table is gone or damaged, or the exporter cannot use it any more.
    #[error("{place} {problem}")]
    Invalid { place: String, problem: String },
    #[error(transparent)]
    Iceberg(#[from] iceberg::Error),
    #[error(transparent)]
    Parquet(#[from] ParquetError),
    #[error(transparent)]
    Arrow(#[from] ArrowError),
}

impl TableError {
    pub(super) fn in_use(place: &str, cause: impl Into<String>) -> Self {
        Self::Refused { code: export::FOREIGN_PREFIX, place: place.to_owned(), cause: cause.into() }
    }

    pub(super) fn invalid(place: &str, problem: impl Into<String>) -> Self {
        Self::Invalid { place: place.to_owned(), problem: problem.into() }
    }

    pub(super) fn damaged(path: &str, cause: impl std::fmt::Display) -> Self {
        Self::invalid(path, format!("is damaged ({cause}); restore it from a copy of the store"))
    }

    /// Whether the same call may succeed soon, without the help of an administrator.
    pub const fn is_transient(&self) -> bool {
        match self {
            Self::Store { error, .. } => error.is_transient(),
            Self::Catalog { is_transient, .. } => *is_transient,
            Self::Contended(_) => true,
            _ => false,
        }
    }

    /// Whether a file is gone. That is no damage if the table has a newer version.
    pub fn is_missing(&self) -> bool {
        matches!(self, Self::Store { error, .. } if error.cause == StoreErrorKind::Missing)
    }
}

impl From<TableError> for Failure {
    fn from(error: TableError) -> Self {
        match error {
            TableError::Options(failure) => failure,
            TableError::Refused { code, .. } => {
                Self::from_error(error).with_codes([code.name].into())
            }
            _ if error.is_transient() => Self::new(FailureKind::Unavailable, error.to_string()),
            _ => Self::from_error(error),
        }
    }
}
