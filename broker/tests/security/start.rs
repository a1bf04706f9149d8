//! A broker does not start in a way that gives less protection than its operator expects.

use std::fs::{self, Permissions};
use std::os::unix::fs::PermissionsExt;

use thalweg_broker::config::{AccessMode, TlsMode};
use thalweg_harness::Log;

use crate::support::Secured;

#[test]
fn secret_that_others_can_read_gets_a_warning() {
    let log = Log::of_process();
    let mut secured = Secured::new(TlsMode::Required, AccessMode::Enforce);
    let modes = [
        ("cluster.secret", 0o644),
        ("broker.pem", 0o604),
        ("admin.password", 0o640),
        ("ca.pem", 0o644),
    ];
    for (name, mode) in modes {
        fs::set_permissions(secured.path(name), Permissions::from_mode(mode)).unwrap();
    }
    secured.start().unwrap();
    let is_named =
        |(name, _)| log.has_line(&["may read the secret", secured.path(name).to_str().unwrap()]);
    assert_eq!(modes.map(is_named), [true, true, false, false]);
}

#[test]
fn data_folder_is_private_unless_access_is_open() {
    for (access, expected) in [(AccessMode::Open, 0o755), (AccessMode::Report, 0o700)] {
        let mut secured = Secured::new(TlsMode::Off, access);
        let data = secured.path("data");
        fs::create_dir(&data).unwrap();
        fs::set_permissions(&data, Permissions::from_mode(0o755)).unwrap();
        secured.start().unwrap();
        assert_eq!(fs::metadata(&data).unwrap().permissions().mode() & 0o777, expected);
    }
}

#[test]
fn contradiction_stops_the_start_before_any_change() {
    let mut secured = Secured::new(TlsMode::Off, AccessMode::Enforce);
    let secret = secured.config.cluster_secret_file.take();
    assert!(secured.start().unwrap_err().to_string().contains("needs cluster_secret_file"));
    secured.config.cluster_secret_file = secret;
    secured.config.audit.file = Some(secured.path("missing/audit.log"));
    assert!(secured.start().unwrap_err().to_string().contains("cannot write audit.file"));
    assert!(!secured.path("data").exists());
}
