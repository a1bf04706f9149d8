//! Sequences of faults that random histories rarely have. Most of them also run with a planted
//! defect, and must then fail.

use std::time::Duration;

use thalweg_cluster::{
    ClusterCall, ClusterReply, ControllerRequest, Heartbeat, METADATA_VERSION, MetadataLog,
    MetadataLogError, Quorum, RequestId,
};
use thalweg_harness::assert_caught;
use thalweg_harness::histories::GuaranteeResult;
use thalweg_protocol::{BrokerEpoch, BrokerId, Retry};
use thalweg_safeguards::defects::{Defect, plant};

use super::process::{blank_disk, open_copy, registration};
use super::world::{QuorumWorld, others};

/// Long enough for several sessions and elections.
const A_WHILE: Duration = Duration::from_secs(8);

/// Gets three voters, the controller, and the two others.
type Scenario = fn(&mut QuorumWorld, BrokerId, [BrokerId; 2]) -> GuaranteeResult;

fn check(scenario: Scenario, defect: Defect, guarantee: &str) {
    assert_caught(&[(defect, guarantee)], |defect| {
        let mut world = QuorumWorld::with_defect(1, defect);
        world.converge()?;
        let controller = world.image().controller();
        scenario(&mut world, controller, others(controller))?;
        // The threads that write the logs may have been too slow for the defect to show yet.
        if defect.is_some() {
            world.until("an invariant is broken", |_| false)?;
        }
        world.converge()
    });
}

#[test]
fn voter_that_lacks_entries_gets_no_support_unless_defective() {
    let scenario: Scenario = |world, controller, [complete, behind]| {
        world.cut_power(behind);
        world.pass(Duration::from_secs(1))?;
        world.until_served(&[controller, complete])?;
        world.cut_power(controller);
        // The other one cannot win yet, so this one is sure to ask.
        world.mute_elections(complete, true);
        world.start(behind);
        world.observer.get().answered.clear();
        world.observer.get().supported.clear();
        world.until("it has asked for support", |world| {
            world.observer.get().answered.contains(&behind)
        })?;
        if world.observer.get().supported.contains(&behind) {
            return Err("a candidate that cannot win was supported".to_owned());
        }
        world.mute_elections(complete, false);
        world.until_served(&[complete, behind])
    };
    check(scenario, Defect::SupportShorterLog, "cannot win");
}

#[test]
fn voter_that_was_cut_off_raises_no_term_unless_defective() {
    let scenario: Scenario = |world, _, [away, _]| {
        let term = world.term_of_vote(away);
        world.isolate(away);
        world.pass(A_WHILE)?;
        // One election may have been supported just before.
        if world.term_of_vote(away) > term + 1 {
            return Err("it has raised its term".to_owned());
        }
        Ok(())
    };
    check(scenario, Defect::ElectWithoutSupport, "raised its term");
}

#[test]
fn controller_that_is_cut_off_fences_nobody_unless_defective() {
    let scenario: Scenario = |world, controller, others| {
        world.isolate(controller);
        world.until_served(&others)?;
        // Without heartbeats the controller plans no change by itself.
        let broker = others[0];
        let replicas = Vec::new();
        let broker_epoch = world.image().broker(broker).unwrap().epoch;
        let fence = ControllerRequest::ChangeFence { broker, broker_epoch, fenced: true, replicas };
        let id = RequestId { broker, incarnation: 0, sequence: 0 };
        let request = fence.encode(METADATA_VERSION);
        world.call_from_outside(controller, ClusterCall::Submit { id, request });
        world.pass(A_WHILE)
    };
    check(scenario, Defect::FenceWithoutMajority, "another image");
}

#[test]
fn replaced_controller_answers_no_heartbeat_unless_defective() {
    let scenario: Scenario = |world, controller, others| {
        world.isolate(controller);
        world.until("another controller", |world| world.image().controller() != controller)?;
        let broker = others[0];
        let applied = world.image().index();
        let (offline, troubled) = Default::default();
        let heartbeat = Heartbeat { broker, incarnation: 0, applied, offline, troubled };
        world.call_from_outside(controller, ClusterCall::Heartbeat(heartbeat));
        world.pass(A_WHILE)
    };
    check(scenario, Defect::AnswerUnconfirmed, "a heartbeat was answered");
}

/// Two voters commit changes. Then one of them is down, and the other one has lost its log and
/// knows as little as the third.
#[test]
fn voter_without_its_log_does_not_vote_unless_defective() {
    let scenario: Scenario = |world, controller, [blank, behind]| {
        world.cut_power(behind);
        for _ in 0..3 {
            world.until_served(&[controller, blank])?;
        }
        world.cut_power(controller);
        let disk = blank_disk(1);
        let mut source = open_copy(&world.disk(behind));
        let mut target = open_copy(&disk);
        while target.last() != source.last() {
            target.take_over(source.read_after(target.position(), 1 << 20)).unwrap();
        }
        drop((source, target));
        world.replace_disk(blank, disk);
        world.start(blank);
        world.start(behind);
        world.pass(A_WHILE)
    };
    check(scenario, Defect::BlankVoterVotes, "another image");
}

