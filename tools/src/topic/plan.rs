//! The plan of `topic apply`: the differences between a file and the cluster, and their display.

use thalweg_client::Admin;
use thalweg_client::access::AclFilter;
use thalweg_operations::failure::Failure;
use thalweg_operations::queues::QueueDifference;
use thalweg_operations::topics::retention_to_keep;
use thalweg_operations::values::count;
use thalweg_operations::wording::for_http;

use super::access_difference::AccessDifference;
use super::difference::{Change, Difference};
use super::wanted::{Wanted, WantedTopic};
use crate::console::Console;
use crate::table::Table;

/// Changes that the controller has checked.
pub(super) struct Plan {
    /// Every topic of the file, also those without a change.
    pub(super) topics: Vec<Difference>,
    /// Every queue of the file.
    pub(super) queues: Vec<QueueDifference>,
    pub(super) access: AccessDifference,
}

impl Plan {
    /// Fails if any change is impossible, so that none is made.
    pub(super) async fn checked(admin: &Admin, wanted: &Wanted) -> Result<Self, Failure> {
        let topics = compare_topics(admin, &wanted.topics).await?;
        let queues = compare_queues(admin, wanted).await?;
        let plan = Self { topics, queues, access: compare_access(admin, wanted).await? };
        for difference in plan.changed_topics() {
            match difference.change() {
                Change::Create(topic) => drop(admin.validate_topic(topic).await?),
                Change::Alter(topic) => admin.validate_alter(topic).await?,
            }
        }
        if plan.access.is_change() {
            admin.validate_access(plan.access.changes()).await?;
        }
        Ok(plan)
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
    }

    /// Prints a table and a summary for each kind of item that changes.
    pub(super) fn show(&self, wanted: &Wanted, console: &mut Console) -> Result<(), Failure> {
        if !self.is_change() {
            let line = format!("{} as the file says: nothing to change", contents(wanted));
            return Ok(console.line(&line)?);
        }
        let sections = [
            self.topic_section(console),
            self.queue_section(console),
            self.acl_section(wanted),
            self.quota_section(wanted),
        ];
        for (index, (table, summary)) in sections.iter().flatten().enumerate() {
            if index > 0 {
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

    fn acl_section(&self, wanted: &Wanted) -> Option<(Table, String)> {
        let acls = &self.access.new_acls;
        let mut table = Table::new(&["acl"]);
        for acl in acls {
            table.row([acl.to_string()]);
        }
        let same = wanted.acls.len() - acls.len();
        let summary = format!("{} to add, {same} as the file says", count(acls.len(), "ACL"));
        (!acls.is_empty()).then_some((table, summary))
    }

    fn quota_section(&self, wanted: &Wanted) -> Option<(Table, String)> {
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
fn contents(Wanted { topics, queues, acls, quotas }: &Wanted) -> String {
    let kinds = [
        (topics.len(), "topic"),
        (queues.len(), "queue"),
        (acls.len(), "ACL"),
        (quotas.len(), "quota"),
    ];
    let present = kinds.into_iter().filter(|(number, _)| *number > 0);
    present.map(|(number, kind)| count(number, kind)).collect::<Vec<_>>().join(", ")
}

/// Compares the cluster's topics with those in the file. The error lists every impossible change.
async fn compare_topics(admin: &Admin, wanted: &[WantedTopic]) -> Result<Vec<Difference>, Failure> {
    let known = admin.list_topics().await?;
    let mut differences = Vec::new();
    let mut refusals = Vec::new();
    for topic in wanted {
        let found = if known.iter().any(|it| it.name == topic.name) {
            Some(admin.describe_topic(&topic.name).await?)
        } else {
            None
        };
        match Difference::of(topic, found.as_ref()) {
            Ok(difference) => differences.push(with_kept_retention(admin, difference).await),
            Err(refusal) => refusals.push(refusal),
        }
    }
    if refusals.is_empty() {
        return Ok(differences);
    }
    refusals.push("nothing was changed".to_owned());
    Err(Failure::failed(refusals.join("\n")))
}

/// A topic of a queue must exist, or be in the file.
async fn compare_queues(admin: &Admin, wanted: &Wanted) -> Result<Vec<QueueDifference>, Failure> {
    let mut differences = Vec::new();
    for queue in &wanted.queues {
        let refused = |failure: Failure| {
            failure.map_text(|text| format!("queue {}: {text}\nnothing was changed", queue.group))
        };
        let found = QueueDifference::find(admin, &queue.group, &queue.options).await;
        // The keys of the file are those of the HTTP API.
        let difference = found.map_err(|failure| match failure {
            Failure::Usage(text) => refused(Failure::failed(for_http(text))),
            other => refused(other),
        })?;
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
async fn compare_access(admin: &Admin, wanted: &Wanted) -> Result<AccessDifference, Failure> {
    let acls = if wanted.acls.is_empty() {
        Vec::new()
    } else {
        admin.list_acls(AclFilter::default()).await?
    };
    let quotas = if wanted.quotas.is_empty() { Vec::new() } else { admin.list_quotas().await? };
    Ok(AccessDifference::of(wanted, &acls, &quotas))
}
