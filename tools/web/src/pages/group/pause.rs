//! The pages `/groups/G/pause` and `/groups/G/resume`: a GET explains the change, and a POST makes
//! it.

use axum::response::{IntoResponse, Redirect, Response};
use maud::{Html, html};
use thalweg_client::access::Operation;
use thalweg_operations::queues;

use super::frame::{Step, head};
use crate::error::HttpError;
use crate::extract::Path;
use crate::pages::command_line::CommandLine;
use crate::pages::form;
use crate::pages::ui::links;
use crate::pages::viewer::Viewer;
use crate::route::Route;

struct Switch {
    pauses: bool,
    path: &'static str,
    subcommand: &'static str,
    title: &'static str,
    effect: &'static str,
}

const PAUSE: Switch = Switch {
    pauses: true,
    path: "pause",
    subcommand: "queue pause",
    title: "Pause the queue",
    effect: "The queue delivers no jobs until you resume it. Workers stay connected, and finish the jobs that they have. \
             Producers can still publish, and only the default retention waits for the jobs.",
};

const RESUME: Switch = Switch {
    pauses: false,
    path: "resume",
    subcommand: "queue resume",
    title: "Resume the queue",
    effect: "The queue delivers its jobs again.",
};

pub(super) fn routes() -> Vec<Route> {
    vec![
        Route::get("/groups/{group}/pause", |viewer, group| PAUSE.ask(viewer, group)),
        Route::post("/groups/{group}/pause", |viewer, group| PAUSE.apply(viewer, group)),
        Route::get("/groups/{group}/resume", |viewer, group| RESUME.ask(viewer, group)),
        Route::post("/groups/{group}/resume", |viewer, group| RESUME.apply(viewer, group)),
    ]
}

impl Switch {
    fn step<'a>(&self, group: &'a str) -> Step<'a> {
        let effect = html! { p { (self.effect) } };
        Step { group, title: self.title, right: Operation::AlterConfigs, effect, back: "" }
    }

    async fn ask(self, viewer: Viewer, Path(group): Path<String>) -> Result<Response, HttpError> {
        let identity = queues::identity(&viewer.client.admin(), &group).await?;
        let path = format!("/{}", self.path);
        let body = html! {
            (self.step(&group).form(&viewer, &path, &Html::default(), &identity))
            (CommandLine::new(self.subcommand, &group).markup(&viewer))
        };
        Ok(viewer.page(head(&viewer, &group, self.title), &body))
    }

    async fn apply(self, viewer: Viewer, Path(group): Path<String>) -> Result<Response, HttpError> {
        let admin = viewer.client.admin();
        let identity = queues::identity(&admin, &group).await?;
        if let Some(page) = self.step(&group).unless_confirmed(&viewer, &identity) {
            return Ok(page);
        }
        let done = queues::set_paused(&admin, &group, self.pauses).await?;
        viewer.resample().await;
        let href = links::group(&group);
        if done.warnings.is_empty() {
            return Ok(Redirect::to(&href).into_response());
        }
        let state = if self.pauses { "paused" } else { "resumed" };
        let report = Ok(form::reported(done, |_| format!("The queue is {state}.")));
        let body = html! {
            (form::report(Some(&report)))
            div.buttons { a.button.primary href=(href) { "Show the queue" } }
        };
        Ok(viewer.page(head(&viewer, &group, self.title), &body))
    }
}
