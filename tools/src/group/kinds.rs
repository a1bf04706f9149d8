//! The kinds of groups on which a command works: `thalweg queue` shares three commands with
//! `thalweg group`.

use thalweg_client::Admin;
use thalweg_operations::failure::Failure;
use thalweg_operations::queues;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Kinds {
    All,
    Queues,
}

impl Kinds {
    /// Fails if the group is of another kind.
    pub(super) async fn check(self, admin: &Admin, group: &str) -> Result<(), Failure> {
        if self == Self::Queues {
            queues::require(admin, group).await?;
        }
        Ok(())
    }

    pub(super) const fn noun(self) -> &'static str {
        match self {
            Self::All => "group",
            Self::Queues => "queue",
        }
    }
}
