//! The task of one connection: reads, writes and checks deadlines.

use std::collections::{HashMap, VecDeque};
use std::io::{self, IoSlice};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use bytes::{Buf, Bytes};
use thalweg_protocol::codec::{Chunks, Reader};
use thalweg_protocol::frame::{FrameReader, LENGTH_BYTES, decode_response_header};
use thalweg_protocol::native::{LoggedIn, ResponseHeader};
use thalweg_tls::{ReadHalf, Stream, WriteHalf};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::sync::{OwnedSemaphorePermit, mpsc, oneshot};
use tokio::time::sleep_until;

use super::opening::OPENING_CORRELATION;
use super::renewal::Renewal;
use super::{Answer, Outgoing, Watcher, lost};
use crate::clock::{Instant, now};
use crate::connection_events::{ConnectionEvent, ConnectionEvents};
use crate::error::CallError;
use crate::tls::needs_flush;

/// The maximum number of chunks in one vectored write.
const SLICES_MAX: usize = 64;

/// Above this number of unsent bytes, no further request is taken from the queue.
const SEND_QUEUE_BYTES_MAX: usize = 4 * 1024 * 1024;

/// The limit of requests that wait for their turn: enough for 128 busy producers in one client. The
/// channel to the task holds as many again, and further requests fail as busy.
pub(super) const QUEUED_MAX: usize = 4096;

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
    _permit: Option<OwnedSemaphorePermit>,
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

/// The connection's task: its state and the queue of requests.
pub(super) struct Task {
    state: State,
    outgoing: mpsc::Receiver<Outgoing>,
    /// With this number of requests in flight, further requests stay in the queue.
    in_flight_max: usize,
    ended: Arc<AtomicBool>,
}

struct State {
    address: Arc<str>,
    frames: FrameReader,
    /// The requests that wait for their turn, in order.
    waiting: VecDeque<Outgoing>,
    /// No wait ends before this time.
    first_wait_end: Option<Instant>,
    inflight: HashMap<u32, InflightRequest>,
    send_queue: SendQueue,
    /// Whether the broker throttles this client now.
    is_throttled: bool,
    /// The end of the current or last throttling.
    throttled_until: Instant,
    renewal: Option<Renewal>,
    events: ConnectionEvents,
}

impl Task {
    pub(super) fn new(
        frames: FrameReader,
        renewal: Option<Renewal>,
        address: Arc<str>,
        outgoing: mpsc::Receiver<Outgoing>,
        in_flight_max: usize,
        ended: Arc<AtomicBool>,
        events: ConnectionEvents,
    ) -> Self {
        let state = State {
            address,
            frames,
            waiting: VecDeque::new(),
            first_wait_end: None,
            inflight: HashMap::new(),
            send_queue: SendQueue::default(),
            is_throttled: false,
            throttled_until: now(),
            renewal,
            events,
        };
        Self { state, outgoing, in_flight_max, ended }
    }

    pub(super) async fn run(mut self, mut stream: Stream) {
        let (mut reader, mut writer) = stream.split();
        let end = self.serve(&mut reader, &mut writer).await;
        // Set the flag first: a caller that retries at once must not get this connection again.
        self.ended.store(true, Ordering::Release);
        drop(stream);
        self.fail(&end).await;
    }

    async fn serve(&mut self, reader: &mut ReadHalf<'_>, writer: &mut WriteHalf<'_>) -> End {
        let state = &mut self.state;
        let mut timer = Box::pin(sleep_until(now() + IDLE));
        loop {
            let has_output = !state.send_queue.is_empty() || needs_flush(writer);
            tokio::select! {
                read = reader.read_buf(state.frames.buffer()) => match read {
                    Ok(0) => return End::Broken("the broker closed it".to_owned()),
                    Ok(_) => if let Err(reason) = state.deliver_responses() {
                        return End::Broken(reason);
                    },
                    Err(error) => return End::Broken(error.to_string()),
                },
                written = state.send_queue.write(writer), if has_output => {
                    if let Err(error) = written {
                        return End::Broken(error.to_string());
                    }
                    if !needs_flush(writer) {
                        state.finish_written();
                    }
                },
                request = renewal_request(state.renewal.as_mut()) => {
                    state.send_queue.push(request, OPENING_CORRELATION, true);
                },
                next = self.outgoing.recv(), if state.waiting.len() < QUEUED_MAX => match next {
                    Some(next) => state.wait(next),
                    None => return End::Unused,
                },
                () = timer.as_mut() => {
                    if let Some(overdue) = state.overdue(now()) {
                        return End::Overdue(overdue);
                    }
                    state.is_throttled &= now() < state.throttled_until;
                },
            }
            state.end_long_waits(self.in_flight_max);
            state.take_waiting(self.in_flight_max);
            let next = state.next_deadline();
            if next != timer.deadline() && (next < timer.deadline() || timer.is_elapsed()) {
                timer.as_mut().reset(next);
            }
        }
    }

