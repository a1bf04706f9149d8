//! The page `/new-queue`.

use axum::response::{IntoResponse, Redirect, Response};
use maud::{Html, html};
use serde::Deserialize;
use thalweg_client::access::Operation;
use thalweg_operations::queues::{self, GroupConversion, QueueOptions, QueueRequest};
use thalweg_operations::read::StartFrom;
use thalweg_operations::values;

use crate::error::HttpError;
use crate::extract::Form;
use crate::pages::command_line::CommandLine;
use crate::pages::form;
use crate::pages::question::Question;
use crate::pages::ui::{self, Icon, PageHead, Section, Tone, links};
use crate::pages::viewer::Viewer;
use crate::rights::AclResource;
use crate::route::Route;

/// The most topics that the form suggests.
const SUGGESTED_TOPICS_MAX: usize = 500;

pub(super) fn routes() -> Vec<Route> {
    vec![
        Route::get("/new-queue", blank),
        Route::post("/new-queue", create),
        Route::post("/new-queue/command", command).changes_nothing(),
    ]
}

#[derive(Debug, Default, Deserialize)]
#[serde(default)]
struct QueueFields {
    name: String,
    /// Separated by commas or spaces.
    topics: String,
    create_topics: bool,
    from: String,
    ordered: bool,
    attempts: String,
    lock: String,
    backoff: String,
    dead_letter_topic: String,
}

/// Whether the viewer may create a queue with some name.
pub(in crate::pages) fn may_create(viewer: &Viewer) -> bool {
    [Operation::Read, Operation::AlterConfigs]
        .into_iter()
        .all(|operation| viewer.may(operation, AclResource::AnyGroup))
}

async fn blank(viewer: Viewer) -> Response {
    QueueFields::default().page(&viewer, None)
}

async fn command(viewer: Viewer, Form(fields): Form<QueueFields>) -> Html {
    form::command_fragment(&viewer, &fields.command())
}

async fn create(viewer: Viewer, Form(fields): Form<QueueFields>) -> Response {
    fields.create(&viewer).await.unwrap_or_else(|error| fields.page(&viewer, Some(&error)))
}

/// The question, if a consumer group has the name and the user has not agreed to its conversion.
fn question(viewer: &Viewer, conversion: &GroupConversion) -> Option<Response> {
    if conversion.losses.is_empty() {
        return None;
    }
    let effect = html! {
        p { "A consumer group has this name. Choose another name, unless that group is to become the queue." }
        div #conversion { (ui::notice(Tone::Warn, &ui::prose(&conversion.losses.join("\n")))) }
    };
    Question { head: head(), effect, button: "Turn the group into a queue", back: "/new-queue" }
        .unless_confirmed(viewer, conversion)
}

fn head() -> PageHead {
    PageHead::new(Section::Queues, "New queue").crumb("Queues", "/queues")
}

/// `None` for a field that is left empty.
fn filled(text: &str) -> Option<String> {
    Some(text.trim().to_owned()).filter(|text| !text.is_empty())
}

fn optional_field(label: &str, name: &str, value: &str, default: &str, help: &str) -> Html {
    html! {
        label.field {
            span { (label) }
            input name=(name) value=(value) placeholder=(default) autocomplete="off";
            small { (help) }
        }
    }
}

impl QueueFields {
    fn topics(&self) -> impl Iterator<Item = &str> {
        self.topics.split([',', ' ']).filter(|topic| !topic.is_empty())
    }

    fn request(&self) -> Result<QueueRequest, HttpError> {
        // Checked here, so that a refusal has the label of its field.
        form::optional("Start", &self.from, StartFrom::parse_without_last)?;
        form::optional("Lock", &self.lock, values::duration_with_unit)?;
        form::optional("Back-off", &self.backoff, values::duration_with_unit)?;
        let options = QueueOptions {
            topics: self.topics().map(str::to_owned).collect(),
            create_topics: self.create_topics,
            from: filled(&self.from),
            ordered: self.ordered.then_some(true),
            attempts: form::optional("Attempts", &self.attempts, values::whole)?,
            lock: filled(&self.lock),
            backoff: filled(&self.backoff),
            dead_letter_topic: filled(&self.dead_letter_topic),
            configs: Vec::new(),
        };
        let group = self.name.trim().to_owned();
        let request = QueueRequest { group, if_not_exists: false, options };
        request.check()?;
        Ok(request)
    }

