//! Histories in which an operator deletes topics into the trash and restores them, at times after
//! a newer topic has taken the name. The brokers purge the trash as the product does.
//!
//! | invariant | checked in |
//! |---|---|
//! | The checks of records, transactions, queues, the store and mirrors hold without exceptions. | their own modules |
//! | No live topic is purged. A topic in the trash is purged only on request, after its expiry in true time, or for a full disk. After a recovery, only a request purges it. | `checks` |
//! | A deletion and a restore change no partition's entry and no setting. | `checks` |
//! | A restored topic has its committed offsets, and no finished job runs again. | `transactions`, `queues` |
//! | Two topics of one name never have the same leader epoch. | `checks` |
//! | After a merge, the topic has each record of both topics once. | `merges` |
//! | A broker with a full disk purges the trash. | `checks` |
//!
//! The other checks need their topics to the end, so only one further topic is ever purged.
//! `defects` plants defects in scripts, as does `transactions/defects.rs`.

mod checks;
mod defects;
mod merges;
mod names;
mod scenario;
mod script;

pub use names::original;
pub use scenario::TrashScenario;
