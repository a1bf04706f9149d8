//! Groups with members of both protocols: random deployments, and single rules.
//!
//! In a deployment, eager, cooperative and newer clients start, stop and make requests in a seeded
//! order, while the coordinator is reloaded. No client may get a fatal error or lose its
//! membership, no partition may have two readers, and in the end each partition has a reader.

use std::collections::BTreeSet;

use thalweg_groups::Heartbeat;

use super::*;
use crate::groups::rules::{owns, static_join as native_static_join, target};

const PARTITIONS: u8 = 4;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Style {
    Eager,
    Cooperative,
    Newer,
}

/// The next action of a client.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Next {
    Join,
    Await(PendingId),
    Sync,
    Heartbeat,
}

#[derive(Debug)]
struct Client {
    id: String,
    style: Style,
    next: Next,
    joined: Option<Joined>,
    /// The member epoch of a newer client.
    epoch: i32,
    reads: BTreeSet<u8>,
}

/// A list with one topic and these partitions.
fn partition_list(partitions: &BTreeSet<u8>) -> Vec<u8> {
    let mut bytes = b"\0\0\0\x01\0\x01t\0\0\0".to_vec();
    bytes.push(u8::try_from(partitions.len()).unwrap());
    bytes.extend(partitions.iter().flat_map(|partition| [0, 0, 0, *partition]));
    bytes
}

fn read_partition_list(list: &[u8]) -> BTreeSet<u8> {
    let count = list.get(10).copied().unwrap_or(0);
    (0..usize::from(count)).map(|index| list[14 + 4 * index]).collect()
}

/// The assignments of a leader. A partition that another member still claims goes to nobody.
fn assign(joined: &Joined) -> Vec<(String, Bytes)> {
    let list_start = subscription(&["t"]).len();
    let claims =
        joined.members.iter().map(|it| read_partition_list(&it.subscription[list_start..]));
    let claims: Vec<_> = claims.collect();
    let mut assignments = Vec::new();
    for (index, member) in joined.members.iter().enumerate() {
        let is_free = |partition: &u8| {
            claims[index].contains(partition) || claims.iter().all(|it| !it.contains(partition))
        };
        let share = (0..PARTITIONS).skip(index).step_by(claims.len()).filter(is_free).collect();
        let bytes = [vec![0, 0], partition_list(&share), vec![0xff; 4]].concat();
        assignments.push((member.member.clone(), bytes.into()));
    }
    assignments
}

impl Client {
    fn new(id: &str, style: Style) -> Self {
        let id = id.to_owned();
        Self { id, style, next: Next::Join, joined: None, epoch: 0, reads: BTreeSet::new() }
    }

    fn step(&mut self, tester: &mut Tester) {
        let outcome = match self.next {
            Next::Await(id) => {
                tester.completed.remove(&id).unwrap_or(Ok(ShardResponse::Pending(id)))
            }
            _ => tester.ask(self.request(tester.topic)),
        };
        match outcome {
            Ok(ShardResponse::Pending(id)) => self.next = Next::Await(id),
            Ok(ShardResponse::Joined(joined)) => {
                self.joined = Some(joined);
                self.next = Next::Sync;
            }
            Ok(ShardResponse::Synced(synced)) => {
                let assigned = read_partition_list(&synced.assignment[2..]);
                let has_released = !self.reads.is_subset(&assigned);
                self.reads = assigned;
                self.next = if has_released { Next::Join } else { Next::Heartbeat };
            }
            Ok(ShardResponse::Heartbeat(answer)) => {
                self.epoch = answer.epoch.get();
                self.next = Next::Heartbeat;
                if let Some(assigned) = target(&answer) {
                    let numbers = assigned
                        .iter()
                        .map(|topic_partition| u8::try_from(topic_partition.partition.get()));
                    self.reads = numbers.map(Result::unwrap).collect();
                }
            }
            Ok(ShardResponse::Renewed) | Err(GroupError::AwaitsRebalance { .. }) => {}
            Err(GroupError::Rebalancing { .. }) => self.next = Next::Join,
            other => panic!("{self:?} got {other:?}"),
        }
    }

    fn request(&mut self, topic: TopicId) -> Request {
        match (self.style, self.next, &self.joined) {
            (Style::Newer, Next::Join, _) => Request::Heartbeat(native_join(&self.id, &["t"])),
            (Style::Newer, ..) => {
                let owned: Vec<_> =
                    self.reads.iter().map(|it| topic_partition(topic, usize::from(*it))).collect();
                Request::Heartbeat(owns(&self.id, self.epoch, &owned))
            }
            (_, Next::Sync, Some(joined)) => sync(joined, assign(joined)),
            (_, Next::Heartbeat, Some(joined)) => heartbeat(joined),
            (style, _, joined) => {
                if style == Style::Eager {
                    self.reads.clear();
                }
                let mut request = joined.as_ref().map_or_else(|| join(&self.id), rejoin);
                let bytes = [subscription(&["t"]).to_vec(), partition_list(&self.reads)].concat();
                request.protocols[0].subscription = bytes.into();
                Request::Join(Box::new(request))
            }
        }
    }