    async fn create(&self, viewer: &Viewer) -> Result<Response, HttpError> {
        let request = self.request()?;
        let admin = viewer.client.admin();
        let conversion = GroupConversion::find(&admin, &request.group).await?;
        if let Some(page) = question(viewer, &conversion) {
            return Ok(page);
        }
        let warnings = queues::create(&admin, &request).await?.warnings;
        viewer.resample().await;
        let href = links::group(&request.group);
        if warnings.is_empty() {
            return Ok(Redirect::to(&href).into_response());
        }
        let done = html! { "Queue " a href=(href) { (ui::name(&request.group)) } " is created." };
        let body =
            html! { div.stack { (ui::notice(Tone::Good, &done)) (form::warnings(&warnings)) } };
        Ok(viewer.page(head(), &body))
    }

    fn command(&self) -> CommandLine<'_> {
        let name = Some(self.name.trim()).filter(|name| !name.is_empty()).unwrap_or("NAME");
        let placeholder = self.topics().next().is_none().then_some("TOPIC");
        let command = CommandLine::new("queue create", name)
            .options("--topic", self.topics().chain(placeholder))
            .option("--from", self.from.trim())
            .option("--attempts", self.attempts.trim())
            .option("--lock", self.lock.trim())
            .option("--backoff", self.backoff.trim())
            .option("--dead-letter-topic", self.dead_letter_topic.trim());
        let flags = [(self.create_topics, "--create-topics"), (self.ordered, "--ordered")];
        flags.into_iter().filter(|(is_set, _)| *is_set).fold(command, |it, (_, flag)| it.flag(flag))
    }

    fn page(&self, viewer: &Viewer, error: Option<&HttpError>) -> Response {
        let known = viewer.snapshot.figures.topics.iter().filter(|topic| !topic.internal);
        let body = html! {
            form #queue-form .form method="post" action="/new-queue" data-command="/new-queue/command" {
                (form::error(error))
                label.field {
                    span { "Name" }
                    input #queue-name .mono name="name" value=(self.name) required autofocus autocomplete="off";
                    small { "Workers name it as their group" }
                }
                label.field {
                    span { "Topics" }
                    input #queue-topics .mono name="topics" value=(self.topics) list="topic-names" required autocomplete="off";
                    small { "Their records become jobs. Separate several topics with commas." }
                }
                datalist #topic-names { @for it in known.take(SUGGESTED_TOPICS_MAX) { option value=(it.topic) {} } }
                label.check {
                    input type="checkbox" name="create_topics" checked[self.create_topics];
                    "Create topics that do not exist"
                }
                label.check {
                    input #queue-ordered type="checkbox" name="ordered" checked[self.ordered];
                    "Keep the jobs of each key in order"
                }
                div.fields {
                    (optional_field("Attempts", "attempts", &self.attempts, "5", "0 is unlimited"))
                    (optional_field("Lock", "lock", &self.lock, "30s", "The time to finish a job, or to renew its lock"))
                    (optional_field("Back-off", "backoff", &self.backoff, "1s", "The first delay. It doubles with each attempt, up to 15min. A delay above 15min does not grow."))
                }
                div.fields {
                    (optional_field("Start", "from", &self.from, "beginning", "beginning, end, a time (UTC without a zone), or how long ago (1h)"))
                    (optional_field("Dead-letter topic", "dead_letter_topic", &self.dead_letter_topic, "dlq.NAME",
                        "For jobs that are rejected or out of attempts"))
                }
                @if may_create(viewer) {
                    div.buttons {
                        button #queue-submit .primary { (ui::icon(Icon::Plus)) "Create the queue" }
                        a.button.quiet href="/queues" { "Cancel" }
                    }
                } @else {
                    (form::not_offered(viewer))
                }
                (self.command().markup(viewer))
            }
        };
        form::with_status(viewer.page(head(), &body), error)
    }
}
