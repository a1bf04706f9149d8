//! The page `/topics/T/delete-records`: a GET previews a deletion, and a POST makes it.
//!
//! The form carries the previewed offsets themselves, so records that arrive meanwhile stay. It
//! also carries the identity of the topic to which these offsets belong.

use axum::response::Response;
use maud::{Html, ToHtml, html};
use serde::Deserialize;
use thalweg_client::access::Operation;
use thalweg_client::{Offset, StartAt};
use thalweg_operations::cluster::FullDisks;
use thalweg_operations::read::KeepFrom;
use thalweg_operations::topics::{self, DeletionPreview, Quantity};
use thalweg_operations::{Warned, values};

use crate::error::HttpError;
use crate::extract::{Form, Path, Query};
use crate::pages::command_line::CommandLine;
use crate::pages::form::{self, DeletionConfirmation};
use crate::pages::question;
use crate::pages::ui::{self, PageHead, Section, Tone, links};
use crate::pages::viewer::Viewer;
use crate::rights::AclResource;
use crate::route::Route;

pub(super) fn routes() -> Vec<Route> {
    vec![
        Route::get("/topics/{topic}/delete-records", preview),
        Route::post("/topics/{topic}/delete-records", delete),
    ]
}

#[derive(Debug, Default, Deserialize)]
#[serde(default)]
struct Wanted {
    before: String,
    partition: String,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default)]
struct Confirmed {
    /// Words of the form `partition:offset`.
    starts: String,
    confirm: String,
    /// The fields of [`Wanted`], for a new preview.
    before: String,
    partition: String,
}

async fn preview(
    viewer: Viewer,
    Path(topic): Path<String>,
    Query(wanted): Query<Wanted>,
) -> Response {
    wanted.page(&viewer, &topic, None).await
}

async fn delete(
    viewer: Viewer,
    Path(topic): Path<String>,
    Form(confirmed): Form<Confirmed>,
) -> Result<Response, HttpError> {
    DeletionConfirmation::typed(&confirmed.confirm).check("topic", &topic)?;
    let plan = form::required("starts", &confirmed.starts, parse_starts)?;
    let admin = viewer.client.admin();
    if let Err(outdated) =
        question::check(&viewer, &DeletionPreview::of(&admin, &topic, &[]).await?)
    {
        let wanted = Wanted { before: confirmed.before, partition: confirmed.partition };
        return Ok(wanted.page(&viewer, &topic, Some(&outdated)).await);
    }
    let full_disks = FullDisks::of_topic(&admin, &topic).await;
    let starts = topics::delete_records(&admin, &topic, plan).await?;
    let result =
        format!("The records are deleted in {}.", values::count(starts.len(), "partition"));
    let warnings = topics::space_warnings(&admin, full_disks, &starts).await;
    viewer.resample().await;
    let body = html! {
        div.stack {
            (form::report(Some(&Ok(Warned { result, warnings }))))
            div.buttons {
                a.button.primary href={ (links::topic(&topic)) "?tab=partitions" } { "Show the partitions" }
            }
        }
    };
    Ok(viewer.page(head(&topic), &body))
}

fn head(topic: &str) -> PageHead {
    let page = PageHead::new(Section::Topics, "Delete records").crumb("Topics", "/topics");
    page.crumb(topic, &links::topic(topic))
}

/// An age needs a unit that has only one meaning, as in the settings of a topic.
fn parse_position(text: &str) -> Result<StartAt, String> {
    let KeepFrom(before) = text.parse()?;
    if let StartAt::Ago(_) = before {
        Quantity::Duration.parse(text.trim_start_matches('-').trim_end_matches("ago"))?;
    }
    Ok(before)
}

impl Wanted {
    async fn page(&self, viewer: &Viewer, topic: &str, outdated: Option<&HttpError>) -> Response {
        let preview = self.preview(viewer, topic).await;
        let error = preview.as_ref().err().or(outdated);
        let body = html! {
            (self.form(topic))
            (form::error(error))
            @if let Ok(Some(preview)) = &preview {
                (form::preview("deletion-form", &html! {
                    (confirmation(viewer, topic, self, preview))
                    (table(preview))
                    (self.command(topic).markup(viewer))
                }))
            }
        };
        form::with_status(viewer.page(head(topic), &body), error)
    }

