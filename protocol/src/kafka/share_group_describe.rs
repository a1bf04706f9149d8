//! Describes share groups with their members.

use super::consumer_group_describe::Assignment;
use super::message::message;
use super::{ApiKey, ErrorCode, Request};
use crate::{GroupEpoch, MemberEpoch};

message! {
    /// Names the groups.
    pub struct ShareGroupDescribeRequest {
        pub group_ids: Vec<String>,
        pub include_authorized_operations: bool,
    }

    /// The description of each group.
    pub struct ShareGroupDescribeResponse {
        pub throttle_time_ms: i32,
        pub groups: Vec<DescribedShareGroup>,
    }

    /// One group.
    pub struct DescribedShareGroup {
        pub error_code: ErrorCode,
        pub error_message: Option<String>,
        pub group_id: String,
        pub group_state: String,
        pub group_epoch: GroupEpoch,
        pub assignment_epoch: GroupEpoch,
        pub assignor_name: String,
        pub members: Vec<ShareMember>,
        pub authorized_operations: i32 = -2_147_483_648,
    }

    /// One member.
    pub struct ShareMember {
        pub member_id: String,
        pub rack_id: Option<String>,
        pub member_epoch: MemberEpoch,
        pub client_id: String,
        pub client_host: String,
        pub subscribed_topic_names: Vec<String>,
        pub assignment: Assignment,
    }
}

impl Request for ShareGroupDescribeRequest {
    const API: ApiKey = ApiKey::ShareGroupDescribe;
    type Response = ShareGroupDescribeResponse;
}
