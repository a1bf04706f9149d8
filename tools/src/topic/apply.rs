//! `thalweg topic apply`: makes topics, queues, rights, quotas and rules match a file. Shows the
//! differences first, and asks for confirmation.

use std::path::PathBuf;

use clap::{Args, ValueHint};
use serde::Serialize;
use thalweg_client::Admin;
use thalweg_command::confirm::{ask, consent_to, is_as_shown, unknown_losses};
use thalweg_command::connect::Connect;
use thalweg_command::console::Console;
use thalweg_operations::access::{self, ShownAcl, group_quota_warning};
use thalweg_operations::failure::Failure;
use thalweg_operations::queues::QueueDifference;
use thalweg_operations::topics::{self, moved_keys_note};
use thalweg_operations::{Fingerprint, Preview, values};

use super::access_difference::{QuotaChange, ShownQuotaChange};
use super::difference::Difference;
use super::plan::CheckedChanges;
use super::rule_difference::RuleChange;
use super::unlisted::{KeptEntry, UnlistedArgs};
use super::wanted::{self, TopicFile};

/// Options of `thalweg topic apply`.
#[derive(Debug, Args)]
#[command(
    after_help = "If a file with rights lacks a permission of one of its users, or on one of its \
    topics, the command fails, unless --revoke-unlisted or --keep-unlisted decides. Whatever else the file does not name stays. \
    No topic is deleted, and no partition removed.\n\n\
    Such a file:\n  \
    [[topic]]\n  \
    name = \"orders\"\n  \
    partitions = 12\n  \
    replication_factor = 3\n  \
    config.retention.ms = \"7d\"\n  \
    config.cleanup.policy = \"compact\"\n\n  \
    [[queue]]\n  \
    name = \"mailers\"\n  \
    topics = [\"orders\"]\n  \
    attempts = 10\n  \
    lock = \"2min\"\n\n  \
    [[user]]\n  \
    name = \"billing\"\n  \
    read = [\"orders\", \"payments.*\"]\n\n  \
    [[acl]]\n  \
    user = \"billing\"\n  \
    operations = [\"read\"]\n  \
    topics = [\"payments.cards\"]\n  \
    deny = true\n\n  \
    [[quota]]\n  \
    user = \"billing\"\n  \
    consume = \"20MiB\"\n\n  \
    [[rule]]\n  \
    topics = [\"payments.*\"]\n  \
    space_limit = \"200GiB\"\n  \
    partitions.max = 200\n\n\
    A [[queue]] also takes from, ordered, backoff, dead_letter_topic and config. \
    A [[user]] also takes write, group, manage, monitor, admin and login. \
    An [[acl]] also takes groups, transactional_ids, cluster and host. \
    A [[quota]] also takes client_id, produce, request_percentage and connections. \
    A [[rule]] also takes replicas.min, and bounds for settings, such as retention.ms.max."
)]
pub(crate) struct ApplyArgs {
    /// A TOML file that describes topics, queues, rights, quotas and rules; - is standard input
    #[arg(value_hint = ValueHint::FilePath)]
    file: PathBuf,
    #[command(flatten)]
    unlisted: UnlistedArgs,
    /// Only show what would change
    #[arg(long, visible_alias = "validate")]
    dry_run: bool,
    /// Do not ask for confirmation; needed in scripts
    #[arg(short, long, conflicts_with = "dry_run")]
    yes: bool,
    #[command(flatten)]
    connect: Connect,
}

/// The result as JSON.
#[derive(Serialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub(crate) struct ApplyJson<'a> {
    applied: bool,
    topics: &'a [Difference],
    queues: &'a [QueueDifference],
    /// The ACLs that are added.
    acls: Vec<ShownAcl>,
    /// The ACLs that `--revoke-unlisted` removes.
    revoked_acls: Vec<ShownAcl>,
    /// The other ACLs of the file's users and topics that the file does not name. They stay.
    unlisted_acls: Vec<ShownAcl>,
    /// The quotas that change.
    quotas: Vec<ShownQuotaChange<'a>>,
    /// The rules that change.
    rules: &'a [RuleChange],
    /// The users that get a permission, but have no password and no permission so far. They are
    /// new, or were removed.
    unknown_users: &'a [String],
    /// With `--revoke-unlisted`: what stays although the file does not name it.
    kept: &'a [KeptEntry],
}

