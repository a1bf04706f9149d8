//! The balancer's rule 8: evens out the preferred leaders, first of each topic and then in total,
//! by reordering replicas. No data moves.
//!
//! The broker that leads the most partitions may share none with the broker that leads the fewest.
//! Leaderships are therefore passed along a *chain of handovers*, in which each broker in between
//! gains one and loses one:
//!
//! ```text
//!     broker 1  -- partition a -->  broker 2  -- partition b -->  broker 3
//!     5 leaders                     4 leaders                     3 leaders
//! ```
//!
//! These are the augmenting paths of a flow problem, so the rule stops only at the most even result
//! that the replicas allow.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet, VecDeque};

use thalweg_protocol::BrokerId;

use super::blockers::MoveBlocker;
use super::elections::{ELECTIONS_MAX, preferred_leader};
use super::layout::{Layout, LayoutPartition};
use super::tally::CountByBroker;
use crate::controller::MoveAction;
use crate::metadata::moves::MoveReason;

/// The number of calls of `chains_from` after which a round ends, if it has made a handover.
const SEARCHES_MAX: usize = 5_000;

/// A partition that gets another preferred leader.
#[derive(Clone, Copy, Debug)]
struct Handover<'a> {
    entry: LayoutPartition<'a>,
    source: BrokerId,
    target: BrokerId,
}

type Chain<'a> = Vec<Handover<'a>>;

/// The partitions of a topic that each broker could hand over to each other broker.
type Links<'a> = BTreeMap<BrokerId, BTreeMap<BrokerId, Vec<LayoutPartition<'a>>>>;

struct Leaders<'l, 'a> {
    layout: &'l mut Layout<'a>,
    /// The brokers that should lead equal shares.
    brokers: Vec<BrokerId>,
    sole_controller: BrokerId,
    /// By the position of the topic.
    in_topic: Vec<CountByBroker>,
    total: CountByBroker,
    /// By the position of the topic; filled on demand.
    links: BTreeMap<usize, Links<'a>>,
    handovers: usize,
    searches: usize,
}

/// The brokers that should lead equal shares.
pub(super) fn leading_brokers(layout: &Layout<'_>) -> Vec<BrokerId> {
    let sole_controller = layout.image.sole_controller();
    layout.roster.sharers.iter().copied().filter(|broker| *broker != sole_controller).collect()
}

/// Returns whether it has reordered a partition.
pub(super) fn even_out_leaders(layout: &mut Layout<'_>) -> bool {
    let mut leaders = Leaders::count(layout);
    for position in 0..leaders.in_topic.len() {
        leaders.even_out(|leaders| leaders.chain_in_topic(position));
    }
    leaders.even_out(Leaders::chain_across_topics);
    let Leaders { layout, brokers, total, handovers, .. } = leaders;
    let skew = total.skew(&brokers);
    if handovers > 0 {
        layout.decisions.queued += handovers + total.excess(&brokers);
    } else if skew > 1 && layout.decisions.queued == 0 {
        layout.decisions.blockers.add(MoveReason::Balance, MoveBlocker::LeaderSkew(skew), None);
    }
    handovers > 0
}

impl<'l, 'a> Leaders<'l, 'a> {
    fn count(layout: &'l mut Layout<'a>) -> Self {
        let sole_controller = layout.image.sole_controller();
        let mut in_topic: Vec<CountByBroker> =
            layout.topics.iter().map(|_| CountByBroker::default()).collect();
        let mut total = CountByBroker::default();
        for entry in layout.entries() {
            let leader = preferred_leader(entry.partition, sole_controller);
            in_topic[entry.position].add(leader);
            total.add(leader);
        }
        let brokers = leading_brokers(layout);
        let links = BTreeMap::new();
        Self { layout, brokers, sole_controller, in_topic, total, links, handovers: 0, searches: 0 }
    }

    /// Applies the chains that `find` returns, until the round has done enough.
    fn even_out(&mut self, find: impl Fn(&mut Self) -> Option<Chain<'a>>) {
        while self.handovers == 0 || self.handovers < ELECTIONS_MAX && self.searches < SEARCHES_MAX
        {
            let Some(chain) = find(self) else { return };
            for handover in chain {
                self.apply(handover);
            }
        }
    }

    fn apply(&mut self, Handover { entry, source, target }: Handover<'a>) {
        for tally in [&mut self.total, &mut self.in_topic[entry.position]] {
            tally.remove(source);
            tally.add(target);
        }
        let others = entry.partition.brokers().filter(|broker| *broker != target);
        let to = std::iter::once(target).chain(others).collect();
        let action = MoveAction::Start { to, reason: MoveReason::Balance, keeps_factor: false };
        self.layout.order(entry, action);
        self.handovers += 1;
    }

