//! The result of a handler: its response, now or later.

use futures_util::future::BoxFuture;
use thalweg_protocol::ErrorCode;

use super::Failure;

/// The state of a request with the response `T` when its handler returns.
pub enum Started<T> {
    /// The response is ready.
    Ready(Result<T, Failure>),
    /// All effects that depend on the order of requests have happened. The response comes later.
    Pending(BoxFuture<'static, Result<T, Failure>>),
    /// An effect that depends on the order of requests takes too long for a thread that also serves
    /// other connections. No other request of this connection may begin before the future ends.
    Blocking(BoxFuture<'static, Self>),
    /// A produce request with `acks=none` gets no response, nor does a request on a replaced
    /// connection. Only closing the connection can report its failure.
    NoResponse(Result<(), Failure>),
}

impl<T> Started<T> {
    pub(super) fn pending(
        response: impl Future<Output = Result<T, Failure>> + Send + 'static,
    ) -> Self {
        Self::Pending(Box::pin(response))
    }

    /// Refuses a request that its connection may not send.
    pub(super) fn not_authorized(message: String) -> Self {
        Self::Ready(Err(Failure::new(ErrorCode::NotAuthorized, message)))
    }

    /// Waits for the response. Only for requests that always get one.
    pub(super) async fn response(mut self) -> Result<T, Failure> {
        loop {
            self = match self {
                Self::Ready(response) => return response,
                Self::Pending(response) => return response.await,
                Self::Blocking(started) => started.await,
                Self::NoResponse(_) => {
                    return Err(Failure::new(ErrorCode::Internal, "a read that wants no answer"));
                }
            }
        }
    }
}
