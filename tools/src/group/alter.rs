//! `thalweg group alter`.

use clap::{ArgGroup, Args};
use clap_complete::ArgValueCandidates;
use thalweg_command::connect::Connect;
use thalweg_command::console::Console;
use thalweg_operations::failure::Failure;
use thalweg_operations::groups;
use thalweg_operations::values::{self, printable};

use crate::complete;

/// Options of `thalweg group alter`.
#[derive(Debug, Args)]
#[command(group = ArgGroup::new("change").required(true).multiple(true).args(["configs", "resets"]))]
pub(crate) struct GroupAlterArgs {
    /// The group; it need not exist yet
    #[arg(add = ArgValueCandidates::new(complete::groups))]
    group: String,
    /// A setting, such as consumer.offset.out.of.range=error; may be given several times
    #[arg(short, long = "config", value_name = "KEY=VALUE", value_parser = values::pair)]
    configs: Vec<(String, String)>,
    /// A setting to reset to its default; may be given several times
    #[arg(long = "reset", value_name = "KEY")]
    resets: Vec<String>,
    #[command(flatten)]
    connect: Connect,
}

impl GroupAlterArgs {
    pub(super) async fn run(self, console: &mut Console) -> Result<(), Failure> {
        let admin = self.connect.client()?.admin();
        let set = self.configs.into_iter().map(|(key, value)| (key, Some(value)));
        let changes = set.chain(self.resets.into_iter().map(|key| (key, None))).collect();
        let altered = groups::alter(&admin, &self.group, changes).await?;
        if console.is_json() {
            return console.json(&altered);
        }
        let settings = altered.settings.iter().map(|(key, value)| format!("{key}={value}"));
        let settings = if altered.settings.is_empty() {
            "the default settings".to_owned()
        } else {
            settings.collect::<Vec<_>>().join(", ")
        };
        Ok(console.heading(&printable(&format!("group {} has {settings}", altered.group)))?)
    }
}
