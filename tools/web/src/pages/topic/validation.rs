//! The schemas that a topic demands, and the clients whose records have lacked them.

use maud::{Html, html};
use thalweg_client::DescribedTopic;
use thalweg_operations::topics::{Demands, InvalidClient, Validation};
use thalweg_operations::values;

use crate::pages::ui::{self, Tone, links};
use crate::pages::viewer::Viewer;

/// The most rows of the table, which begins with the latest.
const CLIENTS_MAX: usize = 50;

/// A line that leads to [`section`]. Nothing for a topic without validation.
pub(super) fn summary(topic: &DescribedTopic) -> Html {
    html! {
        @if let Some(demands) = Demands::of(topic) {
            p #topic-validation .dim {
                "Validation: " (demands.sentence()) ". "
                a href={ (links::topic(&topic.name)) "?tab=settings#validation" } { "Show who sends invalid records" }
            }
        }
    }
}

/// Nothing for a topic without validation.
pub(super) async fn section(viewer: &Viewer, topic: &DescribedTopic) -> Html {
    let Some(validation) = Validation::find(&viewer.client.admin(), topic).await else {
        return html! {};
    };
    let Validation { demands, clients, error } = validation;
    let body = html! {
        div #validation .stack {
            p { "In this topic, " (demands.sentence()) ". Brokers check the id, not the payload." }
            @if let Some(error) = error {
                (ui::notice(Tone::Unknown, &ui::prose(&error.for_http())))
            } @else if clients.is_empty() {
                p.dim { "The brokers remember no invalid record." }
            } @else {
                (table(&clients))
            }
        }
    };
    ui::section("Validation", &html! {}, &body)
}

fn table(clients: &[InvalidClient]) -> Html {
    html! {
        div.scroll { table #invalid-records {
            thead { tr {
                th { "Client" } th.wide { "User" } th.wide { "Host" } th.num { "Records" }
                th.num.wide title="A refusal fails all records of these batches" { "In batches of" }
                th { "Outcome" } th.num.wide { "Last" } th.grow { "Reason" }
            } }
            tbody { @for client in clients.iter().take(CLIENTS_MAX) {
                tr {
                    td.mono { (ui::name(&client.client_id)) }
                    td.wide { (ui::name(&client.user)) }
                    td.mono.wide { (client.host) }
                    td.num { (values::grouped(client.records)) }
                    td.num.wide { (values::grouped(client.batch_records)) }
                    td { (ui::badge(if client.refused { Tone::Bad } else { Tone::Warn }, client.outcome())) }
                    td.num.wide { (client.last()) }
                    td.grow title=(client.message) { (client.problem()) }
                }
            } }
        } }
        @if clients.len() > CLIENTS_MAX {
            p.dim { "These are the latest " (CLIENTS_MAX) " of " (values::grouped(clients.len())) " entries." }
        }
    }
}
