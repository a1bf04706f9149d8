//! Transactions: the requests of producers, and those of tools.

mod producer;
