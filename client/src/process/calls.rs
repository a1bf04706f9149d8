//! The calls of a handler that are under way. They run within the caller's task, and a call that
//! ends at its first poll costs no allocation.

use std::any::Any;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::pin::Pin;
use std::task::{Context, Poll, ready};

use futures_util::stream::{FuturesUnordered, StreamExt};
use thalweg_protocol::TimestampMs;
use tracing::Span;

use super::error::HandlerError;
use crate::clock::wall_clock;
use crate::consumer::ConsumedRecord;

pub(super) type HandlerResult = Result<(), HandlerError>;

/// The error of a call that has panicked.
#[derive(Debug, thiserror::Error)]
#[error("the handler has panicked: {0}")]
pub(super) struct HandlerPanic(String);

fn panicked(payload: &(dyn Any + Send)) -> HandlerError {
    let text = payload.downcast_ref::<String>().map(String::as_str);
    let text = text.or_else(|| payload.downcast_ref::<&str>().copied());
    Box::new(HandlerPanic(text.unwrap_or("no message").to_owned()))
}

/// One call of a handler.
pub(super) struct HandlerCall<F> {
    /// `None` after its end.
    future: Pin<Box<Option<F>>>,
    span: Span,
}

impl<F: Future<Output = HandlerResult>> HandlerCall<F> {
    /// A call outside of any span.
    pub(super) fn of(future: F) -> Self {
        Self { future: Box::pin(Some(future)), span: Span::none() }
    }

    fn poll(&mut self, context: &mut Context<'_>) -> Poll<HandlerResult> {
        let _entered = self.span.enter();
        let polled = catch_unwind(AssertUnwindSafe(|| {
            let future = self.future.as_mut().as_pin_mut().expect("no poll follows the end");
            let result = ready!(future.poll(context));
            self.future.set(None);
            Poll::Ready(result)
        }));
        polled.unwrap_or_else(|payload| Poll::Ready(Err(panicked(&*payload))))
    }
}

/// A call with the value `T` that says what it is for.
struct TaggedCall<T, F> {
    call: HandlerCall<F>,
    /// `None` after the end. It is dropped after the call, so that no partition is released while
    /// a handler still exists.
    tag: Option<T>,
}

impl<T: Unpin, F: Future<Output = HandlerResult>> Future for TaggedCall<T, F> {
    type Output = (T, HandlerResult);

    fn poll(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Self::Output> {
        let result = ready!(self.call.poll(context));
        Poll::Ready((self.tag.take().expect("no poll follows the end"), result))
    }
}

pub(super) enum FirstPoll<F> {
    Ended(HandlerResult),
    /// Pass it to [`HandlerCalls::push`].
    Pending(HandlerCall<F>),
}

pub(super) struct HandlerCalls<T, F> {
    running: FuturesUnordered<TaggedCall<T, F>>,
    /// The memory of a call that has ended at once.
    spare: Option<Pin<Box<Option<F>>>>,
}

impl<T: Unpin, F: Future<Output = HandlerResult>> HandlerCalls<T, F> {
    pub(super) fn new() -> Self {
        Self { running: FuturesUnordered::new(), spare: None }
    }

    pub(super) fn len(&self) -> usize {
        self.running.len()
    }

    pub(super) fn is_empty(&self) -> bool {
        self.running.is_empty()
    }

    /// Calls the handler, and polls its future once.
    pub(super) fn start(
        &mut self,
        record: &ConsumedRecord,
        handler: impl FnOnce(ConsumedRecord) -> F,
        context: &mut Context<'_>,
    ) -> FirstPoll<F> {
        let span = tracing::info_span!(
            "handle",
            topic = record.topic.as_str(),
            partition = record.partition.get(),
            offset = record.offset.get(),
        );
        let mut future = self.spare.take().unwrap_or_else(|| Box::pin(None));
        let call = AssertUnwindSafe(|| future.set(Some(handler(record.clone()))));
        if let Err(payload) = span.in_scope(|| catch_unwind(call)) {
            return FirstPoll::Ended(Err(panicked(&*payload)));
        }
        let mut call = HandlerCall { future, span };
        let Poll::Ready(result) = call.poll(context) else { return FirstPoll::Pending(call) };
        self.spare = Some(call.future).filter(|future| future.is_none());
        FirstPoll::Ended(result)
    }

    /// Adds a call. It can wake the task only after the next [`Self::next_ended`].
    pub(super) fn push(&mut self, tag: T, call: HandlerCall<F>) {
        self.running.push(TaggedCall { call, tag: Some(tag) });
    }

    pub(super) fn next_ended(&mut self, context: &mut Context<'_>) -> Option<(T, HandlerResult)> {
        match self.running.poll_next_unpin(context) {
            Poll::Ready(ended) => ended,
            Poll::Pending => None,
        }
    }

    /// Drops the selected calls, and returns their tags.
    pub(super) fn cancel(&mut self, is_selected: impl Fn(&T) -> bool) -> Vec<T> {
        let is_selected = |call: &TaggedCall<T, F>| call.tag.as_ref().is_some_and(&is_selected);
        if !self.running.iter().any(is_selected) {
            return Vec::new();
        }
        let (cancelled, kept): (Vec<_>, Vec<_>) =
            std::mem::take(&mut self.running).into_iter().partition(is_selected);
        self.running.extend(kept);
        cancelled.into_iter().filter_map(|call| call.tag).collect()
    }
}

/// A stretch of work, after which the task lets other tasks run and looks for its stop signal. It
/// ends with the next tick of the coarse clock, so also after one handler that blocks.
pub(super) struct TimeSlice {
    began: TimestampMs,
    steps_left: u16,
}

impl TimeSlice {
    const STEPS_MAX: u16 = 1024;

    pub(super) fn begin() -> Self {
        Self { began: wall_clock(), steps_left: Self::STEPS_MAX }
    }

    /// Counts a step. False if it was the last one.
    pub(super) fn allows_more(&mut self) -> bool {
        self.steps_left = self.steps_left.saturating_sub(1);
        self.steps_left > 0 && wall_clock() == self.began
    }
}
