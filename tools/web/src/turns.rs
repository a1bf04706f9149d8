//! Lets the acknowledgements of thousands of workers take turns, in the order of their arrival.

use std::pin::pin;
use std::time::Duration;

use thalweg_operations::{Failure, FailureKind};
use tokio::sync::Semaphore;
use tokio::time::timeout;

/// Fewer than the 64 requests of a connection, which publications need too.
const TURNS_MAX: usize = 48;

/// Longer work goes on without its turn, so that a leader that is down does not hold up the other
/// leaders.
const TURN_TIME_MAX: Duration = Duration::from_secs(1);

const WAIT_MAX: Duration = Duration::from_secs(10);

pub(crate) struct Turns(Semaphore);

impl Turns {
    pub(crate) const fn new() -> Self {
        Self(Semaphore::const_new(TURNS_MAX))
    }

    /// Fails without beginning `work` if its turn does not come in time.
    pub(crate) async fn run<T>(&self, work: impl Future<Output = T>) -> Result<T, Failure> {
        let turn = timeout(WAIT_MAX, self.0.acquire()).await.map_err(|_elapsed| {
            let text = "earlier acknowledgements still wait for the brokers; try again";
            Failure::new(FailureKind::Overloaded, text)
        })?;
        let mut work = pin!(work);
        if let Ok(result) = timeout(TURN_TIME_MAX, &mut work).await {
            return Ok(result);
        }
        drop(turn);
        Ok(work.await)
    }
}
