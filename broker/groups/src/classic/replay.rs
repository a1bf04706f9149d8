//! Applies the records of classic groups, and lists them.

use std::sync::Arc;

use super::state::{Classic, ClassicMember};
use crate::record::{Name, Record};
use crate::state::Groups;

impl Groups {
    /// Applies a record of a classic group.
    pub(crate) fn replay_classic(&mut self, record: Record) {
        match record {
            Record::ClassicMember(group, id, Some(stored)) => {
                let classic = &mut self.group(Arc::clone(&group)).classic;
                if let Some(instance) = &stored.instance {
                    classic.instances.insert(instance.clone(), Arc::clone(&id));
                }
                classic.support.add(&stored);
                if let Some(before) = classic.members.get(&id).and_then(|it| it.stored.as_ref()) {
                    classic.support.remove(before);
                }
                self.change_classic(group, id, |member| member.stored = Some(stored));
            }
            Record::Assignment(group, id, Some(assignment)) => {
                self.change_classic(group, id, |member| member.assignment = Some(assignment));
            }
            Record::ClassicMember(group, id, None) => {
                let Some(classic) = self.groups.get_mut(&group).map(|group| &mut group.classic)
                else {
                    return;
                };
                let Some(gone) = classic.members.remove(&id) else { return };
                self.members -= 1;
                self.classic_bytes -= gone.bytes();
                if let Some(stored) = &gone.stored {
                    classic.support.remove(stored);
                }
                if let Some(instance) = gone.instance()
                    && classic.instances.get(instance) == Some(&id)
                {
                    classic.instances.remove(instance);
                }
            }
            Record::Assignment(group, id, None) => {
                let known = self.groups.get(&group).map(|group| &group.classic.members);
                if known.is_some_and(|members| members.contains_key(&id)) {
                    self.change_classic(group, id, |member| member.assignment = None);
                }
            }
            Record::Generation(group, Some(generation)) => {
                self.group(group).classic.generation = Some(generation);
            }
            Record::Generation(group, None) => {
                if let Some(group) = self.groups.get_mut(&group) {
                    group.classic.generation = None;
                }
            }
            _ => {}
        }
    }

    /// Changes the stored state of a member, which is created if it does not exist.
    fn change_classic(&mut self, group: Name, id: Name, change: impl FnOnce(&mut ClassicMember)) {
        let members = &mut self.groups.entry(group).or_default().classic.members;
        let member = members.entry(id).or_insert_with(|| {
            self.members += 1;
            ClassicMember::default()
        });
        self.classic_bytes -= member.bytes();
        change(member);
        self.classic_bytes += member.bytes();
    }
}

impl Classic {
    /// The shortest list of records that gives the stored state, in order.
    pub(crate) fn stored(&self, group: &Name) -> Vec<Record> {
        let mut records = Vec::new();
        if let Some(generation) = &self.generation {
            records.push(Record::Generation(Arc::clone(group), Some(generation.clone())));
        }
        for (id, member) in &self.members {
            let names = || (Arc::clone(group), Arc::clone(id));
            let (group, id) = names();
            records.push(Record::ClassicMember(group, id, member.stored.clone()));
            let (group, id) = names();
            let assignment = member.assignment.clone();
            records.extend(assignment.map(|assignment| Record::Assignment(group, id, Some(assignment))));
        }
        records
    }
}
