//! Members joining, staying in and leaving groups.

use std::sync::Arc;

use thalweg_foundation::defects::{Defect, planted};
use thalweg_protocol::MemberEpoch;

use crate::assignor::assignor;
use crate::error::GroupError;
use crate::kind::{GroupKind, Role};
use crate::limits::{check_count, check_named_group};
use crate::member::Member;
use crate::options::GroupContext;
use crate::record::{Name, Record};
use crate::request::{Heartbeat, HeartbeatAnswer, Subscription};
use crate::state::{Group, Groups};
use crate::stored::{Current, StoredGroup, StoredMember};
use crate::subscription::check_names;

/// The maximum length of a member or instance id, in bytes.
const MEMBER_BYTES_MAX: usize = 255;

/// The maximum number of members that an error names.
const NAMED_MAX: usize = 10;

/// The result of a valid heartbeat.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Entered {
    /// The member has left.
    Left(HeartbeatAnswer),
    /// It is a member, with this claim about its epoch.
    Member(EpochClaim),
}

/// The meaning of the epoch in a heartbeat.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum EpochClaim {
    /// The member joins.
    Join,
    /// The member knows its newest epoch, so its reported partitions count.
    Current,
    /// The member does not know its newest epoch yet, so its reported partitions are outdated.
    Previous,
}

impl Groups {
    /// Processes a heartbeat. Afterwards the member is in the group or removed from it. `advance`
    /// returns its assignment, once the targets of the round are known.
    pub(crate) fn enter(
        &mut self,
        beat: &Heartbeat,
        role: Role,
        context: &GroupContext<'_>,
    ) -> Result<Entered, GroupError> {
        check_named_group(&beat.group)?;
        self.check_role(beat, role, context)?;
        self.check(beat)?;
        let claim = match beat.epoch {
            MemberEpoch::LEAVE => return Ok(Entered::Left(self.leave(beat))),
            MemberEpoch::LEAVE_FOR_A_WHILE => {
                return self.leave_for_a_while(beat, context).map(Entered::Left);
            }
            MemberEpoch::JOIN => self.join(beat, role, context).map(|()| EpochClaim::Join)?,
            epoch if epoch > MemberEpoch::JOIN => self.renew(beat, context)?,
            epoch => return Err(invalid(beat, format!("{epoch} is not a member epoch"))),
        };
        self.note_viewer(beat, context.topics);
        let group = self.groups.get_mut(beat.group.as_str());
        if let Some(member) = group.and_then(|group| group.members.get_mut(beat.member.as_str())) {
            member.is_share_consumer = role == Role::ShareConsumer;
        }
        Ok(Entered::Member(claim))
    }

    /// Checks that consumers stay out of queues, and workers out of other groups.
    fn check_role(
        &self,
        beat: &Heartbeat,
        role: Role,
        context: &GroupContext<'_>,
    ) -> Result<(), GroupError> {
        if role == Role::Consumer {
            return self.refuse_queue(&beat.group);
        }
        match self.queue(&beat.group, context) {
            Err(GroupError::UnknownQueue { .. }) if role == Role::ShareConsumer => Ok(()),
            found => found.map(drop),
        }
    }

    /// Checks a heartbeat as far as possible without its group.
    fn check(&self, beat: &Heartbeat) -> Result<(), GroupError> {
        let names = std::iter::once(&beat.member).chain(&beat.instance);
        for name in names {
            if !(1..=MEMBER_BYTES_MAX).contains(&name.len()) {
                let bytes = name.len();
                let what = format!(
                    "member and instance ids must have 1 to {MEMBER_BYTES_MAX} bytes, this one has {bytes}"
                );
                return Err(invalid(beat, what));
            }
        }
        check_count(&beat.group, beat.owned.as_ref().map_or(0, Vec::len))?;
        if let Some(names) = &beat.names {
            check_names(&beat.group, names)?;
        }
        if let Some(name) = &beat.assignor
            && assignor(name).is_none()
        {
            return Err(invalid(
                beat,
                format!("there is no assignor {name:?}; choose sticky or range"),
            ));
        }
        let min = self.options.session_timeout_ms_min;
        let max = self.options.session_timeout_ms_max;
        let session = beat.session_timeout_ms;
        if session != 0 && !(min..=max).contains(&session) {
            let what = format!("session timeout {session} ms is not between {min} and {max} ms");
            return Err(invalid(beat, what));
        }
        let drain = beat.drain_timeout_ms;
        let max = self.options.drain_timeout_ms_max;
        if drain > max {
            return Err(invalid(
                beat,
                format!("drain timeout {drain} ms is above the maximum, {max} ms"),
            ));
        }
        Ok(())
    }

