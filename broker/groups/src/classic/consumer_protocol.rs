//! The subscriptions and assignments of consumers, which are opaque to the protocol of groups. Read
//! only to describe groups, to compare subscriptions, and to find the topics that nobody reads.
//! Invalid bytes do no harm.

use std::collections::BTreeSet;

use bytes::Bytes;
use thalweg_protocol::PartitionIndex;
use thalweg_protocol::codec::{DecodeError, Reader};

/// The protocol type of consumers.
pub(super) const CONSUMER: &str = "consumer";

/// An assignment without partitions: version 0, no topics, no user data.
pub(super) const EMPTY_ASSIGNMENT: Bytes =
    Bytes::from_static(&[0, 0, 0, 0, 0, 0, 0xff, 0xff, 0xff, 0xff]);

/// The topics of a subscription; `None` if the bytes are invalid.
pub(super) fn subscribed_topics(subscription: &Bytes) -> Option<BTreeSet<String>> {
    let read = |mut reader: Reader| {
        reader.u16("version")?;
        let count = reader.count(2, "topics")?;
        (0..count).map(|_| reader.text("topic")).collect::<Result<_, DecodeError>>()
    };
    read(Reader::new(subscription.clone())).ok()
}

/// The partitions of an assignment by topic; `None` if the bytes are invalid.
pub(super) fn assigned_partitions(
    assignment: &Bytes,
) -> Option<Vec<(String, Vec<PartitionIndex>)>> {
    let partitions = |reader: &mut Reader| {
        let count = reader.count(4, "partitions")?;
        let partition = |_| Ok(PartitionIndex::new(i32::from_be_bytes(reader.array("partition")?)));
        (0..count).map(partition).collect::<Result<Vec<_>, DecodeError>>()
    };
    let read = |mut reader: Reader| {
        reader.u16("version")?;
        let count = reader.count(6, "topics")?;
        let topic = |_| Ok((reader.text("topic")?, partitions(&mut reader)?));
        (0..count).map(topic).collect::<Result<_, DecodeError>>()
    };
    read(Reader::new(assignment.clone())).ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn consumer_bytes_are_read() {
        let subscription = b"\0\x03\0\0\0\x02\0\x01b\0\x01a\xff\xff\xff\xff the rest";
        let topics = subscribed_topics(&Bytes::from_static(subscription)).unwrap();
        assert_eq!(topics.into_iter().collect::<Vec<_>>(), ["a", "b"]);
        let assignment = b"\0\0\0\0\0\x01\0\x01t\0\0\0\x02\0\0\0\x04\0\0\0\x07\xff\xff\xff\xff";
        let partitions = assigned_partitions(&Bytes::from_static(assignment)).unwrap();
        let expected = vec![PartitionIndex::new(4), PartitionIndex::new(7)];
        assert_eq!(partitions, [("t".to_owned(), expected)]);
        assert_eq!(assigned_partitions(&EMPTY_ASSIGNMENT), Some(Vec::new()));
    }

    #[test]
    fn invalid_bytes_are_ignored() {
        for bytes in [&b""[..], b"\0", b"\0\0\xff\xff\xff\xff", b"\0\0\0\0\0\x01\0\x05t"] {
            assert_eq!(subscribed_topics(&Bytes::from_static(bytes)), None);
            assert_eq!(assigned_partitions(&Bytes::from_static(bytes)), None);
        }
    }
}
