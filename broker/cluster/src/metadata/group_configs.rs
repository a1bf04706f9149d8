//! The stored settings of groups. The metadata knows nothing else about groups.

use std::collections::BTreeMap;
use std::sync::Arc;

use crate::access::SharedMap;

type Configs = BTreeMap<String, String>;

/// The groups that set something. Cheap to clone.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct GroupConfigs {
    by_group: SharedMap<Arc<str>, Arc<Configs>>,
    count: usize,
}

impl GroupConfigs {
    /// The settings that are set for the group.
    pub fn of(&self, group: &str) -> &Configs {
        static NONE: Configs = Configs::new();
        self.by_group.get(group).map_or(&NONE, |configs| configs)
    }

    /// The number of groups.
    pub const fn count(&self) -> usize {
        self.count
    }

    /// The groups by name.
    pub fn iter(&self) -> impl Iterator<Item = (&str, &Configs)> {
        self.by_group.iter().map(|(group, configs)| (&**group, &**configs))
    }

    /// The groups whose settings differ in `old`.
    pub(super) fn changed_since<'a>(&'a self, old: &'a Self) -> impl Iterator<Item = Arc<str>> {
        self.by_group.differences(&old.by_group).map(|changed| Arc::clone(changed.key))
    }

    pub(super) fn change(&mut self, group: &str, changes: &BTreeMap<String, Option<String>>) {
        let count = &mut self.count;
        self.by_group.update(group.into(), |old| {
            *count -= usize::from(old.is_some());
            let mut configs = old.map_or_default(Arc::unwrap_or_clone);
            for (key, value) in changes {
                match value {
                    Some(value) => configs.insert(key.clone(), value.clone()),
                    None => configs.remove(key),
                };
            }
            *count += usize::from(!configs.is_empty());
            (!configs.is_empty()).then(|| Arc::new(configs))
        });
    }
}
