//! Transactions: the requests of producers, and those of tools.

mod administration;
mod offsets;
mod producer;
