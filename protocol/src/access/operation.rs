//! Operations, and the kinds of resources to which they apply.

use super::choices::choices;

choices! {
    /// Something that an ACL allows or denies.
    pub enum Operation {
        /// Every other operation.
        All = 2, "all";
        /// Fetch from a topic; join a group and commit its offsets.
        Read = 3, "read";
        /// Produce to a topic; use a transactional id.
        Write = 4, "write";
        /// Create topics.
        Create = 5, "create";
        /// Delete topics, records or groups.
        Delete = 6, "delete";
        /// Add partitions to a topic; change the cluster, its users and its ACLs.
        Alter = 7, "alter";
        /// See that a resource exists, and its state.
        Describe = 8, "describe";
        /// Kafka's right for its brokers. It grants nothing here.
        ClusterAction = 9, "cluster-action";
        /// Read settings and quotas.
        DescribeConfigs = 10, "describe-configs";
        /// Change settings and quotas.
        AlterConfigs = 11, "alter-configs";
        /// Get a producer id without the right to write to any topic.
        IdempotentWrite = 12, "idempotent-write";
        /// Kafka's right to create delegation tokens. It grants nothing here.
        CreateTokens = 13, "create-tokens";
        /// Kafka's right to list delegation tokens. It grants nothing here.
        DescribeTokens = 14, "describe-tokens";
        /// Kafka's right to take part in a two-phase commit. It grants nothing here.
        TwoPhaseCommit = 15, "two-phase-commit";
    }

    /// A kind of thing that ACLs protect.
    pub enum ResourceKind {
        /// A topic.
        Topic = 2, "topic";
        /// A group.
        Group = 3, "group";
        /// The cluster as a whole.
        Cluster = 4, "cluster";
        /// The id of a transactional producer.
        TransactionalId = 5, "transactional-id";
        /// One of Kafka's delegation tokens. Its ACLs are stored and have no effect.
        DelegationToken = 6, "delegation-token";
        /// The owner of delegation tokens. Its ACLs are stored and have no effect.
        User = 7, "user";
    }
}

impl Operation {
    /// Whether an ACL that allows this operation also allows `wanted`. A denial implies nothing.
    pub const fn implies(self, wanted: Self) -> bool {
        match (self, wanted) {
            (Self::All, _)
            | (Self::Read | Self::Write | Self::Delete | Self::Alter, Self::Describe)
            | (Self::AlterConfigs, Self::DescribeConfigs) => true,
            _ => self.number() == wanted.number(),
        }
    }
}

impl ResourceKind {
    /// The operations that Kafka's protocol can report as authorized on such a resource.
    pub const fn operations(self) -> &'static [Operation] {
        use Operation::{
            Alter, AlterConfigs, ClusterAction, Create, CreateTokens, Delete, Describe,
            DescribeConfigs, DescribeTokens, IdempotentWrite, Read, TwoPhaseCommit, Write,
        };
        match self {
            Self::Topic => {
                &[Read, Write, Create, Delete, Alter, Describe, DescribeConfigs, AlterConfigs]
            }
            Self::Group => &[Read, Delete, Describe, DescribeConfigs, AlterConfigs],
            Self::Cluster => &[
                Create,
                Alter,
                Describe,
                ClusterAction,
                DescribeConfigs,
                AlterConfigs,
                IdempotentWrite,
            ],
            Self::TransactionalId => &[Write, Describe, TwoPhaseCommit],
            Self::DelegationToken => &[Describe],
            Self::User => &[CreateTokens, DescribeTokens],
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_kafkas_five_operations_imply_another() {
        let implied = |allowed: &Operation| {
            let others =
                Operation::ALL.iter().filter(|other| *other != allowed && allowed.implies(**other));
            others.map(|wanted| format!("{allowed}: {wanted}")).collect::<Vec<_>>()
        };
        let found: Vec<String> = Operation::ALL[1..].iter().flat_map(implied).collect();
        let expected = [
            "read: describe",
            "write: describe",
            "delete: describe",
            "alter: describe",
            "alter-configs: describe-configs",
        ];
        assert_eq!(found, expected);
        assert!(
            Operation::ALL.iter().all(
                |operation| Operation::All.implies(*operation) && operation.implies(*operation)
            )
        );
    }

    #[test]
    fn kafkas_spellings_are_understood() {
        for name in ["describe-configs", "DescribeConfigs", "DESCRIBE_CONFIGS"] {
            assert_eq!(Operation::from_name(name), Some(Operation::DescribeConfigs));
        }
        assert_eq!(Operation::from_name("describes"), None);
    }
}
