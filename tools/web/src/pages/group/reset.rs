//! The page `/groups/G/reset`: a GET previews new offsets, and a POST commits them.
//!
//! The form carries the previewed offsets themselves, so the commit is the same however far the
//! logs have grown meanwhile. Undo is such a form with the former offsets.

use axum::response::Response;
use maud::{Html, html};
use serde::Deserialize;
use thalweg_client::access::Operation;
use thalweg_operations::groups::{self, Offsets, ResetPlan, ResetTarget, TopicScope};
use thalweg_operations::{Warned, values};
use thalweg_units::timestamp;

use super::frame::{Step, head, may_consume};
use super::plan;
use crate::error::HttpError;
use crate::extract::{Form, Path, Query};
use crate::pages::command_line::CommandLine;
use crate::pages::form;
use crate::pages::question::previewed;
use crate::pages::ui::{self, Icon, Tone, links};
use crate::pages::viewer::Viewer;
use crate::route::Route;

const TITLE: &str = "Reset offsets";
const UNDO_TITLE: &str = "Undo the reset";

const QUEUE_UNDO: &str = "Undo restores only the offsets. The queue has forgotten which later jobs were finished, so all of \
     them run again.";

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
    /// Whether these are the offsets from before a reset.
    #[serde(default)]
    undo: bool,
    /// The time by which the offsets were found; empty for another position.
    #[serde(default)]
    moment: String,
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
                @let moment = planned.result.moment.map_or_default(timestamp::print);
                (effect(planned, &moment))
                (confirmation(&viewer, &planned.result, &moment))
                (wanted.command(&group, &moment).markup(&viewer))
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
    let mut planned =
        groups::plan_reset(&admin, &group, &[], ResetTarget::Offsets(offsets)).await?;
    planned.result.check_idle()?;
    let title = if confirmed.undo { UNDO_TITLE } else { "Commit these offsets" };
    let effect = html! {
        @if confirmed.undo && planned.result.is_queue {
            div #undo-warning { (ui::notice(Tone::Warn, &html! { (QUEUE_UNDO) })) }
        }
        (effect(&planned, &confirmed.moment))
    };
    let step = Step { group: &group, title, right: Operation::Read, effect, back: "" };
    if let Some(page) = step.unless_confirmed(&viewer, &planned.result) {
        return Ok(page);
    }
    planned.result.execute(&admin).await?;
    viewer.resample().await;
    if confirmed.undo {
        return Ok(viewer.page(head(&viewer, &group, UNDO_TITLE), &undone(&planned.result)));
    }
    let body = done(&viewer, &planned.result, &confirmed.moment).await;
    Ok(viewer.page(head(&viewer, &group, TITLE), &body))
}

fn effect(planned: &Warned<ResetPlan>, moment: &str) -> Html {
    html! {
        p #reset-summary { (planned.result.effect()) }
        (moment_note(moment))
        (form::warnings(&planned.warnings))
        (plan::table(&planned.result))
    }
}

fn moment_note(moment: &str) -> Html {
    html! {
        @if !moment.is_empty() {
            p #reset-moment { "The position is the first record at or after " code { (ui::name(moment)) } " (UTC)." }
        }
    }
}

async fn done(viewer: &Viewer, plan: &ResetPlan, moment: &str) -> Html {
    let offsets = plan.offsets();
    let mut former = plan.former.clone();
    former.retain(|partition, _| offsets.contains_key(partition));
    // Undo acts at once if its form carries a preview. For a queue it has none, so it asks first.
    let undo = if plan.is_queue || former.is_empty() {
        None
    } else {
        let admin = viewer.client.admin();
        let target = ResetTarget::Offsets(former.clone());
        groups::plan_reset(&admin, &plan.group, &[], target).await.ok()
    };
    let partitions = values::count(offsets.len(), "partition");
    let done = html! { "The offsets are reset in " (partitions) ". " (plan.effect()) };
    html! {
        div.stack {
            div #reset-done { (ui::notice(Tone::Good, &done)) }
            (moment_note(moment))
            (offsets_form(&plan.group, &former, &html! {
                input type="hidden" name="undo" value="on";
                @if let Some(undo) = &undo { (previewed(&undo.result)) }
                (show_link(plan))
                @if !former.is_empty() { button #reset-undo { (ui::icon(Icon::Undo)) "Undo" } }
            }))
            @if !former.is_empty() { (undo_help(viewer, plan, &former)) }
        }
    }
}

fn undone(plan: &ResetPlan) -> Html {
    let partitions = values::count(plan.partitions.len(), "partition");
    let done = html! { "The reset is undone: the former offsets apply again in " (partitions) "." };
    html! {
        div.stack {
            div #reset-done { (ui::notice(Tone::Good, &done)) }
            @if plan.is_queue { p { (plan.effect()) } }
            div.buttons { (show_link(plan)) }
        }
    }
}

fn show_link(plan: &ResetPlan) -> Html {
    html! {
        a.button.primary href=(links::group(&plan.group)) {
            "Show the " @if plan.is_queue { "queue" } @else { "group" }
        }
    }
}

impl Wanted {
    /// `None` until the user has chosen a position.
    async fn plan(
        &self,
        viewer: &Viewer,
        group: &str,
    ) -> Result<Option<Warned<ResetPlan>>, HttpError> {
        let Some(to) = form::optional("New position", &self.to, groups::reset_position)? else {
            return Ok(None);
        };
        let scope = form::optional("Partitions", &self.topic, str::parse::<TopicScope>)?;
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
                            "beginning, end, how long ago (1h), a time (2018-02-01T12:30:00+01:00; UTC without a zone), "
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

    /// Names the `moment` instead of an age, so that the command does the same later.
    fn command<'a>(&self, group: &'a str, moment: &str) -> CommandLine<'a> {
        CommandLine::new("group reset", group)
            .option("--topic", self.topic.trim())
            .option("--to", if moment.is_empty() { self.to.trim() } else { moment })
            .flag("--execute")
    }
}

fn confirmation(viewer: &Viewer, plan: &ResetPlan, moment: &str) -> Html {
    if !may_consume(viewer, &plan.group) {
        return form::not_offered(viewer);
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
            input type="hidden" name="moment" value=(moment);
            (previewed(plan))
            button #reset-confirm .primary disabled[is_active] { "Commit these offsets" }
            a.button.quiet href=(links::group(&plan.group)) { "Cancel" }
        }))
    }
}

fn offsets_form(group: &str, offsets: &Offsets, buttons: &Html) -> Html {
    html! {
        form #reset-offsets method="post" action={ (links::group(group)) "/reset" } {
            input type="hidden" name="offsets" value=(groups::print_offsets(offsets));
            div.buttons { (buttons) }
        }
    }
}

fn undo_help(viewer: &Viewer, plan: &ResetPlan, former: &Offsets) -> Html {
    let command = CommandLine::new("group reset", &plan.group).flag("--from-file - --execute");
    let command = groups::print_offsets(former).lines().skip(1).fold(command, CommandLine::input);
    html! {
        p.dim {
            @if plan.is_queue { (QUEUE_UNDO) " " } @else { "Undo commits the former offsets again. " }
            @if former.len() < plan.partitions.len() { "Partitions that had no offset keep the new offset. " }
            "To undo the reset later, keep this command:"
        }
        (command.markup(viewer))
    }
}
