//! `thalweg export` finds the exporter and becomes it. A script stands in for the exporter.

use std::fs;
use std::os::unix::fs::symlink;
use std::path::PathBuf;

use tempfile::TempDir;
use thalweg_harness::{Ran, built, program, run};

const STAND_IN: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/data/exporter.sh");

/// The folder `bin` has `thalweg`, and the folder `path` is all of `PATH`.
struct Installation(TempDir);

impl Installation {
    /// A hard link needs the file system of the build.
    fn new() -> Self {
        let folder = tempfile::tempdir_in(env!("CARGO_TARGET_TMPDIR")).unwrap();
        for name in ["bin", "path"] {
            fs::create_dir(folder.path().join(name)).unwrap();
        }
        fs::hard_link(built("thalweg"), folder.path().join("bin/thalweg")).unwrap();
        Self(folder)
    }

    fn path(&self, name: &str) -> PathBuf {
        self.0.path().join(name)
    }

    fn add_exporter(&self, folder: &str) {
        symlink(STAND_IN, self.path(folder).join("thalweg-export")).unwrap();
    }

    fn run(&self, line: &str) -> Ran {
        let mut command = program(&self.path("bin/thalweg"));
        run(command.env("PATH", self.path("path")).args(line.split(' ')), b"")
    }

    /// The path and the arguments of the exporter that this line starts.
    fn started(&self, line: &str) -> (String, String) {
        let ran = self.run(line);
        assert_eq!(ran.code, 7, "{ran:?}");
        let lines: Vec<&str> = ran.stdout.lines().collect();
        assert_eq!(lines[1], std::process::id().to_string(), "no process is in between");
        (lines[0].to_owned(), lines[2..].join(" "))
    }
}

#[test]
fn exporter_is_found_beside_the_program_or_on_path() {
    let installation = Installation::new();
    for folder in ["path", "bin"] {
        installation.add_exporter(folder);
        let (path, _) = installation.started("export status");
        assert!(path.ends_with(&format!("/{folder}/thalweg-export")), "{path}");
    }
}

#[test]
fn options_reach_the_exporter_wherever_they_stand() {
    let installation = Installation::new();
    installation.add_exporter("bin");
    for (typed, passed) in [
        ("export", ""),
        ("export --help", "--help"),
        ("export run a --to b --output json -- -c", "run a --to b --output json -- -c"),
        ("--output json -v export run a", "run --output json -v a"),
        ("--context export export --broker=h:1 run a", "run --context export --broker=h:1 a"),
        ("export --unknown run --broker h:1", "--unknown run --broker h:1"),
    ] {
        assert_eq!(installation.started(typed).1, passed, "{typed}");
    }
    installation.run("topic export").failed(2, &["export"]);
}

#[test]
fn missing_exporter_is_explained() {
    let installation = Installation::new();
    let install = "cargo install --locked --path tools/export";
    for line in ["export", "--broker h:1 export run orders --to file:///lake"] {
        installation.run(line).failed(1, &["thalweg-export is neither beside", install]);
    }
    assert!(installation.run("export --help").good().stdout.contains("Usage: thalweg export"));

    fs::write(installation.path("bin/thalweg-export"), "").unwrap();
    installation.run("export status").failed(1, &["cannot start", "bin/thalweg-export", install]);
}