/// The controller leaves the voters, and asks at once to be a voter again.
#[test]
fn controller_that_left_the_voters_changes_them_no_more() {
    let expected = MetadataLogError::NotLeader.to_string();
    let mut outcomes = Vec::new();
    // If the threads that write the logs are slow, the controller may change or step down
    // meanwhile.
    for seed in 1..=20 {
        let mut world = QuorumWorld::new(seed);
        world.converge().unwrap();
        let controller = world.image().controller();
        let all = world.image().voters().all();
        let staying = all.iter().copied().filter(|it| it.broker != controller).collect();
        let changes = async move |quorum: Quorum| {
            quorum.change_voters(staying).await.ok()?;
            Some(quorum.change_voters(all.into_iter().collect()).await.err()?.to_string())
        };
        match world.with_quorum(controller, changes).unwrap() {
            Some(error) if error.contains(&expected) => return world.converge().unwrap(),
            outcome => outcomes.push(outcome),
        }
    }
    panic!("the second change never failed with {expected:?}: {outcomes:?}");
}

#[test]
fn controller_whose_raft_panics_by_a_defect_is_replaced() {
    let mut world = QuorumWorld::new(1);
    // If the threads that write the logs are slow, the controller may change meanwhile.
    let panicked = (0..20).find_map(|_| {
        world.converge().unwrap();
        let controller = world.image().controller();
        let all = world.image().voters().all().into_iter().collect();
        let change = async move |quorum: Quorum| quorum.change_voters(all).await;
        let _planted = plant(Defect::RaftPanics);
        let error = world.with_quorum(controller, change).unwrap().unwrap_err();
        error.to_string().contains("panicked").then_some(controller)
    });
    let controller = panicked.expect("Raft never panicked");
    world.until_served(&others(controller)).unwrap();
}

/// A broker dies while its registration is being committed, and the next start registers at once.
#[test]
fn start_that_overtakes_the_last_one_may_try_again() {
    let mut world = QuorumWorld::new(1);
    // If the threads that write the logs are slow, the controller may change meanwhile. Then try
    // with another broker.
    for broker in (4..24).map(BrokerId::new) {
        world.converge().unwrap();
        let controller = world.image().controller();
        let register = |incarnation| {
            let registration = registration(broker, incarnation);
            let request = ControllerRequest::Register { registration }.encode(METADATA_VERSION);
            ClusterCall::Submit { id: RequestId { broker, incarnation, sequence: 0 }, request }
        };
        let replies = [1, 2].map(|it| (it, world.call_from_outside(controller, register(it))));
        world.delay_briefly(controller).unwrap();
        world.pass(A_WHILE).unwrap();
        for (incarnation, reply) in replies {
            if let Ok(ClusterReply::Failed(failure)) = reply.try_recv()
                && failure.message.contains("has just registered")
            {
                assert_ne!(failure.code.retry(), Retry::Never, "{failure}");
                let attempts = (0..20).map(|_| {
                    world.call_from_outside(world.image().controller(), register(incarnation));
                    world.pass(Duration::from_secs(1)).unwrap();
                    world.image().broker(broker).map(|known| known.incarnation)
                });
                return assert!(attempts.flatten().any(|it| it == incarnation), "never registered");
            }
        }
    }
    panic!("vacuous: the registrations never overlapped");
}

/// The registration of a start arrives when the next start has registered, and both have died.
#[test]
fn late_registration_makes_no_disk_an_older_copy() {
    let mut world = QuorumWorld::new(1);
    world.converge().unwrap();
    let mut register = |start, marks: &[u64], former| register(&mut world, start, marks, former);
    register(2, &[1, 2], None).unwrap();
    let second = register(1, &[1], None).expect_err("it has to be confirmed");
    register(3, &[2, 3], None).unwrap();
    let third = register(1, &[1], Some(second)).expect_err("the confirmation is late, too");
    register(4, &[1, 4], Some(third)).expect("a running process starts from an older copy");
}

/// Registers a start of a fourth broker. Fails with the epoch that the controller wants to have
/// confirmed.
fn register(
    world: &mut QuorumWorld,
    incarnation: u64,
    marks: &[u64],
    former: Option<BrokerEpoch>,
) -> Result<(), BrokerEpoch> {
    let broker = BrokerId::new(4);
    let mut registration = registration(broker, incarnation);
    registration.directories[0].marks = marks.to_vec();
    let request = match former {
        None => ControllerRequest::Register { registration },
        Some(former) => ControllerRequest::RegisterOlderCopy { registration, former },
    };
    let id = RequestId { broker, incarnation, sequence: 0 };
    // Repeat it like a broker, in case the controller changes.
    for _ in 0..20 {
        let call = ClusterCall::Submit { id, request: request.encode(METADATA_VERSION) };
        let reply = world.call_from_outside(world.image().controller(), call);
        world.pass(Duration::from_secs(1)).unwrap();
        match reply.try_recv() {
            Ok(ClusterReply::Submitted { result: Ok(_), .. }) => return Ok(()),
            Ok(ClusterReply::ConfirmOlderCopy(former)) => return Err(former),
            _ => {}
        }
    }
    panic!("start {incarnation} got no answer");
}
