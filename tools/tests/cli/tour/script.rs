//! Runs the steps of a tour in one shell, and checks their output.

use std::os::unix::fs::symlink;
use std::os::unix::process::CommandExt;
use std::path::PathBuf;
use std::process::{Command, Stdio};

use rustix::process::{Pid, Signal, kill_process_group};
use tempfile::TempDir;
use thalweg_harness::thalweg;

use super::output::matches;
use super::step::{Step, root};

/// A shell function that waits until a broker has announced itself in the log `$1`.
pub const ANNOUNCED: &str = r"
announced() {
    local end=$((SECONDS + 60))
    until grep -qs 'stop with Ctrl-C' $1; do
        ((SECONDS < end)) || return 1
        sleep 0.05
    done
}
";

/// A shell in the situation of a reader after the build: in a folder that contains `tools`, with
/// `thalweg` in the path.
pub struct Shell {
    folder: TempDir,
    variables: Vec<(String, String)>,
}

/// Kills all processes that a failed script has left running.
struct Group(Pid);

impl Drop for Group {
    fn drop(&mut self) {
        // After a successful run, no process is left in the group.
        _ = kill_process_group(self.0, Signal::KILL);
    }
}

impl Shell {
    /// Creates a shell with these environment variables.
    pub fn new(variables: &[(&str, &str)]) -> Self {
        let folder = tempfile::tempdir().unwrap();
        symlink(root().join("tools"), folder.path().join("tools")).unwrap();
        let bin = folder.path().join("bin");
        std::fs::create_dir(&bin).unwrap();
        symlink(thalweg().get_program(), bin.join("thalweg")).unwrap();
        let mut shell = Self { folder, variables: Vec::new() };
        shell.set_variables(variables);
        shell
    }

    /// Replaces the environment variables for later runs. The folder keeps its files.
    pub fn set_variables(&mut self, variables: &[(&str, &str)]) {
        self.variables =
            variables.iter().map(|&(name, value)| (name.into(), value.into())).collect();
    }

    fn bash(&self) -> Command {
        let path = format!("{}:{}", self.file("bin").display(), std::env::var("PATH").unwrap());
        let mut command = Command::new("bash");
        command.current_dir(self.folder.path()).env("PATH", path).envs(self.variables.clone());
        // A tour must neither use nor change the contexts of the user.
        command.env("XDG_CONFIG_HOME", self.file("config"));
        command
    }

    /// The path of a file in the folder.
    fn file(&self, name: &str) -> PathBuf {
        self.folder.path().join(name)
    }

    /// Runs the steps in order and stops at the first failure. Returns the standard output of each.
    /// `functions` are shell functions that the commands may call.
    pub fn run(&self, functions: &str, steps: &[Step]) -> Vec<String> {
        let mut script = format!("set -e -o pipefail\n{functions}\n");
        for step in steps {
            script.extend(["echo '### '; echo '### ' >&2\n", step.command.as_str(), "\n"]);
        }
        let errors = std::fs::File::create(self.file("errors")).unwrap();
        let mut command = self.bash();
        command.args(["-c", &script]).process_group(0);
        command.stdin(Stdio::null()).stdout(Stdio::piped()).stderr(errors);
        let child = command.spawn().unwrap();
        let group = Group(Pid::from_raw(i32::try_from(child.id()).unwrap()).unwrap());
        let output = child.wait_with_output().unwrap();
        drop(group);
        let text = String::from_utf8(output.stdout).unwrap();
        assert!(output.status.success(), "{text}\n{}", self.logs());
        let outputs = self.split(&text, steps.len());
        let notes = self.split(&std::fs::read_to_string(self.file("errors")).unwrap(), steps.len());
        let mut differences = Vec::new();
        for ((Step { command, shown }, stdout), stderr) in steps.iter().zip(&outputs).zip(&notes) {
            if !shown.trim().is_empty() && !matches(shown, stdout, stderr) {
                differences
                    .push(format!("$ {command}\n--- shown\n{shown}--- printed\n{stdout}{stderr}"));
            }
        }
        assert!(differences.is_empty(), "the page shows other output:\n{}", differences.join("\n"));
        outputs
    }

    /// Splits a stream of the script into a part for each step.
    fn split(&self, text: &str, steps: usize) -> Vec<String> {
        let parts: Vec<String> = text.split("### \n").skip(1).map(str::to_owned).collect();
        assert_eq!(parts.len(), steps, "{text}\n{}", self.logs());
        parts
    }

    /// The output on standard error, and the logs of the brokers.
    fn logs(&self) -> String {
        let mut text = String::new();
        for entry in std::fs::read_dir(self.folder.path()).unwrap() {
            let path = entry.unwrap().path();
            if path.is_file() {
                let log = std::fs::read_to_string(&path).unwrap();
                text.extend(["--- ", &path.display().to_string(), "\n", &log]);
            }
        }
        text
    }
}

#[test]
#[should_panic(expected = "the page shows other output")]
fn wrong_output_fails_a_tour() {
    let step = Step { command: "echo new >&2".to_owned(), shown: "old".to_owned() };
    Shell::new(&[]).run("", &[step]);
}