    /// `None` until the user has chosen a position.
    async fn preview(
        &self,
        viewer: &Viewer,
        topic: &str,
    ) -> Result<Option<DeletionPreview>, HttpError> {
        let Some(before) = form::optional("Delete before", &self.before, parse_position)? else {
            return Ok(None);
        };
        let admin = viewer.client.admin();
        let partition = form::partition(&self.partition)?;
        topics::refuse_protected(&admin, &[topic.to_owned()]).await?;
        let plan = topics::plan_deletion(&admin, topic, partition, before).await?;
        Ok(Some(DeletionPreview::of(&admin, topic, &plan).await?))
    }

    fn form(&self, topic: &str) -> Html {
        html! {
            form #deletion-form .form action={ (links::topic(topic)) "/delete-records" } {
                div.fields {
                    label.field {
                        span { "Delete before" }
                        input #deletion-before name="before" value=(self.before) required
                            autofocus[self.before.is_empty()] autocomplete="off";
                        small { "An offset (4711), how long ago (30d), a time (2018-02-01T12:30:00Z), or end for all records" }
                    }
                    label.field {
                        span { "Partition" }
                        input #deletion-partition name="partition" value=(self.partition) placeholder="all" autocomplete="off";
                        small { "Each partition has its own offsets" }
                    }
                }
                div.buttons { button #deletion-preview .primary[self.before.is_empty()] { "Preview" } }
            }
        }
    }

    fn command<'a>(&self, topic: &'a str) -> CommandLine<'a> {
        CommandLine::new("topic delete-records", topic)
            .option("--before", self.before.trim())
            .option("--partition", self.partition.trim())
    }
}

fn confirmation(viewer: &Viewer, topic: &str, wanted: &Wanted, preview: &DeletionPreview) -> Html {
    if preview.records.is_zero() {
        return ui::notice(Tone::Plain, &html! { "There is no record before this position." });
    }
    let starts =
        preview.plan().into_iter().map(|(partition, start)| format!("{partition}:{start}"));
    let effect = html! {
        div #losses {
            (ui::notice(Tone::Warn, &html! {
                "This deletes " b { (preview.records) } ", also for groups that have not read them. It cannot be undone."
            }))
        }
        input type="hidden" name="starts" value=(starts.collect::<Vec<_>>().join(" "));
        input type="hidden" name="before" value=(wanted.before);
        input type="hidden" name="partition" value=(wanted.partition);
        (question::previewed(preview))
    };
    if !viewer.may(Operation::Delete, AclResource::Topic(topic)) {
        return html! { (effect) (form::not_offered(viewer)) };
    }
    let action = format!("{}/delete-records", links::topic(topic));
    DeletionConfirmation::form_with_button(&action, "Delete the records", topic, &effect)
}

fn parse_starts(text: &str) -> Result<Vec<(i32, Offset)>, &'static str> {
    let start = |word: &str| {
        let (partition, offset) = word.split_once(':')?;
        let offset = offset.parse().ok().filter(|offset: &i64| *offset >= 0)?;
        Some((partition.parse().ok()?, Offset::new(offset)))
    };
    let starts: Option<Vec<_>> = text.split(' ').map(start).collect();
    starts.ok_or("expected partitions with offsets, such as 0:4711; preview the deletion again")
}

fn table(preview: &DeletionPreview) -> Html {
    let offsets = |start: Offset, end: Offset| match end.since(start) {
        ..=0 => "none".to_owned(),
        _ => format!("{} to {}", values::grouped(start.get()), values::grouped(end.get() - 1)),
    };
    ui::ColumnTable::new("deletion-plan", &preview.ranges)
        .column("Partition", "num", |range| html! { (range.partition) })
        .column("Deleted offsets", "", |range| offsets(range.log_start, range.new_start))
        .column("Kept offsets", "grow", |range| offsets(range.new_start, range.high_watermark))
        .to_html()
}
