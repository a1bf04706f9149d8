//! Describes one broker: its state, its disks and its settings.

use futures_util::future::BoxFuture;
use schemars::JsonSchema;
use serde::Serialize;
use thalweg_client::Admin;
use thalweg_client::admin::BrokerSetting;

use super::inspection::inspect;
use super::single_broker::find_broker;
use super::status::BrokerStatus;
use crate::Failure;
use crate::health::ShownProblem;
use crate::topics::readable_value;

/// A broker with its settings.
#[derive(Clone, Debug, Serialize, JsonSchema)]
pub struct BrokerDescription {
    #[serde(flatten)]
    pub status: BrokerStatus,
    /// The broker's problem with its remedy, if there is a problem.
    pub problem: Option<String>,
    /// All its settings. Passwords are hidden.
    pub settings: Vec<ShownSetting>,
    /// The reason why the settings are missing.
    pub settings_error: Option<String>,
}

#[derive(Clone, Debug, Serialize, JsonSchema)]
pub struct ShownSetting {
    pub key: String,
    /// Empty if the setting is not set.
    pub value: String,
    /// `default`, `broker` or `cluster`.
    pub source: String,
    pub doc: String,
}

impl ShownSetting {
    pub fn is_default(&self) -> bool {
        self.source == "default"
    }

    /// The value with its unit.
    pub fn readable_value(&self) -> String {
        readable_value(&self.key, &self.value)
    }
}

/// A broker that does not answer, or refuses its settings, is described without them.
pub fn describe_broker(
    admin: &Admin,
    id: i32,
) -> BoxFuture<'_, Result<BrokerDescription, Failure>> {
    Box::pin(async move {
        let inspection = inspect(admin).await?;
        let broker = find_broker(&inspection.overview, id)?;
        let status = BrokerStatus::of(broker, &inspection);
        let settings = if status.answers {
            admin.broker_settings(broker).await.map_err(|error| Failure::from(error).into_text())
        } else {
            Err(format!("only broker {id} knows its settings, and it does not answer"))
        };
        let shown = |BrokerSetting { key, value, source, doc, .. }| ShownSetting {
            key,
            value,
            source,
            doc,
        };
        Ok(BrokerDescription {
            problem: inspection
                .state(broker)
                .problem(broker)
                .map(|problem| ShownProblem::from(problem).to_string()),
            status,
            settings_error: settings.as_ref().err().cloned(),
            settings: settings.into_iter().flatten().map(shown).collect(),
        })
    })
}
