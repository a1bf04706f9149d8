//! Parses a TOML file that describes topics, queues, rights, quotas and rules.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Display;
use std::path::Path;

use serde::Deserialize;
use thalweg_client::TopicName;
use thalweg_client::access::{Acl, PatternKind, Permission, Quota, ResourceKind};
use thalweg_config::{TopicOverrides, TopicRule, TopicRuleError};
use thalweg_operations::failure::Failure;
use thalweg_operations::queues::{QueueOptions, QueueRequest};
use thalweg_operations::text;
use thalweg_operations::topics::seconds_refusal;
use toml::de::{DeTable, DeValue};
use toml::{Spanned, Table, Value};

use super::wanted_access::{WantedLogin, WrittenAcl, WrittenQuota, WrittenUser, check_topics};

/// The contents of a file.
#[derive(Debug)]
pub(super) struct TopicFile {
    pub(super) topics: Vec<WantedTopic>,
    pub(super) queues: Vec<QueueRequest>,
    /// The users that have a `[[user]]` table.
    pub(super) users: BTreeMap<String, WantedLogin>,
    /// With those of the users' roles. Their addresses have the canonical spelling.
    pub(super) acls: BTreeSet<Acl>,
    pub(super) quotas: Vec<Quota>,
    pub(super) rules: Vec<TopicRule>,
}

impl TopicFile {
    /// The users whose rights the file states. A quota alone says nothing about rights.
    pub(super) fn named_users(&self) -> BTreeSet<&str> {
        let of_acls = self.acls.iter().map(|acl| &acl.user);
        self.users.keys().chain(of_acls).map(String::as_str).collect()
    }

    /// Whether the ACL is a permission on exactly one of the file's topics. It then concerns the
    /// file even if its user has left the file.
    pub(super) fn has_topic_of(&self, acl: &Acl) -> bool {
        let is_named = |topic: &WantedTopic| topic.name == acl.pattern.name;
        acl.permission == Permission::Allow
            && acl.pattern.resource == ResourceKind::Topic
            && acl.pattern.kind == PatternKind::Literal
            && self.topics.iter().any(is_named)
    }
}

/// The requested state of a topic. Settings that the file does not mention stay unchanged.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct WantedTopic {
    pub(super) name: String,
    pub(super) partitions: Option<i32>,
    pub(super) replication_factor: Option<i16>,
    /// Settings, with values in the form in which brokers return them.
    pub(super) configs: BTreeMap<String, String>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct File {
    #[serde(default)]
    topic: Vec<Written>,
    #[serde(default)]
    queue: Vec<Spanned<WrittenQueue>>,
    #[serde(default)]
    user: Vec<Spanned<WrittenUser>>,
    #[serde(default)]
    acl: Vec<Spanned<WrittenAcl>>,
    #[serde(default)]
    quota: Vec<Spanned<WrittenQuota>>,
    #[serde(default)]
    rule: Vec<Spanned<Table>>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Written {
    name: String,
    partitions: Option<i32>,
    replication_factor: Option<i16>,
    #[serde(default)]
    config: Table,
}

/// A `[[queue]]` table. Its keys follow the options of `queue create`.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct WrittenQueue {
    name: String,
    topics: Vec<String>,
    from: Option<Value>,
    ordered: Option<bool>,
    attempts: Option<u16>,
    lock: Option<Value>,
    backoff: Option<Value>,
    dead_letter_topic: Option<String>,
    #[serde(default)]
    config: Table,
}

impl WrittenQueue {
    fn request(&self) -> Result<QueueRequest, String> {
        let text = |value: Option<&Value>| value.map(text_of).transpose();
        let mut configs = Vec::new();
        for (key, value) in flatten("", &self.config) {
            configs.push((key, text_of(value)?));
        }
        let topics: BTreeSet<String> = self.topics.iter().cloned().collect();
        let options = QueueOptions {
            topics: topics.into_iter().collect(),
            create_topics: false,
            from: match &self.from {
                Some(Value::Datetime(time)) => Some(time.to_string()),
                other => text(other.as_ref())?,
            },
            ordered: self.ordered,
            attempts: self.attempts,
            lock: text(self.lock.as_ref())?,
            backoff: text(self.backoff.as_ref())?,
            dead_letter_topic: self.dead_letter_topic.clone(),
            configs,
        };
        options.checked_settings().map_err(Failure::into_text)?;
        let request = QueueRequest { group: self.name.clone(), if_not_exists: false, options };
        request.check().map_err(Failure::into_text)?;
        Ok(request)
    }
}

