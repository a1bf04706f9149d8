//! The page `/clients`, and the tables of clients on the overview and on a topic's page.

use axum::response::Response;
use maud::{Html, ToHtml, html};
use serde::Deserialize;
use thalweg_operations::clients::{self, ClientOrder, ClientSelection, Grouping, ShownClient};
use thalweg_operations::monitor::Rate;
use thalweg_operations::values::{self, count, grouped};
use thalweg_protocol::access::ANONYMOUS;

use super::ui::{self, FilterAndOrder, PageHead, Paging, Section, Tone, links};
use super::viewer::Viewer;
use crate::error::HttpError;
use crate::extract::Query;
use crate::route::Route;

/// Each grouping with its value in a URL, and its label.
const GROUPINGS: [(Grouping, &str, &str); 5] = [
    (Grouping::Client, "client", "each client"),
    (Grouping::User, "user", "by user"),
    (Grouping::ClientId, "client-id", "by client id"),
    (Grouping::Address, "address", "by address"),
    (Grouping::Library, "library", "by library"),
];

pub(super) fn routes() -> Vec<Route> {
    vec![Route::get("/clients", page)]
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Parameters {
    q: String,
    by: Grouping,
    sort: ClientOrder,
    page: Option<usize>,
}

const fn order_name(order: ClientOrder) -> &'static str {
    match order {
        ClientOrder::Load => "load",
        ClientOrder::Written => "written",
        ClientOrder::Read => "read",
        ClientOrder::Requests => "requests",
        ClientOrder::Connections => "connections",
        ClientOrder::Throttled => "throttled",
    }
}

async fn page(viewer: Viewer, Query(query): Query<Parameters>) -> Result<Response, HttpError> {
    let Parameters { q, by, sort, page } = query;
    let selection = ClientSelection { by, sort, ..ClientSelection::default() };
    let mut list = clients::list(&viewer.client.admin(), &selection).await?;
    let grouping = GROUPINGS.iter().find(|(grouping, ..)| *grouping == by);
    let others = [("by", grouping.map_or("", |(_, value, _)| value))];
    let listing =
        FilterAndOrder { path: "/clients", filter: &q, sort: order_name(sort), others: &others };
    let matches = listing.matcher();
    list.clients.retain_mut(|client| {
        let Some(index) = client.topics.iter().position(|topic| matches(topic)) else {
            return names(client).into_iter().any(&matches);
        };
        // A row names only its first topic.
        client.topics.swap(0, index);
        true
    });
    let paging = Paging::new(page, list.clients.len());
    let groupings = html! {
        select #by name="by" aria-label="Rows" {
            @for (grouping, value, label) in GROUPINGS {
                option value=(value) selected[grouping == by] { (label) }
            }
        }
    };
    let body = html! {
        (listing.form("Filter by client or topic", &groupings))
        div #list .stack data-live {
            @if let Some(gap) = &list.gap { (ui::notice(Tone::Warn, &ui::prose(gap))) }
            @if !list.clients.is_empty() {
                (table(paging.slice(&list.clients), Some(&listing)))
                (listing.pages(paging))
                (about_totals(&viewer))
            } @else if list.gap.is_none() {
                (ui::empty("No client has such a name or topic", &html! {}))
            }
        }
    };
    let connections: u64 = list.clients.iter().map(|client| u64::from(client.connections)).sum();
    let summary = html! {
        span.dim {
            (count(connections, "open connection")) @if !q.trim().is_empty() { " of these clients" }
            " · rates of the last ten seconds"
        }
    };
    Ok(viewer.page(PageHead::new(Section::Clients, "Clients").summary(summary), &body))
}

/// The tab with the writers and readers of a topic.
pub(super) async fn tab(
    viewer: &Viewer,
    topic: &str,
    page: Option<usize>,
) -> Result<Html, HttpError> {
    // Each refresh would add a refusal to the audit log.
    if viewer.snapshot.refusal.is_some() {
        let hint = html! { "That needs the right to describe the cluster." };
        return Ok(ui::empty("Your user may not see the clients", &hint));
    }
    let selection = ClientSelection { topic: Some(topic.to_owned()), ..ClientSelection::default() };
    let list = clients::list(&viewer.client.admin(), &selection).await?;
    let paging = Paging::new(page, list.clients.len());
    Ok(html! {
        div #topic-clients .stack data-live {
            @if let Some(gap) = &list.gap { (ui::notice(Tone::Warn, &ui::prose(gap))) }
            @if !list.clients.is_empty() {
                (topic_table(paging.slice(&list.clients)))
                (paging.links(|page| format!("?tab=clients&page={page}")))
                (about_totals(viewer))
            } @else if list.gap.is_none() {
                (ui::empty("Nobody writes or reads this topic", &html! { "The brokers remember its clients for an hour." }))
            }
        }
    })
}

