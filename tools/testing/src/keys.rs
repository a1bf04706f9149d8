//! The files of a secured broker, in a temporary folder.

use std::error::Error;
use std::fmt;
use std::fs::File;
use std::io::Write;
use std::os::unix::fs::OpenOptionsExt;
use std::path::PathBuf;

use tempfile::TempDir;
use thalweg_sasl::generate_password;
use thalweg_tls::issuing::{Authority, always};

const CA_FILE: &str = "ca.pem";

pub(crate) struct Keys {
    folder: TempDir,
    admin_password: String,
    settings: Vec<(&'static str, String)>,
}

impl Keys {
    pub(crate) fn create() -> Result<Self, Box<dyn Error>> {
        let authority = Authority::new("thalweg-test", always())?;
        let broker = authority.issue_broker(&["127.0.0.1", "::1", "localhost"], always())?;
        let folder = tempfile::tempdir()?;
        let admin_password = generate_password();
        let mut settings = vec![("access.mode", "enforce".to_owned())];
        for (setting, name, content) in [
            ("tls.ca_file", CA_FILE, &authority.pem().certificate),
            ("tls.cert_file", "broker.pem", &broker.certificate),
            ("tls.key_file", "broker.key", &broker.key),
            ("cluster_secret_file", "cluster.secret", &generate_password()),
            ("access.admin_password_file", "admin.password", &admin_password),
        ] {
            let path = folder.path().join(name);
            let mut file = File::options().write(true).create_new(true).mode(0o600).open(&path)?;
            file.write_all(content.as_bytes())?;
            settings.push((setting, path.display().to_string()));
        }
        Ok(Self { folder, admin_password, settings })
    }

    pub(crate) fn settings(&self) -> Vec<(&'static str, String)> {
        self.settings.clone()
    }

    pub(crate) fn ca_file(&self) -> PathBuf {
        self.folder.path().join(CA_FILE)
    }

    pub(crate) fn admin_password(&self) -> &str {
        &self.admin_password
    }
}

/// Leaves out the password.
impl fmt::Debug for Keys {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Keys").field("folder", &self.folder).finish_non_exhaustive()
    }
}