impl ApplyArgs {
    pub(super) async fn run(self, console: &mut Console) -> Result<(), Failure> {
        let wanted = wanted::read(&self.file)?;
        if let Some(warning) = wanted.quotas.iter().find_map(|it| group_quota_warning(&it.entity)) {
            console.note(warning);
        }
        let admin = self.connect.client()?.admin();
        let plan = self.confirmed_plan(&admin, &wanted, console).await?;
        let is_applied = !self.dry_run && plan.is_change();
        if is_applied {
            execute(&admin, &plan, console).await?;
        } else if plan.is_change() {
            console.note("nothing was changed: leave out --dry-run to make these changes");
        }
        if console.is_json() {
            console.json(&ApplyJson {
                applied: is_applied,
                topics: &plan.topics,
                queues: &plan.queues,
                acls: access::shown(&plan.access.acls.new),
                revoked_acls: access::shown(&plan.access.acls.revoked),
                unlisted_acls: access::shown(&plan.access.acls.unlisted),
                rules: &plan.rules.changes,
                unknown_users: &plan.access.acls.unknown_users,
                kept: &plan.kept,
                quotas: plan.access.quotas.iter().map(QuotaChange::shown).collect(),
            })?;
        }
        Ok(())
    }

    /// Shows the changes, and asks until the answer applies to the present state of the cluster.
    async fn confirmed_plan(
        &self,
        admin: &Admin,
        wanted: &TopicFile,
        console: &mut Console,
    ) -> Result<CheckedChanges, Failure> {
        let revokes = self.unlisted.revoke_unlisted;
        let mut shown = ApplyPreview::find(admin, wanted, revokes).await?;
        loop {
            self.show(&shown, wanted, console)?;
            if self.yes || self.dry_run || !shown.plan.is_change() {
                return Ok(shown.plan);
            }
            ask(console, "Make these changes?")?;
            let current = ApplyPreview::find(admin, wanted, revokes).await?;
            if is_as_shown(console, &shown, &current) {
                self.unlisted.check(&current.plan.access.acls.unlisted)?;
                return Ok(current.plan);
            }
            shown = current;
        }
    }

    fn show(
        &self,
        ApplyPreview { plan, losses, .. }: &ApplyPreview,
        wanted: &TopicFile,
        console: &mut Console,
    ) -> Result<(), Failure> {
        if !console.is_json() {
            plan.show(wanted, console)?;
        }
        console.flush()?;
        note_unlisted_topics(plan, console);
        self.unlisted.check(&plan.access.acls.unlisted)?;
        if !self.unlisted.revoke_unlisted {
            note_unlisted_acls(plan, console);
        }
        note_unknown_users(plan, console);
        for difference in plan.changed_topics().into_iter().filter(|it| it.adds_partitions()) {
            console.note(&moved_keys_note(&difference.topic));
        }
        // The question about the whole file covers these losses.
        consent_to(console, Ok(losses.clone()), true)
    }
}

/// The changes, and the losses by them.
struct ApplyPreview {
    plan: CheckedChanges,
    losses: Vec<String>,
    loss_facts: Vec<Fingerprint>,
}

impl ApplyPreview {
    async fn find(admin: &Admin, wanted: &TopicFile, revokes: bool) -> Result<Self, Failure> {
        let plan = CheckedChanges::checked(admin, wanted, revokes).await?;
        let mut losses = Vec::new();
        let mut loss_facts = Vec::new();
        for difference in plan.changed_topics().into_iter().filter(|it| !it.is_new) {
            let names = std::slice::from_ref(&difference.topic);
            let found = topics::losses(admin, names, &difference.as_change()).await;
            loss_facts.extend(found.as_ref().map(Preview::fingerprint));
            losses.extend(found.map_or_else(unknown_losses, |found| found.sentences));
        }
        for difference in plan.changed_queues() {
            let found = difference.losses(admin).await.unwrap_or_else(unknown_losses);
            loss_facts.push(Fingerprint::of(&found.len()));
            losses.extend(found);
        }
        Ok(Self { plan, losses, loss_facts })
    }
}

