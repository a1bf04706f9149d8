//! The tab with the partitions of a topic, and its charts.

use maud::{Markup, html};
use thalweg_client::{BrokerId, DescribedPartition, DescribedTopic};
use thalweg_operations::monitor::{Metric, Rate};
use thalweg_operations::remote::{Tiers, is_tiered};
use thalweg_operations::sorting::sort_by_key;
use thalweg_operations::{topics, values};

use super::{add_partitions, delete_records};
use crate::pages::ui::{self, Icon, Paging, Tone, links};
use crate::pages::viewer::Viewer;
use crate::route::Route;

/// The routes of the pages to which this tab leads.
pub(super) fn routes() -> Vec<Route> {
    add_partitions::routes().into_iter().chain(delete_records::routes()).collect()
}

pub(super) async fn tab(viewer: &Viewer, topic: &DescribedTopic, page: Option<usize>) -> Markup {
    let lagging = topics::lagging(&viewer.client.admin(), topic).await;
    let tiers = Tiers::find(&viewer.client.admin(), topic).await;
    let minimum = topics::insync_replicas_min(topic);
    let trouble = |partition| (partition, topics::trouble(partition, minimum, &lagging));
    let mut rows: Vec<_> = topic.partitions.iter().map(trouble).collect();
    sort_by_key(&mut rows, |(partition, trouble)| {
        (partition.leader != BrokerId::NONE, trouble.is_empty())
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
    let table = html! {
        div.stack {
            @if viewer.may_change && !topic.internal {
                div.buttons {
                    a #add-partitions .button href={ (links::topic(&topic.name)) "/add-partitions" } {
                        (ui::icon(Icon::Plus)) "Add partitions"
                    }
                    a #delete-records .button href={ (links::topic(&topic.name)) "/delete-records" } {
                        (ui::icon(Icon::Trash)) "Delete records"
                    }
                }
            }
            @if let Some(sampled) = sampled { (ui::strip(&[sampled])) }
            div.scroll { table #partitions {
                thead { tr {
                    th.num { "Partition" } th.num { "Leader" } th.wide { "Replicas" } th.wide { "In sync" }
                    th.num.wide { "Log start" } th.num { "High watermark" } th.num.wide { "Size" }
                    th.num.wide { "Records/s" } th.grow { "State" }
                } }
                tbody { @for (it, trouble) in paging.slice(&rows) { (row(&topic.name, it, trouble, rate(it))) } }
            } }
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

fn tier_table(rows: &[(&DescribedPartition, String)], tiers: &Tiers) -> Markup {
    html! {
        div.scroll { table #tiers {
            thead { tr {
                th.num { "Partition" } th.num { "Local start" } th.num.wide { "Saved end" }
                th.num { "Remote end" } th.num { "Remote size" }
            } }
            tbody { @for partition in rows.iter().map(|(it, _)| it.partition) {
                tr {
                    td.num { (partition.get()) }
                    td.num { (ui::number(tiers.local_start(partition))) }
                    td.num.wide { (ui::number(tiers.saved_end(partition))) }
                    td.num { (ui::number(tiers.remote_end(partition))) }
                    td.num { (ui::size(tiers.remote_bytes(partition).map_or(-1, u64::cast_signed))) }
                }
            } }
        } }
    }
}

fn row(topic: &str, it: &DescribedPartition, trouble: &str, rate: Option<Rate>) -> Markup {
    let known = |number: i64| ui::number((number >= 0).then_some(number));
    let state = match trouble {
        "" => ui::badge(Tone::Good, "healthy"),
        _ if it.leader == BrokerId::NONE || it.error.is_some() => ui::badge(Tone::Bad, trouble),
        _ if it.moving.is_some() && topics::out_of_sync(it).next().is_none() => {
            ui::badge(Tone::Plain, trouble)
        }
        _ => ui::badge(Tone::Warn, trouble),
    };
    html! {
        tr {
            td.num {
                a href={ (links::topic(topic)) "?partition=" (it.partition.get()) } { (it.partition.get()) }
            }
            td.num { (known(it.leader.get().into())) }
            td.mono.wide { (values::brokers(&it.replicas)) }
            td.mono.wide { (values::brokers(&it.isr)) }
            td.num.wide { (known(it.log_start.get())) }
            td.num { (known(it.high_watermark.get())) }
            td.num.wide { (ui::size(it.log_bytes)) }
            td.num.wide { (ui::rate(rate)) }
            td.grow { (state) }
        }
    }
}
