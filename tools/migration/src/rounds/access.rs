//! Copies [rules](crate::rules), which are ACLs and quotas, from the source ("theirs") to the
//! target ("ours").
//!
//! Without `--follow-access`, they are copied only before the first mirror: during the
//! cut-over, the source gets denials that are meant for the source alone.
//!
//! Each rule is recorded as a `CopiedRule` before it is added. So a later copier can tell it from
//! the target's own rules, and remove it once the source has revoked it.

use thalweg_client::Admin;
use thalweg_client::admin::AccessChange;
use thalweg_operations::migration::{MigrationState, StateEntryChange};
use thalweg_operations::{Failure, values};
use thalweg_safeguards::defects::{Defect, planted};
use thalweg_verdicts::Ruling;

use crate::context::Context;
use crate::exposure::Exposure;
use crate::inventory::{Inventory, InventoryAction};
use crate::options::CopyOptions;
use crate::rules::{CopiedRule, Rules, opened, with_hint};
use crate::source::Source;

/// The most changes in one request.
const CHANGES_MAX: usize = 500;

/// Whether a copier that starts now adds the source's ACLs and quotas.
pub(crate) fn adds_access(inventory: &Inventory, options: &CopyOptions) -> bool {
    if planted(Defect::CopyAccessAgain) {
        return true;
    }
    !inventory.has_promoted(&options.scope) && (options.follows_access || !inventory.has_mirrors())
}

/// Refuses a copier that would make protected records readable for others.
pub(crate) async fn rule_on_access(
    admin: &Admin,
    source: &Source,
    inventory: &Inventory,
    options: &CopyOptions,
) -> Result<Ruling, Failure> {
    let copies_acls = adds_access(inventory, options) && !options.scope.skips_acls();
    Ok(Exposure::read(admin, source).await?.of_copier(copies_acls).rule(&options.accepted))
}

/// Reads the source's rules, which [`copy_rules`] takes once no topic is found to be promoted.
pub(crate) async fn read_rules(context: &Context) -> Result<Rules, Failure> {
    let mut warnings = Vec::new();
    let rules = Rules::of_source(&context.source, &context.options.scope, &mut warnings).await;
    for warning in &warnings {
        context.notes.warn(&warning.message());
    }
    rules
}

/// Adds the source's rules. A copier that follows them also removes the copied rules that the
/// source no longer has. Returns whether the target takes rules.
pub(crate) async fn copy_rules(
    context: &Context,
    theirs: &Rules,
    state: &mut MigrationState,
) -> Result<bool, Failure> {
    let Context { admin, source, options, notes, .. } = context;
    let mut warnings = Vec::new();
    let ours = Rules::of_target(admin, theirs, &mut warnings).await?;
    for warning in &warnings {
        notes.warn(&warning.message());
    }
    let Some(mut ours) = ours else { return Ok(false) };
    let cluster = source.cluster_id();
    let names = theirs.names();
    let entries = names.iter().map(|name| StateEntryChange::set(cluster, name, &CopiedRule(true)));
    state.store(admin, entries.collect()).await.map_err(with_hint)?;
    let mut changes = theirs.additions(&ours, options.follows_access);
    let mut revoked = state.of_source::<CopiedRule>(cluster);
    revoked
        .retain(|name, _| options.follows_access && theirs.covers(name) && !names.contains(name));
    ours.keep(|name| revoked.contains_key(name));
    changes.extend(theirs.removals(&ours));
    apply(admin, &changes).await?;
    if !changes.is_empty() {
        let changes = values::count(changes.len(), "change");
        notes.note(&format!("copied the source's {}, with {changes} here", theirs.summary()));
    }
    let entries = revoked.keys().map(|name| StateEntryChange::remove::<CopiedRule>(cluster, name));
    state.store(admin, entries.collect()).await?;
    Ok(true)
}

/// Replaces `copy_rules` after the first promotion. Removes a copied ACL that the source has
/// revoked only if it allows access to some topic, and to no promoted topic.
pub(crate) async fn revoke_rights(
    context: &Context,
    theirs: &Rules,
    inventory: &mut Inventory,
) -> Result<(), Failure> {
    let Context { admin, source, .. } = context;
    let Some(mut ours) = Rules::of_target(admin, theirs, &mut Vec::new()).await? else {
        return Ok(());
    };
    let cluster = source.cluster_id();
    let names = theirs.names();
    let mut actions = inventory.actions_where(|name, _| !inventory.mirrors_target(name));
    // A fail-back deletes the promoted topics in the source, together with their ACLs.
    let promoted = inventory.targets.keys().filter(|name| inventory.has_promoted_topic(name));
    actions.extend(promoted.map(|name| (name.clone(), InventoryAction::Promoted)));
    ours.keep(|name| {
        !names.contains(name) && inventory.state.get::<CopiedRule>(cluster, name).is_some()
    });
    ours.quotas = None;
    if let Some(acls) = &mut ours.acls {
        acls.retain(|acl| opened(acl, &actions).next().is_some());
        acls.retain(|acl| opened(acl, &actions).all(|action| *action != InventoryAction::Promoted));
    }
    apply(admin, &theirs.removals(&ours)).await?;
    let entries =
        ours.names().into_iter().map(|name| StateEntryChange::remove::<CopiedRule>(cluster, &name));
    inventory.state.store(admin, entries.collect()).await
}

async fn apply(admin: &Admin, changes: &[AccessChange]) -> Result<(), Failure> {
    for chunk in changes.chunks(CHANGES_MAX) {
        admin.alter_access(chunk.to_vec()).await.map_err(|error| with_hint(error.into()))?;
    }
    Ok(())
}