    fn join(
        &mut self,
        beat: &Heartbeat,
        role: Role,
        context: &GroupContext<'_>,
    ) -> Result<(), GroupError> {
        if !beat.has_subscription() {
            return Err(invalid(beat, "a joining member must send its subscription".to_owned()));
        }
        let group: Name = beat.group.as_str().into();
        let id: Name = beat.member.as_str().into();
        let stored = StoredMember {
            instance: beat.instance.clone(),
            client: beat.client.clone(),
            session_timeout_ms: or_default(
                beat.session_timeout_ms,
                self.options.session_timeout_ms,
            ),
            drain_timeout_ms: or_default(beat.drain_timeout_ms, self.options.drain_timeout_ms),
            assignor: beat.assignor.clone(),
            subscription: beat.subscription(&Subscription::default()),
        };
        let before = self.predecessor(beat)?;
        if before.is_none() {
            self.check_join_limits(beat, context)?;
        }
        // Compile the pattern last, after every check that can reject the join.
        let pattern = self.compile(&beat.group, &stored.subscription)?;
        if role == Role::Consumer {
            self.make_consumer(&group);
        } else {
            self.make_queue(&group, context.wall);
        }
        if let Some(before) = before {
            self.take_over(&group, &before, &id);
        }
        if self.member(&group, &id).is_none_or(|member| member.stored.as_ref() != Some(&stored)) {
            self.write(Record::Member(Arc::clone(&group), Arc::clone(&id), Some(stored)));
            self.change(&group);
        }
        if let Some(member) = self.member(&group, &id) {
            member.touch(context.now);
            member.reported = None;
        }
        self.keep_pattern(&group, &id, pattern);
        Ok(())
    }

    /// Creates the group, or changes the kind of an empty one. Its offsets stay.
    fn make_consumer(&mut self, name: &Name) {
        let stored = self.groups.get(name).and_then(|group| group.stored.as_ref());
        let fresh = Self::fresh(None);
        let stored = match stored {
            Some(stored) if stored.kind == GroupKind::Consumer => return,
            Some(stored) => StoredGroup { epoch: stored.epoch, ..fresh },
            None => fresh,
        };
        if self.groups.get(name).is_some_and(|group| group.classic.generation.is_some()) {
            self.write(Record::Generation(Arc::clone(name), None));
        }
        self.write(Record::Group(Arc::clone(name), Some(stored)));
    }

    /// The member that the joining one replaces: itself if it is known, or the absent static member
    /// with the same instance.
    fn predecessor(&self, beat: &Heartbeat) -> Result<Option<Name>, GroupError> {
        let Some(group) = self.groups.get(beat.group.as_str()) else { return Ok(None) };
        if !group.classic.is_empty() {
            return Err(GroupError::Kind { group: beat.group.clone(), kind: GroupKind::Classic });
        }
        let known = group.members.get_key_value(beat.member.as_str());
        if let Some((id, member)) = known {
            if member.instance() != beat.instance.as_deref() {
                return Err(invalid(beat, "a member cannot change its instance id".to_owned()));
            }
            return Ok(Some(Arc::clone(id)));
        }
        let Some(instance) = &beat.instance else { return Ok(None) };
        let Some(holder) = group.instances.get(instance) else { return Ok(None) };
        let Some(member) = group.members.get(holder) else { return Ok(None) };
        if planted(Defect::TakeOverLiveInstance) {
            return Ok(Some(Arc::clone(holder)));
        }
        if !member.is_away() {
            return Err(GroupError::InstanceInUse {
                group: beat.group.clone(),
                instance: instance.clone(),
                member: holder.to_string(),
                timeout_ms: member.stored.as_ref().map_or(0, |stored| stored.session_timeout_ms),
            });
        }
        Ok(Some(Arc::clone(holder)))
    }

    /// Transfers the partitions of the absent member `before`, which reads nothing at the moment.
    fn take_over(&mut self, group: &Name, before: &Name, id: &Name) {
        let Some(found) = self.groups.get(group) else { return };
        let Some(known) = found.members.get(before) else { return };
        if before == id && !known.is_away() {
            return;
        }
        let target = known.target.clone();
        // After damaged records were skipped, the absent member may list partitions that have a new
        // owner.
        let is_owned = |at: &_| found.is_owner(before, *at);
        let current = Current {
            epoch: MemberEpoch::JOIN,
            previous: MemberEpoch::JOIN,
            assigned: known.current.assigned.iter().filter(is_owned).collect(),
            revoking: known.current.revoking.iter().filter(is_owned).collect(),
        };
        let stored = known.stored.clone();
        if before != id {
            self.forget_member(group, before);
            self.write(Record::Member(Arc::clone(group), Arc::clone(id), stored));
            self.write(Record::Target(Arc::clone(group), Arc::clone(id), Some(target)));
        }
        self.write(Record::Current(Arc::clone(group), Arc::clone(id), Some(current)));
        self.change(group);
    }

