//! Members whose clients dropped their ids while the coordinator was away, and have joined as new
//! members.
//!
//! kafka-go and kafkajs do that. Sessions begin anew when a group is loaded, so the rebalance would
//! wait a whole session for the old member, and the group would stand still for longer than its
//! session timeout. Nothing in a join names the old member: its successor is recognised by the
//! client's name and address.

use std::collections::{BTreeSet, HashMap};
use std::sync::Arc;

use thalweg_base::Monotonic;

use super::state::{Classic, ClassicMember};
use super::stored::StoredClassicMember;
use crate::record::Name;

impl Classic {
    /// The members that have a successor, and have been absent for two thirds of a session since
    /// the group was loaded. That allows at least two heartbeats at the recommended interval, and
    /// leaves a third for the rebalance. A member that only reconnects slowly is removed, too, and
    /// joins again.
    ///
    /// Several members may have the same name and address. If fewer have joined than are absent,
    /// some may be alive, and all keep their sessions.
    pub(super) fn replaced(&self, now: Monotonic) -> BTreeSet<Name> {
        let mut successors: HashMap<_, usize> = HashMap::new();
        let new = self.joiners().filter(|(id, _)| !self.members.contains_key(*id));
        for client in new.filter_map(|(_, joiner)| dynamic_client(&joiner.stored)) {
            *successors.entry(client).or_default() += 1;
        }
        if successors.is_empty() {
            return BTreeSet::new();
        }
        let mut absent: HashMap<_, Vec<(&Name, &ClassicMember)>> = HashMap::new();
        for (id, member) in &self.members {
            if member.is_absent
                && !self.has_joined(id, member)
                && let Some(client) = member.stored.as_ref().and_then(dynamic_client)
            {
                absent.entry(client).or_default().push((id, member));
            }
        }
        absent.retain(|client, members| successors.get(client) >= Some(&members.len()));
        let is_late =
            |member: &ClassicMember| member.last_heartbeat.plus(member.session_timeout() * 2 / 3) <= now;
        let late = absent.into_values().flatten().filter(|(_, member)| is_late(member));
        late.map(|(id, _)| Arc::clone(id)).collect()
    }
}

/// The name and address of a member's client. `None` for a static member, which returns by its
/// instance id.
fn dynamic_client(member: &StoredClassicMember) -> Option<(&str, &str)> {
    member.instance.is_none().then_some((&member.client.name, &member.client.host))
}
