//! The task of a continuous copier that repeats the *audit*: the search for topics, groups and ACLs
//! that are neither copied nor excluded. Warns of the findings, and stores them for `status`.

use std::sync::Arc;
use std::time::Duration;

use thalweg_operations::Failure;
use thalweg_operations::migration::{FindingKind, MigrationFinding, StateEntryChange};
use thalweg_safeguards::MutexExt;
use tokio::sync::Mutex;
use tokio::time::sleep;

use super::topics::TopicRound;
use crate::audit::run_periodic_audit;
use crate::context::Context;
use crate::inventory::Inventory;
use crate::options::{Choice, Scope};

const PAUSE: Duration = Duration::from_secs(10);

pub(crate) async fn repeat_audits(context: Arc<Context>, topics: Arc<Mutex<TopicRound>>) {
    loop {
        let inventory = topics.lock().await.inventory.clone();
        if let Err(failure) = audit(&context, inventory).await {
            context
                .notes
                .still_trying("look for things that are not copied", &failure.into_advised_text());
        }
        sleep(PAUSE).await;
    }
}

/// Audits the choices of all copiers, so that any of them stores the same findings.
async fn audit(context: &Context, mut inventory: Inventory) -> Result<(), Failure> {
    let Context { admin, source, options, notes, figures, .. } = context;
    let cluster = source.cluster_id();
    let own = &options.scope.own;
    let mut scope = Scope::with_copiers(Choice::default(), &inventory.state, cluster);
    scope.stored.push(own.clone());
    let audit = run_periodic_audit(admin, source, &inventory, &scope).await;
    {
        let mut left_behind = figures.left_behind.locked();
        left_behind.retain(|topic, _| inventory.sources.contains_key(topic));
        left_behind.extend(audit.records_left.clone());
    }
    // The round for topics has already warned of the topics without a mirror, with the causes.
    let is_new = |finding: &&MigrationFinding| {
        finding.subject != FindingKind::Topic || !finding.is_difference
    };
    for finding in audit.findings().iter().filter(is_new) {
        notes.warn_of(finding);
    }
    // A starting copier removes the stored options that its own options replace. This copier still
    // runs, so it stores its options again.
    if inventory.state.get::<Choice>(cluster, &own.name()).is_none() {
        inventory
            .state
            .store(admin, vec![StateEntryChange::set(cluster, &own.name(), own)])
            .await?;
    }
    let mut audit = audit.complete()?;
    // This copier's own commits could outdate these offsets before they are stored.
    audit.equal_offsets.clear();
    *figures.findings.locked() = audit.findings();
    audit.store(admin, cluster, &mut inventory.state).await
}
