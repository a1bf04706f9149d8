//! The settings that apply to the whole cluster, and are stored in its metadata.

use super::wire::message;
use super::{Api, ConfigChange, Request};

message! {
    /// Changes settings, all together or not at all, and requests their values.
    ///
    /// An unknown name or a wrong value is `InvalidConfig`. The settings include the defaults for
    /// topics.
    pub struct ClusterSettingsRequest {
        /// The changes; none to only read.
        pub changes: Vec<ConfigChange>,
    }

    /// The settings after the changes.
    pub struct ClusterSettingsResponse {
        /// Every setting.
        pub settings: Vec<ClusterSetting>,
    }

    /// One setting of the cluster.
    pub struct ClusterSetting {
        /// Its name.
        pub key: String,
        /// Its value as text; `None` if each broker's own configuration applies.
        pub value: Option<String>,
        /// Whether it is not set.
        pub is_default: bool,
    }
}

impl Request for ClusterSettingsRequest {
    const API: Api = Api::ClusterSettings;
    type Response = ClusterSettingsResponse;
}