    /// Fails all pending requests.
    async fn fail(mut self, end: &End) {
        self.outgoing.close();
        let address = self.state.address.to_string();
        let reason = match end {
            End::Unused => "the client closed it".to_owned(),
            End::Overdue(_) => "another request had no response in time".to_owned(),
            End::Broken(reason) => reason.clone(),
        };
        let in_flight = self.state.inflight.len();
        if !matches!(end, End::Unused) {
            if in_flight > 0 {
                tracing::warn!(%address, %reason, in_flight, "connection lost");
            }
            let address = address.clone();
            let reason = reason.clone();
            self.state.events.tell(ConnectionEvent::Lost { address, reason, in_flight });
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
        // Unlike `try_recv`, this waits for a request that another thread is adding just now.
        while let Some(outgoing) = self.outgoing.recv().await {
            self.state.waiting.push_back(outgoing);
        }
        for outgoing in self.state.waiting {
            let error = lost(&address, outgoing.api, &reason, false);
            let _ = outgoing.answer.send(Err(error));
        }
    }
}

/// Never ready for a session without a lifetime.
async fn renewal_request(renewal: Option<&mut Renewal>) -> Chunks {
    match renewal {
        Some(renewal) => renewal.request().await,
        None => std::future::pending().await,
    }
}

fn renewed_session(header: ResponseHeader) -> Result<LoggedIn, String> {
    match header.error {
        Some(error) => Err(format!("the broker refused a new token: {error}")),
        None => header.login.ok_or_else(|| "the broker did not renew the session".to_owned()),
    }
}

impl State {
    fn wait(&mut self, outgoing: Outgoing) {
        self.first_wait_end = self.first_wait_end.into_iter().chain(outgoing.wait_end).min();
        self.waiting.push_back(outgoing);
    }

    /// Fails the requests that have waited too long for their turn.
    fn end_long_waits(&mut self, in_flight_max: usize) {
        if self.first_wait_end.take_if(|end| *end <= now()).is_none() {
            return;
        }
        let now = now();
        for outgoing in std::mem::take(&mut self.waiting) {
            if outgoing.wait_end.is_some_and(|end| end <= now) {
                let address = self.address.to_string();
                let busy = CallError::Busy { address, in_flight: in_flight_max };
                // The caller may have stopped waiting.
                let _ = outgoing.answer.send(Err(busy));
            } else {
                self.wait(outgoing);
            }
        }
    }

    /// Sends the waiting requests, as far as the limits allow.
    fn take_waiting(&mut self, in_flight_max: usize) {
        while self.send_queue.bytes < SEND_QUEUE_BYTES_MAX
            && self.inflight.len() < in_flight_max
            && !self.is_throttled
            && let Some(next) = self.waiting.pop_front()
        {
            self.enqueue(next);
        }
        if self.waiting.is_empty() {
            self.first_wait_end = None;
        }
    }