/// Reads the file; `-` is standard input.
pub(super) fn read(path: &Path) -> Result<TopicFile, Failure> {
    let text = text::read_file(path)?;
    parse(&text).map_err(|problem| Failure::failed(format!("{}: {problem}", text::name(path))))
}

fn parse(text: &str) -> Result<TopicFile, String> {
    let file: File = toml::from_str(text).map_err(|error| error.to_string())?;
    let File { topic, queue, user, acl, quota, rule } = file;
    if [topic.len(), queue.len(), user.len(), acl.len(), quota.len(), rule.len()] == [0; 6] {
        return Err("it has no [[topic]], [[queue]], [[user]], [[acl]], [[quota]] or [[rule]]; \
            `thalweg topic apply --help` shows such a file"
            .to_owned());
    }
    let topics = parse_topics(text, topic)?;
    let mut acls = BTreeSet::new();
    for table in &acl {
        acls.extend(table.get_ref().acls().map_err(|problem| located(text, table, &problem))?);
    }
    let mut users = BTreeMap::new();
    for table in &user {
        let wrong = |problem: String| located(text, table, &problem);
        let name = table.get_ref().name().map_err(wrong)?;
        if users.insert(name.clone(), table.get_ref().login).is_some() {
            return Err(wrong(format!("user {name} stands there twice")));
        }
        acls.extend(table.get_ref().acls().map_err(wrong)?);
    }
    let queues = parse_queues(text, &queue)?;
    let quotas = parse_quotas(text, &quota)?;
    Ok(TopicFile { topics, queues, users, acls, quotas, rules: parse_rules(text, &rule)? })
}

fn parse_rules(text: &str, tables: &[Spanned<Table>]) -> Result<Vec<TopicRule>, String> {
    let mut names = BTreeSet::new();
    let mut rules = Vec::new();
    for table in tables {
        for rule in rules_of(table.get_ref()).map_err(|problem| located(text, table, &problem))? {
            if !names.insert(rule.name()) {
                return Err(located(text, table, &format!("{} is set twice", rule.name())));
            }
            rules.push(rule);
        }
    }
    Ok(rules)
}

/// The rules of a `[[rule]]` table: one for each key besides `topics`, and for each pattern.
fn rules_of(table: &Table) -> Result<Vec<TopicRule>, String> {
    let patterns: Vec<String> = match table.get("topics") {
        Some(Value::Array(patterns)) => patterns.iter().map(text_of).collect::<Result<_, _>>()?,
        Some(pattern) => vec![text_of(pattern)?],
        None => Vec::new(),
    };
    if patterns.is_empty() {
        return Err("name the rule's topics, as in topics = [\"team-a.*\"]".to_owned());
    }
    check_topics(&patterns)?;
    let mut rules = Vec::new();
    for (key, value) in flatten("", table).into_iter().filter(|(key, _)| key != "topics") {
        let value = text_of(value).map_err(|problem| format!("{key}: {problem}"))?;
        for pattern in &patterns {
            rules.push(parse_rule(&key, pattern, &value)?);
        }
    }
    if rules.is_empty() {
        return Err("name at least one rule, such as partitions.max = 200".to_owned());
    }
    Ok(rules)
}

fn parse_rule(key: &str, pattern: &str, value: &str) -> Result<TopicRule, String> {
    if let Some(refusal) = seconds_refusal(key, value) {
        return Err(refusal);
    }
    match TopicRule::parse(&format!("{key}.{pattern}"), value) {
        // The end of a misspelled key must not become the start of the pattern.
        Ok(rule) if rule.pattern.to_string() == pattern => Ok(rule),
        Ok(_) | Err(TopicRuleError::Name) => Err(format!(
            "there is no rule {key:?}; expected space_limit, partitions.max, replicas.min, or a \
             topic's setting with .max or .min, such as retention.ms.max"
        )),
        Err(error) => Err(format!("{key}: {error}")),
    }
}

