//! The simulated network: when messages arrive, and which are lost.
//!
//! A lost message breaks its connection; both ends notice after [`CONNECTION_TIMEOUT`].

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use fastrand::Rng;

use crate::messages::{Envelope, Node};

/// Time after which a connection without traffic counts as broken.
pub const CONNECTION_TIMEOUT: Duration = Duration::from_millis(500);

#[derive(Clone, Copy, Debug)]
pub struct Conditions {
    pub delay_us_max: u64,
    pub lost_per_mille: u32,
    pub duplicated_per_mille: u32,
    /// Messages can overtake each other, as on several connections.
    pub overtakes: bool,
}

impl Conditions {
    pub const GOOD: Self =
        Self { delay_us_max: 800, lost_per_mille: 0, duplicated_per_mille: 0, overtakes: false };
}

/// Selects the messages that a script holds.
type Filter = Box<dyn Fn(&Envelope) -> bool>;

pub struct Network {
    pub filters: Vec<Filter>,
    /// The messages that a filter has selected.
    pub held: Vec<Envelope>,
    /// The machine that a script keeps from the other voters, whose messages no filter sees.
    pub held_voter: Option<usize>,
    pub conditions: Conditions,
    /// Blocked directions: no message from the first node reaches the second.
    pub blocked_links: BTreeSet<(Node, Node)>,
    /// Latest arrival time of the messages sent from the first node to the second.
    last: BTreeMap<(Node, Node), Duration>,
    pub lost: u64,
    pub duplicated: u64,
    pub blocked: u64,
}

impl Network {
    pub fn new() -> Self {
        let blocked_links = BTreeSet::new();
        let last = BTreeMap::new();
        Self {
            filters: Vec::new(),
            held: Vec::new(),
            held_voter: None,
            conditions: Conditions::GOOD,
            blocked_links,
            last,
            lost: 0,
            duplicated: 0,
            blocked: 0,
        }
    }

    /// The arrival times of a message: none if it is lost, two if it is duplicated.
    pub fn arrivals(
        &mut self,
        now: Duration,
        from: Node,
        to: Node,
        rng: &mut Rng,
    ) -> Vec<Duration> {
        if from == to {
            return vec![now + Duration::from_micros(1)];
        }
        if self.blocked_links.contains(&(from, to)) {
            self.blocked += 1;
            return Vec::new();
        }
        if rng.u32(..1_000) < self.conditions.lost_per_mille {
            self.lost += 1;
            return Vec::new();
        }
        let is_duplicated = rng.u32(..1_000) < self.conditions.duplicated_per_mille;
        self.duplicated += u64::from(is_duplicated);
        let Conditions { delay_us_max, overtakes, .. } = self.conditions;
        let last = self.last.entry((from, to)).or_default();
        let mut arrive = || {
            let arrival = now + Duration::from_micros(rng.u64(30..=delay_us_max));
            *last = if overtakes { arrival } else { arrival.max(*last) };
            *last
        };
        (0..=u32::from(is_duplicated)).map(|_| arrive()).collect()
    }

    /// Returns the message unless a script holds it.
    pub fn pass(&mut self, envelope: Envelope) -> Option<Envelope> {
        if self.filters.iter().any(|filter| filter(&envelope)) {
            self.held.push(envelope);
            return None;
        }
        Some(envelope)
    }

    /// Returns the messages that were held.
    pub fn stop_holding(&mut self) -> Vec<Envelope> {
        self.filters.clear();
        self.held_voter = None;
        std::mem::take(&mut self.held)
    }

    /// Whether messages pass in both directions.
    pub fn connects(&self, one: Node, other: Node) -> bool {
        !self.blocked_links.contains(&(one, other)) && !self.blocked_links.contains(&(other, one))
    }
}
