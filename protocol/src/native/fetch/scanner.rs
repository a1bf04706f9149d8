//! Reads the next fetch offset of each partition from a fetch response that is still arriving.
//!
//! Decodes only the headers of partitions and batches, each once, as soon as its bytes are there.
//! Validates no more than necessary: the caller has to check the complete response.

use bytes::Bytes;

use super::EpochEnd;
use crate::batch::{BatchHeader, HEADER_BYTES};
use crate::codec::{DecodeError, Reader};
use crate::native::{ApiError, LeaderHint, ResponseHeader, Wire};
use crate::{AbortedTransaction, BrokerId, LeaderEpoch, Offset, PartitionIndex, TopicId};

/// The number of bytes that are decoded at a time. A response with a longer partition header,
/// because of its error message or its aborted transactions, cannot be scanned.
const HEAD_BYTES_MAX: usize = 512;

/// If fewer bytes remain, the result is returned: partitions without records are at the end of a
/// response.
const TAIL_BYTES: usize = 64 * 1024;

/// The offset behind the arriving records of one partition.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct NextOffset {
    /// The topic.
    pub topic: TopicId,
    /// The partition.
    pub partition: PartitionIndex,
    /// The offset after its last record.
    pub next: Offset,
    /// The leader epoch of its last record.
    pub epoch: LeaderEpoch,
}

/// The result of a scan.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum FetchScan {
    /// More bytes are needed.
    TooEarly,
    /// The next offsets of the partitions, in the order of the response, without those that have no
    /// records.
    Known(Vec<NextOffset>),
    /// Nothing is known before the response is complete.
    Unusable,
}

/// Scans one fetch response while it arrives.
#[derive(Debug)]
pub struct FetchScanner {
    /// Everything below was scanned; may be beyond the received bytes.
    at: usize,
    element: Element,
    topics_left: u32,
    partitions_left: u32,
    topic: TopicId,
    partition: PartitionIndex,
    known: Vec<NextOffset>,
}

/// The element at [`FetchScanner::at`].
#[derive(Clone, Copy, Debug)]
enum Element {
    Header,
    Topic,
    Partition,
    Records { end: usize, last: Option<NextOffset> },
}

impl Default for FetchScanner {
    fn default() -> Self {
        Self {
            at: 0,
            element: Element::Header,
            topics_left: 0,
            partitions_left: 0,
            topic: TopicId::NONE,
            partition: PartitionIndex::new(0),
            known: Vec::new(),
        }
    }
}

impl FetchScanner {
    /// Scans the received part of a response with `length` bytes, both without the length field.
    /// Any result but [`FetchScan::TooEarly`] is final.
    pub fn scan(&mut self, arrived: &[u8], length: usize) -> FetchScan {
        loop {
            let moved = match self.element {
                Element::Records { end, last } => self.records(arrived, length, end, last),
                _ => self.head(arrived, length),
            };
            if let Some(result) = moved {
                return result;
            }
        }
    }

    /// Scans the next header; returns a result if that ends the scan.
    fn head(&mut self, arrived: &[u8], length: usize) -> Option<FetchScan> {
        let rest = arrived.get(self.at..).unwrap_or_default();
        let window = rest.get(..HEAD_BYTES_MAX).unwrap_or(rest);
        let mut reader = Reader::new(Bytes::copy_from_slice(window));
        match self.decode_head(&mut reader) {
            Ok(Some(records_bytes)) => {
                self.at += window.len() - reader.remaining();
                let end = self.at.saturating_add(records_bytes);
                self.element = Element::Records { end, last: None };
                (end > length).then_some(FetchScan::Unusable)
            }
            Ok(None) if self.topics_left == 0 && self.partitions_left == 0 => {
                Some(FetchScan::Unusable)
            }
            Ok(None) => {
                self.at += window.len() - reader.remaining();
                None
            }
            // The header may be incomplete.
            Err(_) if window.len() < HEAD_BYTES_MAX => Some(FetchScan::TooEarly),
            Err(_) => Some(FetchScan::Unusable),
        }
    }

    /// Decodes the next header; for a partition, returns the size of its records in bytes.
    fn decode_head(&mut self, reader: &mut Reader) -> Result<Option<usize>, DecodeError> {
        let what = "FetchResponse";
        match self.element {
            Element::Header => {
                let header = ResponseHeader::decode(reader, what)?;
                self.topics_left = if header.error.is_none() { reader.u32(what)? } else { 0 };
                self.element = Element::Topic;
                Ok(None)
            }
            Element::Topic => {
                self.topic = TopicId::decode(reader, what)?;
                self.partitions_left = reader.u32(what)?;
                self.topics_left = self.topics_left.saturating_sub(1);
                self.element =
                    if self.partitions_left == 0 { Element::Topic } else { Element::Partition };
                Ok(None)
            }
            Element::Partition | Element::Records { .. } => {
                self.partition = PartitionIndex::decode(reader, what)?;
                // The fields of `FetchedPartition`, up to the length of its records.
                let _ = Option::<ApiError>::decode(reader, what)?;
                for _ in ["high_watermark", "log_start", "next_good"] {
                    let _ = Offset::decode(reader, what)?;
                }
                let _ = Option::<EpochEnd>::decode(reader, what)?;
                let _ = Option::<LeaderHint>::decode(reader, what)?;
                let _ = Option::<BrokerId>::decode(reader, what)?;
                let _ = Option::<Offset>::decode(reader, what)?;
                let _ = Vec::<AbortedTransaction>::decode(reader, what)?;
                let records_bytes = reader.u32(what)?;
                self.partitions_left = self.partitions_left.saturating_sub(1);
                Ok(Some(usize::try_from(records_bytes).unwrap_or(usize::MAX)))
            }
        }
    }

    /// Scans the headers of the batches that end at `end`, as far as they were received.
    fn records(
        &mut self,
        arrived: &[u8],
        length: usize,
        end: usize,
        mut last: Option<NextOffset>,
    ) -> Option<FetchScan> {
        while end - self.at >= HEADER_BYTES {
            let Some(head) = arrived.get(self.at..self.at + HEADER_BYTES) else {
                self.element = Element::Records { end, last };
                return Some(FetchScan::TooEarly);
            };
            let Ok(header) = BatchHeader::decode(head) else {
                return Some(FetchScan::Unusable);
            };
            if header.total_bytes() > end - self.at {
                break;
            }
            self.at += header.total_bytes();
            last = Some(NextOffset {
                topic: self.topic,
                partition: self.partition,
                next: header.next_offset(),
                epoch: header.leader_epoch,
            });
        }
        self.at = end;
        self.element = if self.partitions_left == 0 { Element::Topic } else { Element::Partition };
        if let Some(last) = last {
            self.known.push(last);
            if length - end <= TAIL_BYTES {
                return Some(FetchScan::Known(std::mem::take(&mut self.known)));
            }
        }
        (self.topics_left == 0 && self.partitions_left == 0).then_some(FetchScan::Unusable)
    }
}

#[cfg(test)]
mod tests;
