//! The pages of one topic: its records, search, live tail and publishing, and its other tabs.

mod add_partitions;
mod copy;
mod create;
mod delete_records;
mod draft;
mod frame;
mod listing;
mod mirror;
mod page;
mod partitions;
mod publish;
mod readers;
mod republish;
mod search;
mod settings;
mod tail;
mod update;
mod validation;

pub(super) use page::routes;
