//! Names the release after version and commit, such as `0.1.0+c85a3c2d`, in the variable `RELEASE`.
//!
//! This belongs to the binary, so that a commit does not rebuild the libraries. Without git, the
//! commit comes from the variable `BUILD_COMMIT`, or is left out.

use std::path::Path;
use std::process::Command;

/// The repository of the workspace. Git's own search could find the repository of a folder further
/// up.
const REPOSITORY: &str = "../.git";

fn main() {
    println!("cargo::rerun-if-env-changed=BUILD_COMMIT");
    let given = std::env::var("BUILD_COMMIT").ok().filter(|commit| !commit.is_empty());
    let version = env!("CARGO_PKG_VERSION");
    match given.or_else(checked_out) {
        Some(commit) => println!("cargo::rustc-env=RELEASE={version}+{commit}"),
        None => println!("cargo::rustc-env=RELEASE={version}"),
    }
}

/// The commit that is checked out. Has Cargo watch the files that change with it.
fn checked_out() -> Option<String> {
    let commit = rev_parse(&["--short=8", "HEAD"])?;
    let branch = rev_parse(&["--symbolic-full-name", "HEAD"])?;
    // The file of a branch is missing while its reference is packed, and Cargo would rebuild every
    // time for a missing file.
    let files = ["HEAD", "logs/HEAD", &branch].map(|name| rev_parse(&["--git-path", name]));
    for file in files.iter().flatten().filter(|file| Path::new(file).exists()) {
        println!("cargo::rerun-if-changed={file}");
    }
    Some(commit)
}

fn rev_parse(args: &[&str]) -> Option<String> {
    let mut git = Command::new("git");
    let output = git.args(["--git-dir", REPOSITORY, "rev-parse"]).args(args).output().ok()?;
    output.status.success().then(|| String::from_utf8_lossy(&output.stdout).trim().to_owned())
}