    fn enqueue(&mut self, outgoing: Outgoing) {
        self.send_queue.push(outgoing.chunks, outgoing.correlation, outgoing.answered);
        // A wait behind other requests, or for the end of throttling, is no fault of the broker.
        let waited = now() - outgoing.started_at;
        let request = InflightRequest {
            api: outgoing.api,
            started_at: outgoing.started_at,
            deadline: outgoing.deadline + waited,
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
            if header.correlation == OPENING_CORRELATION
                && let Some(renewal) = &mut self.renewal
            {
                renewal.renewed(&renewed_session(header)?);
                continue;
            }
            let Some(request) = self.inflight.remove(&header.correlation) else {
                return Err(format!(
                    "the broker sent a response to request {}, which is not in flight",
                    header.correlation
                ));
            };
            if header.throttle_ms > 0 {
                self.throttle(Duration::from_millis(u64::from(header.throttle_ms)));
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

    /// Completes the requests that expect no response once they are written.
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

    /// Pauses new requests. The broker begins none meanwhile, so the pause does not count against
    /// deadlines: a quota must slow a client down, not close its connection.
    fn throttle(&mut self, pause: Duration) {
        let now = now();
        let until = now + pause.min(THROTTLE_MAX);
        let added = until.saturating_duration_since(self.throttled_until.max(now));
        for request in self.inflight.values_mut() {
            request.deadline += added;
        }
        self.events.throttled(added);
        self.is_throttled = true;
        self.throttled_until = until.max(self.throttled_until);
    }

    /// When to check deadlines again.
    fn next_deadline(&self) -> Instant {
        let deadlines = self.inflight.values().map(|request| request.deadline);
        let deadlines = deadlines.chain(self.first_wait_end);
        let first = deadlines.chain(self.is_throttled.then_some(self.throttled_until)).min();
        first.unwrap_or_else(|| now() + IDLE)
    }
}

/// Unsent chunks in order.
#[derive(Default)]
struct SendQueue {
    chunks: VecDeque<Bytes>,
    bytes: usize,
    /// Requests that expect no response, each with the number of bytes until it is completely
    /// written.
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

    /// Writes as much as the socket accepts in one vectored write, or else what TLS has held back.
    /// Cancel safe.
    async fn write(&mut self, writer: &mut WriteHalf<'_>) -> io::Result<()> {
        if needs_flush(writer) {
            return writer.flush().await;
        }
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

#[cfg(test)]
mod tests {
    use futures_util::future::join;
    use tokio::net::{TcpListener, TcpStream};

    use super::*;

    const SECOND: Duration = Duration::from_secs(1);

    /// A request that is made now, with five seconds to its deadline.
    fn request(correlation: u32) -> Outgoing {
        Outgoing {
            chunks: Chunks::new(),
            correlation,
            api: "Produce",
            started_at: now(),
            deadline: now() + 5 * SECOND,
            wait_end: None,
            answered: true,
            answer: oneshot::channel().0,
            watcher: None,
            permit: None,
        }
    }

    #[tokio::test(start_paused = true)]
    async fn throttling_does_not_count_against_deadlines() {
        let frames = FrameReader::new(64);
        let requests = mpsc::channel(1).1;
        let events = ConnectionEvents::default();
        let mut state =
            Task::new(frames, None, "a:1".into(), requests, 1, Arc::default(), events).state;
        let started_at = now();
        state.enqueue(request(1));
        state.throttle(8 * SECOND);
        state.throttle(10 * SECOND);
        let queued = request(3);
        tokio::time::advance(10 * SECOND).await;
        state.enqueue(queued);
        let deadlines = [1, 3].map(|correlation| state.inflight[&correlation].deadline);
        assert_eq!(deadlines, [started_at + 15 * SECOND; 2]);
        assert_eq!(state.events.stats().throttled_ms, 10_000);
    }

    /// A broker that throttles, or slowly answers other producers, could hold a request for ever.
    #[tokio::test]
    async fn request_that_waits_too_long_fails_unsent() {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let socket = TcpStream::connect(listener.local_addr().unwrap()).await.unwrap();
        let (queue, requests) = mpsc::channel(3);
        let frames = FrameReader::new(64);
        let events = ConnectionEvents::default();
        let task = Task::new(frames, None, "a:1".into(), requests, 1, Arc::default(), events);
        let send = |correlation, wait_end| {
            let (answer, outcome) = oneshot::channel();
            let deadline = now() + 60 * SECOND;
            let outgoing = Outgoing { deadline, wait_end, answer, ..request(correlation) };
            assert!(queue.try_send(outgoing).is_ok());
            outcome
        };
        let mut in_flight = send(1, None);
        let mut unlimited = send(3, None);
        let limited = send(5, Some(now() + SECOND / 20));
        tokio::spawn(task.run(Stream::plain(socket)));
        let error = limited.await.unwrap().err();
        assert!(matches!(error, Some(CallError::Busy { .. })), "{error:?}");
        assert!(in_flight.try_recv().is_err() && unlimited.try_recv().is_err(), "both go on");
    }

    /// A caller reserves its place in the queue before it adds the request, and the connection may
    /// end on another thread in between.
    #[tokio::test]
    async fn request_added_while_the_connection_ends_fails() {
        let (queue, requests) = mpsc::channel(1);
        let frames = FrameReader::new(64);
        let events = ConnectionEvents::default();
        let task = Task::new(frames, None, "a:1".into(), requests, 1, Arc::default(), events);
        let reserved = queue.try_reserve().unwrap();
        let (answer, mut outcome) = oneshot::channel();
        let add = async { reserved.send(Outgoing { answer, ..request(1) }) };
        join(task.fail(&End::Unused), add).await;
        let error = outcome.try_recv().unwrap().err();
        assert!(matches!(error, Some(CallError::Lost { sent: false, .. })), "{error:?}");
    }
}
