//! `thalweg migrate forget`: lets a copier create the mirror of a promoted and deleted topic again.

use clap::Args;
use serde::Serialize;
use thalweg_command::connect::Connect;
use thalweg_command::console::Console;
use thalweg_migration::forget_promotions;
use thalweg_operations::failure::Failure;

/// Options of `thalweg migrate forget`.
#[derive(Debug, Args)]
pub(super) struct ForgetArgs {
    /// Topics that were promoted, and then deleted here
    #[arg(value_name = "TOPIC", required = true)]
    topics: Vec<String>,
    #[command(flatten)]
    connect: Connect,
}

#[derive(Serialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub(crate) struct ForgottenTopics {
    forgotten: Vec<String>,
}

impl ForgetArgs {
    pub(super) async fn run(self, console: &mut Console) -> Result<(), Failure> {
        forget_promotions(&self.connect.client()?.admin(), &self.topics).await?;
        if console.is_json() {
            return console.json(&ForgottenTopics { forgotten: self.topics });
        }
        Ok(console.line(&format!("a copier copies {} again", self.topics.join(", ")))?)
    }
}
