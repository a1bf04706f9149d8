//! The calls of the schema registry: their rights, and their way to the leader of `_schemas`.

mod call;
mod listing;
mod loading;
mod topic;

pub(crate) use call::{CallRegistry, leadership};
pub(crate) use listing::SchemaLister;
pub(crate) use loading::{is_led_here, load_when_leading};
pub(crate) use topic::create as create_topic;
