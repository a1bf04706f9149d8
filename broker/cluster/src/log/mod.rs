//! The metadata log: its interface, its files, and its copies on other brokers.

pub(crate) mod appended_file;
pub(crate) mod file_log;
pub(crate) mod frames;
pub(crate) mod log_folder;
pub(crate) mod metadata_log;
pub(crate) mod observer;
pub(crate) mod publisher;
pub(crate) mod stored;
pub(crate) mod stored_error;
