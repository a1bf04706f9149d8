//! Runs all parts of an audit.

use futures_util::future::BoxFuture;
use thalweg_client::Admin;
use thalweg_operations::Failure;

use super::result::{Audit, Clusters};
use super::{acls, groups, rights, topics};
use crate::inventory::Inventory;
use crate::options::{Choice, Scope};
use crate::source::Source;

/// Only reads. The failure of one part does not hold up the others.
pub(crate) fn run_audit<'a>(
    admin: &'a Admin,
    source: &'a Source,
    inventory: &'a Inventory,
    scope: &'a Scope,
) -> BoxFuture<'a, Audit> {
    Box::pin(async move {
        let mut audit = run_periodic_audit(admin, source, inventory, scope).await;
        match rights::hidden_in_target(admin, Some(scope)).await {
            Ok(found) => audit.verdict.extend(found),
            Err(failure) => audit.failure = audit.failure.take().or(Some(failure)),
        }
        audit
    })
}

/// Leaves out the check of the rights in the target, which would log its denials in each round.
pub(crate) fn run_periodic_audit<'a>(
    admin: &'a Admin,
    source: &'a Source,
    inventory: &'a Inventory,
    scope: &'a Scope,
) -> BoxFuture<'a, Audit> {
    Box::pin(async move {
        let clusters = Clusters { admin, source, inventory, scope };
        let mut audit = Audit { verdict: topics::uncopied(inventory, scope), ..Audit::default() };
        let results = [
            topics::find_records_left(&clusters, &mut audit).await,
            rights::hidden_in_source(source, Some(scope)).await.map(|it| audit.verdict.extend(it)),
            groups::compare(&clusters, &mut audit).await,
            acls::compare(&clusters, &mut audit).await,
        ];
        audit.failure = results.into_iter().find_map(Result::err);
        audit
    })
}

/// Replaces the stored findings after a command, because no copier may run.
pub(crate) async fn refresh_findings(admin: &Admin, source: &Source) -> Result<(), Failure> {
    let mut inventory = Inventory::take(admin, source).await?;
    let scope = Scope::with_copiers(Choice::default(), &inventory.state, source.cluster_id());
    let audit = run_audit(admin, source, &inventory, &scope).await.complete()?;
    audit.store(admin, source.cluster_id(), &mut inventory.state).await
}
