//! The distinct subscriptions of one group, with the topics that match them.
//!
//! The topics of a subscription are looked up once for all its members, and again only after a
//! topic has changed that it names or matches.
//!
//! Invariant: after [`Subscribed::resolve`], members with equal topics share one list. So two lists
//! can be compared by their addresses.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use thalweg_protocol::TopicId;

use crate::member::Member;
use crate::options::{ClusterTopics, TopicChanges};
use crate::pattern::{Matched, Pattern, Patterns};
use crate::record::Name;
use crate::request::Subscription;

/// The subscriptions of a group. They are kept only in memory.
#[derive(Clone, Debug, Default)]
pub(crate) struct Subscribed {
    entries: BTreeMap<Subscription, Entry>,
    /// The distinct values of [`Member::topics`].
    lists: BTreeSet<Arc<[TopicId]>>,
    /// The topics in those lists, with their numbers of partitions.
    topics: BTreeMap<TopicId, usize>,
}

/// One distinct subscription.
#[derive(Clone, Debug, Default)]
struct Entry {
    members: BTreeSet<Name>,
    /// The members whose lists of topics may be wrong.
    outdated: BTreeSet<Name>,
    /// Compiled when a member joins, or after a load when it is first needed.
    pattern: Option<Arc<Pattern>>,
    /// `None` until the next look-up.
    found: Option<Found>,
}

#[derive(Clone, Debug)]
struct Found {
    named: Vec<TopicId>,
    /// Of these, each member gets only the topics that it may describe.
    matched: Vec<TopicId>,
}

impl Subscribed {
    /// The existing topics to which members are subscribed, with their numbers of partitions.
    pub(crate) const fn topics(&self) -> &BTreeMap<TopicId, usize> {
        &self.topics
    }

    pub(crate) fn patterns(&self) -> BTreeSet<&str> {
        self.entries.keys().filter_map(|subscription| subscription.pattern.as_deref()).collect()
    }

    /// The names in all subscriptions, even if no topic has them. A name may be repeated.
    pub(crate) fn names(&self) -> impl Iterator<Item = &str> {
        self.entries.keys().flat_map(|subscription| &subscription.names).map(String::as_str)
    }

    /// Moves a member from one subscription to another.
    pub(crate) fn replace(
        &mut self,
        id: &Name,
        old: Option<&Subscription>,
        new: Option<&Subscription>,
    ) {
        if old == new {
            return;
        }
        if let Some(old) = old
            && let Some(entry) = self.entries.get_mut(old)
        {
            entry.members.remove(id);
            entry.outdated.remove(id);
            if entry.members.is_empty() {
                self.entries.remove(old);
            }
        }
        if let Some(new) = new {
            let entry = self.entries.entry(new.clone()).or_default();
            entry.members.insert(Arc::clone(id));
            entry.outdated.insert(Arc::clone(id));
        }
    }

    pub(crate) fn keep_pattern(&mut self, subscription: &Subscription, pattern: Arc<Pattern>) {
        if let Some(entry) = self.entries.get_mut(subscription) {
            entry.pattern = Some(pattern);
        }
    }

    /// Notes that the rights of a member may have changed.
    pub(crate) fn outdate_member(&mut self, id: Name, subscription: &Subscription) {
        if let Some(entry) = self.entries.get_mut(subscription) {
            entry.outdated.insert(id);
        }
    }

    /// Forgets the results that the changes may have made wrong. Returns whether there were any.
    /// `verdicts` remembers for all groups whether a pattern matches a changed topic.
    pub(crate) fn outdate(
        &mut self,
        changes: &TopicChanges,
        verdicts: &mut BTreeMap<*const Pattern, bool>,
    ) -> bool {
        let mut is_concerned = false;
        for (subscription, entry) in &mut self.entries {
            let pattern = entry.pattern.as_ref();
            let is_matched = pattern.is_some_and(|pattern| {
                let matches = || changes.names.iter().any(|name| pattern.matches(name));
                *verdicts.entry(Arc::as_ptr(pattern)).or_insert_with(matches)
            });
            let is_named = subscription.names.iter().any(|name| changes.names.contains(name));
            if is_named || is_matched {
                entry.found = None;
            }
            if entry.found.is_none() || (changes.has_new_acls && pattern.is_some()) {
                entry.outdated.clone_from(&entry.members);
                is_concerned = true;
            }
        }
        is_concerned
    }

