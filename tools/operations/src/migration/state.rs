//! A small key-value store for the facts of migrations that must outlast every process, such as
//! which topics were made writable. Its entries are the records of a compacted topic in the target.
//!
//! A [`MigrationState`] is only a cache of that topic, so each task may have its own.

use std::collections::BTreeMap;
use std::time::Duration;

use futures_util::future::BoxFuture;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use thalweg_client::{
    Admin, Client, ErrorCode, Isolation, NewTopic, Offset, OffsetQuery, Record, StartAt, TopicId,
};
use tokio::time::{sleep, timeout};

use crate::{Failure, FailureKind};

/// The topic is created with its first entry.
pub const STATE_TOPIC: &str = thalweg_protocol::mirror::MIGRATION_TOPIC;

/// A read waits for open transactions. This is longer than a killed `thalweg migrate rescue`, which
/// writes to the topic, can leave a transaction of the usual size open.
const READ_TIME_MAX: Duration = Duration::from_secs(90);

const PAUSE: Duration = Duration::from_millis(100);

/// A kind of entries. The value of an entry is its JSON form.
pub trait StateEntry: Serialize + DeserializeOwned {
    const KIND: &'static str;
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
struct Key {
    kind: String,
    /// The id of the source's cluster.
    source: String,
    name: String,
}

/// A new value of an entry, or its removal.
#[derive(Clone, Debug)]
pub struct StateEntryChange {
    key: Key,
    value: Option<Value>,
}

impl StateEntryChange {
    pub fn set<E: StateEntry>(source: &str, name: &str, entry: &E) -> Self {
        Self { value: serde_json::to_value(entry).ok(), ..Self::remove::<E>(source, name) }
    }

    pub fn remove<E: StateEntry>(source: &str, name: &str) -> Self {
        Self { key: key::<E>(source, name), value: None }
    }

    /// The key and the value of the record.
    pub fn encode(&self) -> (String, Option<String>) {
        let key = serde_json::to_string(&self.key).unwrap_or_default();
        (key, self.value.as_ref().map(Value::to_string))
    }
}

fn key<E: StateEntry>(source: &str, name: &str) -> Key {
    Key { kind: E::KIND.to_owned(), source: source.to_owned(), name: name.to_owned() }
}

#[derive(Clone, Debug, Default)]
pub struct MigrationState {
    topic: Option<TopicId>,
    /// The records below this offset are in `entries`.
    position: Offset,
    entries: BTreeMap<Key, Value>,
    is_hidden: bool,
}

impl MigrationState {
    pub async fn read(admin: &Admin) -> Result<Self, Failure> {
        let mut state = Self::default();
        state.refresh(admin).await?;
        Ok(state)
    }

    /// Reads all changes that were stored before this call.
    pub fn refresh<'a>(&'a mut self, admin: &'a Admin) -> BoxFuture<'a, Result<(), Failure>> {
        Box::pin(async move {
            let Ok(read) = timeout(READ_TIME_MAX, Box::pin(self.read_changes(admin))).await else {
                let text = format!("cannot read topic {STATE_TOPIC} of the target to its end");
                return Err(Failure::new(FailureKind::Unavailable, text));
            };
            match read.as_ref().map_err(Failure::kind) {
                Err(FailureKind::Refused(ErrorCode::UnknownTopic)) => *self = Self::default(),
                Err(FailureKind::Refused(ErrorCode::NotAuthorized)) => {
                    *self = Self { is_hidden: true, ..Self::default() };
                }
                _ => return read,
            }
            Ok(())
        })
    }

