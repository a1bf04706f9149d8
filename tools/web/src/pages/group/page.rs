//! The page `/groups/G`: diagnosis, charts, members and partitions from the sample, and the
//! settings of a queue.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use axum::response::{IntoResponse, Redirect, Response};
use maud::{Html, html};
use serde::Deserialize;
use thalweg_client::access::Operation;
use thalweg_operations::groups::{GroupDeletion, QueueSettings};
use thalweg_operations::monitor::{Diagnosed, Followed, Metric, MonitoredGroup, Rate, Status};

use super::diagnosis::{diagnosis, note};
use super::frame::{Step, Tab, frame, may};
use super::{create, jobs, letters, pause, queue, reset, skip};
use crate::error::HttpError;
use crate::extract::{Form, Path, Query};
use crate::pages::command_line::CommandLine;
use crate::pages::form::DeletionConfirmation;
use crate::pages::question::previewed;
use crate::pages::ui::{self, Figure, Paging, Tone, links};
use crate::pages::viewer::Viewer;
use crate::route::Route;

/// From this age of the lag on, the page explains that the age goes by the records' timestamps:
/// they are more likely those of old events than a real delay of the group.
const EXPLAINED_AGE_MS_MIN: i64 = 7 * 24 * 60 * 60 * 1_000;

pub(in crate::pages) fn routes() -> Vec<Route> {
    let own =
        vec![Route::get("/groups/{group}", page), Route::post("/groups/{group}/delete", delete)];
    let tables = [
        own,
        create::routes(),
        reset::routes(),
        jobs::routes(),
        skip::routes(),
        letters::routes(),
        pause::routes(),
    ];
    tables.into_iter().flatten().collect()
}

#[derive(Debug, Deserialize)]
struct Parameters {
    page: Option<usize>,
    member_page: Option<usize>,
}

async fn page(
    viewer: Viewer,
    Path(name): Path<String>,
    Query(query): Query<Parameters>,
) -> Result<Response, HttpError> {
    let group = viewer.snapshot.figures.group(&name);
    if group.is_none() {
        // Fails for a group that is unknown, forbidden or unavailable. Otherwise the group is newer
        // than the sample.
        viewer.client.admin().describe_group(&name).await?;
    }
    let is_queue = group.is_some_and(|it| it.queue.is_some());
    let is_unknown =
        viewer.snapshot.silence.is_some() || group.is_some_and(|it| it.status == Status::Unknown);
    // A refresh takes neither the settings nor the form.
    let may_ask = !is_unknown && !viewer.is_refresh;
    let deletion = if may_ask && may(&viewer, Operation::Delete, &name) {
        GroupDeletion::plan(&viewer.client.admin(), &name).await.ok()
    } else {
        None
    };
    let settings = if is_queue && may_ask {
        Some(QueueSettings::find(&viewer.client.admin(), &name).await)
    } else {
        None
    };
    let href = links::group(&name);
    let body = html! {
        div #group data-live {
            @if let Some(group) = group {
                @if group.status == Status::Coordinating && viewer.snapshot.silence.is_none() {
                    (diagnosis(group))
                } @else {
                    (overview(&viewer, group))
                    (ui::section("Partitions", &html! {}, &partitions(group, query.page)))
                }
                @if !group.members.is_empty() {
                    (ui::section("Members", &html! {}, &members(group, query.member_page)))
                }
            } @else {
                (ui::empty("The group is new", &html! { "Its figures appear with the next sample." }))
            }
        }
        @if let Some(settings) = &settings {
            (ui::section("Settings", &html! {}, &queue::settings(settings.as_ref())))
        }
        @if let Some(deletion) = &deletion {
            details #delete .panel {
                summary { "Delete the " (deletion.noun()) }
                (DeletionConfirmation::form(&format!("{href}/delete"), deletion.noun(), &name, &html! {
                    (deletion_effect(deletion))
                    (previewed(deletion))
                    (CommandLine::new("group delete", &name).markup(&viewer))
                }))
            }
        }
    };
    Ok(frame(&viewer, &name, Tab::Overview, &body))
}

