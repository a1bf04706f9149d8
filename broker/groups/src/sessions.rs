//! Fences members whose session has expired, or that do not release revoked partitions in time.

use std::sync::Arc;
use std::time::Duration;

use thalweg_base::Monotonic;
use thalweg_foundation::defects::{Defect, planted};

use crate::member::Member;
use crate::record::Name;
use crate::state::Groups;

/// The interval in which sessions must be checked, so that they end on time.
pub const SESSION_CHECK: Duration = Duration::from_millis(100);

/// A fenced member.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Fenced {
    pub group: Name,
    pub member: Name,
    /// The reason, for people.
    pub reason: &'static str,
}

impl Groups {
    /// Fences members whose session has expired, or that did not release revoked partitions in
    /// time.
    pub(crate) fn expire_members(&mut self, processed_until: Monotonic) -> Vec<Fenced> {
        let mut fenced = Vec::new();
        for (name, group) in &self.groups {
            for (id, member) in &group.members {
                if let Some(reason) = overdue(member, processed_until) {
                    fenced.push(Fenced { group: Arc::clone(name), member: Arc::clone(id), reason });
                }
            }
        }
        // Sort them, so that equal histories write equal records.
        fenced.sort_by(|a, b| (&a.group, &a.member).cmp(&(&b.group, &b.member)));
        for Fenced { group, member, .. } in &fenced {
            self.forget_member(group, member);
            self.change(group);
        }
        fenced
    }
}

fn overdue(member: &Member, processed_until: Monotonic) -> Option<&'static str> {
    let mut drain = member.drain.is_some_and(|drain| drain <= processed_until);
    if planted(Defect::WaitForDrainForEver) {
        drain = false;
    }
    if member.deadline <= processed_until {
        Some("no heartbeat within its session timeout")
    } else if drain && !member.current.revoking.is_empty() {
        Some("revoked partitions not released within its drain timeout")
    } else {
        None
    }
}
