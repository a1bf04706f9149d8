//! Compares what brokers have with what was recorded, and changes nothing.

use std::collections::{BTreeMap, BTreeSet};

use serde::Deserialize;
use serde_json::Value;

use super::expected::{
    Contents, Settings, StoredOffset, StoredQuota, StoredRecord, StoredSchema, StoredTopic,
};
use super::session::Session;

/// The group that `thalweg migrate` creates for itself.
const COPIER_GROUP: &str = "thalweg-migrate";

impl Session {
    /// Compares everything but the jobs, which only their deliveries show in full.
    pub fn assert_stored(&self, contents: &Contents) {
        self.assert_topics(contents);
        self.assert_groups(contents);
        self.assert_access(contents);
        self.assert_schemas(contents);
        if !contents.settings.is_empty() {
            assert_settings("the cluster", &self.json(&["cluster", "set"]), &contents.settings);
        }
    }

    pub fn assert_topics(&self, contents: &Contents) {
        let listed: Vec<Value> = self.json(&["topic", "list"]);
        let mut listed: BTreeMap<&str, bool> =
            listed.iter().map(|it| (it["topic"].as_str().unwrap(), it["mirror"] == true)).collect();
        listed.retain(|name, _| !name.starts_with('_'));
        let expected = contents.topics.iter().map(|(name, it)| (name.as_str(), it.is_mirror));
        assert_eq!(listed, expected.collect(), "the topics, and whether they are mirrors");
        for (name, topic) in &contents.topics {
            self.assert_topic(name, topic);
        }
    }

    pub fn assert_topic(&self, name: &str, topic: &StoredTopic) {
        let mut records = topic.records.clone();
        records.sort_by_key(|record| (record.partition, record.offset));
        if records.iter().any(|record| record.is_aborted) {
            self.assert_records(&["consume", name, "--isolation", "read_uncommitted"], &records);
            records.retain(|record| !record.is_aborted);
        }
        // This waits for the timeout of a transaction that was left open.
        self.assert_records(&["consume", name], &records);
        let described: Value = self.json(&["topic", "describe", name]);
        let partitions = described["partitions"].as_array().unwrap().iter();
        let ends: Vec<i64> = partitions.map(|it| it["high_watermark"].as_i64().unwrap()).collect();
        assert_eq!(ends, topic.ends, "the ends of {name}");
        assert_settings(name, &described["configs"], &topic.settings);
    }

    /// Runs a command that prints records. Those of each partition must come in their order.
    pub fn assert_records(&self, args: &[&str], expected: &[StoredRecord]) {
        let ran = self.retry(&[args, &["--format", "json", "--schema-registry", "off"]].concat());
        let mut records: Vec<StoredRecord> =
            ran.stdout.lines().map(|line| serde_json::from_str(line).unwrap()).collect();
        records.sort_by_key(|record| record.partition);
        let what = format!("the records of `{}`", args.join(" "));
        for (record, expected) in records.iter_mut().zip(expected) {
            record.is_aborted = expected.is_aborted;
            if expected.timestamp.is_none() {
                record.timestamp = None;
                record.headers.retain(|header| expected.headers.contains(header));
            }
            assert_eq!(record, expected, "{what}");
        }
        assert_eq!(records.len(), expected.len(), "{what}");
    }

    pub fn assert_groups(&self, contents: &Contents) {
        let names = contents.groups.keys().chain(contents.queues.keys()).cloned();
        let mut listed = self.names(&["group", "list", "--all"], "group");
        listed.remove(COPIER_GROUP);
        assert_eq!(listed, names.collect(), "the groups");
        for (name, expected) in &contents.groups {
            let described: Value = self.json(&["group", "describe", name]);
            let offsets = Vec::<StoredOffset>::deserialize(&described["partitions"]).unwrap();
            let offsets: BTreeSet<_> = offsets.iter().filter(|it| it.committed.is_some()).collect();
            assert_eq!(offsets, expected.iter().collect(), "the offsets of {name}");
        }
        for (name, queue) in &contents.queues {
            let described: Value = self.json(&["queue", "describe", name]);
            assert_settings(name, &described["settings"], &queue.settings);
        }
    }

    pub fn assert_access(&self, contents: &Contents) {
        if !self.is_secured() {
            return;
        }
        let users = self.names(&["user", "list"], "user");
        assert_eq!(users, contents.passwords.keys().cloned().collect(), "the users");
        for (user, password) in &contents.passwords {
            let ran = self.as_user(user, password).run(&["topic", "list"]);
            assert_eq!(ran.code, 0, "the login of {user}: {ran:?}");
        }
        let acls: BTreeSet<BTreeMap<String, String>> = self.json(&["acl", "list"]);
        assert_eq!(acls, contents.acls.iter().cloned().collect(), "the ACLs");
        let quotas: Vec<StoredQuota> = self.json(&["quota", "list"]);
        assert_eq!(quotas, contents.quotas, "the quotas");
    }

    pub fn assert_schemas(&self, contents: &Contents) {
        if contents.schemas.is_empty() {
            return;
        }
        let subjects = contents.schemas.iter().map(|schema| schema.subject.clone());
        assert_eq!(self.names(&["schema", "list"], "subject"), subjects.collect(), "the subjects");
        for expected in &contents.schemas {
            let version = format!("{}@{}", expected.subject, expected.version);
            let shown: StoredSchema = self.json(&["schema", "show", &version]);
            assert_eq!(&shown, expected, "the schema {version}");
        }
    }

    /// One field of each item that a command lists.
    fn names(&self, args: &[&str], field: &str) -> BTreeSet<String> {
        let items: Vec<Value> = self.json(args);
        items.iter().map(|item| item[field].as_str().unwrap().to_owned()).collect()
    }
}

/// Looks for the recorded settings in a list of keys and values.
fn assert_settings(owner: &str, listed: &Value, expected: &Settings) {
    for (key, value) in expected {
        let found = listed.as_array().unwrap().iter().find(|setting| setting["key"] == *key);
        let found = found.and_then(|setting| setting["value"].as_str());
        assert_eq!(found, Some(value.as_str()), "the setting {key} of {owner}");
    }
}
