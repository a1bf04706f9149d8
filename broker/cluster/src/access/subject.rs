//! The names under which ACLs apply to a caller.

use std::iter;

/// A user, with the groups of its token.
#[derive(Clone, Copy, Debug)]
pub struct Subject<'a> {
    pub user: &'a str,
    /// As ACLs name them: `Group:NAME`.
    pub groups: &'a [String],
}

impl<'a> Subject<'a> {
    /// The user's name, and then those of its groups.
    pub fn names(self) -> impl Iterator<Item = &'a str> {
        iter::once(self.user).chain(self.groups.iter().map(String::as_str))
    }
}

/// A user without groups.
impl<'a, T: AsRef<str> + ?Sized> From<&'a T> for Subject<'a> {
    fn from(user: &'a T) -> Self {
        Self { user: user.as_ref(), groups: &[] }
    }
}