    /// Updates the topics of the outdated members, and those of the group. Returns whether any of
    /// them have changed.
    pub(crate) fn resolve(
        &mut self,
        members: &mut BTreeMap<Name, Member>,
        topics: &dyn ClusterTopics,
        patterns: &mut Patterns,
        matched: &mut Matched,
    ) -> bool {
        let lists_before = self.lists.len();
        let mut has_looked_up = false;
        let mut has_changed = false;
        for (subscription, entry) in &mut self.entries {
            if entry.found.is_none() {
                entry.look_up(subscription, topics, patterns, matched);
                has_looked_up = true;
            }
            has_changed |= entry.update_members(members, &mut self.lists, topics);
        }
        let added = self.lists.len() - lists_before;
        // A list without another reference belongs to no member any more.
        let removed = self.lists.extract_if(.., |list| Arc::strong_count(list) == 1).count();
        if has_looked_up || added + removed > 0 {
            let counts = self.count_partitions(topics);
            has_changed |= self.topics != counts;
            self.topics = counts;
        }
        has_changed
    }

    fn count_partitions(&self, topics: &dyn ClusterTopics) -> BTreeMap<TopicId, usize> {
        let ids: BTreeSet<_> = self.lists.iter().flat_map(|list| list.iter()).collect();
        let existing = ids.into_iter().filter_map(|id| topics.with_id(*id));
        existing.map(|facts| (facts.id, facts.partitions)).collect()
    }
}

impl Entry {
    fn look_up(
        &mut self,
        subscription: &Subscription,
        topics: &dyn ClusterTopics,
        patterns: &mut Patterns,
        matched: &mut Matched,
    ) {
        if let (None, Some(text)) = (&self.pattern, &subscription.pattern) {
            let compiled = patterns.compiled(text);
            self.pattern = Some(compiled.unwrap_or_else(|_| Arc::new(Pattern::NOTHING)));
        }
        let named = subscription.names.iter().filter_map(|name| topics.named(name));
        let matched = self.pattern.as_ref().map(|pattern| matching(pattern, topics, matched));
        self.found = Some(Found {
            named: named.map(|facts| facts.id).collect(),
            matched: matched.unwrap_or_default(),
        });
    }

    /// Gives each outdated member its list. Returns whether the topics of a member have changed.
    fn update_members(
        &mut self,
        members: &mut BTreeMap<Name, Member>,
        lists: &mut BTreeSet<Arc<[TopicId]>>,
        topics: &dyn ClusterTopics,
    ) -> bool {
        let Some(found) = &self.found else { return false };
        let mut has_changed = false;
        // Most members have equal rights, so their list is made only once.
        let mut by_visible = BTreeMap::<Vec<TopicId>, Arc<[TopicId]>>::new();
        for id in std::mem::take(&mut self.outdated) {
            let Some(member) = members.get_mut(&id) else { continue };
            let visible = found.matched.iter().filter(|topic| member.may_match(**topic, topics));
            let list = by_visible
                .entry(visible.copied().collect())
                .or_insert_with_key(|visible| shared_list(lists, &found.named, visible));
            has_changed |= member.topics != *list;
            member.topics = Arc::clone(list);
        }
        has_changed
    }
}

fn matching(
    pattern: &Arc<Pattern>,
    topics: &dyn ClusterTopics,
    matched: &mut Matched,
) -> Vec<TopicId> {
    let (_, ids) = matched.entry(Arc::as_ptr(pattern)).or_insert_with(|| {
        let mut ids = Vec::new();
        topics.each(&mut |name, facts| {
            if pattern.matches(name) {
                ids.push(facts.id);
            }
        });
        (Arc::clone(pattern), ids)
    });
    ids.clone()
}

/// The list of these topics in ascending order. Adds it to `lists` if it is new.
fn shared_list(
    lists: &mut BTreeSet<Arc<[TopicId]>>,
    named: &[TopicId],
    visible: &[TopicId],
) -> Arc<[TopicId]> {
    let mut ids = [named, visible].concat();
    ids.sort_unstable();
    ids.dedup();
    if let Some(known) = lists.get(ids.as_slice()) {
        return Arc::clone(known);
    }
    let list: Arc<[TopicId]> = ids.into();
    lists.insert(Arc::clone(&list));
    list
}
