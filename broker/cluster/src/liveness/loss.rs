//! Decides which brokers lose packets, and when the controller has the loss measured.
//!
//! Pure. In a *loss round*, up to four *witnesses* each measure the loss on their links to all
//! other brokers. A healthy cluster needs no rounds: they begin with a late heartbeat, or a
//! late probe of any broker, and go on while they find loss. Lateness itself is no evidence,
//! because a busy machine is late, too.
//!
//! | the last two measurements of a link | the link is |
//! |---|---|
//! | both show loss, and their mean is at least 10 % | lossy |
//! | their mean is below 4 % | clean |
//!
//! A lossy link does not show which end is at fault. A broker is blamed if
//!
//! - its links from two witnesses are lossy, and each of these witnesses has a clean link, too,
//! - no link from a witness to the broker is clean, and
//! - the same is true of less than half of the brokers.
//!
//! If that is true of no broker, but a link stays lossy and its witness has a clean link, too, then
//! `bad_link` chooses the end that is blamed.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use thalweg_protocol::BrokerId;

use super::bad_link::end_to_quarantine;
use crate::metadata::image::Image;
use crate::peers::MeasuredLoss;

/// The connections of all witnesses together fit into the smallest usual backlog of a port, 128.
const WITNESSES_MAX: usize = 4;

/// The number of witnesses that blame a broker. A single witness may have a fault of its own.
const WITNESSES_MIN: usize = 2;

/// A single lost packet in a measurement stays below this percentage.
const NOTABLE_PERCENT: u32 = 5;

/// The mean loss from which a link is lossy.
const LOSSY_PERCENT: u32 = 10;

/// The mean loss below which a link is clean.
const CLEAN_PERCENT: u32 = 4;

/// The number of measurements in a row after which a single lossy link is enough for blame. No
/// other link confirms its loss, so a slight loss must not reach the limit by chance.
const LASTING_MEASUREMENTS: u32 = 3;

/// The difference between two probes that may be a retransmission, which takes at least 200 ms.
const JITTER_MAX: Duration = Duration::from_millis(150);

/// The interval of rounds while they find loss.
const FOLLOW_UP_INTERVAL: Duration = Duration::from_secs(1);

/// The least interval of rounds that find nothing.
const ROUND_INTERVAL: Duration = Duration::from_secs(2);

/// The age after which a measurement no longer counts.
const MEASUREMENT_AGE_MAX: Duration = Duration::from_secs(5);

/// The time for which blame outlasts its evidence, unless the links to the broker are clean.
/// Without that time, each lucky measurement would be followed by a relapse.
const BLAME_KEPT: Duration = Duration::from_secs(10);

/// The packet loss between the brokers. Times are those in which the controller has processed
/// heartbeats.
#[derive(Debug, Default)]
pub(super) struct Loss {
    /// By witness and peer.
    links: BTreeMap<(BrokerId, BrokerId), Link>,
    /// The brokers that lose packets, with the time of the last evidence.
    blamed: BTreeMap<BrokerId, Duration>,
    /// The duration of the last probe of each broker.
    probe_times: BTreeMap<BrokerId, Duration>,
    /// The duration of the last probes that each broker has sent itself.
    own_probe_times: BTreeMap<BrokerId, Duration>,
    /// The brokers whose own probes were late since the last round.
    unsteady: BTreeSet<BrokerId>,
    /// Whether something was late since the last round.
    is_suspected: bool,
    last_round: Option<Duration>,
}

/// The last two measurements from one witness to one peer.
#[derive(Clone, Copy, Debug)]
struct Link {
    previous_percent: Option<u32>,
    percent: u32,
    measured: Duration,
    /// The number of measurements in a row after which the link was lossy.
    lossy_in_a_row: u32,
}

impl Loss {
    /// Asks for a round.
    pub(super) const fn suspect(&mut self) {
        self.is_suspected = true;
    }

    /// Notes the duration of a probe. A slow but steady network is not suspicious.
    pub(super) fn probe_took(&mut self, broker: BrokerId, time: Duration) {
        let previous = self.probe_times.insert(broker, time);
        self.is_suspected |= is_unsteady(previous, time);
    }

    /// Notes the duration of the probes that `broker` has sent. Only they cross the links between
    /// brokers other than the controller.
    pub(super) fn own_probes_took(&mut self, broker: BrokerId, time: Duration) {
        if is_unsteady(self.own_probe_times.insert(broker, time), time) {
            self.is_suspected = true;
            self.unsteady.insert(broker);
        }
    }

    /// The witnesses of the round that begins now; none if no round is due.
    pub(super) fn begin_loss_round(&mut self, image: &Image, now: Duration) -> Vec<BrokerId> {
        let follows_up = !self.blamed.is_empty() || self.links.values().any(Link::shows_loss);
        let interval = if follows_up { FOLLOW_UP_INTERVAL } else { ROUND_INTERVAL };
        let is_early = self.last_round.is_some_and(|last| now < last + interval);
        let has_reason = follows_up || self.is_suspected;
        if is_early || !has_reason || image.brokers().len() <= WITNESSES_MIN {
            return Vec::new();
        }
        self.is_suspected = false;
        self.last_round = Some(now);
        let mut witnesses: Vec<_> = image.live_brokers().map(|broker| broker.id).collect();
        // Only its ends can measure a link.
        let unsteady = std::mem::take(&mut self.unsteady);
        witnesses.sort_by_key(|broker| {
            let finds_loss = self.links_of(*broker).any(Link::shows_loss);
            (self.is_blamed(*broker), !finds_loss, !unsteady.contains(broker), *broker)
        });
        witnesses.truncate(WITNESSES_MAX);
        witnesses
    }

