//! The plan of `topic apply`: the differences between a file and the cluster, and their display.

use std::collections::{BTreeMap, BTreeSet};

use thalweg_client::admin::TopicListing;
use thalweg_client::{Admin, AdminError, AlterTopic, ErrorCode, NewTopic};
use thalweg_command::console::Console;
use thalweg_command::table::Table;
use thalweg_operations::failure::Failure;
use thalweg_operations::queues::QueueDifference;
use thalweg_operations::topics::retention_to_keep;
use thalweg_operations::values::count;
use thalweg_operations::{FailureKind, Fingerprint, Preview};

use super::access_difference::{AccessDifference, AclDifference, QuotaChange};
use super::difference::{Difference, TopicAlteration};
use super::rule_difference::{RuleDifference, too_many_partitions};
use super::unlisted::{self, KeptEntry};
use super::wanted::{TopicFile, WantedTopic};

/// Changes that the controller has checked.
pub(super) struct CheckedChanges {
    /// Every topic of the file, also those without a change.
    pub(super) topics: Vec<Difference>,
    /// Every queue of the file.
    pub(super) queues: Vec<QueueDifference>,
    pub(super) access: AccessDifference,
    pub(super) rules: RuleDifference,
    /// Empty unless unlisted permissions are revoked.
    pub(super) kept: Vec<KeptEntry>,
}

impl CheckedChanges {
    /// Fails if any change is impossible, so that none is made.
    pub(super) async fn checked(
        admin: &Admin,
        wanted: &TopicFile,
        revokes: bool,
    ) -> Result<Self, Failure> {
        let known = admin.list_topics().await?;
        let topics = compare_topics(admin, &wanted.topics, &known).await?;
        let queues = compare_queues(admin, wanted).await?;
        let (access, mut kept) = compare_access(admin, wanted, revokes).await?;
        let rules = if wanted.rules.is_empty() {
            RuleDifference::default()
        } else {
            RuleDifference::of(&wanted.rules, &admin.cluster_settings().await?)
        };
        if revokes {
            kept.extend(unlisted::rules(&rules.unlisted));
            kept.extend(unlisted::topics(wanted, &queues, &known));
        }
        let plan = Self { topics, queues, access, rules, kept };
        let letter_topics = plan.new_letter_topics(admin).await?;
        let changed = plan.changed_topics();
        let mut refusals = plan.rules.refusals(&changed);
        refusals.extend(too_many_partitions(&wanted.rules, &changed, &letter_topics, &known));
        refuse_all(refusals)?;
        plan.validate_topics(admin).await?;
        if plan.access.is_change() {
            admin.validate_access(plan.access.changes()).await?;
        }
        Ok(plan)
    }

    /// Checks the dead-letter topics, except for the file's new topics. Returns those that the
    /// queues will create.
    async fn new_letter_topics(&self, admin: &Admin) -> Result<BTreeSet<&str>, Failure> {
        let mut names = BTreeSet::new();
        for queue in &self.queues {
            let Some(name) = queue.dead_letter_topic.as_deref() else { continue };
            if self.topics.iter().any(|topic| topic.is_new && topic.topic == name) {
                continue;
            }
            let is_created = match queue.creates_letter_topic(admin).await {
                Err(failure)
                    if failure.kind() == FailureKind::Refused(ErrorCode::PolicyViolation)
                        && self.rules.replaces_rule_of(name) =>
                {
                    true
                }
                checked => checked.map_err(|failure| refusal_of_queue(&queue.group, failure))?,
            };
            names.extend(is_created.then_some(name));
        }
        Ok(names)
    }

    async fn validate_topics(&self, admin: &Admin) -> Result<(), Failure> {
        let judge = |topic: &str, validated: Result<(), AdminError>| match validated {
            Err(error)
                if error.code() == Some(ErrorCode::PolicyViolation)
                    && self.rules.replaces_rule_of(topic) =>
            {
                Ok(())
            }
            validated => validated,
        };
        let (names, topics) = self.new_topics();
        for (name, validated) in names.into_iter().zip(admin.validate_topics(topics).await) {
            judge(name, validated.map(drop))?;
        }
        for (name, change) in self.altered_topics() {
            judge(name, admin.validate_alter(change).await)?;
        }
        Ok(())
    }

