//! Checks that the slow tier knows the reason of each ignored test. It leaves out the other tests.

use crate::source::Source;

pub(crate) const SCRIPT: &str = "scripts/slow-tests.sh";

/// Finds the reasons for which the text of the `script` has no case.
pub(crate) fn unknown_reasons(files: &[Source], script: &str) -> Vec<String> {
    let mut complaints = Vec::new();
    for file in files {
        for reason in file.text.lines().filter_map(reason_in) {
            if !reason.starts_with("slow:") && !script.contains(&format!("\"{reason}\")")) {
                complaints.push(format!("{}: {SCRIPT} does not know \"{reason}\"", file.path));
            }
        }
    }
    complaints
}

fn reason_in(line: &str) -> Option<&str> {
    line.trim().strip_prefix("#[ignore = \"")?.strip_suffix("\"]")
}

#[test]
fn unknown_reason_is_found() {
    let check = |reason: &str| {
        let file = Source::sample("client/src/a.rs", &format!("#[ignore = \"{reason}\"]\n"));
        unknown_reasons(&[file], "\"needs root\") ;;").len()
    };
    assert_eq!(["slow: waits", "needs root", "needs the root"].map(check), [0, 0, 1]);
}
