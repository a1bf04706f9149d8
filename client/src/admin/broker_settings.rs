//! The settings of one broker.

use thalweg_protocol::native::{AppliedSetting, BrokerSettingsRequest, DescribedBroker};

use super::Admin;
use super::cluster::ANSWER_MAX;
use crate::clock::now;
use crate::error::{AdminError, CallError};
use crate::metadata::address;

/// A setting that a broker applies.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct BrokerSetting {
    /// The full name, such as `storage.free_bytes_min`.
    pub key: String,
    /// The value as text; empty if the setting is not set. Passwords are hidden.
    pub value: String,
    /// `default` for the built-in value, `broker`, or `cluster`.
    pub source: String,
    /// The description of the setting.
    pub doc: String,
}

impl Admin {
    /// The settings of a broker from [`Admin::survey`]. Only that broker knows them, so it is asked
    /// once, for at most two seconds.
    pub async fn broker_settings(
        &self,
        broker: &DescribedBroker,
    ) -> Result<Vec<BrokerSetting>, AdminError> {
        let address = address(&broker.host, broker.port);
        let started_at = now();
        let failed = |error: CallError| {
            let operation = format!("describe the settings of broker {}", broker.id);
            AdminError::after(&operation, 1, now() - started_at, error)
        };
        let request = BrokerSettingsRequest {};
        let response = self.router.pool().call_within(&address, &request, ANSWER_MAX).await;
        let response = response.map_err(failed)?;
        if response.broker != broker.id {
            let reason = format!("broker {} responds there", response.broker);
            return Err(failed(CallError::Handshake { address: address.to_string(), reason }));
        }
        let setting =
            |AppliedSetting { key, value, source, doc }| BrokerSetting { key, value, source, doc };
        Ok(response.settings.into_iter().map(setting).collect())
    }
}