fn parse_queues(text: &str, tables: &[Spanned<WrittenQueue>]) -> Result<Vec<QueueRequest>, String> {
    let mut names = BTreeSet::new();
    let mut queues = Vec::new();
    for table in tables {
        let queue = table.get_ref();
        let wrong =
            |problem: &str| located(text, table, &format!("queue {}: {problem}", queue.name));
        if !names.insert(&queue.name) {
            return Err(wrong("it stands there twice"));
        }
        queues.push(queue.request().map_err(|problem| wrong(&problem))?);
    }
    Ok(queues)
}

fn parse_quotas(text: &str, tables: &[Spanned<WrittenQuota>]) -> Result<Vec<Quota>, String> {
    let mut named = BTreeSet::new();
    let mut quotas = Vec::new();
    for table in tables {
        for quota in table.get_ref().quotas().map_err(|problem| located(text, table, &problem))? {
            if !named.insert((quota.entity.clone(), quota.key)) {
                let problem = format!("{} is set twice for {}", quota.key, quota.entity);
                return Err(located(text, table, &problem));
            }
            quotas.push(quota);
        }
    }
    Ok(quotas)
}

fn parse_topics(text: &str, tables: Vec<Written>) -> Result<Vec<WantedTopic>, String> {
    let mut names = BTreeSet::new();
    let mut topics = Vec::new();
    for (index, it) in tables.into_iter().enumerate() {
        let name = &it.name;
        let wrong = |key: &str, problem: String| match line_of(text, index, key) {
            Some(line) => format!("line {line}: {problem}"),
            None => problem,
        };
        TopicName::new(name).map_err(|error| wrong("name", error.to_string()))?;
        if !names.insert(name.clone()) {
            return Err(wrong("name", format!("topic {name} stands there twice")));
        }
        let counts = [
            ("partitions", "partition", it.partitions),
            ("replication_factor", "replica", it.replication_factor.map(i32::from)),
        ];
        for (key, what, count) in counts {
            if count.is_some_and(|count| count < 1) {
                return Err(wrong(key, format!("topic {name}: it needs one {what} at least")));
            }
        }
        let of_setting = |key: &str, problem: &dyn Display| {
            wrong(&format!("config.{key}"), format!("topic {name}: {problem}"))
        };
        let mut settings = Vec::new();
        for (key, value) in flatten("", &it.config) {
            let value = text_of(value).map_err(|problem| of_setting(&key, &problem))?;
            if let Some(refusal) = seconds_refusal(&key, &value) {
                return Err(of_setting(&key, &refusal));
            }
            settings.push((key, value));
        }
        let mut configs = TopicOverrides::new();
        // Checks one more setting each time, so that an error is about the last one.
        for (count, (key, _)) in (1..).zip(&settings) {
            let pairs = settings.iter().take(count);
            let pairs = pairs.map(|(key, value)| (key.as_str(), value.as_str()));
            configs = TopicOverrides::from_entries(pairs).map_err(|it| of_setting(key, &it))?;
        }
        topics.push(WantedTopic {
            partitions: it.partitions,
            replication_factor: it.replication_factor,
            configs: (*configs.normalized()).clone(),
            name: it.name,
        });
    }
    Ok(topics)
}

/// Flattens nested tables: TOML reads `retention.ms = 1` as a table within a table, but
/// `"retention.ms" = 1` as one key.
fn flatten<'a>(prefix: &str, table: &'a Table) -> Vec<(String, &'a Value)> {
    let settings = table.iter().flat_map(|(key, value)| {
        let name = format!("{prefix}{key}");
        match value {
            Value::Table(inner) => flatten(&format!("{name}."), inner),
            value => vec![(name, value)],
        }
    });
    settings.collect()
}

