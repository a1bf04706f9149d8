//! Limits on groups: the length of their names, and the numbers of groups and members.

use crate::error::GroupError;
use crate::options::GroupContext;
use crate::request::Heartbeat;
use crate::state::Groups;

/// The maximum length of a group's name, in bytes.
const GROUP_BYTES_MAX: usize = 255;

/// Checks the length of a group's name.
pub fn check_group(name: &str) -> Result<(), GroupError> {
    if (1..=GROUP_BYTES_MAX).contains(&name.len()) {
        Ok(())
    } else {
        Err(GroupError::InvalidGroup { found: name.len(), max: GROUP_BYTES_MAX })
    }
}

impl Groups {
    /// Checks the limits before a member joins, including those for a new group.
    pub(crate) fn check_join_limits(
        &self,
        beat: &Heartbeat,
        context: &GroupContext<'_>,
    ) -> Result<(), GroupError> {
        let group = beat.group.as_str();
        let Some(known) = self.groups.get(group) else {
            self.check_group_limit(group, context)?;
            return self.check_member_limit(group, context);
        };
        if known.members.len() >= self.options.members_max {
            let members = known.members.len();
            return Err(GroupError::GroupFull { group: group.to_owned(), members });
        }
        self.check_member_limit(group, context)
    }

    /// The number of members, of clients that are joining, and of ids that are reserved for them.
    pub fn members_and_joining(&self) -> usize {
        self.members() + self.pending.new_members() + self.reserved.len()
    }

    /// Checks the limit on members of all groups.
    pub(crate) fn check_member_limit(
        &self,
        group: &str,
        context: &GroupContext<'_>,
    ) -> Result<(), GroupError> {
        let members = self.members_and_joining() + context.members_elsewhere;
        if members >= self.options.members_all_max {
            return Err(GroupError::TooManyMembers { group: group.to_owned(), members });
        }
        Ok(())
    }

    /// Checks the limit on groups.
    pub(crate) fn check_group_limit(
        &self,
        group: &str,
        context: &GroupContext<'_>,
    ) -> Result<(), GroupError> {
        let groups = self.groups.len() + context.groups_elsewhere;
        if groups >= self.options.groups_max {
            return Err(GroupError::TooManyGroups { group: group.to_owned(), groups });
        }
        Ok(())
    }
}
