//! `thalweg top`: a live view of brokers, topics by rate, groups by lag, the partitions with the largest lag, and moves.
//!
//! Owns the figures ([`figures`]), the state of the view ([`model`]) and the screen. Figures and model are pure: they get
//! samples, keys and the time as arguments. `poll` sends the requests; `terminal` draws and reads keys.
//! Never changes anything in the cluster, and always restores the terminal.

mod command;
mod figures;
mod history;
mod model;
mod once;
mod pages;
mod poll;
mod rate;
mod sample;
mod terminal;
#[cfg(test)]
mod tests;
mod unknown;
mod view;

pub(crate) use command::TopArgs;
