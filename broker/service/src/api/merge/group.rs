//! Reads and writes the positions of a group in the topics of a merge.

use thalweg_config::GroupSettings;
use thalweg_groups::{GroupInMerge, MergeGroup, Request, ShardResponse, StoredPosition};
use thalweg_protocol::native::{GroupPosition, MergeGroupRequest, MergeGroupResponse};
use thalweg_protocol::{ErrorCode, Offset};
use thalweg_queues::{export_saves, import_save};
use thalweg_runtime::run_blocking;

use crate::api::groups::{led_shards, refused};
use crate::api::native_fields::count;
use crate::api::{Authorized, Call, Checked, Failure, Guard, Operation, Resource, Started, Wait};

impl Call for MergeGroupRequest {
    type Response = MergeGroupResponse;
    const WAIT: Wait<Self> = Wait::ForLeadership(led_shards);

    fn rule(&mut self, guard: &Guard<'_>) -> Authorized<Self::Response> {
        guard.whole(Operation::Alter, Resource::Cluster)
    }

    fn begin(self, Checked { services, context, .. }: Checked<Self>) -> Started<Self::Response> {
        let Self { group, topic, newer, hold, needs_no_members, positions } = self;
        let settings = GroupSettings::of(services.metadata.image().group_configs().of(&group));
        let orders_by_key = settings.orders_by_key;
        Started::pending(async move {
            let import_all = || positions.into_iter().map(import).collect::<Result<_, Failure>>();
            let positions = run_blocking(import_all).await?;
            let merge = MergeGroup { group, topic, newer, hold, needs_no_members, positions };
            match services.groups.ask(Request::MergeGroup(merge), context.timeout).await {
                Ok(ShardResponse::InMerge(group)) => {
                    run_blocking(move || respond(group, orders_by_key)).await
                }
                other => Err(refused(other)),
            }
        })
    }
}

fn import(position: GroupPosition) -> Result<StoredPosition, Failure> {
    let GroupPosition { partition, offset, metadata, entries, .. } = position;
    let invalid = |reason: String| {
        Failure::new(ErrorCode::InvalidRequest, format!("partition {partition}: {reason}"))
    };
    if offset < Offset::ZERO || partition.get() < 0 {
        return Err(invalid(format!("offset {offset} is no position")));
    }
    let save = (!entries.is_empty()).then(|| import_save(&entries, Offset::new(i64::MAX)));
    let save =
        save.transpose().map_err(|it| invalid(format!("the entries cannot be read: {it}")))?;
    Ok(StoredPosition { partition, offset, metadata, saves: Vec::from_iter(save) })
}

fn respond(group: GroupInMerge, orders_by_key: bool) -> Result<MergeGroupResponse, Failure> {
    let GroupInMerge { is_queue, readers, has_pending_offsets, older, newer } = group;
    Ok(MergeGroupResponse {
        is_queue,
        orders_by_key,
        readers: count(readers),
        has_pending_offsets,
        older: older.into_iter().map(export).collect::<Result<_, _>>()?,
        newer: newer.into_iter().map(export).collect::<Result<_, _>>()?,
    })
}

fn export(position: StoredPosition) -> Result<GroupPosition, Failure> {
    let StoredPosition { partition, offset, metadata, saves } = position;
    let entries = export_saves(&saves).map_err(|error| {
        let message = format!(
            "the saved state of the queue in partition {partition} cannot be read ({error}); reset the queue"
        );
        Failure::new(ErrorCode::Corrupt, message)
    })?;
    let locked = saves.last().map_or(0, |save| save.progress.locked);
    Ok(GroupPosition { partition, offset, metadata, entries, locked })
}