fn text_of(value: &Value) -> Result<String, String> {
    match value {
        Value::String(text) => Ok(text.clone()),
        Value::Integer(_) | Value::Float(_) | Value::Boolean(_) => Ok(value.to_string()),
        Value::Array(items) => {
            let items: Result<Vec<_>, _> = items.iter().map(text_of).collect();
            Ok(items?.join(","))
        }
        other => Err(format!("a setting cannot be a {}", other.type_str())),
    }
}

/// The line of a topic's setting, such as `config.retention.ms`.
fn line_of(text: &str, topic: usize, name: &str) -> Option<usize> {
    let document = DeTable::parse(text).ok()?;
    let DeValue::Array(topics) = document.get_ref().get("topic")?.get_ref() else { return None };
    let DeValue::Table(topic) = topics.get(topic)?.get_ref() else { return None };
    Some(line_at(text, position(topic, name)?))
}

/// The problem, with the line at which its table begins.
fn located<T>(text: &str, table: &Spanned<T>, problem: &str) -> String {
    format!("line {}: {problem}", line_at(text, table.span().start))
}

fn line_at(text: &str, position: usize) -> usize {
    text.get(..position).unwrap_or(text).matches('\n').count() + 1
}

fn position(table: &DeTable<'_>, name: &str) -> Option<usize> {
    table.iter().find_map(|(key, value)| {
        let rest = name.strip_prefix(key.get_ref().as_ref())?;
        match (rest.strip_prefix('.'), value.get_ref()) {
            (Some(rest), DeValue::Table(inner)) => position(inner, rest),
            _ => rest.is_empty().then_some(key.span().start),
        }
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn settings_are_read_with_and_without_quotes() {
        let text = "[[topic]]\nname = \"a\"\npartitions = 3\nconfig.retention.ms = \"7d\"\n\
                    config.\"segment.bytes\" = \"1MiB\"\n\n[[topic]]\nname = \"b\"\n[topic.config]\n\
                    cleanup.policy = [\"compact\", \"delete\"]\npreallocate = false\n";
        let configs = |pairs: &[(&str, &str)]| {
            pairs.iter().map(|(key, value)| ((*key).to_owned(), (*value).to_owned())).collect()
        };
        let topic = |name: &str, partitions, configs| WantedTopic {
            name: name.to_owned(),
            partitions,
            replication_factor: None,
            configs,
        };
        let first = configs(&[("retention.ms", "604800000"), ("segment.bytes", "1048576")]);
        let second = configs(&[("cleanup.policy", "compact,delete"), ("preallocate", "false")]);
        assert_eq!(
            parse(text).unwrap().topics,
            [topic("a", Some(3), first), topic("b", None, second)]
        );
    }

    #[test]
    fn mistakes_in_acls_and_quotas_are_named() {
        for (table, keys, expected) in [
            ("acl", "operations = ['read']", "line 2: name a resource"),
            ("acl", "operations = []\ncluster = true", "line 2: name an operation"),
            ("acl", "operations = ['eat']\ncluster = true", "\"eat\": expected one of"),
            ("acl", "operations = ['read']\ntopics = ['*.eu']", "neither a topic nor a prefix"),
            ("acl", "operations = ['all']\ncluster = true\nhost = 'db'", "one IP address"),
            ("acl", "operations = ['all']\ncluster = true\ndenied = true", "unknown field"),
            ("quota", "", "line 2: name at least one limit"),
            ("quota", "produce = 'fast'", "line 2: produce: "),
            ("quota", "request_percentage = 0", "above 0"),
            ("quota", "consume = 1\n[[quota]]\nuser = 'a'\nconsume = 2", "line 5: consumer_byte"),
        ] {
            let error = parse(&format!("\n[[{table}]]\nuser = 'a'\n{keys}")).unwrap_err();
            assert!(error.contains(expected), "{keys:?}: {error}");
        }
    }

    #[test]
    fn rules_are_read_for_each_pattern() {
        let text =
            "[[rule]]\ntopics = ['a.*', 'b']\npartitions.max = 5\n\"retention.ms.max\" = '168h'";
        let rules: Vec<_> = parse(text).unwrap().rules.iter().map(TopicRule::to_string).collect();
        let expected = [
            "partitions.max.a.*=5",
            "partitions.max.b=5",
            "retention.ms.max.a.*=7d",
            "retention.ms.max.b=7d",
        ];
        assert_eq!(rules, expected);
    }

    #[test]
    fn mistakes_in_users_and_rules_are_named() {
        for (table, keys, expected) in [
            ("user", "name = 'admin'", "line 2: user admin is built in"),
            ("user", "name = 'a'\nread = ['*.eu']", "neither a topic nor a prefix"),
            ("user", "name = 'a'\nlogin = 'kerberos'", "expected one of `password`"),
            ("user", "name = 'a'\nwrites = ['b']", "unknown field `writes`"),
            ("user", "name = 'a'\n[[user]]\nname = 'User:a'", "line 4: user a stands there twice"),
            ("rule", "partitions.max = 5", "line 2: name the rule's topics"),
            ("rule", "topics = 'a*'", "line 2: name at least one rule"),
            ("rule", "topics = 'a*b'\nreplicas.min = 3", "neither a topic nor a prefix"),
            ("rule", "topics = 'a*'\nreplicas.min = 0", "replicas.min: expected a number"),
            ("rule", "topics = 'a*'\nretention.ms = '1d'", "there is no rule \"retention.ms\""),
            ("rule", "topics = 'a*'\nspace_limit.max = '1GiB'", "there is no rule"),
            ("rule", "topics = ['a', 'a']\nreplicas.min = 3", "replicas.min.a is set twice"),
        ] {
            let error = parse(&format!("\n[[{table}]]\n{keys}")).unwrap_err();
            assert!(error.contains(expected), "{keys:?}: {error}");
        }
    }

    #[test]
    fn mistakes_in_queues_are_named() {
        for (keys, expected) in [
            ("", "missing field `topics`"),
            ("topics = []", "line 2: queue q: a queue needs at least one topic"),
            ("topics = ['a']\nlock = 30", "write 30s or 30ms"),
            ("topics = ['a']\nlock = '2d'", "expected a time from 1000 to 43200000 ms"),
            ("topics = ['a']\nfrom = 'soon'", "expected: beginning"),
            ("topics = ['a']\nattempt = 3", "unknown field `attempt`"),
            ("topics = ['a']\nconfig.share.orderin = 'key'", "did you mean share.ordering?"),
            ("topics = ['a']\nordered = true\nconfig.share.ordering = 'none'", "given twice"),
            ("topics = ['a']\n[[queue]]\nname = 'q'\ntopics = ['b']", "line 5: queue q: it stands"),
        ] {
            let error = parse(&format!("\n[[queue]]\nname = 'q'\n{keys}")).unwrap_err();
            assert!(error.contains(expected), "{keys:?}: {error}");
        }
    }

    #[test]
    fn mistakes_are_named() {
        for (text, expected) in [
            ("", "it has no [[topic]]"),
            (
                "[[topic]]\nname = \"a\"\n[[topic]]\nname = \"a\"",
                "line 4: topic a stands there twice",
            ),
            ("[[topic]]\nname = \"a b\"", "line 2: topic name \"a b\" has the character ' '"),
            ("[[topic]]\nname = \"\"", "cannot be empty"),
            ("[[topic]]\nname = \"a\"\npartition = 3", "unknown field `partition`"),
            ("[[topic]]\nname = \"a\"\npartitions = 0", "line 3: topic a: it needs one partition"),
            ("[[topic]]\nname = \"a\"\nconfig.retention.msec = 1", "did you mean"),
            (
                "[[topic]]\nname = \"a\"\n[topic.config]\nretention.bytes = 1\nretention.ms = \"soon\"",
                "line 5: topic a: retention.ms cannot be \"soon\"",
            ),
            (
                "[[topic]]\nname = \"a\"\n[[topic]]\nconfig.\"segment.bytes\" = 1\nname = \"b\"",
                "line 4: topic b: segment.bytes cannot be",
            ),
            ("[[topic]]\nname = \"a\"\nconfig.retention.ms = 2018-02-01", "cannot be a datetime"),
            ("[[topic]]\nname = a", "line 2"),
        ] {
            let error = parse(text).unwrap_err();
            assert!(error.contains(expected), "{text:?}: {error}");
        }
    }
}
