//! The page `/topics/T/publish`: publishes one record, and leads to its page.

use axum::http::StatusCode;
use axum::response::{IntoResponse, Redirect, Response};
use maud::{Html, html};
use serde::Deserialize;
use thalweg_client::access::Operation;
use thalweg_client::{Delivered, Isolation};
use thalweg_operations::publish::{
    Draft, EncoderCache, LineFormat, PlainParts, Publisher, SchemaExample, missed_key,
    missing_schema,
};
use thalweg_operations::read::{self, Encoding, RecordAddress};
use thalweg_operations::schemas::subjects_of_topic;

use super::copy;
use super::draft::DraftFields;
use crate::caller::Caller;
use crate::error::HttpError;
use crate::extract::{Form, Path, Query};
use crate::pages::ui::{self, Icon, PageHead, Section, Tone, links};
use crate::pages::viewer::Viewer;
use crate::pages::{form, trash};
use crate::rights::AclResource;
use crate::route::Route;

/// The names of the refusals that the user can override.
const NEEDS_SCHEMA: &str = "needs_schema";
const MAY_MISS_KEY: &str = "may_miss_key";
const UNSURE_ENCODING: &str = "unsure_encoding";

pub(super) fn routes() -> Vec<Route> {
    vec![
        Route::get("/topics/{topic}/publish", edit),
        Route::post("/topics/{topic}/publish", publish),
        Route::post("/topics/{topic}/publish/command", command).changes_nothing(),
    ]
}

#[derive(Debug, Default, Deserialize)]
#[serde(default)]
struct Parameters {
    /// The record to start from, as `PARTITION/OFFSET`.
    copy: String,
}

/// The subjects of the topic, and examples of those that the form names.
struct SchemaOffers {
    subjects: Vec<String>,
    key_example: Option<SchemaExample>,
    value_example: Option<SchemaExample>,
}

impl SchemaOffers {
    /// A subject that cannot be used has no example. Publishing says why.
    async fn find(caller: &Caller, subjects: Vec<String>, fields: &DraftFields) -> Self {
        let options = fields.schemas().unwrap_or_default();
        let encoders = caller.cached::<EncoderCache>().get(caller.client(), &options).await;
        let encoders = encoders.unwrap_or_default();
        let on_one_line = |example: SchemaExample| SchemaExample {
            json: example.json.lines().map(str::trim).collect(),
            ..example
        };
        let key_example = encoders.key_example().map(on_one_line);
        Self { subjects, key_example, value_example: encoders.value_example() }
    }
}

async fn edit(
    viewer: Viewer,
    caller: Caller,
    Path(topic): Path<String>,
    Query(query): Query<Parameters>,
) -> Result<Response, HttpError> {
    if let Err(error) = viewer.client.admin().describe_topic_metadata(&topic).await {
        return trash::or_deleted(&viewer, &topic, Err(error.into())).await;
    }
    if viewer.is_refresh {
        return Ok(viewer.page(head(&topic), &html! {}));
    }
    let subjects = subjects_of_topic(&viewer.registry(), &topic).await;
    let Some(RecordAddress { partition, offset }) =
        form::optional("copy", &query.copy, str::parse)?
    else {
        let fields = DraftFields::with_subjects(&subjects);
        let offers = SchemaOffers::find(&caller, subjects, &fields).await;
        return Ok(page(&viewer, &topic, &fields, &offers, &html! {}, None));
    };
    let isolation = Isolation::ReadUncommitted;
    let record = read::record(&viewer.client, &topic, partition, offset, isolation).await?;
    let (fields, warnings) = copy::fields_of(&viewer, &caller, &record).await;
    let offers = SchemaOffers::find(&caller, subjects, &fields).await;
    Ok(page(&viewer, &topic, &fields, &offers, &form::warnings(&warnings), None))
}

async fn command(
    viewer: Viewer,
    Path(topic): Path<String>,
    Form(fields): Form<DraftFields>,
) -> Html {
    form::command_fragment(&viewer, &fields.command(&topic))
}

