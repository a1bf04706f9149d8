//! Stores the context of a broker or cluster that another command has just secured.

use thalweg_operations::failure::Failure;

use super::file::{Context, Contexts};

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
    let former = contexts.insert(name, context.clone())?;
    if !adoption.replaces && former.is_some_and(|former| former != *context) {
        return Err(Failure::failed(format!(
            "{name} exists already; `thalweg context add` stores a context with another name"
        )));
    }
    if adoption.may_be_default {
        contexts.current.get_or_insert_with(|| name.to_owned());
    }
    contexts.save()?;
    Ok(if contexts.current.as_deref() == Some(name) {
        format!("{name}, in use: commands log in as admin")
    } else {
        format!("{name}, not in use: commands log in as admin after `thalweg context use {name}`")
    })
}
