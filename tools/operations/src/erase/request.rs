//! The records that a user wants to erase.

use std::fmt;
use std::ops::Range;
use std::str::FromStr;

use thalweg_client::Offset;

use crate::find::FindRequest;
use crate::read::RecordAddress;
use crate::topics::ChosenTopics;

#[derive(Clone, Debug)]
pub struct ErasureRequest {
    pub topics: ChosenTopics,
    pub records: ChosenRecords,
    /// Whether the user has declared that no record has a schema.
    pub has_no_schemas: bool,
}

#[derive(Clone, Debug)]
pub enum ChosenRecords {
    /// The hits of this search in each topic. Its topic, limits and isolation do not count.
    Matching(Box<FindRequest>),
    At(Vec<PositionRange>),
}

/// Consecutive offsets of a partition, written as `2/4711` or `2/4711-4720`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PositionRange {
    pub partition: i32,
    /// Not empty.
    pub offsets: Range<Offset>,
}

impl FromStr for PositionRange {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let parse = || {
            let (first, last) = text.split_once('-').map_or((text, None), |it| (it.0, Some(it.1)));
            let RecordAddress { partition, offset } = first.parse().ok()?;
            let last: i64 = last.map_or(Some(offset), |last| last.parse().ok())?;
            let offsets = Offset::new(offset)..Offset::new(last.checked_add(1)?);
            (!offsets.is_empty()).then_some(Self { partition, offsets })
        };
        let expected = "expected a partition and its offsets, such as 2/4711 or 2/4711-4720";
        parse().ok_or_else(|| expected.to_owned())
    }
}

impl fmt::Display for PositionRange {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Range { start, end } = self.offsets;
        write!(formatter, "{}/{start}", self.partition)?;
        if start.next() < end { write!(formatter, "-{}", end.plus(-1)) } else { Ok(()) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn positions_are_printed_as_they_are_parsed() {
        for text in ["0/0", "2/4711", "2/4711-4712"] {
            assert_eq!(text.parse::<PositionRange>().unwrap().to_string(), text);
        }
        for text in ["4711", "2/4711-", "2/-1", "2/5-4", "2/0-9223372036854775807", "orders"] {
            assert!(text.parse::<PositionRange>().is_err(), "{text}");
        }
    }
}
