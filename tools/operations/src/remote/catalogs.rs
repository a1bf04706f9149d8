//! Lists the catalogs in the store, and explains the damage that the broker has found in them.

use schemars::JsonSchema;
use serde::Serialize;
use thalweg_client::{Admin, AdminError};

use super::status::age_ms;
use crate::clock::wall_clock;

#[derive(Clone, Debug, Default, Serialize, JsonSchema)]
pub struct Catalogs {
    /// The newest first.
    pub catalogs: Vec<ListedCatalog>,
    /// The keys of the newest copies of the schemas, if they are damaged.
    pub damaged_schemas: Vec<String>,
}

#[derive(Clone, Debug, Serialize, JsonSchema)]
pub struct ListedCatalog {
    pub name: String,
    /// `None` if it cannot be read.
    pub age_ms: Option<u64>,
    /// The number of its tiered topics.
    pub topics: u32,
    pub problem: Option<String>,
}

pub async fn catalogs(admin: &Admin) -> Result<Catalogs, AdminError> {
    let listed = admin.list_catalogs().await?;
    let now = wall_clock();
    let catalogs = listed.catalogs.into_iter().map(|catalog| ListedCatalog {
        name: catalog.name,
        age_ms: catalog.time.map(|time| age_ms(time, now)),
        topics: catalog.topics,
        problem: catalog.problem,
    });
    Ok(Catalogs { catalogs: catalogs.collect(), damaged_schemas: listed.damaged_schemas })
}

impl Catalogs {
    /// One sentence for each damaged object, with its remedy.
    pub fn problems(&self) -> Vec<String> {
        let catalogs = self.catalogs.iter().enumerate().filter_map(|(index, catalog)| {
            let remedy = if index == 0 {
                "the controller writes it again in its next sweep; until then, an attach must choose another catalog"
            } else {
                "newer catalogs replace it, so you may delete it"
            };
            Some(format!("{}; {remedy}", catalog.problem.as_ref()?))
        });
        let schemas = self.damaged_schemas.iter().map(|key| {
            format!("/{key} in the store is damaged or missing; a cluster that has schemas stores them again within tiering.sweep_delay_ms")
        });
        catalogs.chain(schemas).collect()
    }
}
