//! The options that choose topics and records, for `thalweg find` and `thalweg erase`.

use std::path::PathBuf;

use bytes::Bytes;
use clap::Args;
use clap_complete::ArgValueCandidates;
use thalweg_operations::failure::Failure;
use thalweg_operations::find::{self, FieldTest, FindRequest, SearchKey};
use thalweg_operations::read::{EndBefore, StartFrom};
use thalweg_operations::topics::{ChosenTopics, TopicRegex};
use thalweg_operations::values;
use thalweg_registry_client::Decoder;

use crate::complete;

/// The options for the topics to search.
#[derive(Debug, Args)]
pub(crate) struct SearchedTopics {
    /// The topic (or --pattern)
    #[arg(required_unless_present = "pattern", add = ArgValueCandidates::new(complete::topics))]
    topic: Option<String>,

    /// All topics whose whole name matches this regular expression, such as '.*'
    #[arg(long, value_name = "REGEX", conflicts_with = "topic")]
    pattern: Option<TopicRegex>,

    /// Leave out the topics of --pattern that match this regular expression; may be repeated
    #[arg(long, value_name = "REGEX", conflicts_with = "topic")]
    exclude: Vec<TopicRegex>,
}

impl SearchedTopics {
    pub(crate) fn chosen(&self) -> ChosenTopics {
        match self.pattern.clone() {
            Some(pattern) => ChosenTopics::Matching { pattern, excluded: self.exclude.clone() },
            None => ChosenTopics::Named(self.topic.clone().unwrap_or_default()),
        }
    }

    pub(super) const fn is_pattern(&self) -> bool {
        self.pattern.is_some()
    }
}

/// The options for the records. The command declares their group `condition`.
#[derive(Debug, Args)]
pub(crate) struct Conditions {
    /// The record has exactly this key
    #[arg(short, long, value_name = "TEXT", group = "condition", allow_negative_numbers = true)]
    key: Option<String>,

    /// The same for a binary key, in Base64
    #[arg(long, value_name = "BASE64", group = "condition", conflicts_with = "key", value_parser = find::key_base64)]
    key_base64: Option<Bytes>,

    /// The record has one of the keys in this file, which has a key in each line; - is standard
    /// input
    #[arg(long, value_name = "FILE", group = "condition", conflicts_with_all = ["key", "key_base64"])]
    keys_file: Option<PathBuf>,

    /// The key contains this text
    #[arg(long, value_name = "TEXT", group = "condition", conflicts_with_all = ["key", "key_base64", "keys_file"], allow_negative_numbers = true)]
    key_contains: Option<String>,

    /// The record has this header; may be repeated
    #[arg(long, value_name = "NAME=VALUE", group = "condition", value_parser = values::pair)]
    header: Vec<(String, String)>,

    /// The value is JSON with this field, such as customer.id=42, 'items[].sku!=A7',
    /// 'total>=100' or 'due<2030-01-31'; may be repeated
    #[arg(long, value_name = "PATH=VALUE", group = "condition")]
    field: Vec<FieldTest>,

    /// The value contains this text; may be repeated
    #[arg(long, value_name = "TEXT", group = "condition", allow_negative_numbers = true)]
    contains: Vec<String>,

    /// The oldest position to search: beginning, an offset, a time (2018-02-01T12:30:00Z,
    /// @milliseconds), or how long ago (1h)
    #[arg(long, value_name = "POSITION", default_value = "beginning", allow_hyphen_values = true)]
    #[arg(value_parser = StartFrom::parse_without_last)]
    from: StartFrom,

    /// Search only before this position, written as for --from. Times select exactly the records
    /// whose timestamps lie between them
    #[arg(long, value_name = "POSITION", default_value = "end", allow_hyphen_values = true)]
    #[arg(value_parser = EndBefore::parse_without_last)]
    until: EndBefore,

    /// The partition (default: all of them)
    #[arg(short, long, value_name = "NUMBER", value_parser = clap::value_parser!(i32).range(0..), allow_negative_numbers = true)]
    partition: Option<i32>,
}

impl Conditions {
    /// The search, still without its topic.
    pub(crate) fn request(&self, decoder: Decoder) -> Result<FindRequest, Failure> {
        let listed = self.keys_file.as_deref().map(SearchKey::of_file).transpose()?;
        let binary = self.key_base64.clone().map(SearchKey::Bytes);
        Ok(FindRequest {
            key: self.key.clone().map(SearchKey::Text).or(binary).or(listed),
            key_contains: self.key_contains.clone(),
            headers: self.header.clone(),
            fields: self.field.clone(),
            contains: self.contains.clone(),
            from: self.from.0,
            until: self.until.0,
            partition: self.partition,
            decoder,
            ..FindRequest::new("")
        })
    }
}
