//! Reads the newest catalog, and has the controller continue the tiered topics from it.

use bytes::Bytes;
use thalweg_protocol::native::{AttachRemoteRequest, AttachRemoteResponse, ReplacedRecords};
use thalweg_remote::{Part, Store, StoreError};

use super::store::{described, in_time, objects, store_failed};
use crate::api::audit::{AuditedChanges, Effect, Intent};
use crate::api::{Call, Checked, Guard, Permit, Started, Verdict};
use crate::cluster::request::AttachStore;
use crate::cluster::{AttachOrder, Attachment, CatalogName};
use crate::tiering::newest_catalog;

impl Call for AttachRemoteRequest {
    type Response = AttachRemoteResponse;

    fn rule(&mut self, guard: &Guard<'_>) -> Verdict<Self::Response> {
        guard.require_for_store()?;
        Ok(Permit::whole())
    }

    fn begin(self, Checked { services, context, .. }: Checked<Self>) -> Started<Self::Response> {
        Started::pending(async move {
            let Self { take_over, ignore_catalog, discard_local, validate_only } = self;
            let store = &**objects(&services)?.store();
            let read = async { read_newest(store).await.map_err(|error| store_failed(&error)) };
            let newest = in_time(context.timeout, read).await?;
            let detail = format!(
                "attach the store at catalog {} with take_over={take_over}, ignore_catalog={ignore_catalog}, \
                 discard_local={discard_local}",
                newest.as_ref().map_or_else(|| "none".to_owned(), |(name, _)| name.to_string()),
            );
            let mut audited =
                AuditedChanges::begin(&context, validate_only, [Intent::on_cluster(detail)]);
            let order = AttachOrder { newest, take_over, ignore_catalog, discard_local };
            let attached =
                services.metadata.execute(AttachStore { order, validate_only }, context.timeout);
            let attachment = audited.check(attached.await)?;
            audited.conclude([Effect::stored_if(attachment.is_changed)]);
            if attachment.is_changed && !validate_only {
                tracing::warn!(
                    take_over,
                    partitions = attachment.partitions,
                    "attached the store on request"
                );
            }
            Ok(response(attachment))
        })
    }
}

async fn read_newest(store: &dyn Store) -> Result<Option<(CatalogName, Bytes)>, StoreError> {
    let Some(name) = newest_catalog(store).await? else { return Ok(None) };
    Ok(Some((name, store.get(&name.key(), Part::All).await?.bytes)))
}

fn response(attachment: Attachment) -> AttachRemoteResponse {
    let replaced = attachment.replaced.into_iter().map(|it| ReplacedRecords {
        topic: it.topic.to_string(),
        partition: it.partition,
        start: it.start,
        end: it.end,
    });
    AttachRemoteResponse {
        catalog: attachment.catalog.map(described),
        is_changed: attachment.is_changed,
        is_adopted: attachment.is_adopted,
        partitions: attachment.partitions,
        created_topics: attachment.created.iter().map(ToString::to_string).collect(),
        skipped_topics: attachment.skipped.iter().map(ToString::to_string).collect(),
        replaced: replaced.collect(),
    }
}
