//! The mock of S3, and the settings with which brokers use it.

use std::path::{Path, PathBuf};

use tempfile::TempDir;
use thalweg_harness::Broker;
use thalweg_harness::s3::{BUCKET, CREDENTIALS, S3Mock};

use crate::cluster::brokers::Cluster;

/// With these settings, records leave the disks and needless objects leave the store within a
/// second.
pub const QUICK: [&str; 4] = [
    "tiering.upload_delay_ms=100ms",
    "tiering.interval_ms=100ms",
    "tiering.sweep_delay_ms=200ms",
    "storage.retention_check_interval_ms=100ms",
];

pub struct Bucket {
    pub mock: S3Mock,
    /// The settings that name the bucket and its keys.
    settings: [String; 3],
    folder: TempDir,
}

impl Bucket {
    pub fn start() -> Self {
        let mock = S3Mock::start().unwrap();
        let folder = tempfile::tempdir().unwrap();
        let credentials = folder.path().join("credentials");
        std::fs::write(&credentials, CREDENTIALS).unwrap();
        let settings = [
            format!("tiering.url=s3://{BUCKET}/test"),
            format!("tiering.endpoint={}", mock.endpoint()),
            format!("tiering.credentials_file={}", credentials.display()),
        ];
        Self { mock, settings, folder }
    }

    /// A path in a temporary folder.
    pub fn path(&self, name: &str) -> PathBuf {
        self.folder.path().join(name)
    }

    /// Replaces the file with the keys in one step.
    pub fn set_credentials(&self, text: &str) {
        std::fs::write(self.path("new"), text).unwrap();
        std::fs::rename(self.path("new"), self.path("credentials")).unwrap();
    }

    /// The settings for the bucket, followed by `others`.
    pub fn settings<'a>(&'a self, others: &[&'a str]) -> Vec<&'a str> {
        self.settings.iter().map(String::as_str).chain(others.iter().copied()).collect()
    }

    pub fn start_cluster(&self) -> Cluster {
        Cluster::start(&self.settings(&QUICK))
    }

    pub fn start_broker(&self, data: &Path, others: &[&str]) -> Broker {
        Broker::start_set(data, &self.settings(&[&QUICK[..], others].concat()), &[])
    }

    /// The number of objects with records.
    pub fn objects(&self) -> u32 {
        let objects = self.mock.keys().into_iter().filter(|key| !key.contains("/catalog/"));
        u32::try_from(objects.count()).unwrap()
    }
}
