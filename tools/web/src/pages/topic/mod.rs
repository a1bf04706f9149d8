//! The pages of one topic: its records, search, live tail and publishing, and its other tabs.

mod create;
mod draft;
mod frame;
mod listing;
mod page;
mod partitions;
mod publish;
mod readers;
mod republish;
mod search;
mod settings;
mod tail;
mod update;

pub(super) use page::routes;
