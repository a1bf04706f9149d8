//! Users, operations and resources on the command line.

use clap::Args;
use clap_complete::ArgValueCandidates;
use thalweg_client::access::{Operation, Pattern, ResourceKind, WILDCARD};

use crate::complete;

/// The resources of ACLs. A name that ends with `*` is a prefix.
#[derive(Debug, Args)]
pub(super) struct Resources {
    /// A topic; 'payments.*' stands for all with this prefix, '*' for all
    #[arg(long, value_name = "NAME", value_parser = topics, add = ArgValueCandidates::new(complete::topics))]
    topic: Vec<String>,
    /// A consumer group, or a prefix
    #[arg(long, value_name = "NAME", add = ArgValueCandidates::new(complete::groups))]
    group: Vec<String>,
    /// A transactional id, or a prefix
    #[arg(long, value_name = "NAME")]
    transactional_id: Vec<String>,
    /// The cluster
    #[arg(long)]
    cluster: bool,
}

impl Resources {
    /// The kind and name of each resource as typed; the cluster's name is that in ACLs.
    pub(super) fn names(&self) -> Vec<(ResourceKind, String)> {
        let kinds = [
            (ResourceKind::Topic, &self.topic),
            (ResourceKind::Group, &self.group),
            (ResourceKind::TransactionalId, &self.transactional_id),
        ];
        let named = kinds
            .into_iter()
            .flat_map(|(kind, names)| names.iter().map(move |it| (kind, it.clone())));
        let cluster = self.cluster.then(|| (ResourceKind::Cluster, Pattern::cluster().name));
        named.chain(cluster).collect()
    }
}

/// Parses a user's name, with or without the prefix that Kafka's tools need.
pub(super) fn user(text: &str) -> Result<String, String> {
    match text.strip_prefix("User:").unwrap_or(text) {
        "" => Err("a user's name cannot be empty".to_owned()),
        name => Ok(name.to_owned()),
    }
}

/// Parses a topic or a prefix. A mistyped pattern would be stored and match nothing.
pub(super) fn topics(text: &str) -> Result<String, String> {
    let is_allowed = |char: char| char.is_ascii_alphanumeric() || matches!(char, '.' | '_' | '-');
    if !text.is_empty() && text.strip_suffix(WILDCARD).unwrap_or(text).chars().all(is_allowed) {
        return Ok(text.to_owned());
    }
    Err("expected one topic such as orders, a prefix such as 'payments.*', or '*'; repeat the option for more".to_owned())
}

pub(super) fn operation(text: &str) -> Result<Operation, String> {
    Operation::from_name(text).ok_or_else(|| {
        let names: Vec<&str> = Operation::ALL.iter().map(|it| it.name()).collect();
        format!("expected one of {}", names.join(", "))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn mistyped_patterns_are_refused() {
        for name in ["", "a*b", "*.events", "a,b", "a b"] {
            assert!(topics(name).is_err(), "{name}");
        }
    }
}
