//! The settings from which the fixtures begin.

use std::path::PathBuf;

use thalweg_config::{Balance, BrokerConfig, Listener};
use thalweg_units::ByteSize;

use crate::node::loopback;

/// The settings of a test's broker: free ports, and little free disk space.
pub fn config(data_dir: PathBuf) -> BrokerConfig {
    let mut config = BrokerConfig {
        data_dirs: vec![data_dir],
        listeners: vec![Listener::at(loopback(0))],
        http_address: Some(loopback(0)),
        // Replicas and leaders stay where a test expects them. Moves and drains still work.
        initial_balance: Balance::Off,
        ..BrokerConfig::default()
    };
    config.storage.free_bytes_min = Some(ByteSize::mib(1));
    config
}
