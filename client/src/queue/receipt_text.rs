//! A receipt as text: `TOPIC~PARTITION~OFFSET~ATTEMPT~LEADER_EPOCH~TOPIC_ID[~GENERATION]`.
//!
//! During an upgrade, the text may pass to release 0.6.0, which refuses the seventh part. It reads
//! the generation plus 1 from the *padding* of the four numbers: each count of leading zeros is a
//! hexadecimal digit. So a generation that fits is still written in that form. This release reads
//! both forms, which lets the next release write only the seventh part.

use std::fmt;
use std::str::FromStr;

use thalweg_protocol::{LeaderEpoch, Offset, PartitionIndex};

use super::delivery::{InvalidReceipt, LockReceipt};

impl fmt::Display for LockReceipt {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { topic, topic_id, partition, offset, attempt, leader_epoch, generation } = self;
        let numbers: [i64; 4] =
            [partition.get().into(), offset.get(), (*attempt).into(), leader_epoch.get().into()];
        write!(f, "{topic}")?;
        let padding = generation.and_then(padding_of);
        for (number, zeros) in numbers.into_iter().zip(padding.unwrap_or_default()) {
            let width = number.to_string().len() + zeros;
            write!(f, "~{number:0width$}")?;
        }
        write!(f, "~{topic_id}")?;
        generation.filter(|_| padding.is_none()).map_or(Ok(()), |it| write!(f, "~{it}"))
    }
}

impl FromStr for LockReceipt {
    type Err = InvalidReceipt;

    fn from_str(text: &str) -> Result<Self, InvalidReceipt> {
        fn part<T: FromStr>(text: &str) -> Result<T, InvalidReceipt> {
            text.parse().map_err(|_| InvalidReceipt)
        }
        let parts: Vec<_> = text.split('~').collect();
        let [topic, partition, offset, attempt, leader_epoch, topic_id, ref rest @ ..] = parts[..]
        else {
            return Err(InvalidReceipt);
        };
        let padding = [partition, offset, attempt, leader_epoch].map(leading_zeros);
        let generation = match (rest, generation_of(padding)) {
            ([], padded) => padded,
            ([generation], None) => Some(part(generation)?),
            _ => return Err(InvalidReceipt),
        };
        let receipt = Self {
            topic: part(topic)?,
            topic_id: part(topic_id)?,
            partition: PartitionIndex::new(part(partition)?),
            offset: Offset::new(part(offset)?),
            attempt: part(attempt)?,
            leader_epoch: LeaderEpoch::new(part(leader_epoch)?),
            generation,
        };
        let is_possible =
            receipt.partition.get() >= 0 && receipt.offset >= Offset::ZERO && receipt.attempt > 0;
        is_possible.then_some(receipt).ok_or(InvalidReceipt)
    }
}

fn padding_of(generation: u32) -> Option<[usize; 4]> {
    let code = usize::from(u16::try_from(generation).ok()?.checked_add(1)?);
    Some([0x1000_usize, 0x100, 0x10, 0x1].map(|place| code / place % 16))
}

fn generation_of(padding: [usize; 4]) -> Option<u32> {
    let mut code = 0_u32;
    for zeros in padding {
        let digit = u32::try_from(zeros).ok().filter(|digit| *digit < 16)?;
        code = code * 16 + digit;
    }
    code.checked_sub(1)
}

/// The last digit of the number 0 is no leading zero.
fn leading_zeros(number: &str) -> usize {
    let digits = number.trim_start_matches('-');
    let significant = digits.trim_start_matches('0').len().max(1);
    digits.len().saturating_sub(significant)
}

#[cfg(test)]
mod tests {
    use super::*;

    const ID: &str = "01010101-0101-0101-0101-010101010101";

    fn parse(text: &str) -> LockReceipt {
        text.parse().unwrap()
    }

    #[test]
    fn receipts_keep_their_generations() {
        for numbers in ["0~0~1~0", "10~200~30~-1", "2147483647~9223372036854775807~65535~7"] {
            let plain = parse(&format!("jobs~{numbers}~{ID}"));
            for generation in (0..70_000).step_by(31).chain([65_535]).map(Some).chain([None]) {
                let receipt = LockReceipt { generation, ..plain.clone() };
                assert_eq!(parse(&receipt.to_string()), receipt);
            }
        }
    }

    #[test]
    fn only_a_large_generation_gets_a_seventh_part() {
        let plain = parse(&format!("jobs~5~6~7~8~{ID}"));
        for (generation, numbers, end) in [
            (None, "5~6~7~8", ""),
            (Some(0), "5~6~7~08", ""),
            (Some(0x1202), "05~006~7~0008", ""),
            (Some(u32::MAX), "5~6~7~8", "~4294967295"),
        ] {
            let receipt = LockReceipt { generation, ..plain.clone() };
            assert_eq!(receipt.to_string(), format!("jobs~{numbers}~{ID}{end}"));
        }
    }

    #[test]
    fn seventh_part_may_hold_any_generation() {
        assert_eq!(parse(&format!("jobs~5~6~7~8~{ID}~3")).generation, Some(3));
        for text in [format!("jobs~5~6~7~08~{ID}~3"), format!("jobs~5~6~7~8~{ID}~3~4")] {
            assert!(text.parse::<LockReceipt>().is_err(), "{text}");
        }
    }
}
