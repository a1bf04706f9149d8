//! Rights: every request with and without its right, and what callers learn.

mod audit;
mod cases;
mod http;
mod kafka_rows;
mod matrix;
mod native_rows;
mod queues;
mod registry;
mod row;
mod setup;
mod shares;
mod transaction_rows;
mod trash;
