//! `thalweg cluster`: shows and checks brokers, disks and replicas; elects leaders, moves and rebuilds replicas, chooses
//! voters, drains and removes brokers, changes the cluster's settings, recovers the controller.

mod broker;
mod check;
mod command;
mod elect;
mod moves;
mod rebuild;
mod recover;
mod remove;
mod resume_expiry;
mod set;
mod status;
mod stray;
mod upgrade;
mod voters;

pub(crate) use command::ClusterCommand;
