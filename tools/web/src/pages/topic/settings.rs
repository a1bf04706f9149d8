//! The tab with the settings of a topic, and the forms that change a setting or delete the topic.

use std::time::Duration;

use axum::response::Response;
use maud::{Html, html};
use serde::Deserialize;
use thalweg_client::DescribedTopic;
use thalweg_client::access::Operation;
use thalweg_client::admin::{ConfigSource, TopicLimits};
use thalweg_operations::sorting::sort_by_key;
use thalweg_operations::topics::{
    self, DeletionOptions, Losses, TopicChange, TopicDeletionPreview,
};
use thalweg_operations::{Warned, values};
use tokio::time::timeout;

use super::frame::{Tab, frame};
use super::validation;
use crate::error::HttpError;
use crate::extract::{Form, Path};
use crate::pages::command_line::CommandLine;
use crate::pages::form::{self, ChangeNotice, DeletionConfirmation};
use crate::pages::question;
use crate::pages::ui::{self, PageHead, Section, SettingRow, Tone, links};
use crate::pages::viewer::Viewer;
use crate::rights::AclResource;
use crate::route::Route;

/// The settings that people look for most. They follow those that the topic sets itself.
const COMMON: [&str; 4] = ["retention.ms", "retention.bytes", "cleanup.policy", topics::MINIMUM];

/// The settings that the form offers, although a topic lists them only once they are set.
const UNLISTED: [&str; 4] = [
    "deletion.protection",
    "confluent.key.schema.validation",
    "confluent.value.schema.validation",
    "schema.validation.action",
];

/// The settings are shown even if the cluster's description is slow.
const OUTLOOK_WAIT_MAX: Duration = Duration::from_secs(3);

pub(super) fn routes() -> Vec<Route> {
    vec![
        Route::post("/topics/{topic}/settings", alter),
        Route::post("/topics/{topic}/settings/command", command).changes_nothing(),
        Route::post("/topics/{topic}/delete", delete),
    ]
}

/// A new value for a setting. An empty value restores the default.
#[derive(Debug, Default, Deserialize)]
#[serde(default)]
struct Setting {
    key: String,
    value: String,
    /// The answer to the question before a change that deletes records.
    confirm: Option<String>,
}

pub(super) async fn tab(viewer: &Viewer, topic: &DescribedTopic) -> Html {
    let retention = topic.configs.iter().find(|it| it.key == "retention.ms");
    let setting = retention.map(|config| Setting {
        key: config.key.clone(),
        value: topics::readable_value(&config.key, &config.value),
        confirm: None,
    });
    body(viewer, topic, &setting.unwrap_or_default(), None).await
}

async fn command(viewer: Viewer, Path(topic): Path<String>, Form(setting): Form<Setting>) -> Html {
    form::command_fragment(&viewer, &setting.command(&topic))
}

async fn alter(
    viewer: Viewer,
    Path(name): Path<String>,
    Form(setting): Form<Setting>,
) -> Result<Response, HttpError> {
    let report = match setting.losses(&viewer, &name).await {
        Ok(losses) => {
            // Only the answer to the question carries a preview.
            let outdated = question::check(&viewer, &losses).err();
            let outdated = outdated.filter(|_| setting.confirm.is_some());
            if outdated.is_some() || (setting.confirm.is_none() && !losses.is_empty()) {
                let question = html! {
                    (form::error(outdated.as_ref())) (setting.question(&viewer, &name, &losses))
                };
                let page = frame(&viewer, &name, Tab::Settings, &question);
                return Ok(form::with_status(page, outdated.as_ref()));
            }
            setting.apply(&viewer, &name).await
        }
        Err(error) => Err(error),
    };
    let topic = viewer.client.admin().describe_topic(&name).await?;
    let body = body(&viewer, &topic, &setting, Some(&report)).await;
    Ok(form::with_status_of(frame(&viewer, &name, Tab::Settings, &body), Some(&report)))
}

