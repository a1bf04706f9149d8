//! The only place that takes facts from sentences.
//!
//! A released broker has no field for these facts in its responses. The client library reports some
//! failures of its own in the same form, such as `AdminError::Refused`, and those released variants
//! cannot get a field either. So the wording is a part of the protocol, and must not change.
//! `tools/tests/cli/command_line/released_wording.rs` ties each function to its source.

use std::collections::BTreeSet;

use thalweg_client::access::ANONYMOUS;
use thalweg_client::{BrokerId, ErrorCode, SecurityProblem};
use thalweg_problems::CONSUMERS_GO_ON;
use thalweg_verdicts::table::attach;

/// A broker ends a dead letter's error message with one of these notes if it could not copy the
/// job's key and value.
const NOT_COPIED: [&str; 3] = [
    "(the record is too large to copy)",
    "(the record is no longer in its topic)",
    "(the record is damaged)",
];

/// Whether the message has `name` as a whole word, such as a topic or an address.
pub fn mentions(message: &str, name: &str) -> bool {
    message.match_indices(name).any(|(start, _)| {
        let after = &message[start + name.len()..];
        !message[..start].ends_with(is_part_of_name) && !after.starts_with(is_part_of_name)
    })
}

fn is_part_of_name(character: char) -> bool {
    character.is_alphanumeric() || matches!(character, '.' | '_' | '-')
}

/// Whether a refusal names the subject of the client library's `operation`, which is its last word.
pub fn names_subject_of(message: &str, operation: &str) -> bool {
    let subject = operation.rsplit(' ').next().unwrap_or_default();
    message.split(|character| !is_part_of_name(character)).any(|word| word == subject)
}

/// The topic of a refusal with the code `UnknownTopic`.
pub fn unknown_topic(message: &str) -> Option<&str> {
    if let Some((_, rest)) = message.split_once("there is no topic \"") {
        return rest.split('"').next();
    }
    let (before, _) = message.split_once(" does not exist")?;
    before.rsplit_once("topic ").map(|(_, name)| name)
}

/// Whether a refusal with the code `UnknownGroup` concerns a queue instead of a consumer group.
pub fn is_about_queue(message: &str) -> bool {
    message.contains("`thalweg queue create`")
}

/// Whether a client without a login lacks a right.
pub fn denies_anonymous_user(message: &str) -> bool {
    message.contains(&format!("{ANONYMOUS} lacks the right"))
}

/// `key` or `value`, if a record is invalid because that part has no schema id.
pub fn part_without_schema_id(message: &str) -> Option<&'static str> {
    let lacks_id = |part: &&str| message.contains(&format!("the {part} has no schema id"));
    ["key", "value"].into_iter().find(lacks_id)
}

/// The index in its batch of the record for which a broker has refused the batch.
pub fn refused_record(message: &str) -> Option<u32> {
    let (_, rest) = message.split_once("record ")?;
    let (index, _) = rest.split_once(':')?;
    index.parse().ok()
}

/// Whether the lenient policy would let a registry accept an incompatible JSON Schema.
pub fn needs_lenient_policy(message: &str) -> bool {
    message.contains("compatibilityPolicy")
}

/// The broker of a problem, which older brokers name only in its message.
pub fn broker_of_problem(message: &str) -> Option<BrokerId> {
    let number = message.strip_prefix("broker ")?.split(' ').next()?;
    number.parse().ok().map(BrokerId::new)
}

/// Whether a full disk still stores the states of groups and queues.
pub fn full_disk_serves_consumers(reason: &str) -> bool {
    reason.ends_with(CONSUMERS_GO_ON)
}

/// Whether a dead letter with this error message lacks the key and the value of its job.
pub fn letter_lacks_copy(message: &str) -> bool {
    NOT_COPIED.iter().any(|note| message.ends_with(note))
}

/// The refusal of a move without the partition, which a broker may name first.
pub fn without_partition<'a>(message: &'a str, topic: &str, partition: i32) -> &'a str {
    message.strip_prefix(&format!("topic {topic}, partition {partition}: ")).unwrap_or(message)
}

/// The codes in a broker's warning about an attach, or in its refusal. Brokers up to release 0.5.0
/// show no code.
pub fn codes_of_attach(message: &str) -> BTreeSet<&'static str> {
    let shown = attach::ALL.iter().filter(|code| message.contains(&code.label()));
    shown.map(|code| code.name).collect()
}

/// The problem in an error of the client library about TLS or the login, and the message without
/// the library's remedy.
pub fn security_problem(message: &str) -> Option<(SecurityProblem, String)> {
    let problem = SecurityProblem::ALL.iter().find(|problem| message.contains(problem.remedy()))?;
    let cause = message.replace(&format!("; {}", problem.remedy()), "");
    Some((*problem, cause.replace(&format!(" ({})", ErrorCode::AuthenticationFailed), "")))
}
