//! Copies ACLs and quotas.
//!
//! Unless the user wants them followed, they are copied only before the first mirror: during the
//! cut-over, the source gets denials that are meant for the source alone.

use thalweg_client::{AccessChange, Admin};
use thalweg_foundation::defects::{Defect, planted};
use thalweg_operations::{Failure, values};

use crate::context::Context;
use crate::inventory::Inventory;
use crate::options::CopyOptions;
use crate::rules::{Rules, with_hint};

/// The most changes in one request.
const CHANGES_MAX: usize = 500;

/// Whether a copier that starts now adds the source's ACLs and quotas.
pub(crate) fn adds_access(inventory: &Inventory, options: &CopyOptions) -> bool {
    if planted(Defect::CopyAccessAgain) {
        return true;
    }
    !inventory.has_promoted(&options.scope) && (options.follows_access || !inventory.has_mirrors())
}

/// The source's rules as they were last applied.
#[derive(Debug)]
pub(crate) struct AccessRound(Rules);

impl AccessRound {
    /// Adds the source's rules. Returns `None` if the target is open.
    pub(crate) async fn start(context: &Context) -> Result<Option<Self>, Failure> {
        let (Context { admin, source, options, notes, .. }, mut warnings) = (context, Vec::new());
        let theirs = Rules::of_source(source, &options.scope, &mut warnings).await?;
        let ours = Rules::of_target(admin, &theirs, &mut warnings).await?;
        if let Some(ours) = &ours {
            let additions = theirs.additions(ours, options.follows_access);
            apply(admin, &additions).await?;
            if !additions.is_empty() {
                notes.note(&format!("copied the source's {}", theirs.summary()));
            }
            warnings.extend(theirs.missing_logins(admin).await?);
        }
        for warning in &warnings {
            notes.warn(warning);
        }
        Ok(ours.map(|_| Self(theirs)))
    }

    /// Reads the source's rules, which [`Self::apply`] takes once no topic is found to be promoted.
    pub(crate) async fn read(context: &Context) -> Result<Rules, Failure> {
        let mut warnings = Vec::new();
        let rules = Rules::of_source(&context.source, &context.options.scope, &mut warnings).await;
        for warning in &warnings {
            context.notes.warn(warning);
        }
        rules
    }

    /// Applies the changes of the source since the last call.
    pub(crate) async fn apply(&mut self, context: &Context, now: Rules) -> Result<(), Failure> {
        let changes = [now.additions(&self.0, true), now.removals(&self.0)].concat();
        apply(&context.admin, &changes).await?;
        if !changes.is_empty() {
            let changes = values::count(changes.len(), "change");
            context.notes.note(&format!("copied {changes} of ACLs and quotas"));
        }
        self.0 = Rules {
            acls: now.acls.or(self.0.acls.take()),
            quotas: now.quotas.or(self.0.quotas.take()),
        };
        Ok(())
    }
}

async fn apply(admin: &Admin, changes: &[AccessChange]) -> Result<(), Failure> {
    for chunk in changes.chunks(CHANGES_MAX) {
        admin.alter_access(chunk.to_vec()).await.map_err(|error| with_hint(error.into()))?;
    }
    Ok(())
}
