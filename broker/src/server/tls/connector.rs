//! The configurations with which this broker opens TLS connections to other brokers.

use std::sync::Arc;

use thalweg_auth::Reloader;
use thalweg_tls::{ClientConfig, Trust, client_config};

use super::files::{Reloaded, TlsError, read_identity, read_trust, reloaded, wall_time};
use crate::base::SystemClock;
use crate::config::{KeyFiles, TlsConfig, TlsMode, TrustFile};

/// Has the current CAs of other brokers, and this broker's current certificate.
#[derive(Clone, Debug)]
pub(in crate::server) struct TlsConnector {
    mode: TlsMode,
    /// Has the error if the system's CAs cannot be read. That does not fail the start: a single broker needs none.
    configs: Reloaded<Result<Configs, TlsError>>,
}

#[derive(Debug)]
struct Configs {
    anonymous: Arc<ClientConfig>,
    with_certificate: Arc<ClientConfig>,
}

impl TlsConnector {
    /// Returns `None` if TLS between brokers is off.
    pub(in crate::server) fn read(
        config: &TlsConfig,
        reloader: Option<&Reloader>,
    ) -> Result<Option<Self>, TlsError> {
        let Some(tls) = config.server() else { return Ok(None) };
        let (mode, keys, cas) = (tls.mode, tls.keys, config.broker_cas());
        let files = keys.files().into_iter().chain(cas.iter().flat_map(TrustFile::files)).collect();
        let load = move || read_configs(&keys, cas.as_ref());
        let configs = reloaded(reloader, "the key files for calls to other brokers", files, load)?;
        Ok(Some(Self { mode, configs }))
    }

    pub(in crate::server) const fn mode(&self) -> TlsMode {
        self.mode
    }

    pub(in crate::server) fn config(
        &self,
        with_certificate: bool,
    ) -> Result<Arc<ClientConfig>, TlsError> {
        match &**self.configs.borrow() {
            Ok(configs) if with_certificate => Ok(Arc::clone(&configs.with_certificate)),
            Ok(configs) => Ok(Arc::clone(&configs.anonymous)),
            Err(error) => Err(error.clone()),
        }
    }
}

fn read_configs(
    keys: &KeyFiles,
    cas: Option<&TrustFile>,
) -> Result<Result<Configs, TlsError>, TlsError> {
    let identity = read_identity(keys)?;
    let trust = match cas {
        Some(cas) => Ok(read_trust("tls.ca_file", cas)?),
        None => Trust::system().map_err(|error| TlsError::of_trust("tls.ca_file is unset", error)),
    };
    identity.check_dates(wall_time(&SystemClock::new())).map_err(TlsError::of_identity)?;
    Ok(trust.map(|trust| Configs {
        anonymous: client_config(&trust, None),
        with_certificate: client_config(&trust, Some(&identity)),
    }))
}
