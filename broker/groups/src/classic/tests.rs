//! The cost of a rebalance, in visits to members.

use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use thalweg_protocol::{LeaderEpoch, Offset, TimestampMs, TopicId, TopicPartition};
use thalweg_runtime::Monotonic;

use super::join::join;
use super::request::{JoinGroup, MemberProtocol};
use super::state::VISITS;
use crate::client_info::ClientInfo;
use crate::options::{ClusterTopics, GroupContext, GroupOptions, TopicFacts};
use crate::state::Groups;

struct NoTopics;

impl ClusterTopics for NoTopics {
    fn named(&self, _: &str) -> Option<TopicFacts> {
        None
    }

    fn with_id(&self, _: TopicId) -> Option<TopicFacts> {
        None
    }

    fn name_of(&self, _: TopicId) -> Option<&str> {
        None
    }

    fn was_deleted(&self, _: TopicId) -> bool {
        false
    }

    fn each(&self, _: &mut dyn FnMut(&str, TopicFacts)) {}

    fn has_acls(&self) -> bool {
        false
    }

    fn may_describe(&self, _: &str, _: &[String], _: IpAddr, _: TopicId) -> bool {
        false
    }

    fn log_end(&self, _: TopicPartition) -> Option<Offset> {
        None
    }

    fn leader_epoch(&self, _: TopicPartition) -> Option<LeaderEpoch> {
        None
    }
}

const CONTEXT: GroupContext<'static> = GroupContext {
    now: Monotonic::ZERO,
    wall: TimestampMs::NONE,
    uncertainty_ms: None,
    topics: &NoTopics,
    groups_elsewhere: 0,
    members_elsewhere: 0,
    classic_bytes_elsewhere: 0,
    save_bytes_elsewhere: 0,
    transactional_ids_elsewhere: 0,
    other_shards: None,
    user: None,
    has_current_lease: true,
    has_safe_defaults: true,
    connection: None,
};

fn first_join(number: usize) -> JoinGroup {
    JoinGroup {
        group: "g".to_owned(),
        member: String::new(),
        new_member: format!("m-{number:03}"),
        instance: None,
        session_timeout_ms: 10_000,
        rebalance_timeout_ms: 10_000,
        protocol_type: "consumer".to_owned(),
        protocols: vec![MemberProtocol { name: "range".to_owned(), subscription: Bytes::new() }],
        learns_id: false,
        can_skip_assignment: false,
        client: ClientInfo::default(),
    }
}

#[test]
fn rebalance_visits_each_member_a_few_times() {
    const MEMBERS: usize = 200;
    let options = GroupOptions { initial_delay: Duration::ZERO, ..GroupOptions::default() };
    let mut groups = Groups::new(Arc::new(options));
    for number in 0..MEMBERS {
        join(&mut groups, &CONTEXT, &first_join(number)).unwrap();
    }
    assert_eq!(groups.finish_round(&CONTEXT).completed.len(), MEMBERS);

    VISITS.set(0);
    join(&mut groups, &CONTEXT, &first_join(MEMBERS)).unwrap();
    for number in 0..MEMBERS {
        assert!(groups.finish_round(&CONTEXT).completed.is_empty());
        let first = first_join(number);
        let again = JoinGroup { member: first.new_member.clone(), ..first };
        join(&mut groups, &CONTEXT, &again).unwrap();
    }
    assert_eq!(groups.finish_round(&CONTEXT).completed.len(), MEMBERS + 1);
    assert!(VISITS.get() <= 10 * MEMBERS, "{} visits", VISITS.get());
}