async fn delete(
    viewer: Viewer,
    Path(topic): Path<String>,
    Form(confirmation): Form<DeletionConfirmation>,
) -> Result<Response, HttpError> {
    confirmation.check("topic", &topic)?;
    let admin = viewer.client.admin();
    let preview = deletion_preview(&viewer, &admin.describe_topic(&topic).await?).await;
    if let Err(outdated) = question::check(&viewer, &preview) {
        let body = html! { (form::error(Some(&outdated))) (deletion_form(&viewer, &preview)) };
        return Ok(form::with_status(
            frame(&viewer, &topic, Tab::Settings, &body),
            Some(&outdated),
        ));
    }
    let deletion = topics::delete(&admin, &topic, DeletionOptions::default()).await?;
    viewer.resample().await;
    let result = format!("The topic is deleted. {}", deletion.outlook());
    let report: ChangeNotice = Ok(Warned { result, warnings: Vec::new() });
    let body = html! {
        div.stack {
            (form::report(Some(&report)))
            div.buttons {
                a.button.primary href="/topics" { "Show the topics" }
                @if deletion.expires_at.is_some() { a.button href="/trash" { "Show the trash" } }
            }
        }
    };
    Ok(viewer.page(PageHead::new(Section::Topics, &topic).crumb("Topics", "/topics"), &body))
}

async fn body(
    viewer: &Viewer,
    topic: &DescribedTopic,
    setting: &Setting,
    report: Option<&ChangeNotice>,
) -> Html {
    let validation = validation::section(viewer, topic).await;
    let limits = match Box::pin(viewer.client.admin().topic_limits(&topic.name)).await {
        Ok(limits) => limits_section(&limits),
        Err(error) => {
            ui::notice(Tone::Bad, &html! { "The limits are not known: " (error.to_string()) })
        }
    };
    let rows = topic.configs.iter().map(|config| SettingRow {
        key: &config.key,
        value: topics::readable_value(&config.key, &config.value),
        source: topics::source_name(config.source),
        doc: &config.doc,
        is_changed: config.source == ConfigSource::Topic,
    });
    let mut rows: Vec<_> = rows.collect();
    let rank = |key| COMMON.iter().position(|it| *it == key).unwrap_or(COMMON.len());
    sort_by_key(&mut rows, |row| (!row.is_changed, rank(row.key)));
    let may = |operation| !topic.internal && viewer.may(operation, AclResource::Topic(&topic.name));
    let deletion =
        if may(Operation::Delete) { Some(deletion_section(viewer, topic).await) } else { None };
    let (common, others): (Vec<_>, Vec<_>) =
        rows.into_iter().partition(|row| row.is_changed || COMMON.contains(&row.key));
    let tables = html! {
        div #settings .stack {
            (ui::settings_table("common-settings", common.into_iter()))
            details #defaults .panel {
                summary { (values::count(others.len(), "other setting")) " with the default value" }
                (ui::settings_table("default-settings", others.into_iter()))
            }
        }
    };
    html! {
        (form::report(report))
        @if may(Operation::AlterConfigs) { (ui::section("Change a setting", &html! {}, &setting.form(viewer, topic))) }
        (ui::section("Settings", &html! {}, &tables))
        (limits)
        (validation)
        @if let Some(deletion) = &deletion {
            (ui::section("Delete the topic", &html! {}, deletion))
        }
    }
}

/// Also for users who may not see the problems of the cluster.
fn limits_section(limits: &TopicLimits) -> Html {
    let body = html! {
        div #limits .stack {
            @if let Some(stop) = &limits.stop {
                (ui::notice(Tone::Bad, &html! { "The topic takes no records: " (stop) }))
            }
            ul { @for rule in &limits.rules { li { code { (rule) } } } }
        }
    };
    html! {
        @if *limits != TopicLimits::default() { (ui::section("Limits", &html! {}, &body)) }
    }
}

/// For a protected topic, the remedy takes the place of the form.
async fn deletion_section(viewer: &Viewer, topic: &DescribedTopic) -> Html {
    if topics::has_protection(topic) {
        return html! {
            p #protection {
                "The topic is protected. To delete it, first set " code { "deletion.protection" }
                " to " code { "false" } " above."
            }
        };
    }
    deletion_form(viewer, &deletion_preview(viewer, topic).await)
}

fn deletion_form(viewer: &Viewer, preview: &TopicDeletionPreview) -> Html {
    let TopicDeletionPreview { topic, records, outlook, .. } = preview;
    let effect = html! {
        p { "This deletes the topic with " (records) ". " (outlook) }
        (question::previewed(preview))
        (CommandLine::new("topic delete", topic).markup(viewer))
    };
    let action = format!("{}/delete", links::topic(topic));
    DeletionConfirmation::form(&action, "topic", topic, &effect)
}

