//! The reasons for which a broker refuses a move between its disks, or the drain of a disk.

use thalweg_protocol::text::shell_word;
use thalweg_protocol::{BrokerId, ErrorCode, PartitionIndex};

#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum DiskMoveRefusal {
    #[error("broker {broker} has no folder {path:?}; its folders are {known}")]
    UnknownFolder { broker: BrokerId, path: String, known: String },
    #[error("there is no partition {partition} of a topic {topic:?}")]
    UnknownPartition { topic: String, partition: PartitionIndex },
    #[error(
        "broker {broker} has no replica of {topic}:{partition}, or has not created it yet; `thalweg \
         topic describe {topic}` names its brokers"
    )]
    NoReplica { broker: BrokerId, topic: String, partition: PartitionIndex },
    /// The text is that of the directory, or of a failed write to it.
    #[error("{0}")]
    Unusable(String),
    #[error(
        "{path} is being drained; end that first with `thalweg cluster drain-disk {broker} {folder} \
         --cancel`",
        folder = shell_word(.path)
    )]
    Draining { broker: BrokerId, path: String },
    #[error(
        "the replicas ordered into {path} need {needed}, and it can take {room} before it passes \
         {percent} %; free space there, or move fewer replicas"
    )]
    NoSpace { path: String, needed: String, room: String, percent: u8 },
    #[error(
        "the replicas in {path} have {needed}, and the other folders of broker {broker} can take \
         {room} before they pass 85 %; add a disk, or move replicas to other brokers first"
    )]
    NoRoom { broker: BrokerId, path: String, needed: String, room: String },
    #[error(
        "{path} is the first of data_dirs, and has the metadata of broker {broker}. Stop the broker, \
         move the folder `metadata` from there into another of its folders, name that folder first \
         in data_dirs, start the broker, and drain {path} then"
    )]
    HasMetadata { broker: BrokerId, path: String },
}

impl DiskMoveRefusal {
    /// The code for clients. A repetition would be refused, too.
    pub const CODE: ErrorCode = ErrorCode::InvalidPlacement;
}
