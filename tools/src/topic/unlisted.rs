//! Decides about the entries that a team's file lacks: whether `topic apply` may go on despite
//! them, and which of them `--revoke-unlisted` keeps. Pure.

use clap::Args;
use serde::Serialize;
use thalweg_client::access::{
    Acl, Operation, Permission, Quota, QuotaName, ResourceKind, WILDCARD,
};
use thalweg_client::admin::TopicListing;
use thalweg_config::TopicRule;
use thalweg_operations::access::quota_in_words;
use thalweg_operations::failure::Failure;
use thalweg_operations::queues::QueueDifference;

use super::wanted::TopicFile;

/// The decision about the further permissions of the file's users and topics. Such a permission
/// was deleted from the file, or belongs to another file, and the cluster cannot tell which.
#[derive(Debug, Args)]
pub(super) struct UnlistedArgs {
    /// Revoke the further permissions of the file's users, and on its topics; never a denial, a
    /// permission of yourself, or one of * beyond the file's topics
    #[arg(long)]
    pub(super) revoke_unlisted: bool,
    /// Keep those permissions, as files that share a user or a topic need it; with
    /// --revoke-unlisted, only those that it leaves
    #[arg(long)]
    keep_unlisted: bool,
}

impl UnlistedArgs {
    /// Fails if a permission among the `remaining` ACLs would stay in force without a decision.
    pub(super) fn check(&self, remaining: &[Acl]) -> Result<(), Failure> {
        let permissions = remaining.iter().filter(|acl| acl.permission == Permission::Allow);
        let lines: Vec<String> = permissions.map(Acl::to_string).collect();
        if self.keep_unlisted || lines.is_empty() {
            return Ok(());
        }
        let hint = if self.revoke_unlisted {
            "--revoke-unlisted leaves your own permissions, and those of * beyond the file's \
             topics: revoke them with `thalweg acl remove`, list them in the file, or add \
             --keep-unlisted"
        } else {
            "--revoke-unlisted revokes them; if another file gives them, add --keep-unlisted"
        };
        let text = format!(
            "nothing was changed, because these permissions are not in the file and would stay \
             in force:\n  {}",
            lines.join("\n  ")
        );
        Err(Failure::failed(text).with_hint(hint))
    }
}

/// Something that stays although the file does not name it.
#[derive(Serialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub(super) struct KeptEntry {
    pub(super) kind: KeptKind,
    /// The entry in words.
    pub(super) entry: String,
}

/// The reason why an entry stays.
#[derive(Clone, Copy, Serialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "kebab-case")]
pub(super) enum KeptKind {
    /// Its removal would widen rights.
    Denial,
    /// A permission of the user `*` beyond the file's topics, on which other teams may depend.
    OfEverybody,
    /// A permission of the caller or of a group of its token, whose removal could lock it out.
    OfCaller,
    Quota,
    Rule,
    Topic,
}

impl KeptKind {
    /// `None` if the ACL may be revoked.
    pub(super) fn of_acl(acl: &Acl, wanted: &TopicFile, caller: &[String]) -> Option<Self> {
        if acl.permission == Permission::Deny {
            Some(Self::Denial)
        } else if acl.user == WILDCARD {
            (!wanted.has_topic_of(acl)).then_some(Self::OfEverybody)
        } else {
            caller.contains(&acl.user).then_some(Self::OfCaller)
        }
    }

    /// The kind in words, and the command that removes such an entry.
    pub(super) const fn words(self) -> (&'static str, &'static str) {
        match self {
            Self::Denial => ("a denial", "acl remove"),
            Self::OfEverybody => ("everybody's right", "acl remove"),
            Self::OfCaller => ("your own right", "acl remove"),
            Self::Quota => ("a quota", "quota remove"),
            Self::Rule => ("a rule", "cluster set --reset"),
            Self::Topic => ("a topic", "topic delete"),
        }
    }
}

/// The further quotas of the users that have rights or a quota in the file.
pub(super) fn quotas(wanted: &TopicFile, stored: &[Quota]) -> Vec<KeptEntry> {
    let users = wanted.named_users();
    let is_related = |quota: &&Quota| {
        matches!(&quota.entity.user, Some(QuotaName::Named(user)) if users.contains(user.as_str()))
            || wanted.quotas.iter().any(|listed| listed.entity == quota.entity)
    };
    let is_listed = |quota: &Quota| {
        wanted.quotas.iter().any(|listed| listed.entity == quota.entity && listed.key == quota.key)
    };
    let unlisted = stored.iter().filter(is_related).filter(|quota| !is_listed(quota));
    let entry = |quota: &Quota| format!("{}: {}", quota.entity, quota_in_words(quota));
    unlisted.map(|quota| KeptEntry { kind: KeptKind::Quota, entry: entry(quota) }).collect()
}

pub(super) fn rules(unlisted: &[TopicRule]) -> impl Iterator<Item = KeptEntry> {
    unlisted.iter().map(|rule| KeptEntry { kind: KeptKind::Rule, entry: rule.to_string() })
}

/// The further topics that a rule of the file matches, or that a user of the file may create.
/// Entries for all topics do not make them the team's.
pub(super) fn topics(
    wanted: &TopicFile,
    queues: &[QueueDifference],
    known: &[TopicListing],
) -> Vec<KeptEntry> {
    let may_create = |acl: &&Acl| {
        acl.permission == Permission::Allow
            && matches!(acl.operation, Operation::All | Operation::Create)
            && acl.pattern.name != WILDCARD
    };
    let acls: Vec<&Acl> = wanted.acls.iter().filter(may_create).collect();
    let rules = wanted.rules.iter().filter(|rule| !rule.pattern.start().is_empty());
    let is_related = |name: &str| {
        rules.clone().any(|rule| rule.pattern.matches(name))
            || acls.iter().any(|acl| acl.pattern.matches(ResourceKind::Topic, name))
    };
    let is_listed = |name: &str| {
        wanted.topics.iter().any(|topic| topic.name == name)
            || queues.iter().any(|queue| queue.dead_letter_topic.as_deref() == Some(name))
    };
    let names = known.iter().filter(|topic| !topic.internal).map(|topic| topic.name.as_str());
    let unlisted = names.filter(|name| is_related(name) && !is_listed(name));
    unlisted.map(|name| KeptEntry { kind: KeptKind::Topic, entry: name.to_owned() }).collect()
}
