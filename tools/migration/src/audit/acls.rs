//! The part of an audit that finds the ACLs that the target lacks, and the rights that only the
//! target has. A *difference* needs the operator's action; a *remark* only informs.
//!
//! A denial at the source on a promoted topic is a remark. A copied ACL that the source has
//! revoked is a difference. From the first promotion on it is only a remark, unless it allows an
//! operation other than `Write` on a topic that is still a mirror.

use thalweg_client::access::{Acl, Operation, Permission, ResourceKind};
use thalweg_operations::Failure;
use thalweg_operations::migration::{Finding, Subject};

use super::result::{Audit, Clusters};
use crate::inventory::Action;
use crate::rules::{CopiedRule, Rules, acl_name, opened};

pub(super) async fn compare(clusters: &Clusters<'_>, audit: &mut Audit) -> Result<(), Failure> {
    let Clusters { admin, source, inventory, scope } = clusters;
    let mut scope = (*scope).clone();
    scope.own.skips_quotas = true;
    let mut warnings = Vec::new();
    let theirs = Rules::of_source(source, &scope, &mut warnings).await?;
    let ours = Rules::of_target(admin, &theirs, &mut warnings).await?.and_then(|rules| rules.acls);
    let remarks = warnings.into_iter().map(|message| Finding::remark(Subject::Acl, "", message));
    audit.findings.extend(remarks);
    let Some((theirs, ours)) = theirs.acls.zip(ours) else { return Ok(()) };
    let actions = inventory.audited(&scope);
    for acl in theirs.difference(&ours) {
        if guards_promoted_topic(acl, &actions) {
            let message = format!(
                "only the source has the denial: {acl}; add it here, unless it only keeps clients \
                 away from the source"
            );
            audit.findings.push(Finding::remark(Subject::Acl, &acl.user, message));
            continue;
        }
        let message = format!("the target lacks the ACL: {acl}");
        audit.findings.push(Finding::difference(Subject::Acl, &acl.user, message));
    }
    // From the first promotion on, the operator takes rights away at the source.
    let has_promoted = inventory.has_promoted(&scope);
    for acl in ours.difference(&theirs) {
        let is_copied =
            inventory.state.get::<CopiedRule>(source.cluster_id(), &acl_name(acl)).is_some();
        let opens_mirror = opened(acl, &actions).any(|action| matches!(action, Action::Follow(_)));
        if is_copied && (!has_promoted || opens_mirror) {
            let message = format!(
                "the source has revoked an ACL that the target still has: {acl}; remove it here, too"
            );
            audit.findings.push(Finding::difference(Subject::Acl, &acl.user, message));
        } else if is_copied || acl.permission == Permission::Allow {
            let noun = if acl.permission == Permission::Allow { "right" } else { "denial" };
            let message = format!("only the target has the {noun}: {acl}");
            audit.findings.push(Finding::remark(Subject::Acl, &acl.user, message));
        }
    }
    audit.equal_acls = theirs.intersection(&ours).count();
    Ok(())
}

/// Whether the ACL may just keep forgotten clients away from the source. A mirror takes no writes,
/// so a denial of writes may cover mirrors, too.
fn guards_promoted_topic(acl: &Acl, actions: &[(String, Action)]) -> bool {
    let covered = actions.iter().filter(|(name, _)| acl.pattern.matches(ResourceKind::Topic, name));
    let is_promoted: Vec<_> = covered.map(|(_, action)| *action == Action::Promoted).collect();
    acl.permission == Permission::Deny
        && is_promoted.contains(&true)
        && (acl.operation == Operation::Write || !is_promoted.contains(&false))
}
