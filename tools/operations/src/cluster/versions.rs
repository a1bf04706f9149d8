//! Tells how far the upgrade of a cluster has come.

use thalweg_client::admin::ClusterDescription;

/// The lowest metadata version that the tools support. The previous release may run below it.
pub const METADATA_VERSION_MIN: u16 = 8;

/// The metadata version of a cluster, and the versions that its brokers support.
#[derive(Clone, Copy, Debug)]
pub struct MetadataVersions {
    pub cluster: u16,
    /// The highest version that all brokers support.
    of_all: u16,
    /// The highest version that any broker supports.
    of_newest: u16,
}

impl MetadataVersions {
    pub fn of(description: &ClusterDescription) -> Self {
        let cluster = description.metadata_version;
        let supported = || description.brokers.iter().map(|broker| broker.metadata_version_max);
        let of_all = supported().min().unwrap_or(cluster);
        let of_newest = supported().max().unwrap_or(cluster);
        Self { cluster, of_all, of_newest }
    }

    /// Whether a broker runs a release whose metadata version the cluster does not use yet.
    pub const fn can_downgrade(self) -> bool {
        self.cluster < self.of_newest
    }

    pub fn describe(self) -> String {
        let Self { cluster, of_all, .. } = self;
        let state = if cluster < of_all {
            "brokers can be downgraded to the previous release until `thalweg cluster upgrade` or `upgrade_delay_ms` raises it"
        } else if self.can_downgrade() {
            "not all brokers are upgraded; the others can be downgraded"
        } else {
            "no downgrade to a release without it"
        };
        format!("metadata version {cluster}: {state}")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_stage_of_an_upgrade_is_described() {
        for (cluster, of_all, can_downgrade, text) in [
            (3, 3, true, "version 3: not all brokers are upgraded"),
            (3, 4, true, "until `thalweg cluster upgrade`"),
            (4, 4, false, "version 4: no downgrade"),
        ] {
            let versions = MetadataVersions { cluster, of_all, of_newest: 4 };
            assert_eq!(versions.can_downgrade(), can_downgrade);
            assert!(versions.describe().contains(text), "{}", versions.describe());
        }
    }
}
