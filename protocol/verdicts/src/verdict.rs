//! The findings of one step, and the one function that refuses or warns.

use std::collections::{BTreeSet, HashMap};
use std::fmt::Display;

use crate::{Certainty, Code, Finding, Subject, shortened_list};

/// All that a step would lose, or cannot prove.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[must_use]
pub struct Verdict {
    findings: Vec<Finding>,
}

/// The messages of a [`Verdict`] under the options that the user has given, in the order of the
/// findings.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[must_use]
pub struct Ruling {
    /// The step must not go on if this list has an entry.
    pub refusals: Vec<String>,
    pub warnings: Vec<String>,
    /// The names of the codes in both lists.
    pub codes: BTreeSet<&'static str>,
}

impl Verdict {
    pub fn add(&mut self, finding: Finding) {
        self.findings.push(finding);
    }

    /// Returns the result of a check. If the check has failed or run out of time, adds the finding
    /// `unchecked` instead, with the error as its detail `cause`.
    pub fn checked<T>(
        &mut self,
        unchecked: &'static Code,
        subject: Subject,
        result: Result<T, impl Display>,
    ) -> Option<T> {
        assert_eq!(unchecked.certainty, Certainty::Unknown, "a failed check proves nothing");
        result.map_err(|cause| self.add(Finding::new(unchecked, subject).with("cause", cause))).ok()
    }

    pub fn findings(&self) -> &[Finding] {
        &self.findings
    }

    pub fn has(&self, code: &Code) -> bool {
        self.findings.iter().any(|finding| finding.code == code)
    }

    /// The codes of the findings, in their order.
    pub fn codes(&self) -> Vec<&'static Code> {
        self.findings.iter().map(|finding| finding.code).collect()
    }

    /// Whether a finding says that this record is lost, or may be lost.
    pub fn names_record(&self, topic: &str, partition: u32, offset: i64) -> bool {
        self.findings.iter().any(|finding| {
            finding.code.certainty != Certainty::Harmless
                && finding.subject.names_record(topic, partition, offset)
        })
    }

    /// Sorts the findings into refusals and warnings. `given` has the names of the codes that the
    /// user has accepted, and the options that accept several, such as `--force`.
    pub fn rule(&self, given: &[&str]) -> Ruling {
        let mut ruling = Ruling::default();
        for findings in self.by_message() {
            let first = findings[0];
            let subjects = shortened_list(findings.iter().map(|finding| &finding.subject));
            let is_refused = first.code.handling.refuses() && !first.code.is_accepted(given);
            let messages = if is_refused { &mut ruling.refusals } else { &mut ruling.warnings };
            messages.push(first.message_about(&subjects, given));
            ruling.codes.insert(first.code.name);
        }
        ruling
    }

    /// The ruling where nothing is left to refuse, as after the step: all codes count as accepted.
    pub fn report(&self) -> Ruling {
        let names: BTreeSet<_> = self.findings.iter().map(|finding| finding.code.name).collect();
        self.rule(&Vec::from_iter(names))
    }

    /// Groups the findings that share a message. No group is empty.
    fn by_message(&self) -> Vec<Vec<&Finding>> {
        let mut groups: Vec<Vec<&Finding>> = Vec::new();
        let mut positions = HashMap::new();
        for finding in &self.findings {
            let position = *positions.entry(finding.message_key()).or_insert(groups.len());
            match groups.get_mut(position) {
                Some(group) => group.push(finding),
                None => groups.push(vec![finding]),
            }
        }
        groups
    }
}

impl Extend<Finding> for Verdict {
    fn extend<I: IntoIterator<Item = Finding>>(&mut self, findings: I) {
        self.findings.extend(findings);
    }
}

impl FromIterator<Finding> for Verdict {
    fn from_iter<I: IntoIterator<Item = Finding>>(findings: I) -> Self {
        Self { findings: findings.into_iter().collect() }
    }
}

impl IntoIterator for Verdict {
    type Item = Finding;
    type IntoIter = std::vec::IntoIter<Finding>;

