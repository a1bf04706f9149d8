//! The position at which an unfinished search continues, and its form as text.

use std::fmt;
use std::str::FromStr;

use thalweg_protocol::{Offset, PartitionIndex};

use crate::error::ConfigError;

/// The partitions that a search has not finished, each with the offset below which it continues.
///
/// As text, `0:1500,2-7` stands for partition 0 below offset 1500, and all of partitions 2 to 7.
/// A cursor holds neither the filter nor the range: continue with the same options.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SearchCursor {
    /// Ascending, disjoint and not empty.
    spans: Vec<Span>,
}

/// Consecutive partitions that continue below the same offset.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Span {
    first: i32,
    last: i32,
    end: Option<Offset>,
}

impl SearchCursor {
    /// The cursor for these partitions, which must ascend; `None` if there are none.
    pub(super) fn new(
        positions: impl IntoIterator<Item = (PartitionIndex, Option<Offset>)>,
    ) -> Option<Self> {
        let mut spans: Vec<Span> = Vec::new();
        for (partition, end) in positions {
            let number = partition.get();
            match spans.last_mut() {
                Some(span) if span.last + 1 == number && span.end == end => span.last = number,
                _ => spans.push(Span { first: number, last: number, end }),
            }
        }
        (!spans.is_empty()).then_some(Self { spans })
    }

    /// Each partition in ascending order, with the offset below which it continues.
    pub(super) fn positions(&self) -> impl Iterator<Item = (PartitionIndex, Option<Offset>)> {
        self.spans.iter().flat_map(|&Span { first, last, end }| {
            (first..=last).map(move |number| (PartitionIndex::new(number), end))
        })
    }
}

impl fmt::Display for SearchCursor {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (index, Span { first, last, end }) in self.spans.iter().enumerate() {
            write!(f, "{}{first}", if index > 0 { "," } else { "" })?;
            if last > first {
                write!(f, "-{last}")?;
            }
            if let Some(end) = end {
                write!(f, ":{end}")?;
            }
        }
        Ok(())
    }
}

impl FromStr for SearchCursor {
    type Err = ConfigError;

    fn from_str(text: &str) -> Result<Self, ConfigError> {
        let spans: Option<Vec<Span>> = text.split(',').map(Span::parse).collect();
        match spans {
            Some(spans) if spans.is_sorted_by(|one, next| one.last < next.first) => {
                Ok(Self { spans })
            }
            _ => Err(ConfigError::SearchCursor { text: text.to_owned() }),
        }
    }
}

impl Span {
    fn parse(text: &str) -> Option<Self> {
        let (partitions, end) = match text.split_once(':') {
            Some((partitions, end)) => (partitions, Some(Offset::new(end.parse().ok()?))),
            None => (text, None),
        };
        let (first, last) = partitions.split_once('-').unwrap_or((partitions, partitions));
        let span = Self { first: first.parse().ok()?, last: last.parse().ok()?, end };
        (span.first <= span.last && end.is_none_or(|end| end >= Offset::ZERO)).then_some(span)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn cursor_survives_its_text() {
        let cursor: SearchCursor = "0:1500,1,3,4-6,7:9,8:9".parse().unwrap();
        assert_eq!(cursor.positions().count(), 8);
        let joined = SearchCursor::new(cursor.positions()).unwrap();
        assert_eq!(joined.to_string(), "0:1500,1,3-6,7-8:9");
    }

    #[test]
    fn malformed_cursors_are_refused() {
        for text in ["", "x", "-1", "1,", "1,1", "0-3,2", "3-1", "0:-1", "0:", "0--1"] {
            assert!(text.parse::<SearchCursor>().is_err(), "{text}");
        }
    }
}
