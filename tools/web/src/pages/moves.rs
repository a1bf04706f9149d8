//! The page `/moves`: replicas that move between brokers, drains, and the balancer.

use axum::response::Response;
use maud::{Html, html};
use serde::Deserialize;
use thalweg_client::admin::{DescribedMove, Moves};
use thalweg_operations::{cluster, values};

use super::command_line::CommandLine;
use super::ui::{self, PageHead, Paging, Section, Tone, links};
use super::viewer::Viewer;
use crate::error::HttpError;
use crate::extract::Query;
use crate::route::Route;

pub(super) fn routes() -> Vec<Route> {
    vec![Route::get("/moves", page)]
}

#[derive(Debug, Deserialize)]
struct Parameters {
    page: Option<usize>,
}

async fn page(viewer: Viewer, Query(query): Query<Parameters>) -> Result<Response, HttpError> {
    let moves = match &viewer.snapshot.figures.moves {
        Some(moves) => moves.clone(),
        // The sample does not say why it lacks the moves.
        None => cluster::moves(&viewer.client.admin()).await?,
    };
    let balancer = html! {
        div.stack {
            (activity(&moves))
            @for drain in &moves.drains {
                (ui::notice(Tone::Plain, &ui::prose(&cluster::describe_drain(drain))))
            }
            @for blocked in cluster::blocked_move_lines(&moves) {
                (ui::notice(Tone::Warn, &ui::prose(&blocked)))
            }
        }
    };
    let body = html! {
        div #move-list data-live {
            @if moves.moves.is_empty() {
                (ui::empty("No replica is moving", &html! {
                    "Replicas move when a broker is added or drained, or a topic gets more replicas."
                }))
            } @else {
                (table(&moves.moves, query.page))
            }
            (ui::section("Balancer", &html! {}, &balancer))
        }
        (CommandLine::without_name("cluster moves").markup(&viewer))
    };
    Ok(viewer.page(PageHead::new(Section::Moves, "Moves"), &body))
}

fn activity(moves: &Moves) -> Html {
    let Some(balance) = &moves.balance else {
        let advice = "Moves need a higher metadata version; see `thalweg cluster upgrade --help`.";
        return html! { p { (ui::prose(advice)) } };
    };
    html! {
        p #balancer {
            @if let Some(state) = &moves.balancer { (ui::prose(&ui::capitalised(&state.activity))) ". " }
            @else { "Its activity is not known, because the controller does not answer. " }
            span.dim { "The cluster's setting " code { "balance" } " is " code { (balance) } "." }
        }
    }
}

fn table(moves: &[DescribedMove], page: Option<usize>) -> Html {
    let paging = Paging::new(page, moves.len());
    let table = ui::ColumnTable::new("moves", paging.slice(moves))
        .column("Partition", "mono wraps", |moving| {
            let href = format!("{}?tab=partitions", links::topic(&moving.topic));
            html! { a href=(href) { (moving.topic) ":" (moving.partition.get()) } }
        })
        .column("From", "mono", |moving| values::brokers(&moving.from))
        .column("To", "mono", |moving| values::brokers(&moving.to))
        .column("Reason", "wide", |moving| {
            html! { @if moving.from == moving.to { "cancelled" } @else { (moving.reason) } }
        })
        .column("Progress", "", |moving| {
            let copied = moving.total_bytes.saturating_sub(moving.remaining_bytes);
            ui::meter(copied, moving.total_bytes, Tone::Plain)
        })
        .column("Left", "num", |moving| values::size(moving.remaining_bytes))
        .column("Rate", "num wide", |moving| format!("{}/s", values::size(moving.bytes_per_second)))
        .column("Needs", "num", |moving| {
            ui::age(moving.remaining_ms.and_then(|ms| i64::try_from(ms).ok()))
        })
        .column("Waits for", "grow", |moving| {
            html! { @if let Some(cause) = &moving.waits_for { (ui::badge(Tone::Warn, cause)) } }
        });
    html! { (table) (paging.links(|page| format!("/moves?page={page}"))) }
}
