//! Requests that list and change the settings of topics and brokers.

pub(crate) mod alter_configs;
mod broker_settings;
pub(crate) mod describe_configs;
pub(crate) mod list_config_resources;
