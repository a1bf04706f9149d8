//! The position at which an unfinished search continues, and its form as text.

use std::fmt;
use std::str::FromStr;

use thalweg_protocol::{Offset, PartitionIndex, TopicId};

use crate::error::ConfigError;

/// The partitions that a search has not finished, each with the offset below which it continues.
///
/// As text, `0:1500,2-7` stands for partition 0 below offset 1500, and all of partitions 2 to 7.
/// An `@` and the topic's id follow, so that the cursor does not continue in another topic, or in a
/// later topic of the same name. A cursor holds neither the filter nor the range: continue with the
/// same options.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SearchCursor {
    /// Ascending, disjoint and not empty.
    spans: Vec<Span>,
    /// `None` if the text had no id. Such a cursor fits every topic.
    pub(super) topic: Option<TopicId>,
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
        (!spans.is_empty()).then_some(Self { spans, topic: None })
    }

    fn parse(text: &str) -> Option<Self> {
        let (spans, topic) = match text.split_once('@') {
            Some((spans, topic)) => (spans, Some(topic.parse().ok()?)),
            None => (text, None),
        };
        let spans: Vec<Span> = spans.split(',').map(Span::parse).collect::<Option<_>>()?;
        spans.is_sorted_by(|one, next| one.last < next.first).then_some(Self { spans, topic })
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
        self.topic.map_or(Ok(()), |topic| write!(f, "@{topic}"))
    }
}

impl FromStr for SearchCursor {
    type Err = ConfigError;

    fn from_str(text: &str) -> Result<Self, ConfigError> {
        Self::parse(text).ok_or_else(|| ConfigError::SearchCursor { text: text.to_owned() })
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
        let with_topic = SearchCursor { topic: Some(TopicId::from_bytes([7; 16])), ..joined };
        assert_eq!(with_topic.to_string().parse::<SearchCursor>().unwrap(), with_topic);
    }

    #[test]
    fn malformed_cursors_are_refused() {
        for text in ["", "x", "-1", "1,", "1,1", "0-3,2", "3-1", "0:-1", "0:", "0--1", "0@", "0@x"]
        {
            assert!(text.parse::<SearchCursor>().is_err(), "{text}");
        }
    }
}