    /// The names of the topics to create, and their requests.
    pub(super) fn new_topics(&self) -> (Vec<&str>, Vec<NewTopic>) {
        let changed = self.changed_topics().into_iter();
        changed
            .filter_map(|difference| match difference.change() {
                TopicAlteration::Create(topic) => Some((difference.topic.as_str(), topic)),
                TopicAlteration::Alter(_) => None,
            })
            .unzip()
    }

    pub(super) fn altered_topics(&self) -> Vec<(&str, AlterTopic)> {
        let changed = self.changed_topics().into_iter();
        changed
            .filter_map(|difference| match difference.change() {
                TopicAlteration::Create(_) => None,
                TopicAlteration::Alter(change) => Some((difference.topic.as_str(), change)),
            })
            .collect()
    }

    pub(super) fn changed_topics(&self) -> Vec<&Difference> {
        self.topics.iter().filter(|topic| topic.is_change()).collect()
    }

    pub(super) fn changed_queues(&self) -> Vec<&QueueDifference> {
        self.queues.iter().filter(|queue| queue.is_change()).collect()
    }

    /// Whether there is anything to do.
    pub(super) fn is_change(&self) -> bool {
        self.topics.iter().any(Difference::is_change)
            || self.queues.iter().any(QueueDifference::is_change)
            || self.access.is_change()
            || !self.rules.changes.is_empty()
    }

    /// Prints a table and a summary for each kind of item that changes.
    pub(super) fn show(&self, wanted: &TopicFile, console: &mut Console) -> Result<(), Failure> {
        let sections = [
            self.rule_section(wanted),
            self.topic_section(console),
            self.queue_section(console),
            self.acl_section(wanted),
            self.revocation_section(),
            self.quota_section(wanted),
            self.kept_section(),
        ];
        if !self.is_change() {
            console.line(&format!("{} as the file says: nothing to change", contents(wanted)))?;
        }
        for (index, (table, summary)) in sections.iter().flatten().enumerate() {
            if index > 0 || !self.is_change() {
                console.line("")?;
            }
            console.table(table)?;
            console.line(&format!("\n{summary}"))?;
        }
        Ok(())
    }

    fn topic_section(&self, console: &Console) -> Option<(Table, String)> {
        let changed = self.changed_topics();
        let mut table = Table::new(&["topic", "setting", "before", "after"]);
        for Difference { topic, settings, .. } in &changed {
            for setting in settings {
                let before = setting.before.as_deref();
                table.row(setting_row(topic, &setting.key, before, &setting.after, console));
            }
        }
        let new = changed.iter().filter(|topic| topic.is_new).count();
        let altered = changed.len() - new;
        let same = self.topics.len() - changed.len();
        let summary = format!("{new} to create, {altered} to change, {same} as the file says");
        (!changed.is_empty()).then_some((table, summary))
    }

    fn queue_section(&self, console: &Console) -> Option<(Table, String)> {
        let changed = self.changed_queues();
        let mut table = Table::new(&["queue", "setting", "before", "after"]);
        for queue in &changed {
            let mut row = |key: &str, before: Option<&str>, after: &str| {
                table.row(setting_row(&queue.group, key, before, after, console));
            };
            if queue.converts_group {
                row("kind", Some("consumer group"), "queue");
            }
            for topic in &queue.added_topics {
                row("topic", None, topic);
            }
            for setting in &queue.settings {
                row(&setting.key, setting.before.as_deref(), &setting.after);
            }
        }
        let new = changed.iter().filter(|queue| queue.is_new).count();
        let altered = changed.len() - new;
        let same = self.queues.len() - changed.len();
        let new = count(new, "queue");
        let summary = format!("{new} to create, {altered} to change, {same} as the file says");
        (!changed.is_empty()).then_some((table, summary))
    }

    fn acl_section(&self, wanted: &TopicFile) -> Option<(Table, String)> {
        let acls = &self.access.acls.new;
        let mut table = Table::new(&["acl"]);
        for acl in acls {
            table.row([acl.to_string()]);
        }
        let same = wanted.acls.len() - acls.len();
        let summary = format!("{} to add, {same} as the file says", count(acls.len(), "ACL"));
        (!acls.is_empty()).then_some((table, summary))
    }

