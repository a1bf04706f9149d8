//! Joins, renews or leaves a share group.

use super::consumer_group_heartbeat::Assignment;
use super::message::message;
use super::{ApiKey, ErrorCode, Request};
use crate::MemberEpoch;

message! {
    /// The state of a member.
    pub struct ShareGroupHeartbeatRequest {
        pub group_id: String,
        pub member_id: String,
        /// 0: join, -1: leave.
        pub member_epoch: MemberEpoch,
        pub rack_id: Option<String>,
        /// Null if they have not changed.
        pub subscribed_topic_names: Option<Vec<String>>,
    }

    /// The partitions from which the member may fetch.
    pub struct ShareGroupHeartbeatResponse {
        pub throttle_time_ms: i32,
        pub error_code: ErrorCode,
        pub error_message: Option<String>,
        pub member_id: Option<String>,
        pub member_epoch: MemberEpoch,
        pub heartbeat_interval_ms: i32,
        pub assignment: Option<Assignment>,
    }
}

impl Request for ShareGroupHeartbeatRequest {
    const API: ApiKey = ApiKey::ShareGroupHeartbeat;
    type Response = ShareGroupHeartbeatResponse;
}
