//! Plays the transcripts in this folder: commands with their expected output.
//!
//! | line | meaning |
//! |---|---|
//! | `$ COMMAND` | runs in a shell, in the transcript's temporary folder; an empty line ends it |
//! | `? CODE` | its exit code, if that is not 0 |
//! | `! TEXT` | a line of its standard error |
//! | `# TEXT` | a comment before a command |
//! | any other | a line of its standard output |
//!
//! Standard output must be exactly as shown. Standard error may have further lines, because a slow
//! machine adds notes there.

use std::path::Path;

use thalweg_harness::{Broker, Ran, built, program, run};

/// Runs the commands of `NAME.txt` against this broker, and panics at the first difference.
pub fn play(broker: &Broker, name: &str) {
    let file = format!("{}/tests/cli/transcripts/{name}.txt", env!("CARGO_MANIFEST_DIR"));
    let text = std::fs::read_to_string(&file).unwrap();
    let folder = tempfile::tempdir().unwrap();
    let binary = built("thalweg");
    let path = format!("{}:{}", binary.parent().unwrap().display(), std::env::var("PATH").unwrap());
    for step in text.split("\n\n") {
        let mut lines = step.lines().skip_while(|line| line.starts_with('#'));
        let command = lines.next().and_then(|line| line.strip_prefix("$ "));
        let command = command.unwrap_or_else(|| panic!("{file}: expected `$ COMMAND`: {step}"));
        let mut shell = program(Path::new("sh"));
        shell.args(["-c", command]).current_dir(folder.path()).env_remove("CLICOLOR_FORCE");
        let ran = run(shell.env("PATH", &path).env("THALWEG_BROKER", &broker.address), b"");
        assert!(is_as_shown(&ran, lines), "{file} expects\n{step}\nbut got {ran:#?}");
    }
}

fn is_as_shown<'a>(ran: &Ran, shown: impl Iterator<Item = &'a str>) -> bool {
    let mut code: i32 = 0;
    let mut stdout = String::new();
    let mut stderr = ran.stderr.lines();
    for line in shown {
        if let Some(number) = line.strip_prefix("? ") {
            code = number.parse().unwrap();
        } else if let Some(expected) = line.strip_prefix("! ") {
            if !stderr.any(|printed| printed == expected) {
                return false;
            }
        } else {
            stdout.extend([line, "\n"]);
        }
    }
    ran.code == code && ran.stdout == stdout
}

#[test]
fn code_and_both_streams_must_be_as_shown() {
    let ran = Ran { code: 1, stdout: "a\n".into(), stderr: "note\nerror\n".into() };
    assert!(is_as_shown(&ran, "? 1\na\n! error".lines()));
    for wrong in ["a", "? 1", "? 1\n! a", "? 1\na\nerror", "? 1\na\n! error\n! note"] {
        assert!(!is_as_shown(&ran, wrong.lines()), "{wrong:?}");
    }
}
