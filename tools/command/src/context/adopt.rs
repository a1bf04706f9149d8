//! Stores the admin's context, a named connection with its credentials, for `security init` and
//! `serve --secure`.
//!
//! Several local clusters may want the same name. The *owner* of a context is the cluster for which
//! it was stored; an owner is *gone* if its data no longer exists.
//!
//! Invariant: if a name now leads to another cluster than before, the returned text tells the user.

use std::path::PathBuf;

use thalweg_operations::failure::Failure;
use thalweg_operations::values::shell_word;

use super::file::{Context, Contexts};
use super::owners::{FolderOwner, Owners};

/// The changes that may be made to the user's contexts.
#[derive(Clone, Copy)]
pub struct Adoption {
    /// Whether a different context of the same name is replaced.
    pub replaces: bool,
    /// Whether the context becomes the default. A default that the user has chosen always stays.
    pub may_be_default: bool,
}

/// Returns the name, and how commands use the context.
pub fn adopt(name: &str, context: &Context, adoption: Adoption) -> Result<String, Failure> {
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
pub struct ClusterContext {
    /// The name, how commands use the context, and its relation to other clusters.
    pub text: String,
    /// Whether the text is about another cluster, too.
    pub concerns_other_cluster: bool,
    /// Whether the usual name stays with another cluster that has the same files for TLS and
    /// logins.
    pub shares_files: bool,
}

/// Stores the context under `usual_name`, unless that belongs to another cluster at another
/// address, which still has its data. This cluster then gets a name of its own.
pub fn adopt_for_cluster(
    usual_name: &str,
    context: &Context,
    cluster: &str,
    data_folders: &[PathBuf],
) -> Result<ClusterContext, Failure> {
    let mut contexts = Contexts::load()?;
    let mut owners = Owners::load()?;
    let new = FolderOwner::new(cluster, context, data_folders);
    let mut name = usual_name.to_owned();
    let mut shares_files = false;
    let mut remarks = Vec::new();
    if let Some(former) = contexts.contexts.get(usual_name)
        && let Some(owner) = owners.get(usual_name, former)
        && owner.cluster != cluster
        && former.broker != context.broker
        && !owner.is_gone(&new)
    {
        name = own_name(usual_name, &new, &contexts, &owners);
        shares_files = former.credentials == context.credentials;
        remarks.push(format!(
            "{usual_name} stays with cluster {} at {}",
            owner.cluster, former.broker
        ));
    }
    if let Some(former) = contexts.insert(&name, context.clone())? {
        remarks.extend(match owners.get(&name, &former) {
            Some(owner) if owner.cluster == cluster => None,
            Some(owner) => {
                let reason = if owner.is_gone(&new) {
                    "whose data is gone"
                } else {
                    "which had this address"
                };
                Some(format!(
                    "it is replaced, and no longer means cluster {}, {reason}",
                    owner.cluster
                ))
            }
            None => (former != *context)
                .then(|| format!("it replaces the context for {}", former.broker)),
        });
    }
    owners.insert(&name, new);
    let usage = store(contexts, &name, name == usual_name)?;
    owners.save()?;
    let concerns_other_cluster = !remarks.is_empty();
    let text = [vec![usage], remarks].concat().join("; ");
    Ok(ClusterContext { text, concerns_other_cluster, shares_files })
}

/// The name that the cluster has already, or else that of a cluster that is gone, so that contexts
/// do not pile up.
fn own_name(usual_name: &str, new: &FolderOwner, contexts: &Contexts, owners: &Owners) -> String {
    let owned = contexts
        .contexts
        .iter()
        .filter_map(|(name, context)| Some((name, owners.get(name, context)?)));
    let usable = owned.filter(|(_, owner)| owner.cluster == new.cluster || owner.is_gone(new));
    usable.min_by_key(|(_, owner)| owner.cluster != new.cluster).map_or_else(
        || format!("{usual_name}-{}", new.cluster.get(..8).unwrap_or(&new.cluster)),
        |(name, _)| name.clone(),
    )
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
        let word = shell_word(name);
        format!("{name}, not in use: commands log in as admin after `thalweg context use {word}`")
    })
}
