//! Refuses a record that the readers of its topic would misread, or could not decode.
//!
//! | the record | result |
//! |---|---|
//! | is a copy whose schema id names another schema in its new topic | refused |
//! | is a copy whose schema id is unknown there; the readers may use another registry | a warning |
//! | is new, and has no schema although its topic has a subject | refused |
//! | is a copy or a tombstone without that schema, or the topic counts such records | a warning |
//!
//! [`LineFormat::is_confirmed`] is the user's consent to all of these.

use std::collections::HashMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use futures_util::future::BoxFuture;
use thalweg_client::Client;
use thalweg_registry_client::{
    DecodeError, Decoded, Decoder, KEY_SCHEMA_HEADER, Registry, VALUE_SCHEMA_HEADER,
};

use super::check::TopicRules;
use super::draft::{Draft, Meaning};
use super::plain::{PlainParts, UnusedSubject};
use super::shape::LineFormat;
use crate::clock::Started;
use crate::remedy::{PUBLISH_ANYWAY, PUBLISH_PLAIN};
use crate::schemas::subjects_of_topic;
use crate::values::{printable, shell_word};
use crate::{Failure, FailureKind};

/// The time for which further requests use an answer that one request has looked up.
const ANSWER_AGE_MAX: Duration = Duration::from_secs(5);

/// At this number of answers, a [`RegistryCache`] forgets all of them.
const ANSWERS_MAX: usize = 1_000;

const COPY_ADVICE: &str =
    "unless its readers use another registry, import the schemas first, or encode the records anew";

#[derive(Debug, PartialEq, Eq, Hash)]
enum RegistryQuestion {
    Subjects { topic: String },
    ContextWarnings { topic: String, schemas: String },
}

/// The answer to each question, and the time of its lookup.
type RegistryAnswers = HashMap<RegistryQuestion, (Started, Vec<String>)>;

/// Spares the requests of one user a call of the registry each. Clones share their entries.
#[derive(Clone, Debug, Default)]
pub(super) struct RegistryCache(Arc<Mutex<RegistryAnswers>>);

impl RegistryCache {
    fn subjects<'a>(&'a self, client: &'a Client, topic: &'a str) -> BoxFuture<'a, Vec<String>> {
        let question = RegistryQuestion::Subjects { topic: topic.to_owned() };
        Box::pin(self.answer(question, async move {
            subjects_of_topic(&Registry::of_cluster(client.admin()), topic).await
        }))
    }

    /// See [`Encoders::context_warnings`](super::encoding::Encoders::context_warnings).
    pub(super) async fn context_warnings(
        &self,
        client: &Client,
        shape: &LineFormat,
    ) -> Vec<String> {
        let Some(schemas) = shape.encoders.names() else { return Vec::new() };
        let question = RegistryQuestion::ContextWarnings { topic: shape.topic.clone(), schemas };
        self.answer(question, shape.encoders.context_warnings(client, &shape.topic)).await
    }

    async fn answer(
        &self,
        question: RegistryQuestion,
        lookup: impl Future<Output = Vec<String>>,
    ) -> Vec<String> {
        let cached = self.entries().get(&question).cloned();
        if let Some((_, answer)) = cached.filter(|(at, _)| at.elapsed() < ANSWER_AGE_MAX) {
            return answer;
        }
        let answer = lookup.await;
        let mut entries = self.entries();
        if entries.len() >= ANSWERS_MAX {
            entries.clear();
        }
        entries.insert(question, (Started::now(), answer.clone()));
        answer
    }

    fn entries(&self) -> MutexGuard<'_, RegistryAnswers> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Checks the records of one command or request.
#[derive(Debug)]
pub struct SchemaCheck {
    client: Client,
    rules: TopicRules,
    /// `None` once the registry has failed, which would delay each further record.
    decoder: Option<Decoder>,
    cache: RegistryCache,
    /// Looked up at the first record without a schema.
    subjects: Option<Vec<String>>,
    has_named_copy: bool,
    has_named_subject: bool,
}

/// A difference between the meanings of a copy at its source and in its new topic.
enum MeaningChange {
    Proven(String),
    Possible(String),
}

impl SchemaCheck {
    pub fn new(client: &Client, shape: &LineFormat, rules: TopicRules) -> Self {
        Self {
            client: client.clone(),
            rules,
            decoder: Some(Decoder::of_cluster(client.admin()).for_topic(&shape.topic)),
            cache: RegistryCache::default(),
            subjects: None,
            has_named_copy: false,
            has_named_subject: false,
        }
    }