async fn delete(
    viewer: Viewer,
    Path(name): Path<String>,
    Form(confirmation): Form<DeletionConfirmation>,
) -> Result<Response, HttpError> {
    let admin = viewer.client.admin();
    let deletion = GroupDeletion::plan(&admin, &name).await?;
    confirmation.check(deletion.noun(), &name)?;
    deletion.check_idle()?;
    let title = format!("Delete the {}", deletion.noun());
    let effect = deletion_effect(&deletion);
    let step = Step { group: &name, title: &title, right: Operation::Delete, effect, back: "" };
    if let Some(page) = step.unless_confirmed(&viewer, &deletion) {
        return Ok(page);
    }
    let list = if deletion.unfinished_jobs.is_some() { "/queues" } else { "/groups" };
    deletion.execute(&admin).await?;
    viewer.resample().await;
    Ok(Redirect::to(list).into_response())
}

fn deletion_effect(deletion: &GroupDeletion) -> Html {
    html! {
        p #deletion-effect { "This deletes " (ui::name(&deletion.subject())) "." }
        p {
            "Its offsets in the trash, which are not shown, are deleted too. It must have no members."
            @if deletion.unfinished_jobs.is_some() { " Its settings and its dead letters stay." }
        }
    }
}

fn overview(viewer: &Viewer, group: &Diagnosed) -> Html {
    let series = |metric: fn(String) -> Metric| viewer.series(&metric(group.group.clone()));
    let lag = series(Metric::GroupLag);
    let read = if group.queue.is_some() { "finished" } else { "committed" };
    let rates = [("written", series(Metric::GroupWritten)), (read, series(Metric::GroupRead))];
    html! {
        @if let Some(reason) = &viewer.snapshot.silence {
            (ui::verdict(Tone::Unknown, "The state of the group is not known", &ui::prose(reason)))
        } @else {
            (diagnosis(group))
            // The charts have a gap then, and the figures are those of an earlier round.
            @if lag.last().is_none() {
                @for reason in &viewer.snapshot.groups_unknown { (ui::notice(Tone::Unknown, &ui::prose(reason))) }
            }
        }
        @if let Some(records) = group.queue {
            (queue::stats(group, records))
        } @else {
            (ui::stats(&[
                ("Lag", Figure::records(group.lag_records)),
                ("Behind", Figure::age(group.age_ms())),
                ("Written", Figure::rate(group.written_per_second)),
                ("Committed", Figure::rate(group.read_per_second)),
                ("Members", Figure::count(group.members.len())),
            ]))
        }
        @if group.lag_ms >= Some(EXPLAINED_AGE_MS_MIN) {
            p.dim { "“Behind” goes by the timestamps of the uncommitted records. A producer may have set them to the time of an old event." }
        }
        div.charts {
            (ui::chart("Lag in records", &[("lag", lag)]))
            (ui::chart("Records per second", &rates))
        }
        @if awaits_commit(group) {
            p #uncommitted .dim { "The members may be reading: a broker learns of that only by their next commit." }
        }
    }
}

/// Whether the chart shows no reading, although nothing is known to be wrong.
fn awaits_commit(group: &Diagnosed) -> bool {
    let is_reading = matches!(group.status, Status::KeepingUp | Status::NoCommits | Status::Behind);
    is_reading && group.queue.is_none() && group.read_per_second <= Some(Rate::default())
}

