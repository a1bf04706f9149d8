//! Chooses between the calls of Linux and the fallbacks.

use std::sync::LazyLock;

use super::calls::{Posix, System};

/// In a test build, this environment variable switches the fallbacks on under Linux, too.
const FALLBACKS: &str = "STORAGE_FALLBACKS";

/// The system that this program runs on. A constant, except in test builds.
pub(in crate::fs) fn system() -> &'static dyn System {
    static IS_ASKED: LazyLock<bool> = LazyLock::new(|| std::env::var_os(FALLBACKS).is_some());
    if cfg!(feature = "testing") && *IS_ASKED {
        return &Posix;
    }
    cfg_select! {
        target_os = "linux" => { &super::linux::Linux }
        _ => { &Posix }
    }
}

#[cfg(test)]
mod tests {
    use std::process::Command;

    use super::*;

    /// Runs the tests of the real file system again, and this test to show that the variable has an effect.
    #[test]
    fn file_system_works_with_the_fallbacks() {
        if std::env::var_os(FALLBACKS).is_some() {
            assert_eq!(system().page_cache_id(&std::env::temp_dir()), None);
            return;
        }
        let mut tests = Command::new(std::env::current_exe().unwrap());
        tests.args(["fs::suite::os::", "fs::os::", "fs::mmap::", "fs::system::"]);
        let output = tests.env(FALLBACKS, "1").output().unwrap();
        let printed = String::from_utf8_lossy(&output.stdout);
        assert!(output.status.success(), "{printed}");
        assert!(printed.contains("fs::suite::os::map_shows_later_writes"), "vacuous: {printed}");
    }
}