    /// A chain that makes the topic more even.
    fn chain_in_topic(&mut self, position: usize) -> Option<Chain<'a>> {
        for source in self.sources(&self.in_topic[position]) {
            let chains = self.chains_from(position, source);
            let in_topic = &self.in_topic[position];
            let helpful = chains.into_iter().filter(|(end, _)| in_topic.is_uneven(source, *end));
            let cost = |(end, chain): &(BrokerId, Chain<'a>)| {
                (in_topic.of(*end), self.total.of(*end), chain.len())
            };
            if let Some((_, chain)) = helpful.min_by_key(cost) {
                return Some(chain);
            }
        }
        None
    }

    /// A chain that makes the sums more even, and no topic less even.
    fn chain_across_topics(&mut self) -> Option<Chain<'a>> {
        // Skip the brokers that a failed search has reached. They lead no more partitions than its
        // source and reach no other brokers, so their searches would fail, too.
        let mut hopeless = BTreeSet::new();
        for source in self.sources(&self.total) {
            if hopeless.contains(&source) {
                continue;
            }
            let chains = self.search_across_topics(source);
            hopeless.extend(chains.keys().copied());
            let helpful = chains.into_iter().filter(|(end, _)| self.total.is_uneven(source, *end));
            if let Some((_, chain)) = helpful.min_by_key(|(end, _)| self.total.of(*end)) {
                return Some(chain);
            }
        }
        None
    }

    /// The brokers to which `source` can pass a leadership without making a topic less even, each
    /// with its chain. Stops at the first broker that should take the leadership and has less than
    /// its share.
    fn search_across_topics(&mut self, source: BrokerId) -> BTreeMap<BrokerId, Chain<'a>> {
        let share = self.total.share(&self.brokers);
        let mut reached = BTreeMap::from([(source, Chain::new())]);
        let mut open = VecDeque::from([(source, Chain::new())]);
        while let Some((broker, start)) = open.pop_front() {
            for position in 0..self.in_topic.len() {
                let count = self.in_topic[position].of(broker);
                if count == 0 {
                    continue;
                }
                for (end, rest) in self.chains_from(position, broker) {
                    let is_new = |next: &Handover<'_>| {
                        start.iter().all(|earlier| {
                            earlier.entry.topic_partition() != next.entry.topic_partition()
                        })
                    };
                    if self.in_topic[position].of(end) >= count
                        || reached.contains_key(&end)
                        || !rest.iter().all(is_new)
                    {
                        continue;
                    }
                    let chain = [start.as_slice(), rest.as_slice()].concat();
                    reached.insert(end, chain.clone());
                    if self.total.of(end) < share && self.total.is_uneven(source, end) {
                        return reached;
                    }
                    open.push_back((end, chain));
                }
            }
        }
        reached
    }

    /// The brokers to which `source` can pass a leadership within a topic, each with its shortest
    /// chain.
    fn chains_from(&mut self, position: usize, source: BrokerId) -> Vec<(BrokerId, Chain<'a>)> {
        self.searches += 1;
        let layout = &*self.layout;
        let brokers = &self.brokers;
        let links = self
            .links
            .entry(position)
            .or_insert_with(|| links(layout, position, brokers, self.sole_controller));
        let mut reached = vec![(source, Chain::new())];
        let mut next = 0;
        while let Some((source, start)) = reached.get(next).cloned() {
            for (target, entries) in links.get(&source).into_iter().flatten() {
                if reached.iter().all(|(broker, _)| broker != target)
                    && let Some(entry) = entries.iter().copied().find(|it| !layout.is_touched(*it))
                {
                    let handover = Handover { entry, source, target: *target };
                    reached.push((*target, [start.as_slice(), &[handover]].concat()));
                }
            }
            next += 1;
        }
        reached.split_off(1)
    }

    /// The brokers that lead at least two partitions more than some other broker, the fullest
    /// first.
    fn sources(&self, tally: &CountByBroker) -> Vec<BrokerId> {
        let brokers = self.brokers.iter().copied();
        let Some(emptiest) = brokers.clone().min_by_key(|it| tally.of(*it)) else {
            return Vec::new();
        };
        let mut sources: Vec<_> = brokers.filter(|it| tally.is_uneven(*it, emptiest)).collect();
        sources.sort_by_key(|broker| Reverse((tally.of(*broker), self.total.of(*broker))));
        sources
    }
}

fn links<'a>(
    layout: &Layout<'a>,
    position: usize,
    brokers: &[BrokerId],
    sole_controller: BrokerId,
) -> Links<'a> {
    let mut links = Links::new();
    for entry in layout.entries_of(position).filter(|entry| layout.is_adjustable(*entry)) {
        let leader = preferred_leader(entry.partition, sole_controller);
        for target in
            entry.partition.brokers().filter(|broker| *broker != leader && brokers.contains(broker))
        {
            links.entry(leader).or_default().entry(target).or_default().push(entry);
        }
    }
    links
}