    async fn read_changes(&mut self, admin: &Admin) -> Result<(), Failure> {
        let topic = Some(admin.describe_topic_metadata(STATE_TOPIC).await?.id);
        if topic != self.topic {
            *self = Self { topic, ..Self::default() };
        }
        let end = admin.list_offset(STATE_TOPIC, 0, OffsetQuery::Latest).await?.offset;
        if end <= self.position {
            return Ok(());
        }
        while admin.last_stable_offset(STATE_TOPIC, 0).await? < end {
            sleep(PAUSE).await;
        }
        let is_new = self.position == Offset::ZERO;
        let start = if is_new { StartAt::Earliest } else { StartAt::Offset(self.position) };
        let consumer = Client::from(admin).consumer().assign([(STATE_TOPIC, 0, start)]);
        let consumer = consumer.isolation(Isolation::ReadCommitted);
        let mut consumer = consumer.stop_before(StartAt::Offset(end)).build().await?;
        while let Some(record) = consumer.next().await {
            let record = record?;
            if let Ok(key) = serde_json::from_slice(&record.key.unwrap_or_default()) {
                let value = record.value.and_then(|value| serde_json::from_slice(&value).ok());
                self.apply(StateEntryChange { key, value });
            }
        }
        self.position = end;
        Ok(())
    }

    /// Changes only this copy of the state.
    pub fn apply(&mut self, StateEntryChange { key, value }: StateEntryChange) {
        match value {
            Some(value) => self.entries.insert(key, value),
            None => self.entries.remove(&key),
        };
    }

    /// Writes the changes that make a difference, in their order.
    pub fn store<'a>(
        &'a mut self,
        admin: &'a Admin,
        mut changes: Vec<StateEntryChange>,
    ) -> BoxFuture<'a, Result<(), Failure>> {
        Box::pin(async move {
            changes.retain(|change| self.entries.get(&change.key) != change.value.as_ref());
            if changes.is_empty() {
                return Ok(());
            }
            Box::pin(self.write(admin, &changes)).await.map_err(|failure| {
                failure.map_text(|text| format!("cannot write to topic {STATE_TOPIC}: {text}"))
            })?;
            for change in changes {
                self.apply(change);
            }
            Ok(())
        })
    }

    async fn write(&self, admin: &Admin, changes: &[StateEntryChange]) -> Result<(), Failure> {
        if self.topic.is_none() {
            let topic = NewTopic::new(STATE_TOPIC).partitions(1);
            let topic = topic.config("cleanup.policy", "compact").config("durability", "synced");
            admin.create_topic_if_missing(topic).await?;
        }
        let producer = Client::from(admin).producer().discard_on_drop().build().await?;
        for (key, value) in changes.iter().map(StateEntryChange::encode) {
            let mut record = Record::to(STATE_TOPIC).partition(0).key(&key);
            if let Some(value) = &value {
                record = record.value(value);
            }
            drop(producer.send(record).await?);
        }
        Ok(producer.close().await?)
    }

    /// Whether the user may not read the topic. The state is empty then.
    pub const fn is_hidden(&self) -> bool {
        self.is_hidden
    }

    /// For commands that would take a hidden state for an empty state.
    pub fn require_readable(&self) -> Result<(), Failure> {
        if !self.is_hidden {
            return Ok(());
        }
        let text = format!("you may not read topic {STATE_TOPIC}, which records the promotions");
        let hint =
            format!("an admin allows that with `thalweg user grant NAME --read {STATE_TOPIC}`");
        Err(Failure::new(FailureKind::Refused(ErrorCode::NotAuthorized), text).with_hint(hint))
    }

    pub fn get<E: StateEntry>(&self, source: &str, name: &str) -> Option<E> {
        E::deserialize(self.entries.get(&key::<E>(source, name))?).ok()
    }

    /// The entries of one kind and one source, by their names.
    pub fn of_source<E: StateEntry>(&self, source: &str) -> BTreeMap<String, E> {
        let entries = self.all().filter(|(other, ..)| *other == source);
        entries.map(|(_, name, entry)| (name.to_owned(), entry)).collect()
    }

    /// The entries of one kind, each with its source and its name.
    pub fn all<E: StateEntry>(&self) -> impl Iterator<Item = (&str, &str, E)> {
        let entries = self.entries.range(key::<E>("", "")..);
        entries.take_while(|(key, _)| key.kind == E::KIND).filter_map(|(key, value)| {
            Some((key.source.as_str(), key.name.as_str(), E::deserialize(value).ok()?))
        })
    }
}
