//! Reads the placements of partitions from a JSON file in the format of
//! `kafka-reassign-partitions`.

use std::collections::BTreeSet;
use std::path::Path;

use serde::Deserialize;
use thalweg_client::BrokerId;
use thalweg_operations::failure::Failure;
use thalweg_operations::{text, values};

pub(super) const EXAMPLE: &str =
    r#"{"partitions": [{"topic": "events", "partition": 0, "replicas": [4, 2, 3]}]}"#;

/// The brokers that are to have the replicas of a partition.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Placement {
    pub(super) topic: String,
    pub(super) partition: i32,
    pub(super) brokers: Vec<BrokerId>,
    /// The folders that are named for some of these brokers.
    pub(super) folders: Vec<(BrokerId, String)>,
}

/// Other fields are ignored, as Kafka's tool does.
#[derive(Deserialize)]
#[serde(expecting = "an object with the field `partitions`")]
struct File {
    version: Option<u32>,
    partitions: Vec<Entry>,
}

#[derive(Deserialize)]
#[serde(expecting = "an object with the fields `topic`, `partition` and `replicas`")]
struct Entry {
    topic: String,
    partition: i32,
    replicas: Vec<i32>,
    log_dirs: Option<Vec<String>>,
}

/// Reads the file; `-` is standard input.
pub(super) fn read(path: &Path) -> Result<Vec<Placement>, Failure> {
    parse(&text::read_file(path)?).map_err(|problem| {
        Failure::failed(format!("{}: {}", text::name(path), values::printable(&problem)))
    })
}

fn parse(text: &str) -> Result<Vec<Placement>, String> {
    let file: File =
        serde_json::from_str(text).map_err(|error| format!("{error}; write it as {EXAMPLE}"))?;
    if let Some(version) = file.version.filter(|version| *version != 1) {
        return Err(format!("the file has version {version}, but only version 1 is known"));
    }
    if file.partitions.is_empty() {
        return Err(format!("the file names no partition; write it as {EXAMPLE}"));
    }
    let mut seen = BTreeSet::new();
    for Entry { topic, partition, replicas, log_dirs } in &file.partitions {
        if !seen.insert((topic, partition)) {
            return Err(format!("{topic}:{partition} is in the file twice; remove one entry"));
        }
        if log_dirs.as_ref().is_some_and(|folders| folders.len() != replicas.len()) {
            return Err(format!(
                "{topic}:{partition} needs an entry in `log_dirs` for each replica: a folder, or \"any\""
            ));
        }
    }
    let placement = |Entry { topic, partition, replicas, log_dirs }| {
        let brokers: Vec<_> = replicas.into_iter().map(BrokerId::new).collect();
        let folders = brokers.iter().copied().zip(log_dirs.unwrap_or_default());
        let folders = folders.filter(|(_, folder)| folder != "any").collect();
        Placement { topic, partition, brokers, folders }
    };
    Ok(file.partitions.into_iter().map(placement).collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn file_of_kafkas_tool_is_read() {
        let kafka = r#"{"version":1,"partitions":[
            {"topic":"events","partition":0,"replicas":[4,2,3],"log_dirs":["any","any","any"]}]}"#;
        let brokers = [4, 2, 3].map(BrokerId::new).to_vec();
        let expected =
            [Placement { topic: "events".to_owned(), partition: 0, brokers, folders: Vec::new() }];
        assert_eq!(parse(kafka).unwrap(), expected);
        assert_eq!(parse(EXAMPLE).unwrap(), expected);
    }

    #[test]
    fn wrong_files_name_the_cause() {
        let entry = r#"{"topic":"a","partition":0,"replicas":[1]}"#;
        let on_disk = entry.replace('}', r#","log_dirs":["/data","any"]}"#);
        for (text, cause) in [
            (String::new(), "write it as {"),
            ("Proposed partition reassignment configuration".to_owned(), "line 1 column 1"),
            (r#"{"topics":[{"topic":"a"}]}"#.to_owned(), "missing field `partitions`"),
            (r#"{"partitions":[]}"#.to_owned(), "names no partition"),
            (format!(r#"{{"version":2,"partitions":[{entry}]}}"#), "has version 2"),
            (format!(r#"{{"partitions":[{entry},{entry}]}}"#), "a:0 is in the file twice"),
            (format!(r#"{{"partitions":[{on_disk}]}}"#), "a:0 needs an entry in `log_dirs`"),
        ] {
            let problem = parse(&text).unwrap_err();
            assert!(problem.contains(cause), "{text}: {problem}");
        }
    }
}
