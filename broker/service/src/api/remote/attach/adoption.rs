//! The findings of an adopted catalog about access, settings, schemas, transactions and kept
//! records.

use thalweg_verdicts::table::attach as codes;
use thalweg_verdicts::{Finding, Subject, Verdict};

use super::facts::{
    Adoption, SchemaBlocker, SchemaFacts, TopicChanges, Unfinished, partition_subject,
};
use crate::tiering::{KeptRecords, schemas_key};

pub(super) fn judge_adoption(adoption: &Adoption) -> Verdict {
    let mut verdict = Verdict::default();
    if adoption.opens_records {
        verdict.add(Finding::new(codes::TARGET_OPEN, Subject::Everything));
    }
    add_schemas(&mut verdict, &adoption.schemas);
    add_topics(&mut verdict, &adoption.topics);
    add_kept(&mut verdict, &adoption.kept);
    add_markers(&mut verdict, adoption);
    verdict
}

fn add_schemas(verdict: &mut Verdict, schemas: &SchemaFacts) {
    for (name, cause) in &schemas.damaged {
        let copy = Subject::Other(schemas_key(*name));
        verdict.add(Finding::new(codes::DAMAGED_SCHEMAS, copy).with("cause", cause));
    }
    let Some(blocker) = &schemas.blocker else { return };
    verdict.add(match blocker {
        SchemaBlocker::OtherRegistry => Finding::new(codes::OTHER_SCHEMAS, Subject::Everything),
        SchemaBlocker::ForeignTopic => Finding::new(codes::UNRESTORED_SCHEMAS, Subject::Everything),
        SchemaBlocker::Conflict(conflict) => {
            Finding::new(codes::SCHEMA_CONFLICT, Subject::Other(conflict.clone()))
        }
    });
}

fn add_topics(verdict: &mut Verdict, topics: &TopicChanges) {
    if topics.lacks_retention {
        verdict.add(Finding::new(codes::UNLIMITED_RETENTION, Subject::Everything));
    }
    for setting in &topics.safer {
        verdict.add(Finding::new(codes::SAFER_SETTING, Subject::Other(setting.clone())));
    }
    // Each setting has its own message, so many topics hide no setting.
    for (setting, change) in &topics.changed {
        let finding = Finding::new(codes::CHANGED_SETTING, Subject::Other(change.clone()));
        verdict.add(finding.with("setting", setting));
    }
    for topic in &topics.grown {
        verdict.add(Finding::new(codes::MORE_PARTITIONS, Subject::Other(topic.clone())));
    }
}

fn add_kept(verdict: &mut Verdict, kept: &KeptRecords) {
    for (topic, partition, start) in &kept.starts {
        let partition = partition.get().cast_unsigned();
        let records = Subject::records_from(topic.to_string(), partition, start.get());
        verdict.add(Finding::new(codes::KEPT, records));
    }
    for (topic, partition) in &kept.unchecked {
        verdict.add(Finding::new(codes::KEPT_ELSEWHERE, partition_subject(topic, *partition)));
    }
}

fn add_markers(verdict: &mut Verdict, adoption: &Adoption) {
    for check in &adoption.markers {
        let code = match &check.result {
            Err(Unfinished::TimedOut) => codes::SLOW_TRANSACTIONS,
            Err(_) => codes::UNREAD_TRANSACTIONS,
            Ok(_) => continue,
        };
        verdict.add(Finding::new(code, check.subject()));
    }
}
