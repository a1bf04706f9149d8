//! The checks of a start that concern security: the settings, the permissions of files, and the
//! mode of access.

use std::collections::BTreeSet;
use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};

use thalweg_cluster::Image;
use thalweg_config::{AccessMode, BrokerConfig, OPENED_FILE, Password};
use thalweg_runtime::{Excluded, restrict_folder};
use thalweg_storage::OpenDirError;
use thalweg_storage::fs::FileSystem;

use super::error::StartError;
use super::listening::Listening;

/// Refuses contradictions and warns of gaps. Programs that embed a broker may have made its
/// settings without loading them.
pub(super) fn check_settings(config: &BrokerConfig) -> Result<(), StartError> {
    let errors = config.security_errors();
    if !errors.is_empty() {
        return Err(StartError::Security(errors.join("\n")));
    }
    for warning in config.security_warnings() {
        tracing::warn!("{warning}");
    }
    for file in secret_files(config).iter().filter(|file| others_can_read(file)) {
        let file = file.display();
        tracing::warn!(
            "every user of this machine may read the secret in {file}: run `chmod o-rwx` on the file"
        );
    }
    Ok(())
}

fn secret_files(config: &BrokerConfig) -> BTreeSet<PathBuf> {
    let named = [
        &config.cluster_secret_file,
        &config.cluster_secret_previous_file,
        &config.access.admin_password_file,
        &config.tiering.credentials_file,
    ];
    let mut files: BTreeSet<PathBuf> = named.into_iter().flatten().cloned().collect();
    let of_listeners = config.listeners.iter().filter_map(|it| config.listener_tls(it));
    for tls in config.tls.server().into_iter().chain(of_listeners) {
        files.extend(tls.keys.password.as_ref().and_then(Password::file).cloned());
        files.insert(tls.keys.key_file);
    }
    files
}

/// A group may read: Kubernetes and service managers hand over secrets that way.
fn others_can_read(file: &Path) -> bool {
    fs::metadata(file).is_ok_and(|file| file.len() > 0 && file.permissions().mode() & 0o004 != 0)
}

/// Keeps other users of this machine from reading records and credentials. With ACLs, not even the
/// folder's group may read past them.
pub(super) fn restrict_folders(config: &BrokerConfig) {
    let is_open = config.access.mode() == AccessMode::Open;
    let excluded = if is_open { Excluded::Others } else { Excluded::GroupAndOthers };
    for folder in &config.data_dirs {
        restrict_folder(folder, excluded);
    }
}

/// Refuses to admit everybody from the network only because a setting is missing. `image` is empty
/// if the broker is about to form a cluster.
pub(super) fn check_exposure(listening: &Listening, image: &Image) -> Result<(), StartError> {
    if !image.is_empty() && !image.settings().needs_access_choice() {
        return Ok(());
    }
    let Listening { config, sockets, http_address, registry_address, .. } = listening;
    let listeners: Vec<_> = sockets.iter().map(|(_, bound)| *bound).collect();
    let http = http_address.iter().chain(registry_address).copied();
    let address = config.open_by_omission(&listeners, http);
    address.map_or(Ok(()), |address| Err(StartError::OpenByOmission(address)))
}

/// Refuses to form a cluster that ends with its container, or deletes records early, only because a
/// setting or its unit is missing.
pub(super) fn check_new_cluster(config: &BrokerConfig) -> Result<(), StartError> {
    if let Some(refusal) = &config.default_in_seconds {
        return Err(StartError::DefaultInSeconds(refusal.clone()));
    }
    match &config.folder_without_volume {
        Some(folder) if !config.has_kafka_settings => Err(StartError::NoVolume(folder.clone())),
        _ => Ok(()),
    }
}

/// Refuses to serve a secured cluster's data to everybody only because a setting or its file was
/// forgotten. The users and ACLs of a test's broker do not show that it was secured.
pub(super) fn check_mode(config: &BrokerConfig, image: &Image) -> Result<(), StartError> {
    if config.access.mode.is_none() && !config.is_temporary && !image.access().is_empty() {
        return Err(StartError::AccessModeMissing);
    }
    Ok(())
}

/// Records in the metadata's `folder` that the broker began with open access although its settings,
/// in Kafka's form, name an authorizer. The next start with such settings then keeps the access
/// open.
pub(super) fn note_opening(
    fs: &dyn FileSystem,
    folder: &Path,
    config: &BrokerConfig,
) -> Result<(), OpenDirError> {
    let file = folder.join(OPENED_FILE);
    if !config.is_opened_as_in_kafka || fs.exists(&file) {
        return Ok(());
    }
    fs.create(&file).and_then(|_| fs.sync_folder(folder)).map_err(|source| OpenDirError::Unusable {
        dir: folder.to_owned(),
        action: "note that access is open",
        source,
    })
}
