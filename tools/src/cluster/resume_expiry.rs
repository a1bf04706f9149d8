//! `thalweg cluster resume-expiry`: confirms the clock of a broker that has paused its expiry by
//! age.

use clap::Args;
use serde::Serialize;
use thalweg_client::BrokerId;
use thalweg_command::connect::Connect;
use thalweg_command::console::Console;
use thalweg_operations::failure::Failure;

/// Options of `thalweg cluster resume-expiry`.
#[derive(Debug, Args)]
pub(crate) struct ResumeExpiryArgs {
    /// The broker whose clock is right; it then deletes all that is too old by this clock
    #[arg(value_name = "BROKER")]
    id: i32,
    #[command(flatten)]
    connect: Connect,
}

/// The result as JSON.
#[derive(Serialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub(crate) struct Resumption {
    broker: i32,
    /// False if the broker had not paused.
    resumed: bool,
}

impl ResumeExpiryArgs {
    pub(super) async fn run(self, console: &mut Console) -> Result<(), Failure> {
        let broker = self.id;
        let resumed = self.connect.client()?.admin().resume_expiry(BrokerId::new(broker)).await?;
        if console.is_json() {
            return console.json(&Resumption { broker, resumed });
        }
        let effect = if resumed { "resumes" } else { "has not paused" };
        Ok(console.line(&format!("broker {broker} {effect} its expiry by age"))?)
    }
}
