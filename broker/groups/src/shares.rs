//! The share of each user in a broker's groups and transactional ids.
//!
//! A group or an id counts for the user who has created it. Those without a creator, from clients
//! without a login or from earlier releases, count together like those of one more user.
//!
//! A user may create another one while `own < 2 * limit - total`, where `total` counts all users.
//! So nobody is refused below the limit, and a single user gets exactly the limit. If that user has
//! taken it all, a second user still gets half of the limit, a third a quarter, and so on.

use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;

/// The things of which each user has a share.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ShareKind {
    Groups,
    TransactionalIds,
}

/// The numbers of groups or transactional ids with a creator in the other shards of a broker.
pub trait OtherShards: Sync {
    fn of_user(&self, kind: ShareKind, user: &str) -> usize;

    fn of_all_users(&self, kind: ShareKind) -> usize;
}

/// The numbers of groups or transactional ids with a creator in one shard.
#[derive(Clone, Debug, Default)]
pub struct UserCounts {
    by_user: HashMap<Arc<str>, usize>,
    total: usize,
}

impl UserCounts {
    pub fn of_user(&self, user: &str) -> usize {
        self.by_user.get(user).copied().unwrap_or(0)
    }

    pub const fn of_all_users(&self) -> usize {
        self.total
    }

    /// Returns the user's name as it is known already: each record has a copy of its own.
    fn add(&mut self, user: Arc<str>) -> Arc<str> {
        self.total += 1;
        let entry = self.by_user.entry(user);
        let known = Arc::clone(entry.key());
        *entry.or_default() += 1;
        known
    }

    fn subtract(&mut self, user: &str) {
        let Some(count) = self.by_user.get_mut(user) else { return };
        self.total -= 1;
        *count -= 1;
        if *count == 0 {
            self.by_user.remove(user);
        }
    }
}

/// The creators of the groups, or of the transactional ids, of one shard.
#[derive(Debug)]
pub(crate) struct Creators {
    kind: ShareKind,
    by_name: BTreeMap<Arc<str>, Arc<str>>,
    counts: UserCounts,
}

impl Creators {
    pub(crate) fn new(kind: ShareKind) -> Self {
        Self { kind, by_name: BTreeMap::new(), counts: UserCounts::default() }
    }

    pub(crate) fn of(&self, name: &str) -> Option<&Arc<str>> {
        self.by_name.get(name)
    }

    pub(crate) const fn counts(&self) -> &UserCounts {
        &self.counts
    }

    /// Each group or id with its creator, by name.
    pub(crate) fn iter(&self) -> impl Iterator<Item = (Arc<str>, Arc<str>)> {
        self.by_name.iter().map(|(name, user)| (Arc::clone(name), Arc::clone(user)))
    }

    /// Applies a record, both live and when loading.
    pub(crate) fn replay(&mut self, name: Arc<str>, user: Option<Arc<str>>) {
        if let Some(earlier) = self.by_name.remove(&name) {
            self.counts.subtract(&earlier);
        }
        if let Some(user) = user {
            self.by_name.insert(name, self.counts.add(user));
        }
    }

    /// Whether the user may create another group or id on a broker that has `total` of them.
    pub(crate) fn has_room(
        &self,
        user: Option<&str>,
        total: usize,
        max: usize,
        others: Option<&dyn OtherShards>,
    ) -> bool {
        if total < max {
            return true;
        }
        let own = if let Some(user) = user {
            self.counts.of_user(user) + others.map_or(0, |it| it.of_user(self.kind, user))
        } else {
            let elsewhere = others.map_or(0, |it| it.of_all_users(self.kind));
            total.saturating_sub(self.counts.of_all_users() + elsewhere)
        };
        own < max.saturating_mul(2).saturating_sub(total)
    }
}
