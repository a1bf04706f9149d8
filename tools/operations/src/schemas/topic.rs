//! The topic in which the cluster's registry stores its schemas, and the faults that the registry
//! has found there, mostly after a takeover.

use serde::Deserialize;
use thalweg_client::{Admin, DescribedTopic};
use thalweg_config::SCHEMA_REGISTRY;
use thalweg_protocol::native::SCHEMAS_TOPIC;
use thalweg_registry_client::{Registry, Version};

use crate::Failure;

/// False for a `_schemas` of another registry, and if the user may not read the topic's settings.
pub fn is_registry_topic(topic: &DescribedTopic) -> bool {
    topic.name == SCHEMAS_TOPIC
        && topic
            .configs
            .iter()
            .any(|config| config.key == SCHEMA_REGISTRY && config.value == "true")
}

/// The most faults that are shown.
const SHOWN_MAX: usize = 100;

#[derive(Deserialize)]
struct Fault {
    kind: String,
    /// Includes the remedy.
    message: String,
    subject: Option<String>,
    id: Option<i64>,
}

/// Other registries lack the route.
async fn faults(registry: &Registry, query: &str) -> Result<Vec<Fault>, Failure> {
    Ok(registry.find(&format!("/faults{query}")).await?.unwrap_or_default())
}

/// A sentence for each fault that the user may see.
pub async fn fault_warnings(admin: &Admin) -> Vec<String> {
    let registry = Registry::of_cluster(admin.clone());
    let faults = match faults(&registry, &format!("?limit={}", SHOWN_MAX + 1)).await {
        Ok(faults) => faults,
        Err(failure) => {
            return vec![format!(
                "cannot ask the registry for its faults, which `thalweg schema list` shows: {}",
                failure.into_text()
            )];
        }
    };
    let mut warnings: Vec<_> = faults.into_iter().map(|fault| fault.message).collect();
    if let Some(last) = warnings.get_mut(SHOWN_MAX) {
        "the registry has more faults; GET /registry/faults lists them all".clone_into(last);
    }
    warnings
}

/// The explanation if the id of this version also names another schema.
pub(crate) async fn ambiguous_id(
    registry: &Registry,
    version: &Version,
) -> Result<Option<String>, Failure> {
    let concerns_version = |fault: &Fault| {
        fault.kind == "ambiguous-id"
            && fault.id == Some(version.id.into())
            && fault.subject.as_ref() == Some(&version.subject)
    };
    Ok(faults(registry, "").await?.into_iter().find(concerns_version).map(|fault| fault.message))
}
