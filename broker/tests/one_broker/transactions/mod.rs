//! Transactions of the client with one broker in this process: what readers see after each way to
//! end a transaction, and what the application is told. A proxy loses responses.

mod ending;
mod lost_responses;
mod offsets;
mod proxy;
mod setup;