    /// Commits, as a client does before it gives up partitions, and leaves.
    fn stop(self, tester: &mut Tester) {
        let generation = self.joined.as_ref().map_or(self.epoch, |it| it.generation.get());
        assert_eq!(tester.commit(&self.id, generation, 0), Ok(()), "{self:?}");
        if self.style == Style::Newer {
            tester.ask(Request::Heartbeat(native_heartbeat(&self.id, -1))).unwrap();
        } else {
            tester.leave(&self.id, None).unwrap();
        }
    }
}

/// Checks that no partition has two readers, and returns the number of partitions that are read.
fn count_read(tester: &Tester, clients: &[Client]) -> usize {
    assert!(tester.state.violation().is_none(), "{:?}", tester.state.violation());
    let read: Vec<_> = clients.iter().flat_map(|client| &client.reads).collect();
    assert_eq!(read.iter().collect::<BTreeSet<_>>().len(), read.len(), "{clients:#?}");
    read.len()
}

/// Lets all clients work, and checks that they then share the partitions evenly.
fn settle(tester: &mut Tester, clients: &mut [Client]) {
    for index in (0..clients.len()).cycle().take(40 * clients.len()) {
        clients[index].step(tester);
        count_read(tester, clients);
    }
    assert_eq!(count_read(tester, clients), usize::from(PARTITIONS), "{clients:#?}");
    let share_max = usize::from(PARTITIONS).div_ceil(clients.len());
    let is_settled = |it: &Client| it.next == Next::Heartbeat && it.reads.len() <= share_max;
    assert!(clients.iter().all(is_settled), "{clients:#?}");
    let has_newer = clients.iter().any(|client| client.style == Style::Newer);
    let kind = if has_newer { GroupKind::Consumer } else { GroupKind::Classic };
    let described = tester.describe();
    assert_eq!((described.kind, described.state), (kind, GroupState::Stable));
    assert_eq!(described.members.len(), clients.len());
}

fn settled(styles: &[Style]) -> (Tester, Vec<Client>) {
    let mut tester = Tester::new();
    let mut clients = Vec::new();
    for (index, style) in styles.iter().enumerate() {
        clients.push(Client::new(&index.to_string(), *style));
        settle(&mut tester, &mut clients);
    }
    (tester, clients)
}

#[test]
fn random_deployments_keep_one_reader_for_each_partition() {
    let mut conversions = 0;
    for seed in 0..200 {
        eprintln!("seed {seed}");
        let mut random = fastrand::Rng::with_seed(seed);
        let (mut tester, mut clients) = settled(&[Style::Cooperative]);
        let mut kind = GroupKind::Classic;
        for step in 1..400 {
            let index = random.usize(..clients.len());
            let has_pending = clients.iter().any(|it| matches!(it.next, Next::Await(_)));
            match random.u8(..20) {
                0 if clients.len() < 4 => {
                    let style = random.choice([Style::Eager, Style::Cooperative, Style::Newer]);
                    clients.push(Client::new(&step.to_string(), style.unwrap()));
                }
                1 | 2 if clients.len() > 1 && clients[index].next == Next::Heartbeat => {
                    clients.remove(index).stop(&mut tester);
                }
                3 if !has_pending => tester.reload(),
                _ => clients[index].step(&mut tester),
            }
            count_read(&tester, &clients);
            let before = std::mem::replace(&mut kind, tester.describe().kind);
            conversions += usize::from(before != kind);
        }
        settle(&mut tester, &mut clients);
    }
    assert!(conversions > 200, "only {conversions} conversions");
}

#[test]
fn crash_within_a_conversion_keeps_the_members() {
    for is_way_back in [false, true] {
        for kept_records in 0..24 {
            let (mut tester, mut clients) = settled(&[Style::Eager, Style::Cooperative]);
            clients.push(Client::new("n", Style::Newer));
            if is_way_back {
                settle(&mut tester, &mut clients);
                clients.remove(2).stop(&mut tester);
            }
            let kind = tester.describe().kind;
            let conversion_start = (0..clients.len()).cycle().take(100).find_map(|index| {
                let start = tester.log.records.len();
                clients[index].step(&mut tester);
                (tester.describe().kind != kind).then_some(start)
            });
            tester.log.records.truncate(conversion_start.unwrap() + kept_records);
            tester.reload();
            if !is_way_back {
                clients[2] = Client::new("n", Style::Newer);
            }
            settle(&mut tester, &mut clients);
        }
    }
}

#[test]
fn guest_that_does_not_join_again_is_fenced() {
    let (mut tester, mut clients) = settled(&[Style::Eager]);
    let guest = clients.remove(0).joined.unwrap();
    let mut newer = Client::new("n", Style::Newer);
    for _ in 0..6 {
        newer.step(&mut tester);
        assert!(newer.reads.is_empty());
        assert!(matches!(tester.beat(&guest), Err(GroupError::Rebalancing { .. })));
        tester.wait(5_000);
    }
    assert_eq!(tester.refused(rejoin(&guest)).code(), ErrorCode::UnknownMember);
    settle(&mut tester, &mut [newer]);
}