/// It may have no outlook if the viewer may not describe the cluster.
async fn deletion_preview(viewer: &Viewer, topic: &DescribedTopic) -> TopicDeletionPreview {
    let admin = viewer.client.admin();
    if viewer.snapshot.refusal.is_none()
        && let Ok(Some(preview)) =
            timeout(OUTLOOK_WAIT_MAX, TopicDeletionPreview::estimated(&admin, topic)).await
    {
        return preview;
    }
    TopicDeletionPreview::of(topic)
}

impl Setting {
    /// `None` stands for the default.
    fn new_value(&self) -> Result<Option<String>, HttpError> {
        let text = self.value.trim();
        (!text.is_empty()).then(|| form::setting_value(&self.key, text)).transpose()
    }

    fn change(&self) -> Result<TopicChange, HttpError> {
        let key = self.key.clone();
        Ok(match self.new_value()? {
            None => TopicChange { resets: vec![key], ..TopicChange::default() },
            Some(value) => TopicChange { configs: vec![(key, value)], ..TopicChange::default() },
        })
    }

    /// Fails if the brokers would refuse the change, so that nobody is asked about it.
    async fn losses(&self, viewer: &Viewer, topic: &str) -> Result<Losses, HttpError> {
        if let Some(typed) = &self.confirm {
            DeletionConfirmation::typed(typed).check("topic", topic)?;
        }
        let admin = viewer.client.admin();
        let trial = TopicChange { validate: true, ..self.change()? };
        topics::alter(&admin, topic, &trial).await?;
        Ok(topics::losses(&admin, &[topic.to_owned()], &trial).await?)
    }

    async fn apply(&self, viewer: &Viewer, topic: &str) -> ChangeNotice {
        let altered = topics::alter(&viewer.client.admin(), topic, &self.change()?).await?;
        Ok(form::reported(altered, |_| format!("`{}` is changed.", self.key)))
    }

    fn question(&self, viewer: &Viewer, topic: &str, losses: &Losses) -> Html {
        let href = links::topic(topic);
        let value = Some(self.value.trim()).filter(|it| !it.is_empty()).unwrap_or("its default");
        let effect = html! {
            div #losses { (ui::notice(Tone::Warn, &html! {
                p { "Nothing is changed yet. If " code { (self.key) } " is set to " b { (ui::name(value)) } ":" }
                @if losses.is_empty() {
                    p { "The topic loses no record now." }
                } @else {
                    ul { @for loss in &losses.sentences { li { (loss) } } }
                    p { "Deleted records cannot be restored." }
                }
            })) }
            (question::previewed(losses))
            input type="hidden" name="key" value=(self.key);
            input type="hidden" name="value" value=(self.value);
            (self.command(topic).markup(viewer))
        };
        html! {
            (DeletionConfirmation::form_with_button(&format!("{href}/settings"), "Change the setting", topic, &effect))
            p { a #alter-cancel href={ (href) "?tab=settings" } { "Keep the setting as it is" } }
        }
    }

    fn command<'a>(&self, topic: &'a str) -> CommandLine<'a> {
        let command = CommandLine::new("topic alter", topic);
        // The command would take a number without a unit, which the form refuses.
        match self.new_value().unwrap_or_else(|_| Some("VALUE".to_owned())) {
            None => command.option("--reset", &self.key),
            Some(value) => command.option("--config", &format!("{}={value}", self.key)),
        }
    }

    fn form(&self, viewer: &Viewer, topic: &DescribedTopic) -> Html {
        let action = format!("{}/settings", links::topic(&topic.name));
        let is_unset = |key: &&str| topic.configs.iter().all(|config| config.key != *key);
        let unset: Vec<&str> = UNLISTED.into_iter().filter(is_unset).collect();
        html! {
            form #alter-form .form method="post" action=(action) data-command={ (action) "/command" } {
                div.fields {
                    label.field {
                        span { "Setting" }
                        select #alter-key name="key" {
                            @for it in &topic.configs {
                                option selected[it.key == self.key] data-value=(topics::readable_value(&it.key, &it.value)) { (it.key) }
                            }
                            @for key in unset {
                                option selected[key == self.key] data-value="" { (key) }
                            }
                        }
                    }
                    label.field {
                        span { "Value" }
                        input #alter-value .mono name="value" value=(self.value) placeholder="the default";
                        small { "With its unit: 7d, 12h, 10GiB, unlimited" }
                    }
                }
                div.buttons { button #alter-submit { "Change the setting" } }
                (self.command(&topic.name).markup(viewer))
            }
        }
    }
}
