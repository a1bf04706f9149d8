//! Tests of tables, with a simulated store and a small catalog.

mod fixture;
mod foreign;
pub(crate) mod golden;
mod mock_catalog;
mod own;
mod places;
