//! `thalweg trash restore`.

use clap::Args;
use clap_complete::ArgValueCandidates;
use thalweg_operations::failure::Failure;
use thalweg_operations::topics;
use thalweg_operations::trash::{self, RestoreNames, RestoredTopic};

use crate::complete;
use crate::connect::Connect;
use crate::console::Console;

/// Options of `thalweg trash restore`.
#[derive(Debug, Args)]
#[command(
    after_help = "If a newer topic has the name, choose --as or --displace. Before --displace, stop the producers and consumers of the newer topic."
)]
pub(crate) struct RestoreArgs {
    /// The topic's former name, or its id; 'payments.*' stands for all topics with this prefix
    #[arg(add = ArgValueCandidates::new(complete::trashed_topics))]
    topic: String,
    /// Restore the topic under this other name
    #[arg(long = "as", value_name = "NAME")]
    name: Option<String>,
    /// Give this name to the newer topic that has taken the former name; it keeps its records
    #[arg(long, value_name = "NAME", conflicts_with = "name")]
    displace: Option<String>,
    #[command(flatten)]
    connect: Connect,
}

impl RestoreArgs {
    pub(super) async fn run(self, console: &mut Console) -> Result<(), Failure> {
        let names = RestoreNames { name: self.name, displace: self.displace };
        if topics::is_pattern(&self.topic) && (names.name.is_some() || names.displace.is_some()) {
            return Err(Failure::usage("--as and --displace need one topic, not a pattern"));
        }
        let admin = self.connect.client()?.admin();
        let entries = trash::select(&admin, &self.topic).await?;
        trash::refuse_namesakes(&entries)?;
        for entry in &entries {
            let restored = trash::restore(&admin, entry, &names).await?;
            print(console, &entry.topic, &restored.result)?;
            console.flush()?;
            for warning in &restored.warnings {
                console.note(warning);
            }
        }
        Ok(())
    }
}

fn print(console: &mut Console, former: &str, restored: &RestoredTopic) -> Result<(), Failure> {
    if console.is_json() {
        return console.json(restored);
    }
    let RestoredTopic { topic, displaced, .. } = restored;
    if topic == former {
        console.line(&format!("restored topic {topic}"))?;
    } else {
        console.line(&format!("restored topic {former} as {topic}"))?;
    }
    if let Some(displaced) = displaced {
        console.line(&format!("renamed the newer topic {topic} to {displaced}"))?;
    }
    Ok(())
}
