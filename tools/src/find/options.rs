//! The options of `thalweg find`.

use bytes::Bytes;
use clap::{ArgGroup, Args};
use clap_complete::ArgValueCandidates;
use thalweg_client::SearchCursor;
use thalweg_operations::find::{self, FieldTest, FindRequest, Key};
use thalweg_operations::read::{Columns, Encoding, EndBefore, IsolationName, StartFrom};
use thalweg_operations::values;
use thalweg_schemas::Decoder;

use crate::complete;
use crate::connect::Connect;
use crate::consume::Format;
use crate::schema_registry::RegistryArgs;

/// Options of `thalweg find`.
#[derive(Debug, Args)]
#[command(
    group = ArgGroup::new("condition").required(true).multiple(true),
    after_help = "A record must meet all conditions. A key is looked up in an index; without a key the brokers read the whole \
    range. The exit code is 1 if a part of the topic is damaged or unavailable. Ctrl-C prints the cursor for --resume.\n\n\
    Examples:\n  \
    thalweg find orders --key order-17\n  \
    thalweg find orders --header trace=4bf92f35 --from 1h\n  \
    thalweg find orders --field customer.id=42 --contains refund --output json\n  \
    thalweg find orders --key-contains 4711 --field 'total>100' --format csv --columns id,total"
)]
pub(crate) struct FindArgs {
    /// The topic
    #[arg(add = ArgValueCandidates::new(complete::topics))]
    pub(super) topic: String,

    /// The record has exactly this key
    #[arg(short, long, value_name = "TEXT", group = "condition", allow_negative_numbers = true)]
    key: Option<String>,

    /// The same for a binary key, in Base64
    #[arg(long, value_name = "BASE64", group = "condition", conflicts_with = "key", value_parser = find::key_base64)]
    key_base64: Option<Bytes>,

    /// The key contains this text
    #[arg(long, value_name = "TEXT", group = "condition", conflicts_with_all = ["key", "key_base64"], allow_negative_numbers = true)]
    key_contains: Option<String>,

    /// The record has this header; may be repeated
    #[arg(long, value_name = "NAME=VALUE", group = "condition", value_parser = values::pair)]
    header: Vec<(String, String)>,

    /// The value is JSON with this field, such as customer.id=42, 'items[].sku!=A7' or
    /// 'total>=100'; may be repeated
    #[arg(long, value_name = "PATH=VALUE", group = "condition")]
    field: Vec<FieldTest>,

    /// The value contains this text; may be repeated
    #[arg(long, value_name = "TEXT", group = "condition", allow_negative_numbers = true)]
    contains: Vec<String>,

    /// The oldest position to search: beginning, an offset, a time (2018-02-01T12:30:00Z,
    /// @milliseconds), or how long ago (1h)
    #[arg(long, value_name = "WHERE", default_value = "beginning")]
    from: StartFrom,

    /// Search only before this position, written as for --from
    #[arg(long, value_name = "WHERE", default_value = "end")]
    until: EndBefore,

    /// The partition (default: all of them)
    #[arg(short, long, value_name = "NUMBER", value_parser = clap::value_parser!(i32).range(0..), allow_negative_numbers = true)]
    partition: Option<i32>,

    /// Stop after this number of hits
    #[arg(short = 'n', long, value_name = "HITS", default_value = "100", value_parser = clap::value_parser!(u64).range(1..))]
    pub(super) count: u64,

    /// Stop when the brokers have read about this much
    #[arg(long, value_name = "SIZE", default_value = "10GiB", value_parser = find::bytes_max)]
    bytes_max: u64,

    /// Continue a search with the same options at the cursor that it has printed
    #[arg(long, value_name = "CURSOR")]
    resume: Option<SearchCursor>,

    /// Which records of transactions are searched
    #[arg(long, value_enum, value_name = "LEVEL", default_value = "read_committed")]
    isolation: IsolationName,

    /// Do not look up which groups have passed the hits
    #[arg(long)]
    no_groups: bool,

    /// Print only the records, as `thalweg consume` does: value, json, csv, or a pattern such as
    /// '%p %o %v'
    #[arg(long, value_name = "FORMAT")]
    pub(super) format: Option<Format>,

    /// With --format csv: these fields of JSON values instead of the whole value, such as
    /// id,customer.name
    #[arg(long, value_name = "PATHS", requires = "format")]
    pub(super) columns: Option<Columns>,

    /// How keys, values and headers are printed
    #[arg(long, value_enum, default_value = "text")]
    pub(super) encoding: Encoding,

    #[command(flatten)]
    pub(super) registry: RegistryArgs,

    #[command(flatten)]
    pub(super) connect: Connect,
}

impl FindArgs {
    /// The search that the options describe.
    pub(super) fn request(&self, decoder: Decoder) -> FindRequest {
        FindRequest {
            topic: self.topic.clone(),
            key: self
                .key
                .clone()
                .map(Key::Text)
                .or_else(|| self.key_base64.clone().map(Key::Bytes)),
            key_contains: self.key_contains.clone(),
            headers: self.header.clone(),
            fields: self.field.clone(),
            contains: self.contains.clone(),
            from: self.from.0,
            until: self.until.0,
            partition: self.partition,
            hits_max: self.count,
            bytes_max: self.bytes_max,
            resume: self.resume.clone(),
            isolation: self.isolation.into(),
            with_groups: !self.no_groups && self.format.is_none(),
            decoder,
        }
    }
}
