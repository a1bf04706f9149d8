//! Confirmation of changes that cannot be undone: people type the name, scripts pass `--yes`.

use std::io::{self, BufRead};

use thalweg_operations::Preview;
use thalweg_operations::failure::Failure;
use thalweg_operations::topics::Losses;

use crate::console::Console;

/// Calls `ask` with the `first` preview, and makes the preview `again` after the answer. Asks anew
/// while the two differ. Returns the newest preview, to which the consent applies.
pub async fn as_previewed<P: Preview, F: Future<Output = Result<P, Failure>>>(
    console: &Console,
    first: P,
    again: impl Fn() -> F,
    ask: impl Fn(&P) -> Result<(), Failure>,
) -> Result<P, Failure> {
    let mut shown = first;
    loop {
        ask(&shown)?;
        if !can_ask(console) {
            return Ok(shown);
        }
        let current = again().await?;
        if is_as_shown(console, &shown, &current) {
            return Ok(current);
        }
        shown = current;
    }
}

/// Tells the user if the preview has changed since the question.
pub fn is_as_shown<P: Preview>(console: &Console, shown: &P, current: &P) -> bool {
    let is_same = current.fingerprint() == shown.fingerprint();
    if !is_same {
        console.note(
            "Nothing was done yet: the cluster has changed since this preview. If it keeps \
             changing, `--yes` acts without a question.",
        );
    }
    is_same
}

/// Like [`consent_to`], but the answer applies only to the losses that were shown.
pub async fn consent_to_losses<F: Future<Output = Result<Losses, Failure>>>(
    console: &Console,
    find: impl Fn() -> F,
    is_settled: bool,
) -> Result<(), Failure> {
    let question = |losses: &Losses| {
        if losses.is_empty() {
            return ask(console, "The change deletes nothing now. Go on?");
        }
        ask_about(console, &losses.sentences)
    };
    match find().await {
        Ok(first) if !is_settled && !first.is_empty() => {
            as_previewed(console, first, find, question).await.map(drop)
        }
        found => consent_to(console, found.map(|losses| losses.sentences), is_settled),
    }
}

/// Asks the user to type the name of the item to delete.
pub fn confirm(console: &Console, what: &str, thing: &str, name: &str) -> Result<(), Failure> {
    agree(console, &format!("This deletes {what}, for good."), thing, name)
}

/// Asks a yes-or-no question. Any answer except yes is an error.
pub fn ask(console: &Console, question: &str) -> Result<(), Failure> {
    if !can_ask(console) {
        return Err(Failure::usage(format!("no terminal to confirm on; use --yes. {question}")));
    }
    console.note(&format!("{question} [y/N]"));
    let mut answer = String::new();
    io::stdin().lock().read_line(&mut answer)?;
    if matches!(answer.trim().to_lowercase().as_str(), "y" | "yes") {
        return Ok(());
    }
    Err(Failure::failed("nothing was done"))
}

/// Prints the losses by a change, and asks whether to make it. Without any, asks nothing.
pub fn ask_about(console: &Console, losses: &[String]) -> Result<(), Failure> {
    if losses.is_empty() {
        return Ok(());
    }
    let listed = format!("After this change:\n  {}", losses.join("\n  "));
    if !can_ask(console) {
        return Err(Failure::usage(format!("no terminal to confirm on; use --yes. {listed}")));
    }
    console.note(&listed);
    ask(console, "This cannot be undone. Go on?")
}

/// Gets the consent to the `losses` of a change. With `is_settled`, which stands for `--yes` or a
/// dry run, it only names them, and a failed check stops nothing.
pub fn consent_to(
    console: &Console,
    losses: Result<Vec<String>, Failure>,
    is_settled: bool,
) -> Result<(), Failure> {
    if !is_settled {
        return ask_about(console, &losses?);
    }
    for loss in losses.unwrap_or_else(unknown_losses) {
        console.note(&format!("warning: after this change: {loss}"));
    }
    Ok(())
}

/// Stands for the losses if their check has failed.
pub fn unknown_losses(failure: Failure) -> Vec<String> {
    vec![format!("The losses are not known: {}", failure.without_hints().into_text())]
}

/// Whether there is a terminal for a question and its answer.
pub fn can_ask(console: &Console) -> bool {
    console.errors_are_terminal() && io::IsTerminal::is_terminal(&io::stdin())
}

/// Prints the consequences and asks for the item's name. Fails without a terminal, or if another
/// text is entered.
pub fn agree(console: &Console, consequence: &str, thing: &str, name: &str) -> Result<(), Failure> {
    if !can_ask(console) {
        return Err(Failure::usage(format!("no terminal to confirm on; use --yes. {consequence}")));
    }
    console.note(&format!("{consequence} Type the {thing}'s name to go on:"));
    let mut answer = String::new();
    io::stdin().lock().read_line(&mut answer)?;
    if answer.trim() == name {
        return Ok(());
    }
    Err(Failure::failed(format!("nothing was done: that was not the {thing}'s name")))
}
