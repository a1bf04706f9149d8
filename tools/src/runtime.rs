//! The async runtime of all commands that are clients.

use thalweg_operations::failure::Failure;
use tokio::runtime::{Builder, Runtime};

pub(crate) fn runtime() -> Result<Runtime, Failure> {
    let runtime = Builder::new_multi_thread().worker_threads(2).enable_all().build();
    runtime.map_err(|error| Failure::failed(format!("cannot start a thread: {error}")))
}
