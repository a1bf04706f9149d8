//! Requests that list and change the settings of topics, brokers and groups.

pub(crate) mod alter_configs;
mod broker_settings;
pub(crate) mod describe_configs;
mod group_settings;
pub(crate) mod list_config_resources;
mod stored_settings;

pub(super) use stored_settings::change_settings;