fn partitions(group: &MonitoredGroup, page: Option<usize>) -> Html {
    let mut partitions: Vec<&Followed> = group.partitions.iter().collect();
    let paging = Paging::new(page, partitions.len());
    // Rows that fit on one page keep their places while the lags change.
    if paging.slice(&partitions).len() < partitions.len() {
        partitions.sort_by_cached_key(|partition| {
            (partition.note().is_empty(), Reverse(partition.lag_records.unwrap_or(i64::MAX)))
        });
    }
    let lag_max = partitions.iter().filter_map(|it| it.lag_records).max().unwrap_or(0);
    let is_queue = group.queue.is_some();
    html! {
        div.scroll { table #partitions {
            thead { tr {
                @if is_queue {
                    th.grow { "Partition" } th.num.wide { "Start offset" } (queue::state_headings())
                    th.num { "Lag" } th.num { "Behind" } th.num.spare { "Written/s" }
                    th.num.wide { "Finished/s" }
                } @else {
                    th { "Partition" } th.num { "Committed" } th.num.spare { "High watermark" }
                    th.num { "Lag" } td.spare {} th.num { "Behind" } th.num.spare { "Written/s" }
                    th.num.wide { "Committed/s" } th.grow.wide { "Owner" }
                }
            } }
            tbody { @for it in paging.slice(&partitions) { (partition(it, lag_max, is_queue)) } }
        } }
        (paging.links(|page| format!("?page={page}")))
    }
}

fn partition(it: &Followed, lag_max: i64, is_queue: bool) -> Html {
    let [lag, lag_max] = [it.lag_records.unwrap_or(0), lag_max].map(i64::unsigned_abs);
    html! {
        tr {
            td.mono.grow[is_queue].wraps {
                @if it.topic.is_empty() {
                    span.dim { "(deleted):" (it.partition) }
                } @else {
                    a href={ (links::topic(&it.topic)) "?partition=" (it.partition) } {
                        (it.topic) ":" (it.partition)
                    }
                }
                @if !it.note().is_empty() { div.finding { (note(it)) } }
            }
            td.num.wide[is_queue] {
                @match it.committed {
                    Some(offset) if lag > 0 && it.findings.deleted_records == 0 => {
                        a href={ (links::record(&it.topic, it.partition, offset)) "?seek=next" } {
                            (ui::number(it.committed))
                        }
                    }
                    _ => { (ui::number(it.committed)) }
                }
            }
            @if is_queue {
                (queue::state_cells(it.queue))
            } @else {
                td.num.spare { (ui::number(it.high_watermark)) }
            }
            td.num { (ui::number(it.lag_records)) }
            @if !is_queue { td.spare { (ui::meter(lag, lag_max, Tone::Plain)) } }
            td.num { (ui::age(it.lag_ms)) }
            td.num.spare { (ui::rate(it.written_per_second)) }
            td.num.wide { (ui::rate(it.read_per_second)) }
            @if !is_queue {
                td.mono.dim.grow.wide { (ui::name(it.owner.as_deref().unwrap_or("–"))) }
            }
        }
    }
}

fn members(group: &MonitoredGroup, page: Option<usize>) -> Html {
    let mut lags: BTreeMap<&str, i64> = BTreeMap::new();
    for followed in &group.partitions {
        if let (Some(owner), Some(lag)) = (&followed.owner, followed.lag_records) {
            *lags.entry(owner.as_str()).or_default() += lag;
        }
    }
    let paging = Paging::new(page, group.members.len());
    let has_owners = group.queue.is_none();
    html! {
        div.scroll { table #members {
            thead { tr {
                th.grow { "Member" } th.wide { "Client" } th.wide { "Host" }
                @if has_owners { th.num { "Partitions" } th.num { "Lag" } }
                th.num.wide[has_owners] { "Last heartbeat" }
            } }
            tbody { @for it in paging.slice(&group.members) {
                tr {
                    td.mono.grow { (ui::name(&it.member)) }
                    td.wide.wraps { (ui::name(&it.client)) }
                    td.mono.wide { (ui::name(&it.host)) }
                    @if has_owners {
                        td.num {
                            (it.partitions_owned)
                            @if it.partitions_target != it.partitions_owned { " → " (it.partitions_target) }
                        }
                        td.num { (ui::number(lags.get(it.member.as_str()).copied())) }
                    }
                    td.num.wide[has_owners] { (ui::age(i64::try_from(it.heartbeat_age_ms).ok())) " ago" }
                }
            } }
        } }
        (paging.links(|page| format!("?member_page={page}")))
    }
}