    fn into_iter(self) -> Self::IntoIter {
        self.findings.into_iter()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Handling;

    mod sample {
        #![allow(unreachable_pub, reason = "the macro declares the public rows of the table")]

        crate::code::codes! {
            /// Records are lost.
            LOST = "lost", Lost, RefuseWithout("--force"),
                "the step loses {subjects}", "; save them";
            /// A check has failed.
            UNCHECKED = "unchecked", Unknown, Refuse, "{subjects} was not read: {cause}", "";
            CHANGED = "changed", Harmless, Warn, "{setting} changes in {subjects}", "";
        }
    }

    fn records(partition: u32) -> Subject {
        Subject::Records { topic: "orders".to_owned(), partition, offsets: 5..8 }
    }

    fn change(topic: &str, setting: &str) -> Finding {
        Finding::new(sample::CHANGED, Subject::Topic(topic.to_owned())).with("setting", setting)
    }

    #[test]
    fn only_its_own_option_turns_a_refusal_into_a_warning() {
        let verdict = Verdict::from_iter([Finding::new(sample::LOST, records(0))]);
        let messages =
            vec!["the step loses orders:0 from offset 5 to 7 [lost]; save them".to_owned()];
        let refused =
            Ruling { refusals: messages.clone(), warnings: Vec::new(), codes: ["lost"].into() };
        assert_eq!(verdict.rule(&[]), refused);
        assert_eq!(verdict.rule(&["--yes"]), refused);
        assert_eq!(
            verdict.rule(&["--force"]),
            Ruling { refusals: Vec::new(), warnings: messages, ..refused }
        );
    }

    #[test]
    fn only_its_own_name_accepts_a_code() {
        const SKIPS: &Code =
            &Code { name: "skips", handling: Handling::RefuseUnlessAccepted, ..*sample::LOST };
        let verdict = Verdict::from_iter([Finding::new(SKIPS, Subject::Everything)]);
        assert_eq!(
            verdict.rule(&["--force", "--yes", "lost"]).refusals,
            ["the step loses everything [skips]; save them. To go on anyway, add --accept skips"]
        );
        let Ruling { refusals, warnings, .. } = verdict.rule(&["skips"]);
        assert_eq!(refusals, [""; 0]);
        assert_eq!(warnings, ["the step loses everything [skips]; save them"]);
    }

    #[test]
    fn handling_decides_whether_a_name_accepts_a_code() {
        const LEFT_OUT: &Code =
            &Code { handling: Handling::RefuseUnlessLeftOut("--exclude"), ..*sample::LOST };
        const FINAL: &Code = &Code { handling: Handling::Refuse, ..*sample::LOST };
        const PAST: &Code = &Code { handling: Handling::Report, ..*sample::LOST };
        let goes_on = |code, given: &[&str]| {
            let verdict = Verdict::from_iter([Finding::new(code, Subject::Everything)]);
            verdict.rule(given).refusals.is_empty()
        };
        assert!(goes_on(sample::LOST, &["lost"]));
        assert!(!goes_on(LEFT_OUT, &["lost"]));
        assert!(!goes_on(FINAL, &["lost"]));
        assert!(goes_on(PAST, &[]));
    }

    #[test]
    fn warning_does_not_advise_the_given_option() {
        const ADVISING: &Code =
            &Code { remedy: "; add --force", advises_option: true, ..*sample::LOST };
        let verdict = Verdict::from_iter([Finding::new(ADVISING, Subject::Everything)]);
        assert_eq!(verdict.rule(&[]).refusals, ["the step loses everything [lost]; add --force"]);
        assert_eq!(verdict.rule(&["--force"]).warnings, ["the step loses everything [lost]"]);
    }

    #[test]
    fn hint_follows_the_remedy_on_its_own_line() {
        const HINTED: &Code = &Code { hint: "copy {subjects}", ..*sample::LOST };
        assert_eq!(
            Finding::new(HINTED, Subject::Everything).message(),
            "the step loses everything [lost]; save them\n  hint: copy everything"
        );
    }

    #[test]
    fn accepted_finding_has_its_own_message() {
        const ACCEPTED: &Code = &Code { accepted: "the step gives up {subjects}", ..*sample::LOST };
        let verdict = Verdict::from_iter([Finding::new(ACCEPTED, Subject::Everything)]);
        assert_eq!(verdict.rule(&[]).refusals, ["the step loses everything [lost]; save them"]);
        assert_eq!(verdict.rule(&["--force"]).warnings, ["the step gives up everything [lost]"]);
    }

    #[test]
    fn failed_check_is_a_finding() {
        let mut verdict = Verdict::default();
        assert_eq!(verdict.checked(sample::UNCHECKED, records(0), Ok::<_, &str>(1)), Some(1));
        assert!(!verdict.has(sample::UNCHECKED));
        assert_eq!(verdict.checked(sample::UNCHECKED, records(1), Err::<u8, _>("timeout")), None);
        let refusals = verdict.rule(&["--force"]).refusals;
        assert_eq!(refusals, ["orders:1 from offset 5 to 7 was not read: timeout [unchecked]"]);
    }

    #[test]
    fn findings_with_equal_details_share_a_message() {
        let verdict = Verdict::from_iter([change("a", "x"), change("b", "y"), change("c", "x")]);
        assert_eq!(
            verdict.rule(&[]).warnings,
            ["x changes in a, c [changed]", "y changes in b [changed]"]
        );
    }

    #[test]
    fn only_losses_and_unknowns_name_records() {
        let mut verdict = Verdict::from_iter([change("orders", "x")]);
        verdict.add(Finding::new(sample::LOST, records(1)));
        let named: Vec<_> = (0..10).filter(|&at| verdict.names_record("orders", 1, at)).collect();
        assert_eq!(named, [5, 6, 7]);
        assert!(!verdict.names_record("orders", 0, 5));
    }

    #[test]
    fn rows_are_listed_with_their_meanings() {
        let meanings: Vec<_> = sample::ALL.iter().map(|code| code.meaning).collect();
        assert_eq!(meanings, ["Records are lost.", "A check has failed.", ""]);
    }
}
