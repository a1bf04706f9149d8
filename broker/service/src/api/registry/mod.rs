//! The calls of the schema registry: their rights, and their way to the leader of `_schemas`.

mod call;
mod listing;
mod loading;
mod topic;

pub use call::CallRegistry;
pub(crate) use call::leadership;
pub use listing::SchemaLister;
pub(crate) use loading::is_led_here;
pub use loading::load_when_leading;
pub(crate) use topic::create as create_topic;
