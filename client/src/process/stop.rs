//! The signal that ends a run.

use std::task::Context;

use futures_util::future::{BoxFuture, select_all};
use tokio::signal::unix::{SignalKind, signal};

/// Completes at SIGTERM or Ctrl-C; for [`Process::until`](crate::Process::until). From this call
/// on, these signals no longer end the program by themselves.
///
/// # Panics
///
/// Outside a Tokio runtime, or if the system refuses to install a signal handler.
pub fn shutdown_signal() -> impl Future<Output = ()> + Send + 'static {
    let signals = [SignalKind::terminate(), SignalKind::interrupt()].map(|kind| {
        let mut signal = signal(kind).expect("a process may handle SIGTERM and SIGINT");
        Box::pin(async move { signal.recv().await })
    });
    async move {
        select_all(signals).await;
    }
}

/// The application's future, until it has completed.
pub(super) struct StopSignal<'a>(Option<BoxFuture<'a, ()>>);

impl<'a> StopSignal<'a> {
    pub(super) fn new(stop: impl Future + Send + 'a) -> Self {
        Self(Some(Box::pin(async move { drop(stop.await) })))
    }

    /// Whether the signal has come. If not, it wakes the task.
    pub(super) fn has_come(&mut self, context: &mut Context<'_>) -> bool {
        self.0.take_if(|stop| stop.as_mut().poll(context).is_ready());
        self.0.is_none()
    }
}
