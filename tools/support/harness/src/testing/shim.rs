//! Builds and controls the fault-injection library in `shim.c`.

use std::fs::File;
use std::os::unix::fs::FileExt;
use std::path::PathBuf;
use std::process::Command;

use tempfile::TempDir;

/// The library, for one broker.
pub struct Shim {
    folder: TempDir,
    board: File,
}

impl Shim {
    /// Builds the library with the C compiler that the project needs anyway.
    pub fn build() -> Self {
        let folder = tempfile::tempdir().unwrap();
        let source = folder.path().join("shim.c");
        std::fs::write(&source, include_str!("shim.c")).unwrap();
        let built = Command::new("cc")
            .args(["-std=gnu23", "-shared", "-fPIC", "-O1", "-o"])
            .arg(folder.path().join("shim.so"))
            .arg(source)
            .arg("-ldl")
            .output()
            .expect("a C compiler is there: the build needs one");
        assert!(built.status.success(), "{}", String::from_utf8_lossy(&built.stderr));
        let path = folder.path().join("board");
        let board = File::options().create_new(true).read(true).write(true).open(path).unwrap();
        board.set_len(4096).unwrap();
        Self { folder, board }
    }

    fn path(&self, name: &str) -> PathBuf {
        self.folder.path().join(name)
    }

    /// The environment variables that load the library into the broker.
    pub fn variables(&self) -> [(&'static str, String); 2] {
        let text = |name| self.path(name).to_string_lossy().into_owned();
        [("LD_PRELOAD", text("shim.so")), ("FAULT_BOARD", text("board"))]
    }

    pub fn fail_syncs(&self, fail: bool) {
        self.write(0, i64::from(fail));
    }

    /// The number of syncs that failed because of this library.
    pub fn failed_syncs(&self) -> i64 {
        self.read(8)
    }

    /// Blocks all syncs that begin from now on, until they are released.
    pub fn hold_syncs(&self) {
        self.write(32, 1);
    }

    /// Makes each sync take this much longer, until they are released.
    pub fn delay_syncs(&self, delay_ms: i64) {
        self.write(40, delay_ms);
    }

    /// Lets syncs succeed at once, so that a busy disk cannot make the broker sick.
    pub fn omit_syncs(&self) {
        self.write(56, 1);
    }

    pub fn release_syncs(&self) {
        self.write(32, 0);
        self.write(40, 0);
    }

    /// The number of syncs that were held or delayed.
    pub fn faulty_syncs(&self) -> i64 {
        self.read(48)
    }

    /// Shifts the wall clock by this many seconds.
    pub fn shift_clock(&self, seconds: i64) {
        self.write(16, seconds);
    }

    /// How often the broker has read the wall clock.
    pub fn clock_readings(&self) -> i64 {
        self.read(24)
    }

    #[expect(clippy::host_endian_bytes, reason = "the other side is C on the same machine")]
    fn write(&self, at: u64, number: i64) {
        self.board.write_all_at(&number.to_ne_bytes(), at).unwrap();
    }

    #[expect(clippy::host_endian_bytes, reason = "the other side is C on the same machine")]
    fn read(&self, at: u64) -> i64 {
        let mut bytes = [0; 8];
        self.board.read_exact_at(&mut bytes, at).unwrap();
        i64::from_ne_bytes(bytes)
    }
}
