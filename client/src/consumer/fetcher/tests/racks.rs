//! A consumer in a rack reads partition 0, which broker 0 leads.

use thalweg_protocol::ErrorCode;
use thalweg_protocol::native::{ApiError, LeaderHint};

use super::*;

fn in_rack() -> World {
    let mut world = World::new(2, 1 << 20, 1 << 20);
    Arc::make_mut(&mut world.fetcher.options).rack = Some("north".to_owned());
    world.set(1, Activity::Paused);
    world
}

/// The only new fetch, which must go to this broker and name this rack.
#[track_caller]
fn expect(world: &mut World, broker: usize, rack: Option<&str>) -> Fetch {
    let mut fetches = world.turn();
    let routes: Vec<_> = fetches.iter().map(|it| (it.route.0, it.route.1.as_deref())).collect();
    assert_eq!(routes, [(broker, rack)]);
    fetches.remove(0)
}

fn redirect(world: &mut World, to: i32) {
    let fetch = expect(world, 0, Some("north"));
    let preferred_replica = Some(BrokerId::new(to));
    let partition = FetchedPartition { preferred_replica, ..without_records(&fetch) };
    respond(fetch, partition);
}

#[tokio::test(start_paused = true)]
async fn consumer_stays_with_the_follower_for_the_epoch() {
    let mut world = in_rack();
    redirect(&mut world, 1);
    answer(expect(&mut world, 1, Some("north")), 10);
    let fetch = expect(&mut world, 1, Some("north"));
    assert_eq!(fetch.place(), (0, 1));
    let hint = LeaderHint { leader: BrokerId::new(0), leader_epoch: LeaderEpoch::new(1) };
    let topic = TopicName::new("events").unwrap();
    assert!(world.fetcher.router.metadata().hint(&topic, fetch.partition, hint));
    let partition = without_records(&fetch);
    respond(fetch, partition);
    expect(&mut world, 0, Some("north"));
}

#[tokio::test(start_paused = true)]
async fn errors_of_a_follower_lead_back_to_the_leader() {
    for code in [ErrorCode::NotLeader, ErrorCode::OffsetOutOfRange, ErrorCode::Corrupt] {
        let mut world = in_rack();
        redirect(&mut world, 1);
        let fetch = expect(&mut world, 1, Some("north"));
        let error = Some(ApiError::new(code, "planned"));
        let partition = FetchedPartition { error, ..without_records(&fetch) };
        respond(fetch, partition);
        let fetch = expect(&mut world, 0, None);
        assert_eq!(fetch.place(), (0, 0));
        advance(Duration::from_secs(5)).await;
        answer(fetch, 10);
        expect(&mut world, 0, Some("north"));
    }
}

#[tokio::test(start_paused = true)]
async fn unreachable_follower_is_avoided() {
    let mut world = in_rack();
    redirect(&mut world, 1);
    expect(&mut world, 1, Some("north")).reply.failed(CallError::NoLeader);
    expect(&mut world, 0, None);
}

#[tokio::test(start_paused = true)]
async fn unknown_follower_is_avoided() {
    let mut world = in_rack();
    redirect(&mut world, 7);
    expect(&mut world, 0, None);
}
