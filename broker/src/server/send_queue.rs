//! The responses that one connection has not sent yet.
//!
//! Responses are sent in the order in which they were pushed. The queue itself has no limit, but its connection begins no
//! further request while it has too many unsent bytes.

use std::collections::VecDeque;
use std::io;
use std::time::Duration;

use bytes::Bytes;
use thalweg_protocol::codec::Chunks;
use thalweg_storage::SegmentPin;
use tokio::net::TcpStream;
use tokio::time::Instant;

use super::byte_budget::ByteShare;
use super::request_timer::RequestTimer;
use super::write::write_some;
use crate::base::Clock;
use crate::frontend::EncodedResponse;

/// How long unsent responses may pin deleted segments whose space is needed, without progress. The client can fetch again.
pub(super) const PINNED_MAX: Duration = Duration::from_secs(2);

/// How often to check after that whether the space is needed.
const PIN_CHECK_PERIOD: Duration = Duration::from_millis(500);

/// Unsent responses, and what is kept for each until the socket has taken its last byte.
pub(super) struct SendQueue {
    chunks: VecDeque<Bytes>,
    responses: VecDeque<QueuedResponse>,
    /// Bytes that were pushed since the connection began.
    pushed: u64,
    /// Bytes that were written since the connection began.
    written: u64,
    /// Bytes of unsent responses that are no slices of the log.
    copied_bytes: usize,
    /// How many segments are pinned.
    pins: usize,
    /// When bytes were last written, or began to wait.
    progressed: Instant,
    /// When the pins were last checked.
    checked: Instant,
}

/// A response that can be queued.
pub(super) struct UnsentResponse {
    pub(super) response: EncodedResponse,
    pub(super) timer: RequestTimer,
    /// Its share of the memory for large responses.
    pub(super) memory: Option<ByteShare>,
}

struct QueuedResponse {
    /// The value of `written` at which the response has been sent.
    end: u64,
    copied_bytes: usize,
    pinned: Vec<SegmentPin>,
    timer: RequestTimer,
    /// Its share of the memory for large responses.
    _memory: Option<ByteShare>,
}

impl SendQueue {
    /// A queue that begins with the response to the handshake.
    pub(super) fn new(handshake: Chunks) -> Self {
        let now = Instant::now();
        Self {
            pushed: handshake.iter().map(|chunk| chunk.len() as u64).sum(),
            chunks: handshake.into(),
            responses: VecDeque::new(),
            written: 0,
            copied_bytes: 0,
            pins: 0,
            progressed: now,
            checked: now,
        }
    }

    /// Adds a response behind all others.
    pub(super) fn push(&mut self, response: UnsentResponse) {
        let UnsentResponse { response, timer, memory } = response;
        let EncodedResponse { chunks, bytes, copied_bytes, pinned, .. } = response;
        if self.is_empty() {
            self.progressed = Instant::now();
        }
        self.pushed += bytes as u64;
        self.copied_bytes += copied_bytes;
        self.pins += pinned.len();
        self.chunks.extend(chunks);
        let end = self.pushed;
        self.responses.push_back(QueuedResponse {
            end,
            copied_bytes,
            pinned,
            timer,
            _memory: memory,
        });
    }

    pub(super) fn is_empty(&self) -> bool {
        self.chunks.is_empty()
    }

    /// How many responses to requests are unsent.
    pub(super) fn count(&self) -> usize {
        self.responses.len()
    }

    pub(super) fn bytes(&self) -> usize {
        usize::try_from(self.pushed - self.written).unwrap_or(usize::MAX)
    }

    /// How many of the bytes are no slices of the log.
    pub(super) const fn copied_bytes(&self) -> usize {
        self.copied_bytes
    }

    /// Writes as much as the socket takes, or waits until it takes something, and releases what was kept for the responses
    /// that are sent. Returns the number of bytes. Dropping the future loses nothing.
    pub(super) async fn write_some(
        &mut self,
        stream: &TcpStream,
        clock: &dyn Clock,
    ) -> io::Result<usize> {
        let written = write_some(stream, &mut self.chunks).await?;
        self.advance(written, clock);
        Ok(written)
    }

    fn advance(&mut self, written: usize, clock: &dyn Clock) {
        self.written += written as u64;
        self.progressed = Instant::now();
        if self.responses.front().is_none_or(|next| next.end > self.written) {
            return;
        }
        let now = clock.now();
        while let Some(sent) = self.responses.pop_front_if(|next| next.end <= self.written) {
            self.copied_bytes -= sent.copied_bytes;
            self.pins -= sent.pinned.len();
            sent.timer.end(now);
        }
    }

    /// When to call [`SendQueue::pins_needed_space`]; `None` while no segment is pinned.
    pub(super) fn pin_check_at(&self) -> Option<Instant> {
        let next = (self.progressed + PINNED_MAX).max(self.checked + PIN_CHECK_PERIOD);
        (self.pins > 0).then_some(next)
    }

    /// Whether the client has read nothing for [`PINNED_MAX`] while its responses pin deleted segments on a disk that is
    /// nearly full.
    pub(super) fn pins_needed_space(&mut self) -> bool {
        self.checked = Instant::now();
        self.checked >= self.progressed + PINNED_MAX
            && self
                .responses
                .iter()
                .flat_map(|response| &response.pinned)
                .any(SegmentPin::pins_needed_space)
    }
}

#[cfg(test)]
mod tests {
    use metrics::Gauge;

    use super::*;
    use crate::base::SystemClock;
    use crate::metrics::UnderWay;

    #[tokio::test]
    async fn response_leaves_queue_with_its_last_byte() {
        let clock = SystemClock::new();
        let response = |bytes| UnsentResponse {
            response: EncodedResponse::new(Vec::new(), vec![Bytes::from_static(bytes)]),
            timer: {
                let in_flight = UnderWay::new(&Gauge::noop());
                RequestTimer::new(None, in_flight, clock.now(), clock.now())
            },
            memory: None,
        };
        let mut queue = SendQueue::new(vec![Bytes::from_static(b"hello")]);
        assert_eq!((queue.count(), queue.bytes(), queue.copied_bytes()), (0, 5, 0));
        queue.push(response(b"abc"));
        queue.push(response(b"defg"));
        assert_eq!((queue.count(), queue.bytes(), queue.copied_bytes()), (2, 12, 7));
        queue.advance(7, &clock);
        assert_eq!((queue.count(), queue.bytes(), queue.copied_bytes()), (2, 5, 7));
        queue.advance(1, &clock);
        assert_eq!((queue.count(), queue.bytes(), queue.copied_bytes()), (1, 4, 4));
        queue.advance(4, &clock);
        assert_eq!((queue.count(), queue.bytes(), queue.copied_bytes()), (0, 0, 0));
    }
}
