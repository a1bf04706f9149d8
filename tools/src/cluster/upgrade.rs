//! `thalweg cluster upgrade`: raises the metadata version, which ends the time for a downgrade.

use clap::Args;
use serde::Serialize;
use thalweg_client::{ClusterDescription, ClusterUpgrade};

use crate::confirm::ask_people;
use crate::connect::Connect;
use crate::console::Console;
use crate::failure::Failure;

/// Options of `thalweg cluster upgrade`.
#[derive(Debug, Args)]
#[command(
    after_help = "First restart each broker with the new release. Without this command, the controller raises the \
    version once all brokers have run that release for `upgrade_delay_ms`."
)]
pub(crate) struct UpgradeArgs {
    /// Only check whether the version can be raised
    #[arg(long, visible_alias = "validate")]
    dry_run: bool,
    /// Do not ask for confirmation on a terminal
    #[arg(short, long, conflicts_with = "dry_run")]
    yes: bool,
    #[command(flatten)]
    connect: Connect,
}

/// The result as JSON.
#[derive(Serialize)]
struct UpgradeReport {
    former_metadata_version: u16,
    metadata_version: u16,
    raised: bool,
}

impl UpgradeArgs {
    pub(super) async fn run(self, console: &mut Console) -> Result<(), Failure> {
        let admin = self.connect.client()?.admin();
        let ClusterUpgrade { former_version: former, version } = admin.validate_upgrade().await?;
        let raises = former < version && !self.dry_run;
        if raises {
            if !self.yes {
                let question = format!(
                    "Raise the metadata version from {former} to {version}? No broker can be downgraded afterwards."
                );
                ask_people(console, &question)?;
            }
            admin.upgrade_cluster().await?;
        }
        if console.is_json() {
            let raised = UpgradeReport {
                former_metadata_version: former,
                metadata_version: version,
                raised: raises,
            };
            return console.json(&raised);
        }
        Ok(console.line(&if raises {
            format!("raised the metadata version from {former} to {version}; brokers cannot be downgraded any more")
        } else if former < version {
            format!("could raise the metadata version from {former} to {version}")
        } else {
            format!("the metadata version is {version} already, the highest that the brokers support")
        })?)
    }
}

/// The metadata version of a cluster, and the versions that its brokers support.
#[derive(Clone, Copy, Debug)]
pub(super) struct Versions {
    pub(super) cluster: u16,
    /// The highest version that all brokers support.
    of_all: u16,
    /// The highest version that any broker supports.
    of_newest: u16,
}

impl Versions {
    /// `None` if a broker of an earlier release has described the cluster.
    pub(super) fn of(cluster: &ClusterDescription) -> Option<Self> {
        let supported = || cluster.brokers.iter().map(|broker| broker.metadata_version_max);
        let (of_all, of_newest) = (supported().min()?, supported().max()?);
        (cluster.metadata_version > 0).then_some(Self {
            cluster: cluster.metadata_version,
            of_all,
            of_newest,
        })
    }

    /// Whether a broker runs a release whose metadata version the cluster does not use yet.
    pub(super) const fn can_downgrade(self) -> bool {
        self.cluster < self.of_newest
    }

    pub(super) fn describe(self) -> String {
        let Self { cluster, of_all, .. } = self;
        let state = if cluster < of_all {
            "brokers can be downgraded until `thalweg cluster upgrade` or `upgrade_delay_ms` raises it"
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
            let versions = Versions { cluster, of_all, of_newest: 4 };
            assert_eq!(versions.can_downgrade(), can_downgrade);
            assert!(versions.describe().contains(text), "{}", versions.describe());
        }
    }
}
