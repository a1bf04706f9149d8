//! The page `/topics/T/add-partitions`.

use axum::http::StatusCode;
use axum::response::{IntoResponse, Redirect, Response};
use maud::{Html, html};
use serde::Deserialize;
use thalweg_client::access::Operation;
use thalweg_operations::topics::{self, Losses, TopicChange};
use thalweg_operations::values;

use crate::error::HttpError;
use crate::extract::{Form, Path};
use crate::pages::command_line::CommandLine;
use crate::pages::ui::{self, Icon, PageHead, Section, Tone, links};
use crate::pages::viewer::Viewer;
use crate::pages::{form, question, trash};
use crate::rights::AclResource;
use crate::route::Route;

pub(super) fn routes() -> Vec<Route> {
    vec![
        Route::get("/topics/{topic}/add-partitions", blank),
        Route::post("/topics/{topic}/add-partitions", add),
        Route::post("/topics/{topic}/add-partitions/command", command).changes_nothing(),
    ]
}

#[derive(Debug, Default, Deserialize)]
#[serde(default)]
struct Growth {
    /// The new number, including the existing partitions.
    partitions: String,
    /// The user's consent to the losses that the form has shown.
    yes: bool,
}

async fn blank(viewer: Viewer, Path(topic): Path<String>) -> Result<Response, HttpError> {
    trash::or_deleted(&viewer, &topic, Growth::default().page(&viewer, &topic, None).await).await
}

async fn command(viewer: Viewer, Path(topic): Path<String>, Form(growth): Form<Growth>) -> Html {
    form::command_fragment(&viewer, &growth.command(&topic))
}

async fn add(
    viewer: Viewer,
    Path(topic): Path<String>,
    Form(growth): Form<Growth>,
) -> Result<Response, HttpError> {
    if let Err(error) = growth.apply(&viewer, &topic).await {
        return growth.page(&viewer, &topic, Some(&error)).await;
    }
    viewer.resample().await;
    Ok(Redirect::to(&format!("{}?tab=partitions", links::topic(&topic))).into_response())
}

/// They are the same for any number of further partitions.
async fn losses_by_growth(viewer: &Viewer, topic: &str) -> Result<Losses, HttpError> {
    let growth = TopicChange { partitions: Some(i32::MAX), ..TopicChange::default() };
    Ok(topics::losses(&viewer.client.admin(), &[topic.to_owned()], &growth).await?)
}

impl Growth {
    async fn apply(&self, viewer: &Viewer, topic: &str) -> Result<(), HttpError> {
        let admin = viewer.client.admin();
        let partitions = form::required("partitions", self.partitions.trim(), values::whole)?;
        let change = TopicChange { partitions: Some(partitions), ..TopicChange::default() };
        let losses = losses_by_growth(viewer, topic).await?;
        question::check(viewer, &losses)?;
        if !self.yes && !losses.is_empty() {
            let message = "nothing was changed: confirm the effects below";
            return Err(HttpError::new(StatusCode::CONFLICT, "consent_required", message));
        }
        topics::alter(&admin, topic, &change).await?;
        Ok(())
    }

    fn command<'a>(&self, topic: &'a str) -> CommandLine<'a> {
        let count = Some(self.partitions.trim()).filter(|it| !it.is_empty()).unwrap_or("COUNT");
        CommandLine::new("topic alter", topic).option("--partitions", count)
    }

    async fn page(
        &self,
        viewer: &Viewer,
        topic: &str,
        error: Option<&HttpError>,
    ) -> Result<Response, HttpError> {
        let admin = viewer.client.admin();
        let count = admin.describe_topic_metadata(topic).await?.partitions.len();
        let losses = if viewer.is_refresh {
            Losses::default()
        } else {
            losses_by_growth(viewer, topic).await?
        };
        let may_add = viewer.may(Operation::Alter, AclResource::Topic(topic));
        let href = links::topic(topic);
        let action = format!("{href}/add-partitions");
        let body = html! {
            @if !may_add { (form::not_offered(viewer)) }
            form #partitions-form .form method="post" action=(action) data-command={ (action) "/command" } {
                (form::error(error))
                (question::previewed(&losses))
                label.field {
                    span { "New number of partitions" }
                    input #partitions-count name="partitions" type="number" min=(count + 1)
                        value=(self.partitions) required autofocus;
                    small { "The topic has " (values::count(count, "partition")) ". Partitions cannot be removed." }
                }
                (ui::notice(Tone::Warn, &html! { (ui::prose(&topics::moved_keys_note(topic))) "." }))
                @if !losses.is_empty() {
                    div #losses { (form::warnings(&losses.sentences)) }
                    label.check {
                        input #partitions-consent type="checkbox" name="yes" required;
                        "Add the partitions anyway"
                    }
                }
                div.buttons {
                    button #partitions-submit .primary disabled[!may_add] {
                        (ui::icon(Icon::Plus)) "Add the partitions"
                    }
                    a.button.quiet href={ (href) "?tab=partitions" } { "Cancel" }
                }
                (self.command(topic).markup(viewer))
            }
        };
        let head = PageHead::new(Section::Topics, "Add partitions").crumb("Topics", "/topics");
        Ok(form::with_status(viewer.page(head.crumb(topic, &href), &body), error))
    }
}
