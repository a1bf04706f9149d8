//! The schemas that a topic demands, and the clients whose records have lacked them.

use std::time::Duration;

use schemars::JsonSchema;
use serde::Serialize;
use thalweg_client::admin::{ConfigSource, InvalidRecords};
use thalweg_client::{Admin, DescribedTopic};
use thalweg_config::{SchemaValidation, SubjectStrategy, ValidationAction};

use crate::clock::wall_clock;
use crate::wording::Wording;
use crate::{Failure, values};

/// The demands of a topic.
#[derive(Clone, Debug, Serialize, JsonSchema)]
pub struct Demands {
    /// The subjects whose schemas a key may name, where `*` stands for any text; null if keys are
    /// not checked.
    pub key_subjects: Option<String>,
    /// The same for values.
    pub value_subjects: Option<String>,
    /// False if invalid records are stored, and only counted.
    pub rejects: bool,
}

impl Demands {
    /// `None` if the topic checks nothing, or the user may not read its settings.
    pub fn of(topic: &DescribedTopic) -> Option<Self> {
        let own = topic.configs.iter().filter(|setting| setting.source == ConfigSource::Topic);
        let own = own.map(|setting| (setting.key.clone(), setting.value.clone()));
        let validation = SchemaValidation::of(&own.collect())?;
        let subjects = |strategy, part| match strategy {
            SubjectStrategy::TopicName => format!("{}-{part}", topic.name),
            SubjectStrategy::TopicRecordName => format!("{}-*", topic.name),
            SubjectStrategy::RecordName => "*".to_owned(),
        };
        Some(Self {
            key_subjects: validation.key.map(|strategy| subjects(strategy, "key")),
            value_subjects: validation.value.map(|strategy| subjects(strategy, "value")),
            rejects: validation.action == ValidationAction::Reject,
        })
    }

    /// Such as `values need a schema of subject orders-value; other records are refused`.
    pub fn sentence(&self) -> String {
        let parts = [("keys", &self.key_subjects), ("values", &self.value_subjects)];
        let demands = parts.into_iter().filter_map(|(part, subjects)| {
            Some(match subjects.as_deref()? {
                "*" => format!("{part} need a registered schema"),
                subjects => format!("{part} need a schema of subject {subjects}"),
            })
        });
        let fate = if self.rejects { "refused" } else { "stored and counted" };
        format!("{}; other records are {fate}", demands.collect::<Vec<_>>().join(", and "))
    }
}

/// The validation of a topic's records.
#[derive(Clone, Debug, Serialize, JsonSchema)]
pub struct Validation {
    #[serde(flatten)]
    pub demands: Demands,
    /// The clients that have sent invalid records, the latest first. A broker forgets a client
    /// after a day without such records, and when it restarts. Brokers that do not respond are
    /// left out.
    pub clients: Vec<InvalidClient>,
    /// The reason why the clients are not known.
    #[schemars(with = "Option<String>")]
    pub error: Option<Wording>,
}

impl Validation {
    /// `None` as for [`Demands::of`].
    pub async fn find(admin: &Admin, topic: &DescribedTopic) -> Option<Self> {
        let demands = Demands::of(topic)?;
        let found = Box::pin(admin.invalid_records(Some(&topic.name))).await;
        let found = found.map_err(|error| Failure::from(error).into_wording());
        let error =
            found.as_ref().err().map(|cause| cause.clone().after("cannot list invalid records: "));
        let clients = found.unwrap_or_default().into_iter().map(InvalidClient::of).collect();
        Some(Self { demands, clients, error })
    }
}

/// The records of one client that were invalid for the same reason.
#[derive(Clone, Debug, Serialize, JsonSchema)]
pub struct InvalidClient {
    pub user: String,
    pub client_id: String,
    pub host: String,
    /// `key` or `value`.
    pub part: &'static str,
    /// `no_schema_id`, `unknown_schema`, `too_many_schemas` or `unchecked`.
    pub reason: String,
    /// False if the records were stored, and only counted.
    pub refused: bool,
    pub records: u64,
    /// The number of all records in their batches, which a refusal fails as a whole.
    pub batch_records: u64,
    /// The time of the latest record, in milliseconds since 1970.
    pub last_seen: i64,
    /// The error for the latest record, with its remedy.
    pub message: String,
}

impl InvalidClient {
    fn of(found: InvalidRecords) -> Self {
        Self {
            user: found.user,
            client_id: found.client_id,
            host: found.host,
            part: if found.is_key { "key" } else { "value" },
            reason: found.reason,
            refused: found.is_refused,
            records: found.records,
            batch_records: found.batch_records,
            last_seen: found.last_seen.get(),
            message: found.message,
        }
    }

    pub const fn outcome(&self) -> &'static str {
        if self.refused { "refused" } else { "stored" }
    }

    /// The time since the latest record, such as `5 s ago`.
    pub fn last(&self) -> String {
        let age_ms = u64::try_from(wall_clock().get().saturating_sub(self.last_seen));
        format!("{} ago", values::age(Duration::from_millis(age_ms.unwrap_or(0))))
    }

    /// The reason in a few words.
    pub fn problem(&self) -> String {
        let part = self.part;
        match self.reason.as_str() {
            "no_schema_id" => format!("the {part} has no schema id"),
            "unknown_schema" => format!("the {part}'s schema is not registered for the topic"),
            "too_many_schemas" => "the batch names too many schemas".to_owned(),
            "unchecked" => format!("the registry could not be asked about the {part}'s schema"),
            other => other.to_owned(),
        }
    }
}