    fn revocation_section(&self) -> Option<(Table, String)> {
        let acls = &self.access.acls.revoked;
        let mut table = Table::new(&["revoke"]);
        for acl in acls {
            table.row([acl.to_string()]);
        }
        (!acls.is_empty()).then(|| (table, format!("{} to revoke", count(acls.len(), "ACL"))))
    }

    fn kept_section(&self) -> Option<(Table, String)> {
        let mut table = Table::new(&["stays", "removed only by", "~not in the file"]);
        for KeptEntry { kind, entry } in &self.kept {
            let (kind, command) = kind.words();
            table.row([kind.to_owned(), command.to_owned(), entry.clone()]);
        }
        (!self.kept.is_empty()).then(|| (table, format!("{} to keep", self.kept.len())))
    }

    fn rule_section(&self, wanted: &TopicFile) -> Option<(Table, String)> {
        let rules = &self.rules.changes;
        let mut table = Table::new(&["rule", "before", "after"]);
        for rule in rules {
            let before = rule.before.clone().unwrap_or_else(|| "-".to_owned());
            table.row([rule.key.clone(), before, rule.after.clone()]);
        }
        let same = wanted.rules.len() - rules.len();
        let summary = format!("{} to set, {same} as the file says", count(rules.len(), "rule"));
        (!rules.is_empty()).then_some((table, summary))
    }

    fn quota_section(&self, wanted: &TopicFile) -> Option<(Table, String)> {
        let quotas = &self.access.quotas;
        let mut table = Table::new(&["quota for", "before", "after"]);
        for quota in quotas {
            table.row(quota.row());
        }
        let same = wanted.quotas.len() - quotas.len();
        let summary = format!("{} to set, {same} as the file says", count(quotas.len(), "quota"));
        (!quotas.is_empty()).then_some((table, summary))
    }
}

/// Covers the rows of all tables, and the identity of the topics that change.
impl Preview for CheckedChanges {
    fn fingerprint(&self) -> Fingerprint {
        let topics = self.changed_topics();
        let topics: Vec<_> = topics.iter().map(|it| (&it.topic, it.id, &it.settings)).collect();
        let queues: Vec<_> = self.changed_queues().into_iter().map(queue_facts).collect();
        let acls = &self.access.acls;
        let quotas: Vec<_> = self.access.quotas.iter().map(QuotaChange::row).collect();
        let rules: Vec<_> = self.rules.changes.iter().map(|it| (&it.key, &it.before)).collect();
        let access = (&acls.new, &acls.revoked, &acls.unknown_users, quotas);
        Fingerprint::of(&(topics, queues, access, rules))
    }
}

fn queue_facts(queue: &QueueDifference) -> Fingerprint {
    let QueueDifference { group, is_new, converts_group, added_topics, settings, .. } = queue;
    let settings: Vec<_> = settings.iter().map(|it| (&it.key, &it.before)).collect();
    Fingerprint::of(&(group, is_new, converts_group, added_topics, settings))
}

fn setting_row(
    owner: &str,
    key: &str,
    before: Option<&str>,
    after: &str,
    console: &Console,
) -> [String; 4] {
    let shown = |value: &str| match value {
        "" => "\"\"".to_owned(),
        value => console.setting(key, value),
    };
    [owner.to_owned(), key.to_owned(), before.map_or_else(|| "-".to_owned(), shown), shown(after)]
}

/// The contents of the file, such as `2 topics, 1 quota`.
fn contents(TopicFile { topics, queues, users, acls, quotas, rules }: &TopicFile) -> String {
    let kinds = [
        (topics.len(), "topic"),
        (queues.len(), "queue"),
        (users.len(), "user"),
        (acls.len(), "ACL"),
        (quotas.len(), "quota"),
        (rules.len(), "rule"),
    ];
    let present = kinds.into_iter().filter(|(number, _)| *number > 0);
    present.map(|(number, kind)| count(number, kind)).collect::<Vec<_>>().join(", ")
}

