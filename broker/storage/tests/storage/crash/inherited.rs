//! Proves that the recovery point never passes an inherited tail that was not rewritten, whatever
//! happens between the start and the first sync.
//!
//! A kill leaves the tails, and most of them lose their write-back unnoticed. Then events follow in
//! every order. At last everything is synced, and a power failure keeps nothing else.

use std::collections::BTreeSet;

use thalweg_storage::TailRewrite;
use thalweg_storage::fs::sim::{Crash, Survivors};

use super::world::World;
use crate::lives::{Life, Total, Verdict};

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Event {
    Kill,
    FailedSync,
    PowerCut,
    CleanStop,
    Truncation,
    Roll,
    /// An append and a sync that tries the journal, as after a change of the topic to `synced`.
    SyncedAppend,
    Checkpoint,
}

const EVENTS: [Event; 8] = [
    Event::Kill,
    Event::FailedSync,
    Event::PowerCut,
    Event::CleanStop,
    Event::Truncation,
    Event::Roll,
    Event::SyncedAppend,
    Event::Checkpoint,
];

fn happen(world: &mut World, event: Event) -> Verdict {
    match event {
        Event::Kill => world.kill(),
        Event::FailedSync => {
            world.disk().fail_sync(1);
            world.sync()
        }
        Event::PowerCut => world.crash_anyhow(),
        Event::CleanStop => {
            world.stop_cleanly()?;
            world.crash_anyhow()
        }
        Event::Truncation => world.truncate(),
        Event::Roll => world.roll(),
        Event::SyncedAppend => {
            world.machine.has_journal = true;
            world.dir().maintain_journal();
            world.append()?;
            world.sync()
        }
        Event::Checkpoint => world.checkpoint(),
    }
}

/// Returns the events that have met an inherited tail.
pub(super) fn live_through(world: &mut World, events: &[Event]) -> Verdict<BTreeSet<Event>> {
    world.tail_rewrite = TailRewrite::Late;
    world.start()?;
    world.fill()?;
    (0..8).try_for_each(|_| world.append())?;
    let mut met = BTreeSet::new();
    let last = [Event::SyncedAppend, Event::Checkpoint];
    for (index, &event) in [&[Event::Kill], events, &last].concat().iter().enumerate() {
        while world.is_stopped() {
            world.kill()?;
        }
        let has_tail = (0..world.parts.len()).any(|at| world.part(at).has_inherited_tail());
        if has_tail && index <= events.len() {
            met.insert(event);
        }
        happen(world, event)?;
        world.check()?;
    }
    world.crash(Crash::seeded(1).leaving(Survivors::Nothing))?;
    Ok(met)
}

fn check_every_order(length: u32) {
    let mut total = Total::new(None);
    let mut met = BTreeSet::new();
    for number in 0..EVENTS.len().pow(length) {
        let event = |place| EVENTS[number / EVENTS.len().pow(place) % EVENTS.len()];
        let events: Vec<_> = (0..length).map(event).collect();
        let mut world = World::new(number as u64 + 1);
        let verdict = live_through(&mut world, &events);
        met.extend(verdict.unwrap_or_else(|error| panic!("order {number}, {events:?}: {error}")));
        total.add(&world);
    }
    assert_eq!(met, BTreeSet::from(EVENTS), "vacuous: an event has met no inherited tail");
    assert!(total.seen.failures_hidden > 0, "vacuous: no write-back has failed unnoticed");
    assert!(total.stats.sectors_evicted > 0, "vacuous: no kill has lost a page");
    assert!(total.seen.journaled > 0, "vacuous: no sync has used the journal");
}

#[test]
fn inherited_tail_survives_any_two_events() {
    check_every_order(2);
}

#[test]
#[ignore = "slow: tries many cases"]
fn inherited_tail_survives_any_three_events() {
    check_every_order(3);
}
