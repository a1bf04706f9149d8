//! Counts the records of a cycle, and keeps responses that arrive during the power cut out of the
//! history.

use thalweg_client::{ConsumedRecord, Delivered};
use thalweg_test::history::{Journal, Reader, Sending};
use tokio::sync::watch;

#[derive(Clone, Copy, Debug, Default)]
pub struct Counts {
    /// Set when the power is cut. Later responses do not count.
    is_over: bool,
    /// The total size of the values in flight.
    pub in_flight_bytes: usize,
    /// Records sent to the synced topic.
    pub sent: usize,
    /// Records that the synced topic has acknowledged.
    pub acknowledged: usize,
    /// Records that the consumer has read.
    pub seen: usize,
}

/// The progress of one cycle.
pub struct Progress {
    pub journal: Journal,
    counts: watch::Sender<Counts>,
}

impl Progress {
    pub fn new(journal: Journal) -> Self {
        Self { journal, counts: watch::Sender::default() }
    }

    pub fn counts(&self) -> Counts {
        *self.counts.borrow()
    }

    fn before_cut(&self, change: impl FnOnce(&mut Counts)) {
        self.counts.send_if_modified(|counts| {
            let acknowledged = counts.acknowledged;
            if !counts.is_over {
                change(counts);
            }
            // Tasks wait only for acknowledgements.
            counts.acknowledged > acknowledged
        });
    }

    pub fn sending(&self, is_synced: bool, bytes: usize) {
        self.before_cut(|counts| {
            counts.in_flight_bytes += bytes;
            counts.sent += usize::from(is_synced);
        });
    }

    pub fn acknowledged(&self, is_synced: bool, bytes: usize, sending: Sending, at: Delivered) {
        self.before_cut(|counts| {
            counts.in_flight_bytes -= bytes;
            counts.acknowledged += usize::from(is_synced);
            sending.acknowledge(at);
        });
    }

    pub fn seen(&self, reader: Reader, record: &ConsumedRecord) {
        self.before_cut(|counts| {
            counts.seen += 1;
            self.journal.add_record(reader, record);
        });
    }

    /// Waits until the synced topic has acknowledged this number of records.
    pub async fn reaches(&self, count: usize) {
        self.counts.subscribe().wait_for(|counts| counts.acknowledged >= count).await.unwrap();
    }

    /// Ends the history just before the power is cut.
    ///
    /// Later responses do not count. Without power the broker could not send them, and the ioctl
    /// that shuts down the file system can make a concurrent `fdatasync` succeed although its data
    /// is lost. A plain loop of `pwrite` and `fdatasync` on four files showed this in 14 of 200
    /// runs.
    pub fn end(&self) {
        self.before_cut(|counts| counts.is_over = true);
    }
}
