//! Stores the context of a broker or cluster that another command has just secured.
//!
//! Invariant: a context that leads to another cluster than before says so in the returned text.

use thalweg_operations::failure::Failure;

use super::file::{Context, Contexts};
use super::owners::Owners;

/// The changes that may be made to the user's contexts.
#[derive(Clone, Copy)]
pub(crate) struct Adoption {
    /// Whether a different context of the same name is replaced.
    pub(crate) replaces: bool,
    /// Whether the context becomes the default. A default that the user has chosen always stays.
    pub(crate) may_be_default: bool,
}

/// Returns the name, and how commands use the context.
pub(crate) fn adopt(name: &str, context: &Context, adoption: Adoption) -> Result<String, Failure> {
    let mut contexts = Contexts::load()?;
    let former = contexts.insert(name, context.clone())?.filter(|former| former != context);
    if !adoption.replaces && former.is_some() {
        return Err(Failure::failed(format!(
            "{name} exists already; `thalweg context add` stores a context with another name"
        )));
    }
    let usage = store(contexts, name, adoption.may_be_default)?;
    Ok(match former {
        Some(former) => format!("{usage}; it replaces the context for {}", former.broker),
        None => usage,
    })
}

/// The context of a running broker.
pub(crate) struct ClusterContext {
    /// The name, how commands use the context, and its relation to other clusters.
    pub(crate) text: String,
    /// Whether the text is about another cluster, too.
    pub(crate) concerns_other_cluster: bool,
    /// Whether the usual name stays with another cluster that has the same files for TLS and logins.
    pub(crate) shares_files: bool,
}

/// Stores the context under `usual_name`, unless that belongs to another cluster at another address, which may still run. This
/// cluster then gets a name of its own.
pub(crate) fn adopt_for_cluster(
    usual_name: &str,
    context: &Context,
    cluster: &str,
) -> Result<ClusterContext, Failure> {
    let (mut contexts, mut owners) = (Contexts::load()?, Owners::load()?);
    let former = contexts.contexts.get(usual_name).cloned();
    let owner = former.as_ref().and_then(|former| owners.cluster(usual_name, former));
    let (mut name, mut shares_files) = (usual_name.to_owned(), false);
    let remark = match (&former, owner) {
        (_, Some(owner)) if owner == cluster => None,
        (Some(former), Some(owner)) if former.broker != context.broker => {
            name = format!("{usual_name}-{}", cluster.get(..8).unwrap_or(cluster));
            shares_files = former.credentials == context.credentials;
            Some(format!("{usual_name} stays with cluster {owner} at {}", former.broker))
        }
        (_, Some(owner)) => {
            Some(format!("it no longer means cluster {owner}, which had this address"))
        }
        (Some(former), None) if former != context => {
            Some(format!("it replaces the context for {}", former.broker))
        }
        (_, None) => None,
    };
    contexts.insert(&name, context.clone())?;
    owners.insert(&name, context, cluster);
    let usage = store(contexts, &name, name == usual_name)?;
    owners.save()?;
    let concerns_other_cluster = remark.is_some();
    let text = [Some(usage), remark].into_iter().flatten().collect::<Vec<_>>().join("; ");
    Ok(ClusterContext { text, concerns_other_cluster, shares_files })
}

/// Returns the name, and how commands use the context.
fn store(mut contexts: Contexts, name: &str, may_be_default: bool) -> Result<String, Failure> {
    if may_be_default {
        contexts.current.get_or_insert_with(|| name.to_owned());
    }
    contexts.save()?;
    Ok(if contexts.current.as_deref() == Some(name) {
        format!("{name}, in use: commands log in as admin")
    } else {
        format!("{name}, not in use: commands log in as admin after `thalweg context use {name}`")
    })
}