    /// Notes the measurements of a witness. The links that it could not measure expire.
    pub(super) fn measured(&mut self, witness: BrokerId, found: &[MeasuredLoss], now: Duration) {
        for MeasuredLoss { peer, percent } in found.iter().filter(|loss| loss.peer != witness) {
            let previous = self.links.get(&(witness, *peer));
            let mut link = Link {
                previous_percent: previous.map(|link| link.percent),
                percent: (*percent).min(100),
                measured: now,
                lossy_in_a_row: 0,
            };
            if link.is_lossy() {
                link.lossy_in_a_row = previous.map_or(0, |it| it.lossy_in_a_row).saturating_add(1);
            }
            self.links.insert((witness, *peer), link);
        }
    }

    pub(super) fn lossy_links(&self) -> Vec<(BrokerId, BrokerId)> {
        self.links.iter().filter(|(_, link)| link.is_lossy()).map(|(ends, _)| *ends).collect()
    }

    /// Updates which brokers are blamed.
    pub(super) fn decide(&mut self, image: &Image, now: Duration) {
        self.probe_times.retain(|broker, _| image.broker(*broker).is_some());
        self.own_probe_times.retain(|broker, _| image.broker(*broker).is_some());
        self.links.retain(|_, link| now < link.measured + MEASUREMENT_AGE_MAX);
        let clean = self.links.iter().filter(|(_, link)| link.is_clean());
        let (witnesses_with_clean_link, peers_with_clean_link): (BTreeSet<_>, BTreeSet<_>) =
            clean.map(|(ends, _)| *ends).unzip();
        let links_to = |broker: BrokerId, counts: fn(&Link) -> bool| {
            let links = witnesses_with_clean_link
                .iter()
                .filter_map(|witness| self.links.get(&(*witness, broker)));
            links.filter(|link| counts(link)).count()
        };
        let is_accused = |broker: &BrokerId| {
            !peers_with_clean_link.contains(broker)
                && links_to(*broker, Link::is_lossy) >= WITNESSES_MIN
        };
        let mut accused: Vec<_> = image.brokers().map(|it| it.id).filter(is_accused).collect();
        if accused.is_empty() {
            accused.extend(self.end_of_lossy_link(image, &witnesses_with_clean_link));
        }
        if 2 * accused.len() < image.brokers().len() {
            self.blamed.extend(accused.into_iter().map(|broker| (broker, now)));
        }
        let is_cleared = |broker| {
            peers_with_clean_link.contains(&broker) && links_to(broker, Link::is_suspect) == 0
        };
        self.blamed.retain(|broker, seen| !is_cleared(*broker) && now < *seen + BLAME_KEPT);
    }

    /// The broker whose quarantine lets writes avoid a link on which one of `witnesses` keeps
    /// finding loss.
    fn end_of_lossy_link(&self, image: &Image, witnesses: &BTreeSet<BrokerId>) -> Option<BrokerId> {
        let (bad, _) = self.links.iter().find(|((witness, _), link)| {
            link.lossy_in_a_row >= LASTING_MEASUREMENTS && witnesses.contains(witness)
        })?;
        let suspects = self.links.iter().filter(|(_, link)| link.is_suspect());
        let suspects: Vec<_> = suspects.map(|(ends, _)| *ends).collect();
        end_to_quarantine(image, *bad, &suspects)
    }

    pub(super) fn is_blamed(&self, broker: BrokerId) -> bool {
        self.blamed.contains_key(&broker)
    }

    /// Whether a broker may owe the silence of others to its own network: it is blamed, or has
    /// just found loss on all its links.
    pub(super) fn is_unreliable(&self, broker: BrokerId) -> bool {
        self.is_blamed(broker)
            || self.links_of(broker).count() > 1 && self.links_of(broker).all(Link::shows_loss)
    }

    /// The links that `witness` has measured.
    fn links_of(&self, witness: BrokerId) -> impl Iterator<Item = &Link> {
        self.links.iter().filter(move |((from, _), _)| *from == witness).map(|(_, link)| link)
    }
}

impl Link {
    const fn shows_loss(&self) -> bool {
        self.percent >= NOTABLE_PERCENT
    }

    /// A short cut or a frozen machine spoils only one measurement, so both have to show loss.
    fn is_lossy(&self) -> bool {
        self.previous_percent.is_some_and(|previous| {
            previous.min(self.percent) >= NOTABLE_PERCENT
                && previous.midpoint(self.percent) >= LOSSY_PERCENT
        })
    }

    fn is_clean(&self) -> bool {
        let mean = self.previous_percent.map(|previous| previous.midpoint(self.percent));
        mean.is_some_and(|mean| mean < CLEAN_PERCENT)
    }

    /// Whether it was measured twice, and is not clean.
    fn is_suspect(&self) -> bool {
        self.previous_percent.is_some() && !self.is_clean()
    }
}

/// Whether the durations of two probes in a row differ as after a retransmission.
fn is_unsteady(previous: Option<Duration>, time: Duration) -> bool {
    previous.is_some_and(|previous| previous.abs_diff(time) > JITTER_MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn single_link_is_lossy_after_two_measurements() {
        let [witness, peer] = [1, 2].map(BrokerId::new);
        let mut loss = Loss::default();
        let lossy = [20, 20, 0].map(|percent| {
            loss.measured(witness, &[MeasuredLoss { peer, percent }], Duration::ZERO);
            loss.lossy_links()
        });
        assert_eq!(lossy, [vec![], vec![(witness, peer)], vec![]]);
    }
}
