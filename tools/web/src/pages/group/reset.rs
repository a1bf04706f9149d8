//! The page `/groups/G/reset`: a GET previews new offsets, and a POST commits them.
//!
//! The form carries the previewed offsets themselves, so the commit is the same however far the
//! logs have grown meanwhile.

use axum::response::Response;
use maud::{Html, html};
use serde::Deserialize;
use thalweg_operations::groups::{self, Offsets, ResetPlan, ResetTarget, TopicScope};
use thalweg_operations::{Warned, values};

use super::frame::{head, read_only};
use super::plan;
use crate::error::HttpError;
use crate::extract::{Form, Path, Query};
use crate::pages::command_line::CommandLine;
use crate::pages::form;
use crate::pages::ui::{self, Icon, Tone, links};
use crate::pages::viewer::Viewer;
use crate::route::Route;

const TITLE: &str = "Reset offsets";

pub(super) fn routes() -> Vec<Route> {
    vec![Route::get("/groups/{group}/reset", preview), Route::post("/groups/{group}/reset", commit)]
}

#[derive(Debug, Default, Deserialize)]
#[serde(default)]
struct Wanted {
    to: String,
    topic: String,
}

#[derive(Debug, Deserialize)]
struct Confirmed {
    /// Lines of `topic,partition,offset`.
    offsets: String,
}

async fn preview(
    viewer: Viewer,
    Path(group): Path<String>,
    Query(wanted): Query<Wanted>,
) -> Response {
    let planned = wanted.plan(&viewer, &group).await;
    let body = html! {
        (wanted.form(&group))
        (form::error(planned.as_ref().err()))
        @if let Ok(Some(planned)) = &planned {
            (form::preview("reset-form", &html! {
                p #reset-summary { (plan::effect(&planned.result)) }
                (form::warnings(&planned.warnings))
                (plan::table(&planned.result.partitions))
                (confirmation(&viewer, &planned.result))
                (wanted.command(&group).markup(&viewer))
            }))
        }
    };
    form::with_status(viewer.page(head(&viewer, &group, TITLE), &body), planned.as_ref().err())
}

async fn commit(
    viewer: Viewer,
    Path(group): Path<String>,
    Form(confirmed): Form<Confirmed>,
) -> Result<Response, HttpError> {
    let offsets = groups::parse_offsets(&confirmed.offsets)
        .map_err(|problem| HttpError::invalid(format!("offsets: {problem}")))?;
    let admin = viewer.client.admin();
    let mut former = groups::offsets(&admin, &group).await?;
    former.retain(|partition, _| offsets.contains_key(partition));
    groups::commit(&admin, &group, &offsets).await?;
    viewer.resample().await;
    let done =
        html! { "The group has new offsets in " (values::count(offsets.len(), "partition")) "." };
    let body = html! {
        div.stack {
            div #reset-done { (ui::notice(Tone::Good, &done)) }
            (offsets_form(&group, &former, &html! {
                a.button.primary href=(links::group(&group)) { "Show the group" }
                @if !former.is_empty() { button #reset-undo { (ui::icon(Icon::Undo)) "Undo" } }
            }))
            @if !former.is_empty() { (undo_help(&viewer, &group, &former, offsets.len() - former.len())) }
        }
    };
    Ok(viewer.page(head(&viewer, &group, TITLE), &body))
}

impl Wanted {
    /// `None` until the user has chosen a position.
    async fn plan(
        &self,
        viewer: &Viewer,
        group: &str,
    ) -> Result<Option<Warned<ResetPlan>>, HttpError> {
        let Some(to) = form::optional("position", &self.to, groups::reset_position)? else {
            return Ok(None);
        };
        let scope = form::optional("partitions", &self.topic, str::parse::<TopicScope>)?;
        let admin = viewer.client.admin();
        let target = ResetTarget::Everywhere(to);
        Ok(Some(groups::plan_reset(&admin, group, scope.as_slice(), target).await?))
    }

    fn form(&self, group: &str) -> Html {
        html! {
            form #reset-form .form action={ (links::group(group)) "/reset" } {
                div.fields {
                    label.field {
                        span { "New position" }
                        input #reset-to name="to" value=(self.to) list="positions" required
                            autofocus[self.to.is_empty()] autocomplete="off" placeholder="15min";
                        small {
                            "beginning, end, how long ago (1h), a time (2018-02-01T12:30:00Z), "
                            "an offset (4711), or a number of records to move by (-100, +1)"
                        }
                    }
                    label.field {
                        span { "Partitions" }
                        input #reset-topic name="topic" value=(self.topic) placeholder="all" autocomplete="off";
                        small { "A topic (events), or some of its partitions (events:0,3)" }
                    }
                }
                datalist #positions {
                    @for position in ["beginning", "end", "15min", "1h", "1d"] { option value=(position) {} }
                }
                div.buttons { button #reset-preview .primary[self.to.is_empty()] { "Preview" } }
            }
        }
    }

    fn command<'a>(&self, group: &'a str) -> CommandLine<'a> {
        CommandLine::new("group reset", group)
            .option("--topic", self.topic.trim())
            .option("--to", self.to.trim())
            .flag("--execute")
    }
}

fn confirmation(viewer: &Viewer, plan: &ResetPlan) -> Html {
    if !viewer.may_change {
        return read_only();
    }
    let is_active = !plan.members.is_empty();
    html! {
        @if is_active {
            (ui::notice(Tone::Warn, &html! {
                "Stop the members of the group, then preview again: "
                (ui::name(&groups::listed(&plan.members))) "."
            }))
        }
        (offsets_form(&plan.group, &plan.offsets(), &html! {
            button #reset-confirm .primary disabled[is_active] { "Commit these offsets" }
            a.button.quiet href=(links::group(&plan.group)) { "Cancel" }
        }))
    }
}

fn offsets_form(group: &str, offsets: &Offsets, buttons: &Html) -> Html {
    html! {
        form method="post" action={ (links::group(group)) "/reset" } {
            input type="hidden" name="offsets" value=(groups::print_offsets(offsets));
            div.buttons { (buttons) }
        }
    }
}

/// `new` is the number of partitions that had no offset.
fn undo_help(viewer: &Viewer, group: &str, former: &Offsets, new: usize) -> Html {
    let command = CommandLine::new("group reset", group).flag("--from-file - --execute");
    let command = groups::print_offsets(former).lines().skip(1).fold(command, CommandLine::input);
    html! {
        p.dim {
            "Undo commits the former offsets again. "
            @if new > 0 { "Partitions that had no offset keep the new offset. " }
            "To undo the reset later, keep this command:"
        }
        (command.markup(viewer))
    }
}
