//! Checks changes of the settings of a group.

use std::collections::{BTreeMap, BTreeSet};

use thalweg_config::GroupSettings;

use super::Refusal;
use crate::metadata::image::Image;
use crate::metadata::record::{GroupConfigChanged, MetadataRecord, SAFE_DEFAULTS_SINCE};

/// The most groups with settings. Settings outlive their group, as in Kafka.
const GROUPS_MAX: usize = 20_000;

/// The longest name of a group with settings, in bytes.
const NAME_BYTES_MAX: usize = 255;

/// Changes settings: all of them, or none. Returns no record if nothing changes.
pub(crate) fn change_group_configs(
    image: &Image,
    group: &str,
    asked: &[(String, Option<String>)],
) -> Result<Vec<MetadataRecord>, Refusal> {
    let shown = group.split_at(group.floor_char_boundary(NAME_BYTES_MAX)).0;
    let refuse = |reason| Refusal::GroupConfig { group: shown.to_owned(), reason };
    if group.is_empty() || group.len() > NAME_BYTES_MAX {
        let reason = format!("a group with settings needs a name of 1 to {NAME_BYTES_MAX} bytes");
        return Err(refuse(reason));
    }
    let stored = image.group_configs().of(group);
    let mut changes = BTreeMap::new();
    let mut seen = BTreeSet::new();
    for (name, text) in asked {
        let value = GroupSettings::check(name, text.as_deref()).map_err(refuse)?;
        if image.metadata_version() < SAFE_DEFAULTS_SINCE
            && value.is_some()
            && GroupSettings::needs_safe_defaults(name, value.as_deref())
        {
            return Err(refuse(format!(
                "this value of {name} needs metadata version {SAFE_DEFAULTS_SINCE}; upgrade all brokers, and run `thalweg cluster upgrade`"
            )));
        }
        if !seen.insert(name) {
            return Err(refuse(format!("{name} is named twice")));
        }
        if stored.get(name) != value.as_ref() {
            changes.insert(name.clone(), value);
        }
    }
    if changes.is_empty() {
        return Ok(Vec::new());
    }
    if stored.is_empty() && image.group_configs().count() >= GROUPS_MAX {
        return Err(refuse(format!(
            "{GROUPS_MAX} groups have settings, which is the maximum; reset the settings of groups \
             that no longer exist"
        )));
    }
    Ok(vec![GroupConfigChanged { group: group.to_owned(), changes }.into()])
}
