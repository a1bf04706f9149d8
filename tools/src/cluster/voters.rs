//! `thalweg cluster voters`: shows or chooses the brokers that keep the metadata.

use clap::Args;
use serde::Serialize;
use thalweg_client::admin::{ClusterOverview, DescribedVoter, VoterChoice, Voters};
use thalweg_client::{Admin, BrokerId};
use thalweg_command::confirm::ask;
use thalweg_command::connect::Connect;
use thalweg_command::console::Console;
use thalweg_command::table::Table;
use thalweg_operations::broker_state::BrokerState;
use thalweg_operations::failure::Failure;

/// Options of `thalweg cluster voters`.
#[derive(Debug, Args)]
pub(crate) struct VotersArgs {
    /// Make these brokers the voters, such as 1,2,3; auto leaves the choice to the controller
    #[arg(long, value_name = "BROKERS", value_parser = choice)]
    set: Option<VoterChoice>,
    /// Do not ask for confirmation of a single voter; needed in scripts
    #[arg(short, long, requires = "set")]
    yes: bool,
    #[command(flatten)]
    connect: Connect,
}

fn choice(text: &str) -> Result<VoterChoice, String> {
    if text == "auto" {
        return Ok(VoterChoice::Automatic);
    }
    let broker = |text: &str| text.trim().parse().ok().filter(|id| *id >= 0).map(BrokerId::new);
    let brokers: Option<Vec<BrokerId>> = text.split(',').map(broker).collect();
    let mut brokers = brokers.ok_or("expected the numbers of brokers, such as 1,2,3, or auto")?;
    brokers.sort_unstable();
    brokers.dedup();
    Ok(VoterChoice::Brokers(brokers))
}

#[derive(Serialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub(crate) struct VotersJson<'a> {
    /// The voters that an operator has chosen; empty if the controller chooses.
    chosen: Vec<i32>,
    voters: Vec<ShownVoter<'a>>,
}

#[derive(Serialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
struct ShownVoter<'a> {
    broker: i32,
    /// `controller`, `voter` or `learner`.
    role: &'a str,
    host: &'a str,
    port: u16,
    state: &'a str,
}

impl VotersArgs {
    pub(super) async fn run(self, console: &mut Console) -> Result<(), Failure> {
        let admin = self.connect.client()?.admin();
        let overview = admin.overview().await?;
        let voters = match self.set {
            None => overview.admin.voters().await?,
            Some(choice) => {
                let choice = confirmed(&admin, choice, self.yes, console).await?;
                admin.choose_voters(choice).await?
            }
        };
        show(&voters, &overview, console)
    }
}

/// Asks before a single voter is chosen although there are other brokers.
async fn confirmed(
    admin: &Admin,
    choice: VoterChoice,
    is_confirmed: bool,
    console: &Console,
) -> Result<VoterChoice, Failure> {
    let VoterChoice::Brokers(brokers) = &choice else { return Ok(choice) };
    let [broker] = brokers[..] else { return Ok(choice) };
    if admin.describe_cluster().await?.brokers.len() == 1 {
        return Ok(choice);
    }
    if !is_confirmed {
        console.note(&format!(
            "With broker {broker} as the only voter, no leader can be elected and no topic changed while it is down."
        ));
        ask(console, "Go on?")?;
    }
    Ok(VoterChoice::Single(broker))
}

fn show(voters: &Voters, overview: &ClusterOverview, console: &mut Console) -> Result<(), Failure> {
    if console.is_json() {
        return console.json(&shown(voters));
    }
    let mut table = Table::new(&["#broker", "role", "address", "state"]);
    for voter in &voters.voters {
        let address = format!("{}:{}", voter.host, voter.port);
        let broker = overview.cluster.brokers.iter().find(|it| it.id == voter.broker);
        let state =
            broker.map(|broker| BrokerState::of(broker, !overview.silent.contains(&broker.id)));
        let state = state.map_or_else(|| voter.state.clone(), |state| state.to_string());
        table.row([voter.broker.to_string(), voter.role.clone(), address, state]);
    }
    console.table(&table)?;
    if let Some(choice) = explained(voters) {
        console.line(&choice)?;
    }
    Ok(())
}

fn shown(voters: &Voters) -> VotersJson<'_> {
    VotersJson {
        chosen: voters.chosen.iter().map(|broker| broker.get()).collect(),
        voters: voters.voters.iter().map(shown_voter).collect(),
    }
}

fn shown_voter(voter: &DescribedVoter) -> ShownVoter<'_> {
    ShownVoter {
        broker: voter.broker.get(),
        role: &voter.role,
        host: &voter.host,
        port: voter.port,
        state: &voter.state,
    }
}

/// Says what an operator has chosen, and whether it is done.
fn explained(voters: &Voters) -> Option<String> {
    let names: Vec<String> = voters.chosen.iter().map(ToString::to_string).collect();
    let names = names.join(", ");
    let is_done = voters.voters.iter().map(|voter| voter.broker).eq(voters.chosen.iter().copied())
        && voters.voters.iter().all(|voter| voter.role != "learner");
    match voters.chosen[..] {
        [] => None,
        _ if is_done => Some("chosen by an operator; `--set auto` ends that".to_owned()),
        _ => {
            Some(format!("chosen: {names}; the controller changes the voters once all of them run"))
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn brokers_or_auto() {
        let brokers = |ids: &[i32]| {
            Ok(VoterChoice::Brokers(ids.iter().copied().map(BrokerId::new).collect()))
        };
        assert_eq!(choice("auto"), Ok(VoterChoice::Automatic));
        assert_eq!(choice("3,1, 2,3"), brokers(&[1, 2, 3]));
        for wrong in ["", "1,", "a", "-1", "1;2"] {
            assert!(choice(wrong).unwrap_err().contains("such as 1,2,3, or auto"), "{wrong}");
        }
    }

    #[test]
    fn unfinished_change_is_told() {
        let voters = |chosen: &[i32], voting: &[(i32, &str)]| Voters {
            chosen: chosen.iter().copied().map(BrokerId::new).collect(),
            voters: voting
                .iter()
                .map(|(broker, role)| DescribedVoter {
                    broker: BrokerId::new(*broker),
                    role: (*role).to_owned(),
                    host: String::new(),
                    port: 0,
                    state: String::new(),
                })
                .collect(),
        };
        let leads = "controller";
        let votes = "voter";
        let learns = "learner";
        assert_eq!(explained(&voters(&[], &[(1, leads)])), None);
        let done = explained(&voters(&[1, 2, 3], &[(1, leads), (2, votes), (3, votes)])).unwrap();
        assert!(done.starts_with("chosen by an operator"), "{done}");
        for voting in [&[(1, leads)][..], &[(1, leads), (2, votes), (3, learns)]] {
            let waits = explained(&voters(&[1, 2, 3], voting)).unwrap();
            assert!(waits.starts_with("chosen: 1, 2, 3;"), "{waits}");
        }
    }
}
