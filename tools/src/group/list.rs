//! `thalweg group list`.

use clap::{Args, ValueEnum};
use thalweg_client::GroupState;
use thalweg_operations::failure::Failure;
use thalweg_operations::groups::{self, GroupSummary};

use crate::connect::Connect;
use crate::console::Console;
use crate::table::Table;

/// Options of `thalweg group list`.
#[derive(Debug, Args)]
pub(crate) struct ListArgs {
    /// Only groups in this state; may be given several times
    #[arg(long = "state", value_enum, value_name = "STATE")]
    states: Vec<StateName>,
    #[command(flatten)]
    connect: Connect,
}

/// The states of a group, as option values.
#[derive(Clone, Copy, Debug, ValueEnum)]
enum StateName {
    /// Has no members
    Empty,
    /// Members or topics have changed; the new assignment is being computed
    Assigning,
    /// Partitions are moving between members
    Reconciling,
    /// Every member owns the partitions assigned to it
    Stable,
}

impl From<StateName> for GroupState {
    fn from(name: StateName) -> Self {
        match name {
            StateName::Empty => Self::Empty,
            StateName::Assigning => Self::Assigning,
            StateName::Reconciling => Self::Reconciling,
            StateName::Stable => Self::Stable,
        }
    }
}

impl ListArgs {
    pub(super) async fn run(self, console: &mut Console) -> Result<(), Failure> {
        let states: Vec<GroupState> = self.states.iter().map(|name| (*name).into()).collect();
        let listing = groups::list(&self.connect.client()?.admin(), &states).await?;
        if console.is_json() {
            console.json(&listing.items)?;
        } else if !listing.items.is_empty() {
            console.table(&table(&listing.items))?;
        } else if listing.gap.is_none() {
            console.note(if states.is_empty() {
                "there are no groups yet; `thalweg consume TOPIC --group NAME` creates one"
            } else {
                "there are no groups in this state"
            });
        }
        listing.check()
    }
}

fn table(groups: &[GroupSummary]) -> Table {
    let mut table = Table::new(&["group", "state", "kind", "#members"]);
    for it in groups {
        let (state, kind) = (it.state.to_owned(), it.kind.to_owned());
        table.row([it.group.clone(), state, kind, it.members.to_string()]);
    }
    table
}
