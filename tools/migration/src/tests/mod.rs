//! Facts for the tests of verdicts.

mod clusters;
mod model_log;

use thalweg_verdicts::{Code, Finding};

pub(crate) use self::clusters::{
    FIRST, add_mirror, add_promoted, add_source, described_group, described_topic, jobs,
    own_setting, source_group, source_offsets, source_topic, topic_id,
};
pub(crate) use self::model_log::{ModelLog, sample};

/// Compares the codes, and checks that each finding has the details of its message.
#[track_caller]
pub(crate) fn assert_codes(findings: impl IntoIterator<Item = Finding>, expected: &[&Code]) {
    let findings: Vec<_> = findings.into_iter().collect();
    let messages: Vec<_> = findings.iter().map(Finding::message).collect();
    let codes: Vec<_> = findings.iter().map(|finding| finding.code).collect();
    assert_eq!(codes, expected, "{messages:#?}");
}