    fn renew(
        &mut self,
        beat: &Heartbeat,
        context: &GroupContext<'_>,
    ) -> Result<EpochClaim, GroupError> {
        let group: Name = beat.group.as_str().into();
        let id: Name = beat.member.as_str().into();
        let unknown =
            || GroupError::UnknownMember { group: beat.group.clone(), member: beat.member.clone() };
        let member = self.member(&group, &id).ok_or_else(unknown)?;
        let stored = member.stored.as_ref().ok_or_else(unknown)?;
        // A subscription that was sent with the previous epoch may be older than the stored one. If
        // they differ, the member has to join again with the one that it wants.
        let claim = if beat.epoch == member.current.epoch {
            EpochClaim::Current
        } else if beat.epoch == member.current.previous
            && !member.is_away()
            && !beat.changes_subscription(stored)
        {
            EpochClaim::Previous
        } else {
            return Err(GroupError::FencedMemberEpoch {
                group: beat.group.clone(),
                member: beat.member.clone(),
                found: beat.epoch,
                current: member.current.epoch,
            });
        };
        if claim == EpochClaim::Current {
            self.update_subscription(beat, &group, &id)?;
        }
        if let Some(member) = self.member(&group, &id) {
            member.touch(context.now);
        }
        Ok(claim)
    }

    /// Applies a changed subscription or assignor.
    fn update_subscription(
        &mut self,
        beat: &Heartbeat,
        group: &Name,
        id: &Name,
    ) -> Result<(), GroupError> {
        let Some(stored) = self.member(group, id).and_then(|member| member.stored.as_ref()) else {
            return Ok(());
        };
        let changes_subscription = beat.changes_subscription(stored);
        let changes_assignor = beat.assignor.is_some() && beat.assignor != stored.assignor;
        if !changes_subscription && !changes_assignor {
            return Ok(());
        }
        let mut next = stored.clone();
        if changes_assignor {
            next.assignor.clone_from(&beat.assignor);
        }
        let mut pattern = None;
        if changes_subscription {
            next.subscription = beat.subscription(&next.subscription);
            pattern = self.compile(&beat.group, &next.subscription)?;
        }
        self.write(Record::Member(Arc::clone(group), Arc::clone(id), Some(next)));
        self.keep_pattern(group, id, pattern);
        self.change(group);
        Ok(())
    }

    /// A missing member has already left.
    fn leave(&mut self, beat: &Heartbeat) -> HeartbeatAnswer {
        let group: Name = beat.group.as_str().into();
        let id: Name = beat.member.as_str().into();
        if self.member(&group, &id).is_some() {
            self.forget_member(&group, &id);
            self.change(&group);
        }
        self.left(beat)
    }

    fn leave_for_a_while(
        &mut self,
        beat: &Heartbeat,
        context: &GroupContext<'_>,
    ) -> Result<HeartbeatAnswer, GroupError> {
        let group: Name = beat.group.as_str().into();
        let id: Name = beat.member.as_str().into();
        let Some(member) = self.member(&group, &id) else { return Ok(self.left(beat)) };
        if member.instance().is_none() {
            let what =
                "only a static member, which has an instance id, can leave temporarily".to_owned();
            return Err(invalid(beat, what));
        }
        member.touch(context.now);
        member.drain = None;
        // The member no longer reads anything, so revoked partitions are released.
        let current = Current {
            epoch: MemberEpoch::LEAVE_FOR_A_WHILE,
            previous: MemberEpoch::LEAVE_FOR_A_WHILE,
            assigned: member.current.assigned.shared_with(&member.target),
            revoking: crate::partitions::Partitions::NONE,
        };
        self.write(Record::Current(group, id, Some(current)));
        Ok(self.left(beat))
    }

    fn left(&self, beat: &Heartbeat) -> HeartbeatAnswer {
        let heartbeat_interval_ms = self.options.heartbeat_interval_ms;
        HeartbeatAnswer { epoch: beat.epoch, heartbeat_interval_ms, is_settled: true, target: None }
    }

    /// Marks a group whose members or subscriptions have changed.
    pub(crate) fn change(&mut self, name: &Name) {
        if let Some(group) = self.groups.get_mut(name) {
            group.changed = true;
            self.dirty.insert(Arc::clone(name));
        }
    }
}

impl Heartbeat {
    /// Whether the member now wants other topics.
    fn changes_subscription(&self, stored: &StoredMember) -> bool {
        self.has_subscription() && self.subscription(&stored.subscription) != stored.subscription
    }
}

impl Group {
    /// The names of some members with their clients, so that an operator can find them.
    pub(crate) fn named_members(&self) -> Vec<String> {
        let named = |(id, member): (&Name, &Member)| {
            let client = member.stored.as_ref().map(|stored| &stored.client);
            client.map_or_else(|| id.to_string(), |c| format!("{id} ({} at {})", c.name, c.host))
        };
        let all = self.members.iter().map(named).chain(self.classic.named());
        let mut names: Vec<String> = all.take(NAMED_MAX).collect();
        if self.count() > NAMED_MAX {
            names.push(format!("and {} more", self.count() - NAMED_MAX));
        }
        names
    }
}

fn invalid(beat: &Heartbeat, what: String) -> GroupError {
    GroupError::InvalidRequest { group: beat.group.clone(), what }
}

const fn or_default(asked: u32, default: u32) -> u32 {
    if asked == 0 { default } else { asked }
}
