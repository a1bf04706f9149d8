//! Remembers the cluster for which `thalweg serve` has stored a context.
//!
//! The file is separate from that of the contexts, in which earlier releases refuse unknown fields.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use thalweg_operations::failure::Failure;

use super::file::{self, Context};

const FILE: &str = "clusters.toml";

/// The clusters, by the names of their contexts.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(super) struct Owners(BTreeMap<String, Owner>);

#[derive(Debug, Serialize, Deserialize)]
struct Owner {
    cluster: String,
    /// The context's address at the time. If it differs, the user has replaced the context.
    broker: String,
}

impl Owners {
    pub(super) fn load() -> Result<Self, Failure> {
        file::load(FILE)
    }

    pub(super) fn save(&self) -> Result<(), Failure> {
        file::save(FILE, self)
    }

    /// The id of the context's cluster, if it is known.
    pub(super) fn cluster(&self, name: &str, context: &Context) -> Option<&str> {
        let owner = self.0.get(name).filter(|owner| owner.broker == context.broker)?;
        Some(&owner.cluster)
    }

    pub(super) fn insert(&mut self, name: &str, context: &Context, cluster: &str) {
        let owner = Owner { cluster: cluster.to_owned(), broker: context.broker.clone() };
        self.0.insert(name.to_owned(), owner);
    }
}
