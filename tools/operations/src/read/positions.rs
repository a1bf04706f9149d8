//! The positions of a reader, as a text with which another reader continues.

use std::collections::BTreeMap;
use std::fmt;
use std::str::FromStr;

use thalweg_client::{Offset, PartitionIndex};

/// The offset of the next record in each partition, written as `0:12,1:40`.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Positions(pub BTreeMap<PartitionIndex, Offset>);

impl fmt::Display for Positions {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (index, (partition, offset)) in self.0.iter().enumerate() {
            write!(f, "{}{partition}:{offset}", if index > 0 { "," } else { "" })?;
        }
        Ok(())
    }
}

impl FromStr for Positions {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let position = |text: &str| {
            let (partition, offset) = text.trim().split_once(':')?;
            let partition = partition.parse().ok().filter(|number| *number >= 0)?;
            let offset = offset.parse().ok().filter(|number| *number >= 0)?;
            Some((PartitionIndex::new(partition), Offset::new(offset)))
        };
        let positions = text.split(',').map(position).collect::<Option<_>>();
        positions.map(Self).ok_or_else(|| {
            "expected partitions with the offsets of their next records, such as 0:12,1:40"
                .to_owned()
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn positions_are_read_as_they_are_written() {
        let text = "0:12,7:9223372036854775807";
        assert_eq!(text.parse::<Positions>().unwrap().to_string(), text);
        for bad in ["", "0", "0:", "0:-1", "-1:0", "0:1,", "0:1:2"] {
            assert!(bad.parse::<Positions>().unwrap_err().contains("0:12,1:40"), "{bad}");
        }
    }
}
