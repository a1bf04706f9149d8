//! The task of one connection: reads, writes and checks deadlines.

use std::collections::{HashMap, VecDeque};
use std::io::{self, IoSlice};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use bytes::{Buf, Bytes};
use thalweg_protocol::codec::Reader;
use thalweg_protocol::frame::{FrameReader, LENGTH_BYTES, decode_response_header};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::net::tcp::{ReadHalf, WriteHalf};
use tokio::sync::{OwnedSemaphorePermit, mpsc, oneshot};
use tokio::time::sleep_until;

use super::{Answer, ConnectionEvent, ConnectionEvents, Outgoing, Watcher};
use crate::clock::{Instant, now};
use crate::error::CallError;

/// The maximum number of chunks in one vectored write.
const SLICES_MAX: usize = 64;

/// Above this number of unsent bytes, no further request is taken from the queue.
const SEND_QUEUE_BYTES_MAX: usize = 4 * 1024 * 1024;

/// The longest throttling that a broker can demand in one response.
const THROTTLE_MAX: Duration = Duration::from_secs(30);

/// The timer interval when no request is in flight.
const IDLE: Duration = Duration::from_hours(1);

/// A request that waits for its response, or to be written if it has none.
struct InflightRequest {
    api: &'static str,
    started_at: Instant,
    deadline: Instant,
    answer: oneshot::Sender<Answer>,
    watcher: Option<Box<dyn Watcher>>,
    _permit: OwnedSemaphorePermit,
}

/// The reason why the task ended.
enum End {
    /// All handles were dropped.
    Unused,
    /// The deadline of this request passed.
    Overdue(u32),
    /// The socket failed, or the received bytes are invalid.
    Broken(String),
}

/// The connection's task: the socket, its state and the queue of requests.
pub(super) struct Task {
    stream: Option<TcpStream>,
    state: State,
    outgoing: mpsc::Receiver<Outgoing>,
    ended: Arc<AtomicBool>,
}

struct State {
    address: Arc<str>,
    frames: FrameReader,
    inflight: HashMap<u32, InflightRequest>,
    send_queue: SendQueue,
    /// The broker throttles this client until then.
    throttled_until: Option<Instant>,
}

impl Task {
    pub(super) fn new(
        stream: TcpStream,
        frames: FrameReader,
        address: Arc<str>,
        outgoing: mpsc::Receiver<Outgoing>,
        ended: Arc<AtomicBool>,
    ) -> Self {
        let state = State {
            address,
            frames,
            inflight: HashMap::new(),
            send_queue: SendQueue::default(),
            throttled_until: None,
        };
        Self { stream: Some(stream), state, outgoing, ended }
    }

    pub(super) async fn run(mut self, events: ConnectionEvents) {
        let Some(mut stream) = self.stream.take() else {
            return;
        };
        let (mut reader, mut writer) = stream.split();
        let end = self.serve(&mut reader, &mut writer).await;
        // Set the flag first: a caller that retries at once must not get this connection again.
        self.ended.store(true, Ordering::Release);
        drop(stream);
        self.fail(&end, &events);
    }

    async fn serve(&mut self, reader: &mut ReadHalf<'_>, writer: &mut WriteHalf<'_>) -> End {
        let state = &mut self.state;
        let mut timer = Box::pin(sleep_until(now() + IDLE));
        loop {
            let takes_more =
                state.send_queue.bytes < SEND_QUEUE_BYTES_MAX && state.throttled_until.is_none();
            tokio::select! {
                read = reader.read_buf(state.frames.buffer()) => match read {
                    Ok(0) => return End::Broken("the broker closed it".to_owned()),
                    Ok(_) => if let Err(reason) = state.deliver_responses() {
                        return End::Broken(reason);
                    },
                    Err(error) => return End::Broken(error.to_string()),
                },
                written = state.send_queue.write(writer), if !state.send_queue.is_empty() => {
                    if let Err(error) = written {
                        return End::Broken(error.to_string());
                    }
                    state.finish_written();
                },
                next = self.outgoing.recv(), if takes_more => match next {
                    Some(next) => state.enqueue(next),
                    None => return End::Unused,
                },
                () = timer.as_mut() => {
                    if let Some(overdue) = state.overdue(now()) {
                        return End::Overdue(overdue);
                    }
                    state.end_throttling(now());
                },
            }
            let next = state.next_deadline();
            if next != timer.deadline() && (next < timer.deadline() || timer.is_elapsed()) {
                timer.as_mut().reset(next);
            }
        }
    }

    /// Fails all pending requests.
    fn fail(mut self, end: &End, events: &ConnectionEvents) {
        self.outgoing.close();
        let address = self.state.address.to_string();
        let reason = match end {
            End::Unused => "the client closed it".to_owned(),
            End::Overdue(_) => "another request had no response in time".to_owned(),
            End::Broken(reason) => reason.clone(),
        };
        let in_flight = self.state.inflight.len();
        if in_flight > 0 {
            tracing::warn!(%address, %reason, in_flight, "connection lost");
        }
        if !matches!(end, End::Unused) {
            let (address, reason) = (address.clone(), reason.clone());
            events.tell(ConnectionEvent::Lost { address, reason, in_flight });
        }
        for (correlation, request) in self.state.inflight.drain() {
            let error = match end {
                End::Overdue(overdue) if *overdue == correlation => CallError::TimedOut {
                    address: address.clone(),
                    api: request.api,
                    waited_ms: u64::try_from((now() - request.started_at).as_millis())
                        .unwrap_or(u64::MAX),
                },
                _ => lost(&address, request.api, &reason, true),
            };
            // The caller may have stopped waiting.
            let _ = request.answer.send(Err(error));
        }
        while let Ok(outgoing) = self.outgoing.try_recv() {
            let error = lost(&address, outgoing.api, &reason, false);
            let _ = outgoing.answer.send(Err(error));
        }
    }
}