#[test]
fn guest_commits_only_in_its_generation() {
    let (mut tester, clients) = settled(&[Style::Eager, Style::Newer]);
    let generation = clients[0].joined.as_ref().unwrap().generation.get();
    assert_eq!(tester.commit("0", generation, 1), Ok(()));
    let refused = tester.commit("0", generation - 1, 2);
    assert!(matches!(refused, Err(GroupError::WrongGeneration { .. })), "{refused:?}");
}

#[test]
fn static_member_returns_with_the_other_protocol() {
    let mut tester = Tester::new();
    let old = tester.join(static_join("old", "i"));
    tester.sync(&old, assign(&old));
    let answer = tester.ask(Request::Heartbeat(native_static_join("new", "i")));
    let Ok(ShardResponse::Heartbeat(answer)) = answer else { panic!("{answer:?}") };
    assert_eq!(target(&answer).unwrap().len(), 4);
    assert_eq!(tester.beat(&old).unwrap_err().code(), ErrorCode::UnknownMember);
    tester.join(static_join("back", "i"));
    let members = tester.describe().members;
    assert_eq!(members.len(), 1);
    assert_eq!((members[0].member.as_str(), members[0].owned[0].partitions.len()), ("back", 4));
}

#[test]
fn group_is_classic_before_its_last_guest_reads_again() {
    let (mut tester, mut clients) = settled(&[Style::Eager, Style::Newer]);
    clients.remove(1).stop(&mut tester);
    let reads_all = (0..10).any(|_| {
        clients[0].step(&mut tester);
        clients[0].reads.len() == usize::from(PARTITIONS)
    });
    assert!(reads_all, "{clients:#?}");
    assert_eq!(tester.describe().kind, GroupKind::Classic);
}

#[test]
fn guests_with_different_assignors_survive_the_way_back() {
    let (mut tester, mut clients) = settled(&[Style::Newer]);
    let joins = [("a", ["range", "roundrobin"]), ("b", ["roundrobin", "range"])];
    let joins = joins.map(|(id, names)| JoinGroup {
        protocols: names.iter().map(|name| protocol(name, &["t"])).collect(),
        ..join(id)
    });
    for first in &joins {
        tester.join(first.clone());
    }
    clients.remove(0).stop(&mut tester);
    let guests =
        joins.map(|first| tester.join(JoinGroup { member: first.new_member.clone(), ..first }));
    for guest in guests.iter().rev() {
        let refused = tester.ask(sync(guest, Vec::new())).unwrap_err();
        assert!(matches!(refused, GroupError::Rebalancing { .. }), "{refused}");
    }
    assert_eq!(tester.describe().kind, GroupKind::Classic);
}

#[test]
fn members_with_tasks_of_their_own_are_no_guests() {
    let (mut tester, _) = settled(&[Style::Newer, Style::Eager]);
    let connect = JoinGroup { protocol_type: "connect".to_owned(), ..join("a") };
    assert!(tester.refused(connect).to_string().contains("no consumer"));
    let with = |name| JoinGroup { protocols: vec![protocol(name, &["t"])], ..join("a") };
    assert!(tester.refused(with("stream")).to_string().contains("data of its own"));
    assert!(tester.refused(with("unknown")).to_string().contains("do not all support"));

    let mut tester = Tester::new();
    tester.two(join("a"), join("b"));
    let refused = tester.ask(Request::Heartbeat(native_join("n", &["t"]))).unwrap_err();
    assert!(refused.to_string().contains("data of its own"), "{refused}");
}

#[test]
fn only_sticky_assignors_can_do_without_their_user_data() {
    for (assignor, mixes) in [("cooperative-sticky", true), ("sticky", true), ("custom", false)] {
        let mut tester = Tester::new();
        let old =
            tester.join(JoinGroup { protocols: vec![protocol(assignor, &["t"])], ..join("a") });
        let partitions = partition_list(&(0..PARTITIONS).collect());
        let assignment = [vec![0, 0], partitions, b"\0\0\0\x04data".to_vec()].concat();
        tester.sync(&old, vec![(old.member.clone(), assignment.into())]);
        let answer = tester.ask(Request::Heartbeat(native_join("n", &["t"])));
        assert_eq!(answer.is_ok(), mixes, "{assignor}: {answer:?}");
        let kept = tester.sync(&old, Vec::new()).assignment;
        assert_eq!(read_partition_list(&kept[2..]).len(), usize::from(PARTITIONS));
    }
}

#[test]
fn refused_join_converts_nothing() {
    let (mut tester, _) = settled(&[Style::Eager]);
    let invalid = Heartbeat { pattern: Some("(".to_owned()), ..native_join("n", &[]) };
    tester.ask(Request::Heartbeat(invalid)).unwrap_err();
    assert_eq!(tester.describe().kind, GroupKind::Classic);
}
