//! The question before a command takes a right or a login away.

use clap::Args;
use thalweg_client::Admin;
use thalweg_command::confirm::{as_previewed, ask, can_ask};
use thalweg_command::console::Console;
use thalweg_operations::access::{Restriction, RestrictionPreview};
use thalweg_operations::failure::Failure;

#[derive(Debug, Args)]
pub(super) struct ConsentArgs {
    /// Do not ask for confirmation on a terminal
    #[arg(short, long)]
    yes: bool,
}

impl ConsentArgs {
    /// Asks only on a terminal. A script that blocks a user after a leak must not fail for want of
    /// an option, and another command can give back what these steps take.
    pub(super) async fn confirm(
        &self,
        console: &Console,
        admin: &Admin,
        user: &str,
        restriction: Restriction<'_>,
    ) -> Result<(), Failure> {
        if self.yes || !can_ask(console) {
            return Ok(());
        }
        let preview = || restriction.preview(admin, user);
        let question = |preview: &RestrictionPreview| {
            if preview.effects.is_empty() {
                return Ok(());
            }
            console.note(&in_words(preview));
            ask(console, "Go on?")
        };
        as_previewed(console, preview().await?, preview, question).await.map(drop)
    }
}

pub(super) fn in_words(preview: &RestrictionPreview) -> String {
    let lines = preview.effects.iter().map(String::as_str).chain(preview.own_login);
    lines.collect::<Vec<_>>().join("\n")
}
