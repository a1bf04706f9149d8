//! Requests that list and change the settings of topics and brokers.

pub(crate) mod alter_configs;
mod broker_settings;
pub(crate) mod describe_configs;
pub(crate) mod list_config_resources;
mod stored_settings;

pub(super) use stored_settings::change_settings;
