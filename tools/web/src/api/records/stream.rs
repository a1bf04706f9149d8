//! A response that is written while its client reads it, as JSON lines or as server-sent events.
//!
//! The next chunk is made only when the connection has room for it, so a slow client holds bounded
//! memory. A stream that fails never looks complete: JSON lines end with the error and an aborted
//! transfer, events with `failure` instead of `end`.

use std::io;
use std::time::Duration;

use axum::body::Body;
use axum::http::HeaderMap;
use axum::http::header::ACCEPT;
use axum::response::{IntoResponse, Response};
use bytes::Bytes;
use futures_util::StreamExt;
use futures_util::stream::{self, BoxStream};
use serde::Serialize;
use thalweg_operations::Failure;
use tokio::task::yield_now;
use tokio::time::timeout;

use crate::caller::Interruption;
use crate::error::HttpError;

pub(super) const LINES: &str = "application/x-ndjson";
pub(super) const EVENTS: &str = "text/event-stream";

/// The longest time without a byte. Proxies and the HTTP port close connections that stay silent.
pub(super) const SILENCE_MAX: Duration = Duration::from_secs(15);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Framing {
    Lines,
    Events,
}

impl Framing {
    /// Events if the request accepts them.
    pub(super) fn accepted(headers: &HeaderMap) -> Self {
        let mut accepted = headers.get_all(ACCEPT).iter().filter_map(|it| it.to_str().ok());
        if accepted.any(|it| it.contains(EVENTS)) { Self::Events } else { Self::Lines }
    }

    /// Bytes that a client ignores.
    const fn filler(self) -> &'static [u8] {
        match self {
            Self::Lines => b"\n",
            Self::Events => b":\n\n",
        }
    }
}

/// Lines or events that are sent together.
pub(super) struct Chunk {
    framing: Framing,
    bytes: Vec<u8>,
    /// Whether the transfer is aborted after this last chunk, although the source has not failed.
    is_incomplete: bool,
}

impl Chunk {
    pub(super) const fn new(framing: Framing) -> Self {
        Self { framing, bytes: Vec::new(), is_incomplete: false }
    }

    /// For lines that are no JSON.
    pub(super) fn out(&mut self) -> &mut dyn io::Write {
        &mut self.bytes
    }

    /// Fails the transfer after this chunk, which must be the last and must say why.
    pub(super) const fn mark_incomplete(&mut self) {
        self.is_incomplete = true;
    }

    pub(super) const fn is_full(&self) -> bool {
        self.bytes.len() >= 128 * 1024
    }

    /// Adds a line, or an event without a name.
    pub(super) fn push(&mut self, value: &impl Serialize) -> Result<(), Failure> {
        // JSON escapes CR and LF, so no value can end its line or begin another field.
        let (before, after): (&[u8], &[u8]) = match self.framing {
            Framing::Lines => (b"", b"\n"),
            Framing::Events => (b"data: ", b"\n\n"),
        };
        self.bytes.extend_from_slice(before);
        serde_json::to_writer(&mut self.bytes, value).map_err(Failure::from_error)?;
        self.bytes.extend_from_slice(after);
        Ok(())
    }

    /// Adds an event with a name. JSON lines have no such events.
    pub(super) fn push_event(&mut self, name: &str, value: &impl Serialize) -> Result<(), Failure> {
        if self.framing == Framing::Lines {
            return Ok(());
        }
        self.bytes.extend_from_slice(format!("event: {name}\n").as_bytes());
        self.push(value)
    }

    /// Gives the last event an id. In an empty chunk, the id stands alone. JSON lines have no ids.
    pub(super) fn identify(&mut self, id: impl FnOnce() -> String) {
        if self.framing == Framing::Events {
            // The empty line that has ended the event.
            self.bytes.pop();
            self.bytes.extend_from_slice(format!("id: {}\n\n", id()).as_bytes());
        }
    }

