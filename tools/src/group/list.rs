//! `thalweg group list`.

use clap::{Args, ValueEnum};
use thalweg_client::admin::GroupState;
use thalweg_command::connect::Connect;
use thalweg_command::console::Console;
use thalweg_command::table::Table;
use thalweg_operations::failure::Failure;
use thalweg_operations::groups::{self, GroupOrder, GroupSummary, behind};
use thalweg_operations::monitor::Status;
use thalweg_operations::queues;
use thalweg_operations::values::count;

use super::describe_queue::shown_state;
use super::kinds::Kinds;

/// Options of `thalweg group list`.
#[derive(Debug, Args)]
pub(crate) struct GroupListArgs {
    /// Only groups in this state; may be given several times
    #[arg(long = "state", value_enum, value_name = "STATE")]
    states: Vec<StateName>,
    /// Only groups with this status, such as records-deleted, open-transaction or no-members; may
    /// be given several times
    #[arg(long = "status", value_name = "STATUS", value_parser = str::parse::<Status>)]
    statuses: Vec<Status>,
    /// Also the groups that have had neither a member nor a commit for a week
    #[arg(short, long)]
    all: bool,
    /// The order of the groups
    #[arg(long, value_enum, value_name = "ORDER", default_value_t)]
    sort: GroupOrder,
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

impl GroupListArgs {
    pub(crate) async fn run(self, kinds: Kinds, console: &mut Console) -> Result<(), Failure> {
        let states: Vec<GroupState> = self.states.iter().map(|name| (*name).into()).collect();
        let admin = self.connect.client()?.admin();
        let mut listing = match kinds {
            Kinds::All => groups::list(&admin, &states, &self.statuses, self.sort).await?,
            Kinds::Queues => queues::list(&admin, &states, &self.statuses, self.sort).await?,
        };
        let hidden = listing.items.extract_if(.., |it| it.is_long_unused && !self.all).count();
        if console.is_json() {
            console.json(&listing.items)?;
        } else if !listing.items.is_empty() {
            let table = table(&listing.items, console);
            console.table(&table)?;
        } else if listing.gap.is_none() && hidden == 0 {
            let which = match kinds {
                _ if !self.statuses.is_empty() => "with this status that you may see",
                _ if !states.is_empty() => "in this state that you may see",
                Kinds::All => {
                    "yet, or none that you may see; `thalweg consume TOPIC --group NAME` creates one"
                }
                Kinds::Queues => {
                    "yet, or none that you may see; `thalweg queue create NAME --topic TOPIC` creates one"
                }
            };
            console.note(&format!("there are no {}s {which}", kinds.noun()));
        }
        if hidden > 0 {
            console.note(&format!(
                "note: this leaves out {} without a member or a commit for a week; --all lists them",
                count(hidden, "group")
            ));
        }
        listing.check()
    }
}

fn table(groups: &[GroupSummary], console: &Console) -> Table {
    let mut heads = vec!["group", "state", "?kind", "#members", "#lag", "#behind", "status"];
    let has_queues = groups.iter().any(|it| it.queue_findings.is_some());
    if has_queues {
        heads.push("#oldest due");
    }
    let has_notes = has_queues || groups.iter().any(|it| !it.note.is_empty());
    heads.extend(has_notes.then_some("~note"));
    let mut table = Table::new(&heads);
    for group in groups {
        let is_queue = group.queue_findings.is_some();
        let state = if is_queue { shown_state(group.state, console) } else { group.state };
        let mut cells = vec![
            group.group.clone(),
            state.to_owned(),
            group.kind.to_owned(),
            group.members.to_string(),
            group.lag_records.map_or_else(|| "-".to_owned(), |lag| lag.to_string()),
            behind(group.lag_ms.unwrap_or(-1)),
            group.status.map_or("-", Status::name).to_owned(),
        ];
        if has_queues {
            let due_ms = group.queue_findings.and_then(|findings| findings.oldest_due_ms);
            cells.push(behind(due_ms.unwrap_or(-1)));
        }
        cells.extend(has_notes.then(|| group.note.clone()));
        table.row(cells);
    }
    table
}
