//! `thalweg transaction abort`.

use clap::Args;
use clap_complete::ArgValueCandidates;
use serde::Serialize;
use thalweg_client::admin::TransactionState;
use thalweg_command::confirm::{as_previewed, ask};
use thalweg_command::connect::Connect;
use thalweg_command::console::Console;
use thalweg_operations::clock::wall_clock;
use thalweg_operations::failure::Failure;
use thalweg_operations::transactions::ShownTransaction;

use crate::complete;

/// Options of `thalweg transaction abort`.
#[derive(Debug, Args)]
#[command(
    after_help = "The transaction's records and offsets never take effect. Its producer fails, and has to start again.\n\
    A transaction whose commit is decided cannot be aborted. Without an open transaction, nothing is changed."
)]
pub(crate) struct AbortArgs {
    /// The transactional id
    #[arg(add = ArgValueCandidates::new(complete::transactions))]
    id: String,
    /// Do not ask for confirmation
    #[arg(short, long)]
    yes: bool,
    #[command(flatten)]
    connect: Connect,
}

/// The result as JSON.
#[derive(Serialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub(crate) struct Aborted<'a> {
    transactional_id: &'a str,
    /// Whether the producer was fenced while a transaction was open.
    aborted: bool,
}

impl AbortArgs {
    pub(super) async fn run(self, console: &mut Console) -> Result<(), Failure> {
        let admin = self.connect.client()?.admin();
        let describe = || async {
            let described = admin.describe_transaction(&self.id).await?;
            Ok::<_, Failure>(ShownTransaction::new(described, wall_clock()))
        };
        let mut shown = describe().await?;
        if !self.yes {
            shown = as_previewed(console, shown, describe, |it| ask_if_open(it, console)).await?;
        }
        let id = shown.id();
        if !is_open(&shown) {
            let text = format!("{id} has no open transaction ({}); nothing was done", shown.state);
            return self.report(false, &text, console);
        }
        let aborted = admin.abort_transaction(&self.id).await?.state == TransactionState::Open;
        let text = if aborted {
            format!("fenced the producer of {id}; what it had not committed is aborted")
        } else {
            format!("fenced the producer of {id}; its transaction had ended meanwhile")
        };
        self.report(aborted, &text, console)
    }

    fn report(&self, aborted: bool, text: &str, console: &mut Console) -> Result<(), Failure> {
        if console.is_json() {
            console.json(&Aborted { transactional_id: &self.id, aborted })
        } else {
            Ok(console.line(text)?)
        }
    }
}

fn is_open(transaction: &ShownTransaction) -> bool {
    transaction.state == TransactionState::Open.name()
}

fn ask_if_open(transaction: &ShownTransaction, console: &Console) -> Result<(), Failure> {
    if !is_open(transaction) {
        return Ok(());
    }
    let id = transaction.id();
    let age = transaction.age();
    let partitions = transaction.partition_names();
    let question = format!(
        "The transaction of {id} began {age} ago (partitions: {partitions}). Abort it, and fence its producer?"
    );
    ask(console, &question)
}