    /// Adds the end of the stream. Returns whether the transfer has to be aborted.
    fn end(&mut self, result: &Result<(), HttpError>) -> bool {
        let has_events = self.framing == Framing::Events;
        match result {
            Ok(()) if has_events => self.bytes.extend_from_slice(b"event: end\ndata: {}\n\n"),
            Ok(()) => {}
            Err(error) => {
                if has_events {
                    // Browsers use the name `error` for a lost connection.
                    self.bytes.extend_from_slice(b"event: failure\n");
                }
                return self.push(error).is_err() || !has_events;
            }
        }
        self.is_incomplete
    }
}

/// The content of a stream.
pub(super) trait StreamSource: Send + 'static {
    /// Waits for content and adds it to the chunk. Returns whether more may follow.
    fn fill(&mut self, chunk: &mut Chunk) -> impl Future<Output = Result<bool, Failure>> + Send;
}

/// The outcome of one [`StreamSource::fill`].
struct Step {
    chunk: Chunk,
    /// `None` if more may follow.
    end: Option<Result<(), HttpError>>,
}

/// Streams `opening` and then the source. If the source fails within `status_wait` and before any
/// content, the response has the status of that error.
pub(super) async fn respond(
    opening: Chunk,
    source: impl StreamSource,
    status_wait: Duration,
    interruption: Interruption,
) -> Result<Response, HttpError> {
    let framing = opening.framing;
    let mut steps = steps(source, framing, interruption);
    let first = match timeout(status_wait, steps.next()).await.ok().flatten() {
        Some(Step { chunk, end: Some(Err(error)) }) if chunk.bytes.is_empty() => return Err(error),
        first => first,
    };
    let known = [Step { chunk: opening, end: None }].into_iter().chain(first);
    let transfer = Transfer { steps: stream::iter(known).chain(steps).boxed(), framing };
    let frames = stream::unfold(Some(transfer), |transfer| async move {
        // Let other connections run, and let this connection send what precedes an abort.
        yield_now().await;
        // The state is `None` after a chunk that must be followed by an abort. An error of the body
        // makes the server abort the transfer.
        let Some(mut transfer) = transfer else {
            return Some((Err(io::Error::other("the stream has failed")), None));
        };
        let (bytes, is_aborted) = transfer.next().await?;
        Some((Ok(bytes), (!is_aborted).then_some(transfer)))
    });
    let media_type = if framing == Framing::Events { EVENTS } else { LINES };
    // The second header keeps nginx from collecting the stream.
    let headers = [("content-type", media_type), ("x-accel-buffering", "no")];
    Ok((headers, Body::from_stream(frames)).into_response())
}

/// The steps of a source up to its end. A wait for a step may be cancelled, because the stream
/// keeps the running `fill`.
fn steps<S: StreamSource>(
    source: S,
    framing: Framing,
    interruption: Interruption,
) -> BoxStream<'static, Step> {
    let step = move |state: Option<(S, Interruption)>| async move {
        let (mut source, mut interruption) = state?;
        let mut chunk = Chunk::new(framing);
        let filled = tokio::select! {
            biased;
            error = &mut interruption => Err(error),
            filled = source.fill(&mut chunk) => filled.map_err(HttpError::from),
        };
        Some(match filled {
            Ok(true) => (Step { chunk, end: None }, Some((source, interruption))),
            end => (Step { chunk, end: Some(end.map(drop)) }, None),
        })
    };
    stream::unfold(Some((source, interruption)), step).fuse().boxed()
}

struct Transfer {
    steps: BoxStream<'static, Step>,
    framing: Framing,
}

impl Transfer {
    /// The next bytes, and whether an abort must follow them.
    async fn next(&mut self) -> Option<(Bytes, bool)> {
        let content = async {
            loop {
                let Step { mut chunk, end } = self.steps.next().await?;
                let is_aborted = end.is_some_and(|result| chunk.end(&result));
                if !chunk.bytes.is_empty() {
                    return Some((chunk.bytes.into(), is_aborted));
                }
                yield_now().await;
            }
        };
        let content = timeout(SILENCE_MAX, content).await;
        content.unwrap_or(Some((Bytes::from_static(self.framing.filler()), false)))
    }
}
