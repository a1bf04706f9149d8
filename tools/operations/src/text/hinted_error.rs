//! Carries the remedy for an error of the input through an [`io::Error`].

use std::{fmt, io};

#[derive(Debug)]
struct HintedError {
    cause: io::Error,
    hint: &'static str,
}

impl fmt::Display for HintedError {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.cause.fmt(formatter)
    }
}

impl std::error::Error for HintedError {}

/// The error with the same kind and message, for which [`hint_of`] returns `hint`.
pub fn with_hint(cause: io::Error, hint: &'static str) -> io::Error {
    io::Error::new(cause.kind(), HintedError { cause, hint })
}

pub fn hint_of(error: &io::Error) -> Option<&'static str> {
    error.get_ref()?.downcast_ref::<HintedError>().map(|hinted| hinted.hint)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::text::invalid;

    #[test]
    fn hint_stays_apart_from_the_message() {
        let plain = invalid(3, "too many cells");
        assert_eq!(hint_of(&plain), None);
        let hinted = with_hint(plain, "quote the cell");
        assert_eq!(hinted.kind(), io::ErrorKind::InvalidData);
        assert_eq!(hinted.to_string(), "line 3: too many cells");
        assert_eq!(hint_of(&hinted), Some("quote the cell"));
    }
}
