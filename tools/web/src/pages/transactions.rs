//! The page `/transactions`: the transactions that are open, oldest first.

use axum::response::Response;
use maud::{Html, html};
use serde::Deserialize;
use thalweg_operations::transactions::{self, ShownTransaction};

use super::command_line::CommandLine;
use super::ui::{self, PageHead, Paging, Section, Tone};
use super::viewer::Viewer;
use crate::error::HttpError;
use crate::extract::Query;
use crate::route::Route;

/// Most transactions end within a second or two. An older transaction delays its readers
/// noticeably.
const OLD_MS_MIN: u64 = 10_000;

pub(super) fn routes() -> Vec<Route> {
    vec![Route::get("/transactions", page)]
}

#[derive(Debug, Deserialize)]
struct Parameters {
    page: Option<usize>,
}

async fn page(viewer: Viewer, Query(query): Query<Parameters>) -> Result<Response, HttpError> {
    let listing = transactions::list(&viewer.client.admin(), false, None).await?;
    let effect = html! {
        "Readers of committed records wait at the first record of the oldest open transaction in their partition."
    };
    let body = html! {
        div #transaction-list .stack data-live {
            @if let Some(gap) = &listing.gap { (ui::notice(Tone::Warn, &ui::prose(gap))) }
            @if let Some(oldest) = listing.items.first() {
                p.dim { (effect) }
                (table(&listing.items, query.page))
                @if is_old(oldest) {
                    p { "This command aborts the oldest transaction, and fences its producer:" }
                    (CommandLine::new("transaction abort", &oldest.transactional_id).markup(&viewer))
                }
            } @else if listing.gap.is_none() {
                (ui::empty("No transaction is open", &effect))
            }
        }
    };
    Ok(viewer.page(PageHead::new(Section::Transactions, "Open transactions"), &body))
}

fn is_old(transaction: &ShownTransaction) -> bool {
    transaction.age_ms >= Some(OLD_MS_MIN)
}

fn table(transactions: &[ShownTransaction], page: Option<usize>) -> Html {
    let paging = Paging::new(page, transactions.len());
    let table = ui::ColumnTable::new("transactions", paging.slice(transactions))
        .column("Transactional id", "mono grow", |transaction| {
            ui::name(&transaction.transactional_id)
        })
        .column("State", "", |transaction| {
            ui::badge(if is_old(transaction) { Tone::Warn } else { Tone::Plain }, transaction.state)
        })
        .column("Age", "num", ShownTransaction::age)
        .column("Timeout", "num wide", ShownTransaction::timeout)
        .column("Producer", "num wide", |transaction| html! { (transaction.producer) })
        .column("Partitions", "mono wraps", ShownTransaction::partition_names);
    html! { (table) (paging.links(|page| format!("/transactions?page={page}"))) }
}