fn lost(address: &str, api: &'static str, reason: &str, sent: bool) -> CallError {
    CallError::Lost { address: address.to_owned(), api, reason: reason.to_owned(), sent }
}

impl State {
    fn enqueue(&mut self, outgoing: Outgoing) {
        self.send_queue.push(outgoing.chunks, outgoing.correlation, outgoing.answered);
        let request = InflightRequest {
            api: outgoing.api,
            started_at: outgoing.started_at,
            deadline: outgoing.deadline,
            answer: outgoing.answer,
            watcher: outgoing.watcher,
            _permit: outgoing.permit,
        };
        self.inflight.insert(outgoing.correlation, request);
    }

    /// Delivers all complete responses.
    fn deliver_responses(&mut self) -> Result<(), String> {
        while let Some(frame) = self.frames.next_frame().map_err(|e| e.to_string())? {
            let (header, reader) = decode_response_header(frame).map_err(|e| e.to_string())?;
            let Some(request) = self.inflight.remove(&header.correlation) else {
                return Err(format!(
                    "the broker sent a response to request {}, which is not in flight",
                    header.correlation
                ));
            };
            if header.throttle_ms > 0 {
                let pause = Duration::from_millis(u64::from(header.throttle_ms));
                self.throttled_until = Some(now() + pause.min(THROTTLE_MAX));
            }
            let answer = match header.error {
                Some(error) => Err(CallError::Refused {
                    address: self.address.to_string(),
                    api: request.api,
                    error,
                }),
                None => Ok(reader),
            };
            let _ = request.answer.send(answer);
        }
        self.notify_watcher();
        Ok(())
    }

    /// Passes the incomplete next response to its watcher, if any.
    fn notify_watcher(&mut self) {
        let arrived = self.frames.peek().get(LENGTH_BYTES..).unwrap_or_default();
        let Some(correlation) = arrived.first_chunk().map(|first| u32::from_be_bytes(*first))
        else {
            return;
        };
        let Some(request) = self.inflight.get_mut(&correlation) else {
            return;
        };
        if let Some(watcher) = &mut request.watcher
            && !watcher.see(arrived, self.frames.announced_bytes())
        {
            request.watcher = None;
        }
    }

    /// Completes requests without a response once they are written.
    fn finish_written(&mut self) {
        while let Some(correlation) = self.send_queue.written.pop_front() {
            if let Some(request) = self.inflight.remove(&correlation) {
                let _ = request.answer.send(Ok(Reader::new(Bytes::new())));
            }
        }
    }

    fn overdue(&self, now: Instant) -> Option<u32> {
        let mut request = self.inflight.iter();
        request.find(|(_, request)| request.deadline <= now).map(|(correlation, _)| *correlation)
    }

    fn end_throttling(&mut self, now: Instant) {
        if self.throttled_until.is_some_and(|until| until <= now) {
            self.throttled_until = None;
        }
    }

    /// When to check deadlines again.
    fn next_deadline(&self) -> Instant {
        let deadlines = self.inflight.values().map(|request| request.deadline);
        let first = deadlines.chain(self.throttled_until).min();
        first.unwrap_or_else(|| now() + IDLE)
    }
}

/// Unsent chunks in order.
#[derive(Default)]
struct SendQueue {
    chunks: VecDeque<Bytes>,
    bytes: usize,
    /// Requests without a response, each with the number of bytes until it is completely written.
    unanswered: VecDeque<(u32, usize)>,
    /// Those of them that are completely written.
    written: VecDeque<u32>,
}

impl SendQueue {
    fn push(&mut self, chunks: Vec<Bytes>, correlation: u32, answered: bool) {
        for chunk in chunks {
            self.bytes += chunk.len();
            self.chunks.push_back(chunk);
        }
        if !answered {
            self.unanswered.push_back((correlation, self.bytes));
        }
    }

    fn is_empty(&self) -> bool {
        self.chunks.is_empty()
    }

    /// Writes as much as the socket accepts in one vectored write. Cancel safe.
    async fn write(&mut self, writer: &mut WriteHalf<'_>) -> io::Result<()> {
        let mut slices = [IoSlice::new(&[]); SLICES_MAX];
        let mut count = 0;
        for (slice, chunk) in slices.iter_mut().zip(&self.chunks) {
            *slice = IoSlice::new(chunk);
            count += 1;
        }
        let ready = slices.get(..count).unwrap_or_default();
        let written = writer.write_vectored(ready).await?;
        if written == 0 {
            return Err(io::ErrorKind::WriteZero.into());
        }
        self.advance(written);
        Ok(())
    }

    fn advance(&mut self, written: usize) {
        self.bytes -= written;
        let mut left = written;
        while let Some(chunk) = self.chunks.front_mut() {
            if chunk.len() > left {
                chunk.advance(left);
                break;
            }
            left -= chunk.len();
            self.chunks.pop_front();
        }
        for (_, until) in &mut self.unanswered {
            *until = until.saturating_sub(written);
        }
        while let Some((correlation, 0)) = self.unanswered.front().copied() {
            self.unanswered.pop_front();
            self.written.push_back(correlation);
        }
    }
}
