//! Searches with single `FindRecords` requests, and the thread that builds their indexes.

mod key_index;
mod requests;
mod setup;
