//! The tab with the partitions of a topic, and its charts.

use maud::{Html, ToHtml, html};
use thalweg_client::access::Operation;
use thalweg_client::{BrokerId, DescribedPartition, DescribedTopic};
use thalweg_operations::monitor::{Metric, Rate};
use thalweg_operations::remote::{Tiers, is_tiered};
use thalweg_operations::sorting::sort_by_key;
use thalweg_operations::{topics, values};

use super::{add_partitions, delete_records};
use crate::pages::ui::{self, Icon, Paging, Tone, links};
use crate::pages::viewer::Viewer;
use crate::rights::AclResource;
use crate::route::Route;

/// The routes of the pages to which this tab leads.
pub(super) fn routes() -> Vec<Route> {
    add_partitions::routes().into_iter().chain(delete_records::routes()).collect()
}

pub(super) async fn tab(viewer: &Viewer, topic: &DescribedTopic, page: Option<usize>) -> Html {
    let lagging = topics::lagging(&viewer.client.admin(), topic).await;
    let tiers = Tiers::find(&viewer.client.admin(), topic).await;
    let minimum = topics::insync_replicas_min(topic);
    let with_problems =
        |partition| (partition, topics::partition_problems(partition, minimum, &lagging));
    let mut rows: Vec<_> = topic.partitions.iter().map(with_problems).collect();
    sort_by_key(&mut rows, |(partition, problems)| {
        (partition.leader != BrokerId::NONE, problems.is_empty())
    });
    let paging = Paging::new(page, rows.len());
    let sampled = viewer.snapshot.figures.topic(&topic.name);
    let rate = |described: &DescribedPartition| {
        sampled?
            .partitions
            .get(usize::try_from(described.partition.get()).ok()?)?
            .records_per_second
    };
    let series = |metric: fn(String) -> Metric| viewer.series(&metric(topic.name.clone()));
    let may = |operation| !topic.internal && viewer.may(operation, AclResource::Topic(&topic.name));
    let table = html! {
        div.stack {
            @if may(Operation::Alter) || may(Operation::Delete) {
                div.buttons {
                    @if may(Operation::Alter) {
                        a #add-partitions .button href={ (links::topic(&topic.name)) "/add-partitions" } {
                            (ui::icon(Icon::Plus)) "Add partitions"
                        }
                    }
                    @if may(Operation::Delete) {
                        a #delete-records .button href={ (links::topic(&topic.name)) "/delete-records" } {
                            (ui::icon(Icon::Trash)) "Delete records"
                        }
                    }
                }
            }
            @if let Some(sampled) = sampled { (ui::strip(&[sampled])) }
            (partition_table(&topic.name, paging.slice(&rows), rate))
            (paging.links(|page| format!("?tab=partitions&page={page}")))
            @for line in topics::placement(topic) { p.dim { (ui::prose(&line)) } }
        }
    };
    html! {
        div #topic-partitions data-live {
            div.charts {
                (ui::chart("Records per second", &[("written", series(Metric::TopicRecords))]))
                (ui::chart("Bytes per second", &[("written", series(Metric::TopicBytes))]))
            }
            (ui::section("Partitions", &html! {}, &table))
            @if is_tiered(topic) {
                (ui::section("Tiered storage", &html! {}, &tier_table(paging.slice(&rows), &tiers)))
            }
        }
    }
}

fn tier_table(rows: &[(&DescribedPartition, String)], tiers: &Tiers) -> Html {
    ui::ColumnTable::new("tiers", rows.iter().map(|(it, _)| it.partition))
        .column("Partition", "num", |partition| html! { (partition.get()) })
        .column("Local start", "num", |partition| ui::number(tiers.local_start(partition)))
        .column("Saved end", "num wide", |partition| ui::number(tiers.saved_end(partition)))
        .column("Remote end", "num", |partition| ui::number(tiers.remote_end(partition)))
        .column("Remote size", "num", |partition| {
            ui::size(tiers.remote_bytes(partition).map_or(-1, u64::cast_signed))
        })
        .to_html()
}

/// Each row is a partition with its problems.
fn partition_table(
    topic: &str,
    rows: &[(&DescribedPartition, String)],
    rate: impl Fn(&DescribedPartition) -> Option<Rate>,
) -> Html {
    let known = |number: i64| ui::number((number >= 0).then_some(number));
    ui::ColumnTable::new("partitions", rows)
        .column("Partition", "num", |(described, _)| {
            let index = described.partition.get();
            html! { a href={ (links::topic(topic)) "?partition=" (index) } { (index) } }
        })
        .column("Leader", "num", |(it, _)| known(it.leader.get().into()))
        .column("Replicas", "mono wide", |(it, _)| values::brokers(&it.replicas))
        .column("In sync", "mono wide", |(it, _)| values::brokers(&it.isr))
        .column("Log start", "num wide", |(it, _)| known(it.log_start.get()))
        .column("High watermark", "num", |(it, _)| known(it.high_watermark.get()))
        .column("Size", "num wide", |(it, _)| ui::size(it.log_bytes))
        .column("Records/s", "num wide", |(it, _)| ui::rate(rate(it)))
        .column("State", "grow", |(it, problems)| state(it, problems))
        .to_html()
}

fn state(it: &DescribedPartition, problems: &str) -> Html {
    match problems {
        "" => ui::badge(Tone::Good, "healthy"),
        _ if it.leader == BrokerId::NONE || it.error.is_some() => ui::badge(Tone::Bad, problems),
        _ if it.moving.is_some() && topics::out_of_sync(it).next().is_none() => {
            ui::badge(Tone::Plain, problems)
        }
        _ => ui::badge(Tone::Warn, problems),
    }
}