/// Says what the totals count, and which brokers they lack.
fn about_totals(viewer: &Viewer) -> Html {
    html! {
        div #about-totals .stack {
            @for broker in viewer.snapshot.brokers().filter(|broker| broker.is_gone) {
                (ui::notice(Tone::Warn, &html! {
                    "Broker " (broker.broker) " does not answer, so the totals lack its share."
                }))
            }
            p.dim {
                "A total counts since the brokers remember the client. A broker forgets it an hour "
                "after its last connection, and at a restart."
            }
        }
    }
}

/// With a `listing`, the headings sort the table.
pub(super) fn table(clients: &[ShownClient], listing: Option<&FilterAndOrder<'_>>) -> Html {
    let heading = |label: &str, order| {
        let sorting = listing.map(|listing| listing.heading(label, order_name(order)));
        sorting.unwrap_or_else(|| html! { (label) })
    };
    ui::ColumnTable::new("clients", clients)
        .column(heading("Client", ClientOrder::Load), "grow", |client| {
            identity(client, &client.remarks())
        })
        .column("Topics", "spare dim wraps", topics)
        .column(heading("Open", ClientOrder::Connections), "num wide", |client| {
            grouped(client.connections)
        })
        .column(heading("Requests/s", ClientOrder::Requests), "num wide", |client| {
            client.requests_per_second.records()
        })
        .column(heading("Written", ClientOrder::Written), "num", written)
        .column(heading("Read", ClientOrder::Read), "num", read)
        .column(heading("Throttled", ClientOrder::Throttled), "num wide", ShownClient::throttled)
        .to_html()
}

fn topic_table(clients: &[ShownClient]) -> Html {
    ui::ColumnTable::new("clients", clients)
        .column("Client", "grow", |client| identity(client, client.absence().as_slice()))
        .column("Role", "wide", ShownClient::role)
        .column("Open", "num wide", |client| grouped(client.connections))
        .column("Written", "num", written)
        .column("Read", "num", read)
        .to_html()
}

fn names(client: &ShownClient) -> [&str; 4] {
    [&client.user, &client.client_id, &client.address, &client.library]
}

/// Each name has an element of its own, so that no text can pass for its neighbour.
fn identity(client: &ShownClient, remarks: &[String]) -> Html {
    // Without logins, the user would only hide the name that tells clients apart.
    let hides_user = client.user == ANONYMOUS && !client.client_id.is_empty();
    let names = names(client).into_iter().skip(usize::from(hides_user));
    let mut names = names.filter(|name| !name.is_empty());
    html! {
        @match names.next() {
            Some(first) => { b { (ui::name(first)) } }
            None => { span.dim { "not named" } }
        }
        @for remark in remarks { " " span.tag { (remark) } }
        small.below {
            @for (index, name) in names.enumerate() { @if index > 0 { " · " } bdi { (ui::name(name)) } }
        }
        @for refusal in &client.refusals { small.below.wraps { (ui::prose(&refusal.with_reason())) } }
    }
}

fn written(client: &ShownClient) -> Html {
    traffic(client.written_bytes_per_second, client.written_bytes)
}

fn read(client: &ShownClient) -> Html {
    traffic(client.read_bytes_per_second, client.read_bytes)
}

fn traffic(rate: Rate, total_bytes: u64) -> Html {
    html! { (ui::byte_rate(Some(rate))) small.below { (values::size(total_bytes)) " total" } }
}

/// Names the busiest topic, and hints at the others.
fn topics(client: &ShownClient) -> Html {
    html! {
        @if let Some(first) = client.topics.first() {
            a href={ (links::topic(first)) "?tab=clients" } { (ui::name(first)) }
        }
        @if client.topics.len() > 1 { small.below { "and more" } }
    }
}
