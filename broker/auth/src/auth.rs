//! Creates the parts of a broker's security, and starts their tasks.

use std::io;
use std::path::PathBuf;
use std::sync::Arc;

use crate::audit::{Audit, AuditFile};
use crate::login::Authenticator;
use crate::options::AuthOptions;
use crate::quota::QuotaBuckets;
use crate::reload::Reloader;
use crate::rights::Authorizer;
use crate::status::Status;

/// The parts of one broker's security. They exist before the broker has its metadata, and get the
/// image with each call.
#[derive(Debug)]
pub struct Auth {
    pub audit: Audit,
    pub authenticator: Arc<Authenticator>,
    pub authorizer: Arc<Authorizer>,
    pub quota_buckets: Arc<QuotaBuckets>,
    pub status: Arc<Status>,
    pub reloader: Reloader,
}

/// Why a broker cannot start with its settings for security.
#[derive(Debug, thiserror::Error)]
pub enum AuthError {
    #[error("cannot write audit.file {}: {source}", path.display())]
    AuditFile { path: PathBuf, source: io::Error },
    /// A file for logins cannot be used. The text names the setting.
    #[error("{0}")]
    LoginFile(String),
}

impl Auth {
    /// Blocks while it reads the files that the settings name.
    pub fn start(options: &AuthOptions) -> Result<Self, AuthError> {
        let AuthOptions { config, clock, metrics, .. } = options;
        let status = Status::new(Arc::clone(clock), Arc::clone(metrics));
        let path = &config.audit.file;
        let file = path.clone().map(|path| AuditFile { path, skips_syncs: config.is_temporary });
        let audit = Audit::open(file, Arc::clone(&status), Arc::clone(clock), Arc::clone(metrics))
            .map_err(|source| AuthError::AuditFile {
                path: path.clone().unwrap_or_default(),
                source,
            })?;
        let authorizer = Arc::new(Authorizer::new(config, audit.clone()));
        let reloader = Reloader::new(audit.clone(), Arc::clone(metrics));
        let authenticator = Authenticator::start(options, &reloader, audit.clone());
        let authenticator = Arc::new(authenticator.map_err(AuthError::LoginFile)?);
        options.spawn("audit", audit.clone().run());
        options.spawn("reload", reloader.clone().run(config.reload_interval_ms.duration()));
        let quota_buckets = Arc::new(QuotaBuckets::new(Arc::clone(clock), Arc::clone(metrics)));
        Ok(Self { audit, authenticator, authorizer, quota_buckets, status, reloader })
    }
}