async fn publish(
    viewer: Viewer,
    caller: Caller,
    Path(topic): Path<String>,
    Form(fields): Form<DraftFields>,
) -> Response {
    match send(&viewer, &caller, &topic, &fields).await {
        Ok(delivered) => published(&viewer, &topic, &delivered).await,
        Err(error) => {
            let notice = html! {
                (form::error(Some(&error)))
                @if error.error == NEEDS_SCHEMA || fields.without_schema {
                    label.check {
                        input #publish-without-schema type="checkbox" name="without_schema" checked[fields.without_schema];
                        "Publish it without a schema"
                    }
                }
                @if error.error == MAY_MISS_KEY || fields.key_confirmed {
                    label.check {
                        input #publish-key-confirmed type="checkbox" name="key_confirmed" checked[fields.key_confirmed];
                        "Publish it with this key"
                    }
                }
                @if error.error == UNSURE_ENCODING || fields.types_confirmed.is_some() {
                    label.check {
                        input #publish-types-confirmed type="checkbox" name="types_confirmed" checked[fields.types_confirmed.is_some()];
                        "Publish it with this encoding"
                    }
                }
            };
            let subjects = subjects_of_topic(&viewer.registry(), &topic).await;
            let offers = SchemaOffers::find(&caller, subjects, &fields).await;
            page(&viewer, &topic, &fields, &offers, &notice, Some(&error))
        }
    }
}

/// Leads to the record, unless its page would be an error, as for a user who may only write.
async fn published(viewer: &Viewer, topic: &str, delivered: &Delivered) -> Response {
    let partition = delivered.partition.get();
    let offset = delivered.offset.get();
    let isolation = Isolation::ReadUncommitted;
    let Err(failure) = read::record(&viewer.client, topic, partition, offset, isolation).await
    else {
        return Redirect::to(&links::record(topic, partition, offset)).into_response();
    };
    let reason = HttpError::from(failure).message;
    let done =
        html! { "The record is stored in partition " (partition) ", at offset " (offset) "." };
    let body = html! {
        div.stack {
            div #done role="status" { (ui::notice(Tone::Good, &done)) }
            p.dim { "It cannot be shown here: " (ui::prose(&reason)) }
            p { a #publish-again href={ (links::topic(topic)) "/publish" } { "Publish another record" } }
        }
    };
    viewer.page(head(topic), &body)
}

async fn send(
    viewer: &Viewer,
    caller: &Caller,
    topic: &str,
    fields: &DraftFields,
) -> Result<Delivered, HttpError> {
    let partition = form::partition(&fields.partition)?;
    let encoders = caller.cached::<EncoderCache>().get(caller.client(), &fields.schemas()?).await?;
    // The page of the record has no place for a warning.
    if let Some(warning) = encoders.context_warnings(caller.client(), topic).await.first() {
        return Err(HttpError::invalid(format!("nothing was published: {warning}")));
    }
    let draft = fields.encoded(&encoders)?;
    if fields.types_confirmed.is_none() && !draft.possible_changes.is_empty() {
        let message = format!("nothing was published: {}", draft.possible_changes.join("; "));
        return Err(HttpError::new(StatusCode::CONFLICT, UNSURE_ENCODING, message));
    }
    let shape = LineFormat { partition, encoders, ..LineFormat::new(topic) };
    if !fields.without_schema
        && let Some(warning) = schema_warning(viewer, caller, &shape, &draft).await
    {
        let message = format!("nothing was published: {warning}");
        return Err(HttpError::new(StatusCode::CONFLICT, NEEDS_SCHEMA, message));
    }
    if !fields.key_confirmed
        && let Some(warning) = missed_key(caller.client(), &shape, &draft).await?
    {
        let message = format!("nothing was published: {warning}");
        return Err(HttpError::new(StatusCode::CONFLICT, MAY_MISS_KEY, message));
    }
    let publisher = caller.cached::<Publisher>();
    Ok(publisher.publish_one(caller.client(), topic, partition, &draft).await?)
}

/// The warning if the record lacks a schema that the topic's subjects or newest records have.
async fn schema_warning(
    viewer: &Viewer,
    caller: &Caller,
    shape: &LineFormat,
    draft: &Draft<'_>,
) -> Option<String> {
    if let Some(plain) = PlainParts::of(shape, draft) {
        let subjects = subjects_of_topic(&viewer.registry(), &shape.topic).await;
        if let Some(unused) = plain.unused_subject(&subjects) {
            let advice = format!("to encode JSON, enter it as the {}'s subject", unused.part);
            return Some(format!("{}; {advice}", unused.warning()));
        }
    }
    let request = viewer.web.read_request(&shape.topic);
    missing_schema(caller.client(), &viewer.decoder, &request, draft).await
}

fn encoding_field(label: &str, name: &str, encoding: Encoding) -> Html {
    html! {
        label.field {
            span { (label) }
            select name=(name) {
                option value="text" { "Text" }
                option value="base64" selected[encoding == Encoding::Base64] { "Base64" }
            }
        }
    }
}

/// Any subject may be typed; those of the topic are offered.
fn schema_fields(fields: &DraftFields, subjects: &[String]) -> Html {
    let is_used =
        !(subjects.is_empty() && fields.key_schema.is_empty() && fields.value_schema.is_empty());
    let default_type = if fields.origins.is_empty() { "the first" } else { "as copied" };
    html! {
        details #publish-schemas .panel open[is_used] {
            summary { "Encode JSON with a schema" }
            div.fields {
                label.field {
                    span { "The key's subject" }
                    input #publish-key-schema name="key_schema" value=(fields.key_schema) list="subjects" placeholder="none";
                }
                label.field {
                    span { "The value's subject" }
                    input #publish-value-schema name="value_schema" value=(fields.value_schema) list="subjects" placeholder="none";
                }
                label.field {
                    span { "Message type" }
                    input name="message" value=(fields.message) placeholder=(default_type) autocomplete="off";
                }
            }
            @if !fields.origins.is_empty() {
                label.check {
                    input #publish-origins type="checkbox" name="origins" value=(fields.origins) checked;
                    "Keep the types and units of the copied record"
                }
            }
            datalist #subjects { @for subject in subjects { option value=(subject) {} } }
        }
    }
}

