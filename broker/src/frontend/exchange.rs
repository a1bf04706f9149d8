//! A request of any kind on its way from its frame to its response.
//!
//! A frontend pairs a [`Call`] with the encoder of its response, and the compiler checks that both
//! fit. The connection drives the pair without knowing its types.

use std::task::{self, Poll, ready};

use thalweg_protocol::native::{FetchResponse, ProduceResponse};
use thalweg_service::api::{Call, Context, Failure, Hint, Service, Started, Wait, fetch, produce};

use super::native::Encoder;
use super::{Encode, EncodedResponse, ThrottleTime};

/// A call with the encoder of its response. The most frequent native requests are held in place,
/// which saves an allocation.
pub(crate) enum Exchange {
    Produce(Typed<produce::Request, Encoder<produce::Response, ProduceResponse>>),
    Fetch(Typed<fetch::Request, Encoder<fetch::Response, FetchResponse>>),
    Other(Box<dyn Steps>),
}

/// How far a request has come. [`Started`] explains the variants.
pub(crate) enum ExchangeProgress {
    Ready,
    Pending,
    Blocking,
    NoResponse(Result<(), Failure>),
}

impl Exchange {
    pub(super) fn new<C: Call>(call: C, encoder: impl Encode<C::Response>) -> Self {
        Self::Other(Box::new(Typed::new(call, encoder)))
    }

    pub(crate) fn steps(&mut self) -> &mut dyn Steps {
        match self {
            Self::Produce(typed) => typed,
            Self::Fetch(typed) => typed,
            Self::Other(typed) => typed.as_mut(),
        }
    }
}

/// The steps of an exchange, in their order.
pub(crate) trait Steps: Send {
    /// Whether the request may wait for a rebalance of its group, beyond the time limit for
    /// requests.
    fn awaits_rebalance(&self) -> bool;

    /// Whether the response must be withheld once the client's session has ended.
    fn ends_with_session(&self) -> bool;

    /// See [`Call::is_awaited_write`].
    fn is_awaited_write(&self) -> bool;

    fn begin(&mut self, service: &Service, context: Context) -> ExchangeProgress;

    /// Continues after [`ExchangeProgress::Pending`] or [`ExchangeProgress::Blocking`].
    fn poll(&mut self, task: &mut task::Context<'_>) -> Poll<ExchangeProgress>;

    /// Encodes the response after [`ExchangeProgress::Ready`].
    fn encode(&mut self, throttle: ThrottleTime<'_>) -> EncodedResponse;
}

/// An exchange with its types. Each step takes the field that it consumes.
pub(crate) struct Typed<C: Call, E> {
    call: Option<C>,
    handling: Handling<C::Response>,
    encoder: Option<E>,
}

impl<C: Call, E> Typed<C, E> {
    pub(super) const fn new(call: C, encoder: E) -> Self {
        Self { call: Some(call), handling: Handling { started: None }, encoder: Some(encoder) }
    }
}

/// The handler's side of an exchange. Depends only on the response `T`, so all requests and
/// protocols with that response share its code, which therefore is not inlined.
struct Handling<T> {
    started: Option<Started<T>>,
}

impl<T> Handling<T> {
    #[inline(never)]
    fn reach(&mut self, started: Started<T>) -> ExchangeProgress {
        self.started = None;
        let progress = match started {
            Started::Ready(_) => ExchangeProgress::Ready,
            Started::Pending(_) => ExchangeProgress::Pending,
            Started::Blocking(_) => ExchangeProgress::Blocking,
            Started::NoResponse(result) => return ExchangeProgress::NoResponse(result),
        };
        self.started = Some(started);
        progress
    }

    #[inline(never)]
    fn poll(&mut self, task: &mut task::Context<'_>) -> Poll<ExchangeProgress> {
        let started = match &mut self.started {
            Some(Started::Pending(result)) => match ready!(result.as_mut().poll(task)) {
                Err(late) if late.hint == Hint::OldConnection => Started::NoResponse(Err(late)),
                result => Started::Ready(result),
            },
            Some(Started::Blocking(started)) => ready!(started.as_mut().poll(task)),
            _ => unreachable!("only a request that waits is polled"),
        };
        Poll::Ready(self.reach(started))
    }

    #[inline(never)]
    fn take_result(&mut self) -> Result<T, Failure> {
        match self.started.take() {
            Some(Started::Ready(result)) => result,
            _ => unreachable!("a response is encoded when it is ready"),
        }
    }
}

impl<C: Call, E: Encode<C::Response>> Steps for Typed<C, E> {
    fn awaits_rebalance(&self) -> bool {
        matches!(C::WAIT, Wait::ForRebalance)
    }

    fn ends_with_session(&self) -> bool {
        !matches!(C::WAIT, Wait::Ordinary)
    }

    fn is_awaited_write(&self) -> bool {
        self.call.as_ref().is_some_and(C::is_awaited_write)
    }

    fn begin(&mut self, service: &Service, context: Context) -> ExchangeProgress {
        let Some(call) = self.call.take() else { unreachable!("a request begins once") };
        self.handling.reach(service.begin(call, context))
    }

    fn poll(&mut self, task: &mut task::Context<'_>) -> Poll<ExchangeProgress> {
        self.handling.poll(task)
    }

    fn encode(&mut self, throttle: ThrottleTime<'_>) -> EncodedResponse {
        let Some(encoder) = self.encoder.take() else { unreachable!("a response is encoded once") };
        encoder.encode(self.handling.take_result(), throttle)
    }
}
