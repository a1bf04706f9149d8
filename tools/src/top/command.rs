//! The options of `thalweg top`.

use std::io::{IsTerminal, stdin, stdout};
use std::time::Duration;

use clap::Args;
use thalweg_command::connect::Connect;
use thalweg_command::console::Console;
use thalweg_command::runtime::{runtime, spawn};
use thalweg_operations::clock::Started;
use thalweg_operations::failure::Failure;
use thalweg_operations::monitor::poll;
use thalweg_operations::values;
use tokio::sync::mpsc;

use super::{once, terminal};
use crate::logging;

/// Maximum time until the live view reports that a broker does not answer.
const SILENCE: Duration = Duration::from_secs(3);

/// The shortest interval between two rounds of requests.
const INTERVAL_MIN: Duration = Duration::from_millis(100);

/// Options of `thalweg top`.
#[derive(Debug, Args)]
pub(crate) struct TopArgs {
    /// The interval between updates, such as 500ms or 5s; at least 100ms
    #[arg(long, value_name = "TIME", default_value = "1s", value_parser = values::duration)]
    interval: Duration,

    /// Print one snapshot and exit; this is the default without a terminal
    #[arg(long)]
    once: bool,

    #[command(flatten)]
    connect: Connect,
}

impl TopArgs {
    pub(crate) fn run(self, verbose: u8, console: &mut Console) -> Result<(), Failure> {
        if self.interval < INTERVAL_MIN {
            return Err(Failure::usage("--interval must be at least 100ms"));
        }
        let is_live = stdin().is_terminal() && stdout().is_terminal();
        if self.once || console.is_json() || !is_live {
            logging::for_clients(verbose);
            // A round sends up to four requests in sequence: groups and their offsets, twice.
            let connect = Connect { timeout: self.connect.timeout / 4, ..self.connect };
            let admin = connect.client()?.admin();
            let (samples, health) = runtime()?.block_on(poll::twice(&admin, self.interval))?;
            return once::print(samples, &health, console);
        }
        // Log lines would disturb the screen, which shows the same problems anyway.
        let deadline = self.connect.timeout.min(SILENCE);
        let connect = Connect { timeout: deadline, ..self.connect };
        let admin = connect.client()?.admin();
        let runtime = runtime()?;
        let shown = runtime.block_on(async {
            let started = Started::now();
            let (sender, results) = mpsc::channel(1);
            let times = (self.interval, deadline + Duration::from_secs(1));
            let polling = spawn(poll::rounds(admin, started, times, sender));
            let shown = terminal::show(started, results).await;
            polling.abort();
            match polling.await {
                Ok(Err(refusal)) => Err(refusal.into()),
                _ => shown,
            }
        });
        runtime.shutdown_background();
        shown
    }
}
