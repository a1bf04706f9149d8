//! The page `/new-topic`. It is not below `/topics`, where any word may be the name of a topic.

use axum::response::{IntoResponse, Redirect, Response};
use maud::{Html, html};
use serde::Deserialize;
use thalweg_client::access::Operation;
use thalweg_operations::topics::{self, TopicRequest};
use thalweg_operations::values;

use crate::error::HttpError;
use crate::extract::Form;
use crate::pages::command_line::CommandLine;
use crate::pages::form;
use crate::pages::ui::{self, Icon, PageHead, Section, Tone, links};
use crate::pages::viewer::Viewer;
use crate::rights::AclResource;
use crate::route::Route;

pub(super) fn routes() -> Vec<Route> {
    vec![
        Route::get("/new-topic", blank),
        Route::post("/new-topic", create),
        Route::post("/new-topic/command", command).changes_nothing(),
    ]
}

#[derive(Debug, Default, Deserialize)]
#[serde(default)]
struct NewTopic {
    name: String,
    partitions: String,
    replication_factor: String,
    configs: String,
}

async fn blank(viewer: Viewer) -> Response {
    NewTopic::default().page(&viewer, None)
}

async fn command(viewer: Viewer, Form(new): Form<NewTopic>) -> Html {
    form::command_fragment(&viewer, &new.command())
}

async fn create(viewer: Viewer, Form(new): Form<NewTopic>) -> Response {
    let warnings = match new.create(&viewer).await {
        Ok(warnings) => warnings,
        Err(error) => return new.page(&viewer, Some(&error)),
    };
    viewer.resample().await;
    let href = links::topic(new.name.trim());
    if warnings.is_empty() {
        return Redirect::to(&href).into_response();
    }
    let done = html! { "Topic " a href=(href) { (new.name.trim()) } " is created." };
    let body = html! { div.stack { (ui::notice(Tone::Good, &done)) (form::warnings(&warnings)) } };
    viewer.page(head(), &body)
}

fn head() -> PageHead {
    PageHead::new(Section::Topics, "New topic").crumb("Topics", "/topics")
}

/// Parses a line with `KEY=VALUE`.
fn setting(line: &str) -> Result<(String, String), HttpError> {
    let (key, text) = form::required("setting", line.trim(), values::pair)?;
    let value = form::setting_value(&key, &text)?;
    Ok((key, value))
}

/// A line as the value of `--config`. A refused value becomes a placeholder, because the command
/// would take a number without a unit.
fn printed(line: &str) -> String {
    match setting(line) {
        Ok((key, value)) => format!("{key}={value}"),
        Err(_) => format!("{}=VALUE", line.split_once('=').map_or(line, |(key, _)| key).trim()),
    }
}

impl NewTopic {
    /// Returns the warnings.
    async fn create(&self, viewer: &Viewer) -> Result<Vec<String>, HttpError> {
        let factor = &self.replication_factor;
        let request = TopicRequest {
            topic: self.name.trim().to_owned(),
            partitions: form::optional("partitions", &self.partitions, values::whole)?,
            replication_factor: form::optional("replication factor", factor, values::whole)?,
            configs: form::lines(&self.configs).map(setting).collect::<Result<_, _>>()?,
            ..TopicRequest::default()
        };
        Ok(topics::create(&viewer.client.admin(), &request).await?.warnings)
    }

    fn command(&self) -> CommandLine<'_> {
        let name = Some(self.name.trim()).filter(|name| !name.is_empty()).unwrap_or("NAME");
        let command = CommandLine::new("topic create", name)
            .option("--partitions", self.partitions.trim())
            .option("--replication-factor", self.replication_factor.trim());
        form::lines(&self.configs)
            .fold(command, |command, line| command.option("--config", &printed(line)))
    }

    fn page(&self, viewer: &Viewer, error: Option<&HttpError>) -> Response {
        let may_create = viewer.may(Operation::Create, AclResource::AnyTopic);
        let body = html! {
            @if !may_create { (form::not_offered(viewer)) }
            form #create-form .form method="post" action="/new-topic" data-command="/new-topic/command" {
                (form::error(error))
                label.field {
                    span { "Name" }
                    input #create-name .mono name="name" value=(self.name) required autofocus autocomplete="off";
                    small { "Letters, digits, '.', '_' and '-'" }
                }
                div.fields {
                    label.field {
                        span { "Partitions" }
                        input name="partitions" type="number" min="1" value=(self.partitions)
                            placeholder="the broker's default";
                        small { "At most this many members of a group read at a time" }
                    }
                    label.field {
                        span { "Replication factor" }
                        input name="replication_factor" type="number" min="1"
                            value=(self.replication_factor) placeholder="automatic";
                        small { "By default a replica on each broker, but at most three" }
                    }
                }
                label.field {
                    span { "Settings" }
                    textarea.mono name="configs" rows="3" placeholder="retention.ms=7d" {
                        (form::area_text(&self.configs))
                    }
                    small { "One KEY=VALUE on each line; durations and sizes with their units" }
                }
                div.buttons {
                    button #create-submit .primary disabled[!may_create] {
                        (ui::icon(Icon::Plus)) "Create the topic"
                    }
                    a.button.quiet href="/topics" { "Cancel" }
                }
                (self.command().markup(viewer))
            }
        };
        form::with_status(viewer.page(head(), &body), error)
    }
}