    pub(super) fn sharing(self, cache: &RegistryCache) -> Self {
        Self { cache: cache.clone(), ..self }
    }

    /// Returns the warnings, each kind only once.
    pub async fn check(
        &mut self,
        shape: &LineFormat,
        draft: &Draft<'_>,
    ) -> Result<Vec<String>, Failure> {
        let mut warnings = Vec::new();
        if shape.is_confirmed {
            return Ok(warnings);
        }
        if draft.meanings.key.is_some() || draft.meanings.value.is_some() {
            warnings.extend(self.check_meanings(draft).await?);
        }
        if self.subjects.as_ref().is_none_or(|subjects| !subjects.is_empty())
            && let Some(plain) = PlainParts::of(shape, draft)
            // The broker's refusal has a hint of its own.
            && !self.rules.refuses(plain)
        {
            if self.subjects.is_none() {
                self.subjects = Some(self.cache.subjects(&self.client, &shape.topic).await);
            }
            warnings.extend(self.check_subjects(plain, draft)?);
        }
        Ok(warnings)
    }

    fn check_subjects(
        &mut self,
        plain: PlainParts,
        draft: &Draft<'_>,
    ) -> Result<Option<String>, Failure> {
        let subjects = self.subjects.as_deref().unwrap_or_default();
        let Some(unused) = plain.unused_subject(subjects) else { return Ok(None) };
        let may_be_meant = draft.is_copy || draft.value.is_none() || self.rules.counts_invalid;
        if may_be_meant && self.has_named_subject {
            return Ok(None);
        }
        let UnusedSubject { part, subject } = unused;
        let subject = shell_word(subject);
        let advice = format!("`--{part}-schema {subject}` encodes JSON with that schema");
        if !may_be_meant {
            let failure = Failure::new(FailureKind::Conflict, unused.warning());
            return Err(failure.with_hint(advice).with_hint(PUBLISH_PLAIN));
        }
        self.has_named_subject = true;
        Ok(Some(format!("{}; {advice}", unused.warning())))
    }

    /// Decodes copied bytes as the readers of their new topic will. Another cluster or context may
    /// have another schema under the same id.
    fn check_meanings<'a>(
        &'a mut self,
        draft: &'a Draft<'a>,
    ) -> BoxFuture<'a, Result<Option<String>, Failure>> {
        Box::pin(async move {
            let before = &draft.meanings;
            let Some(decoder) = self.decoder.clone() else { return Ok(None) };
            let decoder = decoder.in_form(before.form());
            let headers = [KEY_SCHEMA_HEADER, VALUE_SCHEMA_HEADER].map(|name| draft.header(name));
            let after =
                decoder.key_and_value(draft.key.as_deref(), draft.value.as_deref(), headers).await;
            if matches!(after.error(), Some(DecodeError::Unavailable { .. })) {
                self.decoder = None;
            }
            let of_value = change_of_part("value", before.value.as_ref(), after.value.as_ref());
            let of_key = change_of_part("key", before.key.as_ref(), after.key.as_ref());
            let mut warning = None;
            for change in of_value.into_iter().chain(of_key) {
                match change {
                    MeaningChange::Proven(text) => {
                        let failure = Failure::new(FailureKind::Conflict, printable(&text));
                        return Err(failure.with_hint(COPY_ADVICE).with_hint(PUBLISH_ANYWAY));
                    }
                    MeaningChange::Possible(_) if self.has_named_copy => {}
                    MeaningChange::Possible(text) => {
                        self.has_named_copy = true;
                        warning = Some(format!("{}; later cases are not named", printable(&text)));
                    }
                }
            }
            Ok(warning)
        })
    }
}

fn change_of_part(
    part: &str,
    before: Option<&Meaning>,
    after: Option<&Decoded>,
) -> Option<MeaningChange> {
    let before = before?;
    let Some(after) = after else {
        return Some(MeaningChange::Possible(format!(
            "the {part} has no fitting schema in the target topic; {COPY_ADVICE}"
        )));
    };
    match &after.json {
        Ok(_) if Meaning::of(after).as_ref() == Some(before) => None,
        Ok(_) => Some(MeaningChange::Proven(format!(
            "schema {} gives the {part} another meaning in the target topic",
            after.schema
        ))),
        Err(error @ DecodeError::BadPayload { .. }) => Some(MeaningChange::Proven(format!(
            "the {part} does not fit the schema of its id in the target topic: {error}"
        ))),
        Err(error) => Some(MeaningChange::Possible(format!(
            "the meaning of the {part} in the target topic is unknown: {error}"
        ))),
    }
}
