//! `thalweg cluster upgrade`: raises the metadata version, which ends the time for a downgrade.

use clap::Args;
use serde::Serialize;
use thalweg_client::Admin;
use thalweg_client::admin::ClusterUpgrade;
use thalweg_cluster::SHARE_DISKS;
use thalweg_command::confirm::{as_previewed, ask, can_ask};
use thalweg_command::connect::Connect;
use thalweg_command::console::Console;
use thalweg_config::{Defaults, TRASH_MS};
use thalweg_operations::failure::Failure;
use thalweg_operations::{Fingerprint, Preview};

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
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub(crate) struct UpgradeReport {
    former_metadata_version: u16,
    /// With `--dry-run`, the version that the cluster would get.
    metadata_version: u16,
    raised: bool,
}

/// The versions before and after the command.
struct VersionRaise(ClusterUpgrade);

impl VersionRaise {
    const fn is_possible(&self) -> bool {
        self.0.former_version < self.0.version
    }

    fn confirm(&self, console: &Console) -> Result<(), Failure> {
        if !self.is_possible() {
            return Ok(());
        }
        let ClusterUpgrade { former_version, version } = self.0;
        let question = format!(
            "Raise the metadata version from {former_version} to {version}? No broker can be downgraded afterwards."
        );
        ask(console, &question)
    }
}

impl Preview for VersionRaise {
    fn fingerprint(&self) -> Fingerprint {
        Fingerprint::of(&self.0.version)
    }
}

impl UpgradeArgs {
    pub(super) async fn run(self, console: &mut Console) -> Result<(), Failure> {
        let admin = self.connect.client()?.admin();
        let validate = || async { Ok::<_, Failure>(VersionRaise(admin.validate_upgrade().await?)) };
        let mut raise = validate().await?;
        if raise.is_possible() {
            warn_of_store(&admin, console).await;
        }
        // No record is at stake, so a script goes on.
        if !self.dry_run && !self.yes && can_ask(console) {
            raise = as_previewed(console, raise, validate, |it| it.confirm(console)).await?;
        }
        let ClusterUpgrade { former_version: former, version } = raise.0;
        if former == version {
            warn_of_old_controller(&admin, version, console).await;
        }
        let raises = raise.is_possible() && !self.dry_run;
        if raises {
            admin.upgrade_cluster().await?;
        }
        // Data of an older release has both switched off, however its version was raised.
        offer_trash(&admin, console).await;
        offer_sharing(&admin, console).await;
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
            format!("the metadata version is {version} already, the highest that all brokers support")
        })?)
    }
}

async fn offer_trash(admin: &Admin, console: &Console) {
    let setting = Defaults::name_of(TRASH_MS);
    if is_set(admin, &setting, "0").await {
        console.note(&format!(
            "note: the deletion of a topic is still final; `thalweg cluster set {setting}=1d` switches the trash on"
        ));
    }
}

async fn offer_sharing(admin: &Admin, console: &Console) {
    if is_set(admin, SHARE_DISKS, "false").await {
        console.note(&format!(
            "note: runaway topics are not stopped yet, and no replica moves only to even out bytes; \
             `thalweg cluster set {SHARE_DISKS}=true` switches both on"
        ));
    }
}

/// Whether the cluster is known to have this value.
async fn is_set(admin: &Admin, key: &str, value: &str) -> bool {
    let Ok(settings) = admin.cluster_settings().await else { return false };
    settings.iter().any(|setting| setting.key == key && setting.value.as_deref() == Some(value))
}

/// Earlier releases cannot read the catalogs that a later metadata version writes.
async fn warn_of_store(admin: &Admin, console: &Console) {
    let Ok(status) = admin.remote_status().await else { return };
    if status.catalog.is_some() || !status.partitions.is_empty() || status.hidden_topics > 0 {
        console.note(
            "warning: earlier releases cannot attach the store once the version is raised; the only \
             way back for tiered topics is an earlier backup that was not made --without-remote",
        );
    }
}

/// A controller of an earlier release knows no version above its own, so it does not refuse.
async fn warn_of_old_controller(admin: &Admin, version: u16, console: &Console) {
    let Ok(cluster) = admin.describe_cluster().await else { return };
    if cluster.brokers.iter().any(|broker| broker.metadata_version_max > version) {
        console.note(
            "warning: not all brokers are upgraded, so the version cannot rise yet; `thalweg cluster status` shows their releases",
        );
    }
}
