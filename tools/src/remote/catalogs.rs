//! `thalweg remote catalogs`: the catalogs from which an attach can continue.

use clap::Args;
use thalweg_command::connect::Connect;
use thalweg_command::console::Console;
use thalweg_command::table::Table;
use thalweg_operations::failure::Failure;
use thalweg_operations::remote;

use super::status::age;

/// Options of `thalweg remote catalogs`.
#[derive(Debug, Args)]
pub(crate) struct CatalogsArgs {
    #[command(flatten)]
    connect: Connect,
}

impl CatalogsArgs {
    pub(super) async fn run(self, console: &mut Console) -> Result<(), Failure> {
        let listed = remote::catalogs(&self.connect.client()?.admin()).await?;
        if console.is_json() {
            return console.json(&listed);
        }
        if listed.catalogs.is_empty() {
            console
                .line("the store has no catalog; check the bucket and the prefix in tiering.url")?;
            return Ok(());
        }
        let mut table = Table::new(&["catalog", "#age", "#topics", "state"]);
        for catalog in &listed.catalogs {
            let known = |text| if catalog.problem.is_none() { text } else { "-".to_owned() };
            table.row([
                catalog.name.clone(),
                known(age(catalog.age_ms.unwrap_or(0))),
                known(catalog.topics.to_string()),
                catalog.problem.as_ref().map_or("intact", |_| "damaged").to_owned(),
            ]);
        }
        console.table(&table)?;
        for problem in listed.problems() {
            console.line(&format!("problem: {problem}"))?;
        }
        Ok(())
    }
}
