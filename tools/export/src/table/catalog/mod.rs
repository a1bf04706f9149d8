//! The user's own REST catalog, which we call a *foreign catalog*.
//!
//! The messages are the types of `iceberg-catalog-rest`, but its client is not used. That client
//! commits only a `Transaction`, which chooses the ids of new columns itself, and silently repeats
//! an append on top of another writer's commit. It also never renews a token.

mod client;
mod options;
mod routes;

pub use options::CatalogOptions;
pub(super) use routes::ForeignCatalog;