/// The style sheet shows the button only while the field above it is empty.
fn example_button(field: &str, subject: &str, example: &SchemaExample) -> Html {
    html! {
        div.example {
            button id={ (field) "-example" } type="button" data-example-for=(field) { "Use this example" }
            small.dim id={ (field) "-example-note" } {
                @match &example.refusal {
                    None => { "It follows the schema of " (ui::name(subject.trim())) "." }
                    Some(refusal) => { "Edit it to fit the schema of " (ui::name(subject.trim())) ": " (ui::name(refusal)) }
                }
            }
        }
    }
}

fn page(
    viewer: &Viewer,
    topic: &str,
    fields: &DraftFields,
    offers: &SchemaOffers,
    notice: &Html,
    refusal: Option<&HttpError>,
) -> Response {
    let href = links::topic(topic);
    let lacks_partition = refusal.is_some_and(|it| it.error == "unknown_partition");
    let may_publish = viewer.may(Operation::Write, AclResource::Topic(topic));
    let body = html! {
        @if !may_publish { (form::not_offered(viewer)) }
        form #publish-form .form method="post" action={ (href) "/publish" } data-command={ (href) "/publish/command" } {
            (notice)
            input #publish-original-key type="hidden" name="original_key" value=(fields.original_key);
            input #publish-original-partition type="hidden" name="original_partition" value=(fields.original_partition);
            label.field {
                span { "Key" }
                input #publish-key .mono name="key" value=(fields.key) autocomplete="off"
                    placeholder=(offers.key_example.as_ref().map_or("none", |example| example.json.as_str()));
            }
            @if let Some(example) = &offers.key_example { (example_button("publish-key", &fields.key_schema, example)) }
            label.field {
                span { "Value" }
                textarea #publish-value .mono name="value" rows="10" spellcheck="false" autofocus[!lacks_partition]
                    placeholder=[offers.value_example.as_ref().map(|example| &example.json)] {
                    (form::area_text(&fields.value))
                }
            }
            @if let Some(example) = &offers.value_example { (example_button("publish-value", &fields.value_schema, example)) }
            label.check {
                input type="checkbox" name="tombstone" checked[fields.tombstone];
                "No value: a tombstone, which deletes the key from a compacted topic"
            }
            (schema_fields(fields, &offers.subjects))
            label.field {
                span { "Headers" }
                textarea.mono name="headers" rows="2" spellcheck="false" placeholder="NAME=VALUE or NAME: VALUE on each line" {
                    (form::area_text(&fields.headers))
                }
            }
            div.fields {
                (encoding_field("The key is", "key_encoding", fields.key_encoding()))
                (encoding_field("The value is", "encoding", fields.encoding))
                (encoding_field("Values of headers are", "headers_encoding", fields.headers_encoding()))
            }
            label.field {
                span { "Partition" }
                input #publish-partition name="partition" type="number" min="0" value=(fields.partition) placeholder="chosen by key"
                    autofocus[lacks_partition];
                small { "A record replaces or deletes a key only in the same partition. A copy keeps its partition until you change its key." }
            }
            div.buttons {
                button #publish-submit .primary disabled[!may_publish] { (ui::icon(Icon::Send)) "Publish" }
                a.button.quiet href=(href) { "Cancel" }
                span.dim.wide { kbd { "Ctrl" } " " kbd { "Enter" } " publishes" }
            }
            (fields.command(topic).markup(viewer))
        }
    };
    form::with_status(viewer.page(head(topic), &body), refusal)
}

fn head(topic: &str) -> PageHead {
    let page = PageHead::new(Section::Topics, "Publish a record").crumb("Topics", "/topics");
    page.crumb(topic, &links::topic(topic))
}
