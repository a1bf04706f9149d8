//! `thalweg cluster`: shows and checks brokers, disks and replicas; elects leaders, rebuilds replicas, chooses voters, removes brokers,
//! recovers the controller.

mod check;
mod clocks;
mod command;
mod elect;
mod progress;
mod rebuild;
mod recover;
mod remove;
mod status;
mod stray;
mod trouble;
mod upgrade;
mod voters;

pub(crate) use command::ClusterCommand;
