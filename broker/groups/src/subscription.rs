//! Subscriptions: topic names and patterns, and the existing topics that match them.

use std::collections::BTreeMap;
use std::sync::Arc;

use thalweg_protocol::{TopicId, TopicName};

use crate::error::GroupError;
use crate::member::Member;
use crate::options::Topics;
use crate::pattern::{Matched, Pattern};
use crate::record::Name;
use crate::request::{Heartbeat, Subscription};
use crate::state::Groups;
use crate::viewer::Viewer;

/// The maximum number of topics that one member may name.
const NAMES_MAX: usize = 10_000;

/// The maximum total length of their names, in bytes. It limits the memory for each member.
const NAMES_BYTES_MAX: usize = 256 * 1_024;

/// The maximum number of different patterns in one group. Each is matched against every topic when one is created.
const PATTERNS_MAX: usize = 100;

/// Checks the limits on the names of a subscription.
pub(crate) fn check_names(group: &str, names: &[String]) -> Result<(), GroupError> {
    let invalid = |what: String| GroupError::InvalidRequest { group: group.to_owned(), what };
    let count = names.len();
    if count > NAMES_MAX {
        return Err(invalid(format!("{count} topics are named, the maximum is {NAMES_MAX}")));
    }
    let bytes: usize = names.iter().map(String::len).sum();
    if bytes > NAMES_BYTES_MAX {
        let text =
            format!("the topics' names have {bytes} bytes, the maximum is {NAMES_BYTES_MAX}");
        return Err(invalid(text));
    }
    for name in names {
        TopicName::new(name).map_err(|error| invalid(error.to_string()))?;
    }
    Ok(())
}

/// The existing topics that match the subscription of a member, in ascending order.
fn topics_of(
    member: &Member,
    subscription: &Subscription,
    topics: &dyn Topics,
    matched: &mut Matched,
) -> Vec<TopicId> {
    let named = subscription.names.iter().filter_map(|name| topics.named(name));
    let mut found: Vec<TopicId> = named.map(|facts| facts.id).collect();
    if let Some(pattern) = &member.pattern {
        let (_, ids) = matched.entry(Arc::as_ptr(pattern)).or_insert_with(|| {
            let mut ids = Vec::new();
            topics.each(&mut |name, facts| {
                if pattern.matches(name) {
                    ids.push(facts.id);
                }
            });
            (Arc::clone(pattern), ids)
        });
        found.extend(ids.iter().filter(|id| member.may_match(**id, topics)));
    }
    found.sort_unstable();
    found.dedup();
    found
}

impl Groups {
    /// Compiles the pattern of a subscription, unless a member of this shard uses it already.
    pub(crate) fn compile(
        &mut self,
        group: &str,
        subscription: &Subscription,
    ) -> Result<Option<Arc<Pattern>>, GroupError> {
        let Some(text) = &subscription.pattern else { return Ok(None) };
        let refused = |reason: String| {
            let pattern = text.chars().take(80).collect();
            GroupError::InvalidPattern { pattern, reason }
        };
        let pattern = self.patterns.compiled(text).map_err(refused)?;
        let members = self.groups.get(group).into_iter().flat_map(|group| group.members.values());
        let mut others: Vec<_> =
            members.filter_map(|m| m.pattern.as_ref().map(Arc::as_ptr)).collect();
        others.sort_unstable();
        others.dedup();
        if others.len() >= PATTERNS_MAX && !others.contains(&Arc::as_ptr(&pattern)) {
            return Err(refused(format!(
                "the members of group {group:?} use {} different patterns, which is the maximum",
                others.len()
            )));
        }
        Ok(Some(pattern))
    }

    /// Notes the sender of a member's heartbeat. If that may change the topics of the member's pattern, the pattern is matched
    /// again before the heartbeat gets its response.
    pub(crate) fn note_viewer(&mut self, beat: &Heartbeat, topics: &dyn Topics) {
        let group = self.groups.get_mut(beat.group.as_str());
        let Some(member) = group.and_then(|group| group.members.get_mut(beat.member.as_str()))
        else {
            return;
        };
        if member.viewer.as_ref() == Some(&beat.viewer) {
            return;
        }
        let saw_all = member.viewer.is_none() && !topics.has_acls();
        let sees_the_same = saw_all && beat.viewer == Viewer::Unrestricted;
        member.viewer = Some(beat.viewer.clone());
        let has_pattern =
            member.stored.as_ref().is_some_and(|it| it.subscription.pattern.is_some());
        if has_pattern && !sees_the_same {
            self.dirty.insert(beat.group.as_str().into());
        }
    }

    /// The number of compiled patterns, which is the main cost of a flood of them.
    pub const fn compilations(&self) -> u64 {
        self.patterns.compilations()
    }

    /// Updates the topics that match the subscriptions of a group. Returns whether they have changed.
    pub(crate) fn resolve(
        &mut self,
        name: &Name,
        topics: &dyn Topics,
        matched: &mut Matched,
    ) -> bool {
        let Self { groups, patterns, .. } = self;
        let Some(group) = groups.get_mut(name) else { return false };
        let mut all = BTreeMap::new();
        let mut changed = false;
        for member in group.members.values_mut() {
            let Some(stored) = &member.stored else { continue };
            if let (None, Some(text)) = (&member.pattern, &stored.subscription.pattern) {
                let compiled = patterns.compiled(text);
                member.pattern = Some(compiled.unwrap_or_else(|_| Arc::new(Pattern::NOTHING)));
            }
            let wanted = topics_of(member, &stored.subscription, topics, matched);
            for facts in wanted.iter().filter_map(|id| topics.with_id(*id)) {
                all.insert(facts.id, facts.partitions);
            }
            changed |= member.topics != wanted;
            member.topics = wanted;
        }
        changed |= group.topics != all;
        group.topics = all;
        changed
    }
}
