//! A receipt as text: `TOPIC~PARTITION~OFFSET~ATTEMPT~LEADER_EPOCH~TOPIC_ID`.
//!
//! The text may pass to a client of release 0.3.0 or 0.4.0, which refuses a further part, but
//! ignores leading zeros. So the *padding* of the four numbers holds the generation plus 1: each
//! count of leading zeros is a hexadecimal digit. A text without padding has no generation.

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
        for (number, zeros) in numbers.into_iter().zip(padding_of(*generation)) {
            let width = number.to_string().len() + zeros;
            write!(f, "~{number:0width$}")?;
        }
        write!(f, "~{topic_id}")
    }
}

impl FromStr for LockReceipt {
    type Err = InvalidReceipt;

    fn from_str(text: &str) -> Result<Self, InvalidReceipt> {
        fn part<T: FromStr>(text: &str) -> Result<T, InvalidReceipt> {
            text.parse().map_err(|_| InvalidReceipt)
        }
        let parts: Vec<_> = text.splitn(6, '~').collect();
        let [topic, partition, offset, attempt, leader_epoch, topic_id] = parts[..] else {
            return Err(InvalidReceipt);
        };
        let padding = [partition, offset, attempt, leader_epoch].map(leading_zeros);
        let receipt = Self {
            topic: part(topic)?,
            topic_id: part(topic_id)?,
            partition: PartitionIndex::new(part(partition)?),
            offset: Offset::new(part(offset)?),
            attempt: part(attempt)?,
            leader_epoch: LeaderEpoch::new(part(leader_epoch)?),
            generation: generation_of(padding),
        };
        let is_possible =
            receipt.partition.get() >= 0 && receipt.offset >= Offset::ZERO && receipt.attempt > 0;
        is_possible.then_some(receipt).ok_or(InvalidReceipt)
    }
}

/// Brokers choose generations that fit. A larger generation is left out.
fn padding_of(generation: Option<u32>) -> [usize; 4] {
    let code = generation.and_then(|it| u16::try_from(it).ok()?.checked_add(1));
    let code = usize::from(code.unwrap_or(0));
    [0x1000_usize, 0x100, 0x10, 0x1].map(|place| code / place % 16)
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

    /// Reads a text as releases 0.3.0 and 0.4.0 do.
    fn parse_as_released(text: &str) -> LockReceipt {
        let parts: Vec<_> = text.splitn(6, '~').collect();
        LockReceipt {
            topic: parts[0].parse().unwrap(),
            partition: PartitionIndex::new(parts[1].parse().unwrap()),
            offset: Offset::new(parts[2].parse().unwrap()),
            attempt: parts[3].parse().unwrap(),
            leader_epoch: LeaderEpoch::new(parts[4].parse().unwrap()),
            topic_id: parts[5].parse().unwrap(),
            generation: None,
        }
    }

    #[test]
    fn both_parsers_read_receipts_with_generations() {
        for numbers in ["0~0~1~0", "10~200~30~-1", "2147483647~9223372036854775807~65535~7"] {
            let plain = parse_as_released(&format!("jobs~{numbers}~{ID}"));
            for generation in (0..=65_534).step_by(31).map(Some).chain([None]) {
                let receipt = LockReceipt { generation, ..plain.clone() };
                let text = receipt.to_string();
                assert_eq!(parse_as_released(&text), plain, "{text}");
                assert_eq!(text.parse::<LockReceipt>(), Ok(receipt), "{text}");
            }
        }
    }

    #[test]
    fn receipt_keeps_its_text() {
        let plain = parse_as_released(&format!("jobs~5~6~7~8~{ID}"));
        for (generation, numbers) in [
            (None, "5~6~7~8"),
            (Some(0), "5~6~7~08"),
            (Some(0x1202), "05~006~7~0008"),
            (Some(u32::MAX), "5~6~7~8"),
        ] {
            let receipt = LockReceipt { generation, ..plain.clone() };
            assert_eq!(receipt.to_string(), format!("jobs~{numbers}~{}", plain.topic_id));
        }
    }
}