/// Compares the cluster's topics with those in the file. The error lists every impossible change.
async fn compare_topics(
    admin: &Admin,
    wanted: &[WantedTopic],
    known: &[TopicListing],
) -> Result<Vec<Difference>, Failure> {
    let mut differences = Vec::new();
    let mut refusals = Vec::new();
    let known: BTreeSet<_> = known.iter().map(|topic| &topic.name).collect();
    let names = wanted.iter().map(|topic| &topic.name).filter(|name| known.contains(name));
    let described = admin.describe_named_topics(&names.cloned().collect::<Vec<_>>()).await?;
    let described: BTreeMap<_, _> = described.iter().map(|topic| (&topic.name, topic)).collect();
    for topic in wanted {
        match Difference::of(topic, described.get(&topic.name).copied()) {
            Ok(difference) => differences.push(with_kept_retention(admin, difference).await),
            Err(refusal) => refusals.push(refusal),
        }
    }
    refuse_all(refusals)?;
    Ok(differences)
}

fn refuse_all(mut refusals: Vec<String>) -> Result<(), Failure> {
    if refusals.is_empty() {
        return Ok(());
    }
    refusals.push("nothing was changed".to_owned());
    Err(Failure::failed(refusals.join("\n")))
}

/// A topic of a queue must exist, or be in the file.
async fn compare_queues(
    admin: &Admin,
    wanted: &TopicFile,
) -> Result<Vec<QueueDifference>, Failure> {
    let mut differences = Vec::new();
    for queue in &wanted.queues {
        let refused = |failure| refusal_of_queue(&queue.group, failure);
        let found = QueueDifference::find(admin, &queue.group, &queue.options).await;
        let difference = found.map_err(refused)?;
        let in_file = |name: &str| wanted.topics.iter().find(|topic| topic.name == name);
        for topic in difference.added_topics.iter().filter(|topic| in_file(topic).is_none()) {
            admin.describe_topic_metadata(topic).await.map_err(|error| refused(error.into()))?;
        }
        if let Some(topic) = difference.dead_letter_topic.as_deref().and_then(in_file)
            && topic.configs.get("cleanup.policy").is_some_and(|policy| policy.contains("compact"))
        {
            let name = &topic.name;
            let text =
                format!("topic {name} cannot take dead letters: the file makes it compacted");
            return Err(refused(Failure::failed(text)));
        }
        differences.push(difference);
    }
    Ok(differences)
}

fn refusal_of_queue(group: &str, failure: Failure) -> Failure {
    let failure = match failure {
        // The keys of the file are those of the HTTP API.
        usage @ Failure::Usage(_) => Failure::failed(usage.into_wording().for_http()),
        other => other,
    };
    failure.map_text(|text| format!("queue {group}: {text}")).with_postscript("nothing was changed")
}

/// Adds the settings that a topic needs if the change protects it.
async fn with_kept_retention(admin: &Admin, mut difference: Difference) -> Difference {
    let existing = (!difference.is_new).then_some(difference.topic.as_str());
    let kept = retention_to_keep(admin, existing, &difference.changed_configs()).await;
    for (key, value) in kept {
        difference.keep(key, value);
    }
    difference
}

/// Requests only the lists that the file concerns, because each list needs a right on the cluster.
/// Also returns the ACLs and quotas that a revocation keeps.
async fn compare_access(
    admin: &Admin,
    wanted: &TopicFile,
    revokes: bool,
) -> Result<(AccessDifference, Vec<KeptEntry>), Failure> {
    let names_users = !wanted.named_users().is_empty();
    let mut acls = AclDifference::default();
    let mut kept = Vec::new();
    if names_users {
        let listing = admin.list_access().await?;
        acls = AclDifference::of(wanted, &listing)?;
        if revokes {
            kept = acls.revoke_unlisted(wanted, &listing.caller);
        }
    }
    let needs_quotas = !wanted.quotas.is_empty() || revokes && names_users;
    let stored = if needs_quotas { admin.list_quotas().await? } else { Vec::new() };
    if revokes {
        kept.extend(unlisted::quotas(wanted, &stored));
    }
    Ok((AccessDifference { acls, quotas: QuotaChange::all(&wanted.quotas, &stored) }, kept))
}
