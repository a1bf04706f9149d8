//! The signals that ask a command to end.

use std::future::poll_fn;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::task::Poll;

use futures_util::future::LocalBoxFuture;
use thalweg_operations::failure::Failure;
use tokio::signal::unix::{Signal, SignalKind, signal};

use crate::runtime::Runtime;
use crate::system::ignores_hangup;

/// Whether the command handles signals itself; stays true until the process ends.
static ARE_WATCHED: AtomicBool = AtomicBool::new(false);

/// Handles SIGTERM, SIGINT and SIGHUP. SIGHUP stays ignored if it was ignored at the start
/// (`nohup`).
#[derive(Debug)]
pub struct EndSignals {
    signals: Vec<(&'static str, Signal)>,
    /// Set by the signal handler itself. Tokio reports a signal only some time later.
    has_arrived: Arc<AtomicBool>,
}

/// Makes signals end this process even if it is the first process of a container, where the kernel
/// ignores signals without a handler. A command that watches for signals itself takes over from
/// this.
pub fn obey_as_first_process() -> Result<(), Failure> {
    const FIRST: u32 = 1;
    if std::process::id() != FIRST {
        return Ok(());
    }
    let failed = |error| Failure::failed(format!("cannot watch for signals: {error}"));
    let runtime = Runtime::without_threads().map_err(failed)?;
    let within = runtime.handle().enter();
    let mut signals = EndSignals::watch()?;
    drop(within);
    // `watch` has just set the flag, but only a command's own watch counts.
    ARE_WATCHED.store(false, Ordering::Relaxed);
    let watch = move || {
        runtime.block_on(async move {
            loop {
                let signal = signals.next().await;
                if !ARE_WATCHED.load(Ordering::Relaxed) {
                    // Use the exit code with which shells report a process that was ended by this
                    // signal.
                    std::process::exit(match signal {
                        "SIGHUP" => 129,
                        "SIGINT" => 130,
                        _ => 143,
                    });
                }
            }
        });
    };
    std::thread::Builder::new().name("first".to_owned()).spawn(watch).map_err(failed)?;
    Ok(())
}

impl EndSignals {
    /// Starts to watch for signals. Needs a Tokio runtime.
    pub fn watch() -> Result<Self, Failure> {
        let mut kinds =
            vec![("SIGTERM", SignalKind::terminate()), ("SIGINT", SignalKind::interrupt())];
        // Installing a handler would make an ignored signal effective again.
        if !ignores_hangup() {
            kinds.push(("SIGHUP", SignalKind::hangup()));
        }
        let has_arrived = Arc::default();
        let watched = kinds.into_iter().map(|(name, kind)| {
            let stream = signal(kind)?;
            signal_hook::flag::register(kind.as_raw_value(), Arc::clone(&has_arrived))?;
            Ok((name, stream))
        });
        let signals = watched.collect::<Result<_, std::io::Error>>();
        let signals = signals
            .map_err(|error| Failure::failed(format!("cannot watch for signals: {error}")))?;
        ARE_WATCHED.store(true, Ordering::Relaxed);
        Ok(Self { signals, has_arrived })
    }

    /// Whether any signal has arrived, even if [`next`](Self::next) has yet to report it.
    pub fn has_arrived(&self) -> bool {
        self.has_arrived.load(Ordering::SeqCst)
    }

    /// Waits for the next signal, and returns its name.
    pub async fn next(&mut self) -> &'static str {
        poll_fn(|context| {
            let mut signals = self.signals.iter_mut();
            let come = signals
                .find_map(|(name, stream)| stream.poll_recv(context).is_ready().then_some(*name));
            come.map_or(Poll::Pending, Poll::Ready)
        })
        .await
    }
}

/// Drops `running` on an interrupt, so that it ends its processes and deletes its folders.
pub async fn until_interrupted<T>(
    running: LocalBoxFuture<'_, Result<T, Failure>>,
) -> Result<T, Failure> {
    let mut signals = EndSignals::watch()?;
    tokio::select! {
        result = running => result,
        _ = signals.next() => Err(Failure::failed("interrupted")),
    }
}
