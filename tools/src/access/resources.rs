//! The resources of ACLs on the command line.

use clap::Args;
use clap_complete::ArgValueCandidates;
use thalweg_client::access::{Pattern, ResourceKind};
use thalweg_operations::access::topic_pattern;

use crate::complete;

/// The resources of ACLs. A name that ends with `*` is a prefix.
#[derive(Debug, Args)]
pub(super) struct Resources {
    /// A topic; 'payments.*' stands for all with this prefix, '*' for all
    #[arg(long, value_name = "NAME", value_parser = topic_pattern, add = ArgValueCandidates::new(complete::topics))]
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
