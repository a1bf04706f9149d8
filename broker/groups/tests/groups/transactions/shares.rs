//! The shares of users in groups and transactional ids. Each step also compares the state with a
//! replay.

use std::sync::Arc;

use bytes::Bytes;
use thalweg_groups::{
    ClientInfo, Commit, GroupOptions, JoinGroup, MemberProtocol, Request, ShardRecord,
    ShardResponse, ShardState, TransactionOptions,
};
use thalweg_protocol::ErrorCode;

use super::fixture::{DAY, HOUR, commit, group_options, replayed};
use super::tester::{Response, Tester, init};

const MAX: usize = 8;

fn empty_shard() -> ShardState {
    let groups = GroupOptions { groups_max: MAX, ..group_options() };
    ShardState::new(Arc::new(groups), TransactionOptions { ids_max: MAX, ..Default::default() })
}

fn tester() -> Tester {
    Tester { state: empty_shard(), ..Tester::with(TransactionOptions::default()) }
}

fn group(name: String) -> Request {
    Request::Commit(Commit { group: name, ..commit(1) })
}

fn id(name: String) -> Request {
    Request::Transaction(name, init(None, 1))
}

fn join(group: String, member: &str, learns_id: bool) -> Request {
    Request::Join(Box::new(JoinGroup {
        group,
        member: member.to_owned(),
        new_member: "new".to_owned(),
        instance: None,
        session_timeout_ms: 10_000,
        rebalance_timeout_ms: 30_000,
        protocol_type: "consumer".to_owned(),
        protocols: vec![MemberProtocol { name: "range".to_owned(), subscription: Bytes::new() }],
        learns_id,
        can_skip_assignment: false,
        client: ClientInfo::default(),
    }))
}

/// Sends a request of this user, or of a client without a login if the name is empty.
fn ask(tester: &mut Tester, user: &str, request: Request) -> Response {
    tester.ask(if user.is_empty() { request } else { request.sent_by(user) })
}

/// Uses the names `USER.0`, `USER.1` and so on until one is refused. Returns how many were
/// accepted.
fn take_all(tester: &mut Tester, user: &str, create: fn(String) -> Request) -> usize {
    let is_accepted = |number: &usize| {
        let Err(code) = ask(tester, user, create(format!("{user}.{number}"))) else { return true };
        assert!(matches!(code, ErrorCode::TooManyGroups | ErrorCode::TooManyTransactionalIds));
        false
    };
    (0..3 * MAX).take_while(is_accepted).count()
}

#[test]
fn each_user_gets_half_of_what_is_left() {
    let classic: fn(String) -> Request = |name| join(name, "", false);
    for create in [group, id, classic] {
        for users in [["a", "b", "c"], ["", "b", "c"], ["a", "", "c"]] {
            let mut tester = tester();
            let taken = users.map(|user| take_all(&mut tester, user, create));
            assert_eq!(taken, [MAX, MAX / 2, MAX / 4], "{users:?}");
        }
    }
}

#[test]
fn shares_hold_after_a_load_in_any_order() {
    for create in [group, id] {
        let mut tester = tester();
        take_all(&mut tester, "a", create);
        // A compaction leaves a creator before the later records of its group or id.
        tester.log.sort_by_key(|record| !record.changes_shares());
        tester.state = empty_shard();
        for record in tester.log.clone() {
            tester.state.load(record);
        }
        tester.step(ShardState::loaded);
        assert_eq!(["a", "b"].map(|user| take_all(&mut tester, user, create)), [MAX, MAX / 2]);
    }
}

#[test]
fn creators_end_with_their_groups_and_ids() {
    for create in [group, id] {
        let mut tester = tester();
        take_all(&mut tester, "a", create);
        let creators: Vec<ShardRecord> =
            tester.log.iter().filter(|record| record.changes_shares()).cloned().collect();
        assert_eq!(creators.len(), MAX);
        tester.clean_after(8 * DAY);
        assert_eq!(tester.state.stored(), []);

        tester.state = replayed(&creators);
        tester.log = creators;
        tester.step(ShardState::loaded);
        assert_eq!(tester.state.stored(), [], "a load removes creators that damage has left");
    }
}

#[test]
fn first_user_of_an_older_group_or_id_becomes_its_creator() {
    let mut tester = tester();
    for user in ["", "a", "b"] {
        for create in [group, id] {
            ask(&mut tester, user, create("old".to_owned())).unwrap();
        }
    }
    tester.log.retain(ShardRecord::changes_shares);
    let name = || "old".into();
    let user = || Some("a".into());
    let expected = [
        ShardRecord::GroupCreator(name(), user()),
        ShardRecord::TransactionCreator(name(), user()),
    ];
    assert_eq!(tester.log, expected);
}

#[test]
fn new_ids_displace_only_idle_ids_of_their_own_user() {
    let mut tester = tester();
    ask(&mut tester, "modest", id("kept".to_owned())).unwrap();
    for number in 0..3 * MAX {
        tester.wait(HOUR);
        ask(&mut tester, "greedy", id(number.to_string())).unwrap();
    }
    let is_expired = |record: &&ShardRecord| matches!(record, ShardRecord::Transaction(_, None));
    assert!(tester.log.iter().filter(is_expired).count() >= 2 * MAX);
    assert!(!tester.log.contains(&ShardRecord::Transaction("kept".into(), None)));
}

#[test]
fn reserved_member_ids_do_not_bypass_the_limit() {
    let mut tester = tester();
    for number in 0..=MAX {
        let reserved = ask(&mut tester, "a", join(format!("a.{number}"), "", true));
        assert_eq!(reserved, Ok(ShardResponse::MemberId("new".to_owned())));
    }
    assert_eq!(take_all(&mut tester, "a", |name| join(name, "new", true)), MAX);
}
