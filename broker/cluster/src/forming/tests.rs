//! Tests single decisions with tables. `model` runs whole groups of brokers.

mod model;

use super::*;
use crate::controller::{Registration, Rules};
use crate::metadata::entry_id::Term;
use crate::metadata::record::METADATA_VERSION;
use crate::request::ControllerRequest;

const ADDRESSES: [&str; 4] = ["a:1", "b:1", "c:1", "d:1"];

/// A list with these brokers at the first addresses.
fn list<const N: usize>(brokers: [ListedBroker; N]) -> Vec<(String, ListedBroker)> {
    ADDRESSES.iter().map(ToString::to_string).zip(brokers).collect()
}

/// A broker that has found these incarnations at the first addresses.
fn blank<const N: usize>(incarnation: u64, found: [Option<u64>; N]) -> ListedBroker {
    let list = ADDRESSES.iter().map(ToString::to_string).zip(found).collect();
    ListedBroker::Blank { incarnation, plan: BlankBroker::Waits { list } }
}

fn planning(incarnation: u64, plan: BlankBroker) -> ListedBroker {
    ListedBroker::Blank { incarnation, plan }
}

fn absent() -> ListedBroker {
    ListedBroker::Absent("refused".to_owned())
}

fn member(cluster: u8) -> ListedBroker {
    let cluster = ClusterId::from_bytes([cluster; 16]);
    ListedBroker::Member { cluster, broker: BrokerId::new(4), last: MetadataIndex::new(9) }
}

/// The step of incarnation 5 that finds these brokers.
fn step<const N: usize>(brokers: [ListedBroker; N]) -> FormingStep {
    Forming::new(5, []).step(&list(brokers), Monotonic::ZERO)
}

#[track_caller]
fn waits<const N: usize>(brokers: [ListedBroker; N], reason: &str) {
    let FormingStep::Wait(waiting) = step(brokers) else { panic!("it does not wait") };
    assert_eq!(waiting.to_string(), reason);
}

#[test]
fn lowest_forms_once_all_have_found_each_other() {
    use ListedBroker::Itself;
    let all = |incarnation| blank(incarnation, [Some(5), Some(6), Some(7)]);
    assert_eq!(step([Itself, all(6), all(7)]), FormingStep::Form);
    let lower = |incarnation| blank(incarnation, [Some(5), Some(3), Some(7)]);
    waits([Itself, lower(3), lower(7)], "b:1 is about to form or to join a cluster");
    waits([Itself, all(6), absent()], "no answer from c:1 (refused)");
    waits([Itself, absent(), absent()], "no answer from b:1 (refused), c:1 (refused)");
    let late = blank(7, [Some(5), None, Some(7)]);
    waits([Itself, all(6), late], "c:1 has no answer from b:1 yet");
    let decided = planning(7, BlankBroker::Decided);
    waits([Itself, all(6), decided], "c:1 is about to form or to join a cluster");
}

#[test]
fn existing_cluster_is_joined() {
    use ListedBroker::Itself;
    let unaccepting = || ListedBroker::Unaccepting("the secrets differ".to_owned());
    assert_eq!(step([Itself, absent(), member(1)]), FormingStep::Join(2));
    assert_eq!(step([absent(), member(1), member(1)]), FormingStep::Join(1));
    assert_eq!(step([Itself, unaccepting(), member(1)]), FormingStep::Join(2));
    let refused = FormingError::NotAccepted("the secrets differ".to_owned());
    assert_eq!(step([Itself, unaccepting(), absent()]), FormingStep::Refuse(refused));
    let FormingStep::Refuse(error) = step([member(1), Itself, member(2)]) else {
        panic!("it is not refused")
    };
    let error = error.to_string();
    assert!(["two clusters", "a:1", "c:1"].iter().all(|text| error.contains(text)), "{error}");
}

#[test]
fn broker_outside_of_its_list_only_joins() {
    let all = |incarnation| blank(incarnation, [Some(6), Some(7)]);
    let reason = "the brokers of `join` have no cluster yet, and this broker is none of them";
    waits([all(6), all(7)], reason);
    let mut forming = Forming::new(5, []);
    forming.step(&list([all(6), absent()]), Monotonic::ZERO);
    assert!(matches!(forming.plan(), BlankBroker::Waits { .. }), "the other may be itself");
    forming.step(&list([all(6), all(7)]), Monotonic::ZERO);
    assert!(*forming.plan() == BlankBroker::OnlyJoins && !forming.is_listed());
    let joins = planning(6, BlankBroker::OnlyJoins);
    let FormingStep::Wait(waiting) = step([ListedBroker::Itself, joins]) else {
        panic!("it does not wait")
    };
    assert!(waiting.to_string().starts_with("b:1 only joins"), "{waiting}");
}