impl Preview for ApplyPreview {
    fn fingerprint(&self) -> Fingerprint {
        Fingerprint::of(&(self.plan.fingerprint(), &self.loss_facts))
    }
}

/// A user who deletes a topic from a queue in the file must not take its jobs for ended.
fn note_unlisted_topics(plan: &CheckedChanges, console: &Console) {
    for queue in &plan.queues {
        for topic in &queue.unlisted_topics {
            let name = values::shell_word(&queue.group);
            console.note(&format!(
                "note: queue {name} also reads topic {topic}, until \
                 `thalweg group delete-offsets {name} --topic {topic}`"
            ));
        }
    }
}

/// Names the denials that stay, and the permissions that `--keep-unlisted` keeps.
fn note_unlisted_acls(plan: &CheckedChanges, console: &Console) {
    let unlisted = &plan.access.acls.unlisted;
    if !unlisted.is_empty() {
        console.note("these ACLs are not in the file, and stay until `thalweg acl remove`:");
    }
    for acl in unlisted {
        console.note(&format!("  {acl}"));
    }
}

/// An outdated file must not give a removed user its rights back unnoticed.
fn note_unknown_users(plan: &CheckedChanges, console: &Console) {
    for user in &plan.access.acls.unknown_users {
        console.note(&format!(
            "warning: user {user:?} has no password and no permission, so it is new or was \
             removed; the file's rights would apply to every certificate or token with this name"
        ));
    }
}

/// Sets the rules before the topics that they judge, changes the topics before their queues, and
/// the ACLs last, because a new denial may also apply to the caller.
async fn execute(
    admin: &Admin,
    plan: &CheckedChanges,
    console: &mut Console,
) -> Result<(), Failure> {
    if !plan.rules.changes.is_empty() {
        admin.alter_cluster(plan.rules.request()).await?;
        if !console.is_json() {
            console.line(&format!("set {}", values::count(plan.rules.changes.len(), "rule")))?;
        }
    }
    change_topics(admin, plan, console).await?;
    for difference in plan.changed_queues() {
        let done = difference.execute(admin).await?;
        for warning in &done.warnings {
            console.note(warning);
        }
        if !console.is_json() {
            for topic in &done.result.created_topics {
                console.line(&format!("created topic {topic}"))?;
            }
            let verb = if difference.is_new { "created" } else { "altered" };
            console.heading(&format!("{verb} queue {}", difference.group))?;
        }
    }
    if plan.access.is_change() {
        for warning in access::alter(admin, plan.access.changes(), ()).await?.warnings {
            console.note(&warning);
        }
        if !console.is_json() {
            let acls = values::count(plan.access.acls.new.len(), "ACL");
            let quotas = values::count(plan.access.quotas.len(), "quota");
            console.line(&format!("added {acls}, set {quotas}"))?;
            if let count @ 1.. = plan.access.acls.revoked.len() {
                console.line(&format!("revoked {}", values::count(count, "ACL")))?;
            }
        }
    }
    Ok(())
}

async fn change_topics(
    admin: &Admin,
    plan: &CheckedChanges,
    console: &mut Console,
) -> Result<(), Failure> {
    let (names, topics) = plan.new_topics();
    let results = admin.create_topics(topics).await;
    for (name, result) in names.into_iter().zip(&results) {
        if result.is_ok() && !console.is_json() {
            console.line(&format!("created topic {name}"))?;
        }
    }
    if let Some(error) = results.into_iter().find_map(Result::err) {
        return Err(error.into());
    }
    for (name, change) in plan.altered_topics() {
        admin.alter_topic(change).await?;
        if !console.is_json() {
            console.line(&format!("altered topic {name}"))?;
        }
    }
    Ok(())
}
