//! The async runtime of the commands.
//!
//! Tokio compiles its schedulers anew for each type of future, and with them several copies of the
//! future's own code. So this module passes futures on as trait objects.

use std::io;
use std::pin::{Pin, pin};
use std::time::Duration;

use futures_util::FutureExt;
use thalweg_operations::failure::Failure;
use tokio::runtime::{Builder, Handle};
use tokio::task::JoinHandle;

#[derive(Debug)]
pub struct Runtime(tokio::runtime::Runtime);

/// Starts the runtime of a command that is a client.
pub fn runtime() -> Result<Runtime, Failure> {
    let runtime = Builder::new_multi_thread().worker_threads(2).enable_all().build();
    runtime.map(Runtime).map_err(|error| Failure::failed(format!("cannot start a thread: {error}")))
}

/// Starts a task on the current runtime.
pub fn spawn<T: Send + 'static>(task: impl Future<Output = T> + Send + 'static) -> JoinHandle<T> {
    tokio::spawn(task.boxed())
}

impl Runtime {
    /// A runtime that works only on the thread that calls [`Self::block_on`].
    pub fn without_threads() -> io::Result<Self> {
        Builder::new_current_thread().enable_all().build().map(Self)
    }

    pub fn handle(&self) -> &Handle {
        self.0.handle()
    }

    /// Runs a future to its end. Several threads may do so at once.
    pub fn block_on<T>(&self, future: impl Future<Output = T>) -> T {
        let mut output = None;
        {
            let storing = pin!(future.map(|value| output = Some(value)));
            self.drive(storing);
        }
        output.expect("the future has ended")
    }

    fn drive(&self, future: Pin<&mut dyn Future<Output = ()>>) {
        self.0.block_on(future);
    }

    /// Ends the runtime without waiting for blocking work.
    pub fn shutdown_background(self) {
        self.0.shutdown_background();
    }

    /// Ends the runtime, and waits for blocking work for at most `wait_max`.
    pub fn shutdown_timeout(self, wait_max: Duration) {
        self.0.shutdown_timeout(wait_max);
    }
}