#[test]
fn different_lists_are_refused_after_a_while() {
    let found = list([ListedBroker::Itself, blank(6, [Some(5), Some(6), Some(7)])]);
    let restarted = list([ListedBroker::Itself, blank(6, [Some(4), Some(6)])]);
    let mut forming = Forming::new(5, []);
    let mut at = |list: &[_], ms| forming.step(list, Monotonic::from_ms(ms));
    let is_waiting = |step| matches!(step, FormingStep::Wait(Waiting::Different(_)));
    assert!(is_waiting(at(&restarted, 0)));
    assert!(is_waiting(at(&found, 2_000)));
    assert!(is_waiting(at(&found, 4_900)), "another difference has its own time");
    let FormingStep::Refuse(error) = at(&found, 5_000) else { panic!("it is not refused") };
    let error = error.to_string();
    assert!(error.contains("b:1 has a:1,b:1,c:1, and this broker a:1,b:1;"), "{error}");
}

#[test]
fn list_of_one_broker_forms_nothing() {
    let itself = || ListedBroker::Itself;
    assert_eq!(step([itself(), itself()]), FormingStep::Refuse(FormingError::Alone));
}

#[test]
fn shared_name_needs_three_brokers_that_agree() {
    use ListedBroker::Itself;
    let mut forming = Forming::new(5, []).with_shared_name();
    let mut at = |list: &[_], ms| forming.step(list, Monotonic::from_ms(ms));
    assert_eq!(at(&list([Itself]), 0), FormingStep::Wait(Waiting::TooFew(1)));
    let two = || blank(6, [Some(5), Some(6)]);
    assert_eq!(at(&list([Itself, two()]), 0), FormingStep::Wait(Waiting::TooFew(2)));
    let all = |incarnation| blank(incarnation, [Some(5), Some(6), Some(7)]);
    for ms in [0, 60_000] {
        let step = at(&list([Itself, two(), all(7)]), ms);
        assert!(matches!(step, FormingStep::Wait(Waiting::Different(_))), "{step:?}");
    }
    assert_eq!(at(&list([Itself, all(6), all(7)]), 60_000), FormingStep::Form);
}

#[test]
fn broker_with_a_cluster_id_names_the_setting() {
    use ListedBroker::Itself;
    let mut forming = Forming::new(5, []).only_joining(ClusterId::from_bytes([2; 16]));
    let others = list([Itself, planning(6, BlankBroker::OnlyJoins)]);
    assert_eq!(forming.step(&others, Monotonic::ZERO), FormingStep::Wait(Waiting::ClusterId));
    assert_eq!(*forming.plan(), BlankBroker::OnlyJoins);
    let two_clusters = list([member(1), member(2)]);
    assert_eq!(forming.step(&two_clusters, Monotonic::ZERO), FormingStep::Join(1));
}

#[test]
fn addresses_of_a_name_become_brokers() {
    use ListedBroker::Itself;
    let name = |found: &[(&str, ListedBroker)]| -> JoinEntry {
        let found = found.iter().map(|(at, broker)| (at.parse().unwrap(), broker.clone()));
        ("name:1".to_owned(), Ok(found.collect()))
    };
    let check = |entries: Vec<JoinEntry>, expected: &str, count| {
        let listed = listed_brokers(entries);
        let addresses = joined(listed.iter().map(|(address, _)| address));
        assert_eq!((addresses.as_str(), broker_count(&listed)), (expected, count));
    };
    let half_started = || name(&[("127.0.0.1:1", Itself), ("127.0.0.2:1", absent())]);
    check(vec![half_started()], "127.0.0.1:1,127.0.0.2:1", 2);
    let down = name(&[("[::1]:2", absent()), ("127.0.0.1:2", absent())]);
    check(vec![half_started(), down], "127.0.0.1:1,[::1]:2", 2);
    let unresolved = ("late:1".to_owned(), Err("no address".to_owned()));
    check(vec![half_started(), unresolved], "127.0.0.1:1,late:1", 2);
    check(vec![name(&[("[::1]:1", absent()), ("127.0.0.1:1", Itself)])], "127.0.0.1:1", 1);
    let twice = name(&[("[::1]:1", member(1)), ("127.0.0.1:1", member(1))]);
    check(vec![twice], "[::1]:1,127.0.0.1:1", 1);
    check(vec![name(&[("127.0.0.1:1", Itself)])], "name:1", 1);
}

#[test]
fn lone_broker_continues_if_it_is_listed() {
    use ListedBroker::Itself;
    let own = ClusterId::from_bytes([1; 16]);
    let registration = Registration {
        cluster: own,
        broker: BrokerId::NONE,
        incarnation: 0,
        endpoints: Vec::new(),
        rack: None,
        release: String::new(),
        metadata_version_max: METADATA_VERSION,
        directories: Vec::new(),
    };
    let request = ControllerRequest::Register { registration };
    let planned = request.plan(&Image::default(), &Rules::default(), &mut || 0).unwrap();
    let image = Image::default().with_entry(MetadataIndex::new(1), Term::FIRST, &planned.0);
    let image = image.unwrap();
    let alone = Err(IdentityError::FormedAlone { cluster: own });
    let continues = |list: &[_]| continue_alone(&image, list);
    assert_eq!(continues(&list([Itself, absent()])), Ok(StartRole::Controller(own)));
    assert_eq!(continues(&list([blank(6, [None]), absent()])), alone);
    assert_eq!(continues(&list([Itself, member(2)])), alone);
    let older = IdentityError::OlderMetadata { ours: 1, by: BrokerId::new(4), theirs: 9 };
    assert_eq!(continues(&list([Itself, member(1)])), Err(older));
}
