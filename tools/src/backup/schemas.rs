//! Lets a backup have the schemas of its records.
//!
//! A producer registers a schema before it uses the id. So a copy of `_schemas` that begins after
//! all other copies have ended has the schema of each record in the backup.

use thalweg_client::admin::BatchPosition;
use thalweg_client::{
    Admin, AdminError, DescribedTopic, ErrorCode, LeaderEpoch, Offset, PartitionIndex,
};
use thalweg_operations::failure::Failure;
use thalweg_operations::schemas::is_registry_topic;
use thalweg_protocol::native::SCHEMAS_TOPIC;
use thalweg_registry_client::Registry;

/// The state of the cluster's registry, for a user who has not named its topic.
pub(super) enum RegistryTopic {
    Readable(Box<DescribedTopic>),
    /// The registry has schemas, but this user may not copy its topic.
    Forbidden,
    /// The registry has no schema that this user may read, or `_schemas` belongs to another
    /// registry.
    Unused,
}

impl RegistryTopic {
    pub(super) async fn find(admin: &Admin) -> Result<Self, Failure> {
        // Asked first, so that a cluster that uses no schemas audits no denial for each backup.
        if !Registry::of_cluster(admin.clone()).may_have_schemas().await {
            return Ok(Self::Unused);
        }
        match describe_readable(admin).await {
            Ok(Some(topic)) if is_registry_topic(&topic) => Ok(Self::Readable(topic.into())),
            Ok(Some(_)) => Ok(Self::Unused),
            Ok(None) => Ok(Self::Forbidden),
            Err(error) => match error.code() {
                Some(ErrorCode::UnknownTopic) => Ok(Self::Unused),
                Some(ErrorCode::NotAuthorized) => Ok(Self::Forbidden),
                _ => Err(error.into()),
            },
        }
    }
}

/// `None` if this user may not read the settings.
async fn describe_readable(admin: &Admin) -> Result<Option<DescribedTopic>, AdminError> {
    let topic = admin.describe_topic(SCHEMAS_TOPIC).await?;
    if is_registry_topic(&topic) {
        // Beyond the log end, a read returns at once, but needs the right all the same.
        let partition = PartitionIndex::new(0);
        let offset = Offset::new(i64::MAX);
        let from = BatchPosition {
            topic: topic.id,
            partition,
            offset,
            last_epoch: LeaderEpoch::UNCHECKED,
        };
        admin.read_batches(SCHEMAS_TOPIC, from, 1).await?;
    }
    Ok(Some(topic).filter(|it| !it.configs.is_empty()))
}
