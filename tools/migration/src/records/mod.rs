//! The driver of the planners: it joins their requests, sends them, and returns the answers.

mod budget;
mod lanes;
mod requests;
mod target;
mod worker;

pub(crate) use worker::copy_records;
