//! Decides which running brokers are sick, and for how long they stay away from leaderships and
//! ISRs.
//!
//! | sign | sickness |
//! |---|---|
//! | `loss` blames it for lost packets | packet loss |
//! | it sends heartbeats, but three probes in a row of the controller fail, or two of each of two brokers | unreachable |
//! | three probes in a row of one broker fail, and `bad_link` chooses this end of their link | unreachable |
//! | its median sync is above 200 ms and ten times that of the others, for 4 s | slow disk |
//! | its second outage within ten minutes: it was fenced without a clean stop, or it alone had a troubled directory that was not full | flapping |
//!
//! Quarantine outlasts the last sign. That time doubles with each relapse within an hour.
//!
//! Invariants: at most a third of the brokers, or one, are in quarantine. No broker counts as
//! unreachable if most do. A broker without a present sign is released while others have failed,
//! unless most brokers are in service.
//!
//! A broker in quarantine leaves each ISR that has `min.insync.replicas` healthy members without
//! it, and joins an ISR that has too few. A disk that nothing writes to shows no sign until the
//! next write.

use std::collections::BTreeMap;
use std::time::Duration;

use thalweg_protocol::{BrokerEpoch, BrokerId};

use super::bad_link::{LinkEnds, end_to_quarantine};
use super::loss::Loss;
use crate::metadata::image::{Broker, Image};
use crate::metadata::sickness::Sickness;
use crate::usage::{BrokerUsage, DiskUsage};

/// The number of failed probes in a row after which a broker is unreachable.
const FAILED_PROBES_MAX: u32 = 3;

/// The number of brokers, and of reports in a row from each, that make a broker unreachable. A
/// single broker may have a fault of its own.
const COMPLAINTS_MAX: usize = 2;

/// The number of reports in a row from a single broker after which its link is cut. By then, other
/// brokers have complained, too, if the fault is not the link's.
const CUT_AFTER_COMPLAINTS: usize = 3;

/// Failures of directories that begin on two brokers within this time have a common cause, such as
/// shared storage.
const COMMON_WITHIN: Duration = Duration::from_secs(5);

/// Faster syncs are never slow, whatever the other disks do.
const SLOW_SYNC: Duration = Duration::from_millis(200);

/// A slow disk needs this many times as long as the others.
const SLOW_FACTOR: u32 = 10;

/// The time for which a disk has to be slow.
const SLOW_FOR: Duration = Duration::from_secs(4);

/// The age after which a report of sync times or free space no longer counts.
const REPORT_AGE_MAX: Duration = Duration::from_secs(10);

/// Two outages within this time are a sign.
const OUTAGES_WITHIN: Duration = Duration::from_mins(10);

/// A new sign within this time after a quarantine is a relapse.
const RELAPSE_WITHIN: Duration = Duration::from_hours(1);

/// The longest quarantine, as a multiple of the first.
const DURATION_FACTOR_MAX: u32 = 30;

/// The health of all brokers. Times are those in which the controller has processed heartbeats.
#[derive(Debug)]
pub(super) struct Quarantine {
    /// How long a first quarantine outlasts its sign.
    duration: Duration,
    histories: BTreeMap<BrokerId, History>,
}

/// The median duration of a broker's syncs, as it has reported it.
#[derive(Clone, Copy, Debug)]
struct SyncReport {
    median: Duration,
    received: Duration,
}

/// The health of one broker, across its starts.
#[derive(Debug, Default)]
struct History {
    /// The epoch of its registration, while it is neither fenced nor stopping.
    running: Option<BrokerEpoch>,
    has_disk_failure: bool,
    /// When the last failure of its directories began.
    disk_failure_began: Option<Duration>,
    /// When it last reported a disk that is full, or nearly full.
    last_full: Option<Duration>,
    last_outage: Option<Duration>,
    /// Whether an outage has followed another since the last decision.
    has_flapped: bool,
    failed_probes: u32,
    /// For each other broker, the number of its reports in a row that name this broker as
    /// unreachable.
    complaints: BTreeMap<BrokerId, usize>,
    syncs: Option<SyncReport>,
    slow_since: Option<Duration>,
    /// Its sign at the last decision.
    sign: Option<Sickness>,
    last: Option<Period>,
}

/// One quarantine of a broker.
#[derive(Clone, Copy, Debug)]
struct Period {
    sickness: Sickness,
    /// How long it outlasts its sign.
    duration: Duration,
    until: Duration,
}

impl Quarantine {
    pub(super) const fn new(duration: Duration) -> Self {
        Self { duration, histories: BTreeMap::new() }
    }

    /// Counts the outages of brokers. `has_disk_failure`: the broker itself reports an unusable,
    /// full or hanging directory.
    pub(super) fn follow(
        &mut self,
        image: &Image,
        has_disk_failure: impl Fn(BrokerId) -> bool,
        now: Duration,
    ) {
        self.histories.retain(|id, _| image.broker(*id).is_some());
        for broker in image.brokers() {
            let duration = self.duration;
            let history = self.histories.entry(broker.id).or_insert_with(|| {
                // Continue the quarantine that the former controller has begun.
                let period = |sickness| Period { sickness, duration, until: now + duration };
                History { last: broker.sickness.map(period), ..History::default() }
            });
            history.follow(broker, now);
            history.complaints.retain(|by, _| image.broker(*by).is_some_and(|it| !it.fenced));
            self.follow_disk_failure(broker.id, has_disk_failure(broker.id), now);
        }
    }

    /// Counts a directory's failure as an outage when it ends, because only then is it known
    /// whether others shared it.
    fn follow_disk_failure(&mut self, broker: BrokerId, has_disk_failure: bool, now: Duration) {
        let Some(history) = self.histories.get_mut(&broker) else { return };
        let had_disk_failure = std::mem::replace(&mut history.has_disk_failure, has_disk_failure);
        if has_disk_failure && !had_disk_failure {
            history.disk_failure_began = Some(now);
        }
        let Some(began) =
            history.disk_failure_began.filter(|_| had_disk_failure && !has_disk_failure)
        else {
            return;
        };
        // A full disk has its own problem and remedy, and works again as soon as it has space.
        if history.last_full.is_some_and(|full| full + REPORT_AGE_MAX >= began) {
            return;
        }
        let shares = |other: &&History| {
            other.disk_failure_began.is_some_and(|theirs| theirs + COMMON_WITHIN >= began)
        };
        // The count includes this broker, so 1 means that no other broker shared the failure.
        if self.histories.values().filter(shares).count() == 1 {
            self.histories.entry(broker).and_modify(|history| history.count_outage(now));
        }
    }

    /// Notes whether a probe shows that other brokers cannot connect to this broker.
    pub(super) fn probed(&mut self, broker: BrokerId, has_failed: bool) {
        if let Some(history) = self.histories.get_mut(&broker) {
            history.failed_probes =
                if has_failed { history.failed_probes.saturating_add(1) } else { 0 };
        }
    }

    /// Notes a broker's sync times and space, and those of its complaints that count.
    pub(super) fn reported(
        &mut self,
        usage: &BrokerUsage,
        counts: impl Fn(BrokerId) -> bool,
        now: Duration,
    ) {
        for (broker, history) in &mut self.histories {
            if *broker == usage.broker {
                history.syncs =
                    usage.sync_median.map(|median| SyncReport { median, received: now });
                if usage.disks.iter().any(DiskUsage::is_nearly_full) {
                    history.last_full = Some(now);
                }
            } else if usage.unreachable.contains(broker) && counts(*broker) {
                *history.complaints.entry(usage.broker).or_default() += 1;
            } else {
                history.complaints.remove(&usage.broker);
            }
        }
    }

    /// The brokers that are in quarantine now.
    pub(super) fn decide(
        &mut self,
        image: &Image,
        loss: &Loss,
        now: Duration,
    ) -> BTreeMap<BrokerId, Sickness> {
        self.note_signs(image, loss, now);
        let sick = self.histories.iter().filter_map(|(broker, history)| {
            let period =
                history.last.filter(|period| history.sign.is_some() || now < period.until)?;
            Some((history.sign.is_none(), period.sickness, *broker))
        });
        let mut sick: Vec<_> = sick.collect();
        // Brokers with a present sign come first, and among them the worst sickness.
        sick.sort_unstable();
        let sick_max = (image.brokers().len() / 3).max(1);
        let mut chosen = BTreeMap::new();
        for (has_no_sign, sickness, broker) in sick {
            let serves = |(other, history): &(&BrokerId, &History)| {
                **other != broker && history.is_serving() && !chosen.contains_key(*other)
            };
            let serving = self.histories.iter().filter(serves).count();
            let all = self.histories.len();
            // Some broker besides this one is neither serving nor in quarantine.
            let has_other_failed = serving + chosen.len() + 1 < all;
            let is_needed = has_other_failed && 2 * serving <= all;
            if chosen.len() < sick_max && !(has_no_sign && is_needed) {
                chosen.insert(broker, sickness);
            }
        }
        assert!(chosen.len() <= sick_max, "quarantine leaves most brokers in service");
        chosen
    }

    /// The links that are cut, between brokers that are otherwise well.
    pub(super) fn cut_links(&self) -> Vec<LinkEnds> {
        self.links_with(CUT_AFTER_COMPLAINTS)
    }

    /// The links with at least this many complaints in a row. Both ends have to serve: a broker
    /// that cannot store the metadata fails to recognise a peer that has restarted.
    fn links_with(&self, complaints_min: usize) -> Vec<LinkEnds> {
        let serves =
            |broker: BrokerId| self.histories.get(&broker).is_some_and(History::is_serving);
        let mut links = Vec::new();
        for (peer, history) in &self.histories {
            for (witness, count) in &history.complaints {
                if *count >= complaints_min && serves(*witness) && serves(*peer) {
                    links.push((*witness, *peer));
                }
            }
        }
        links
    }

    /// The broker whose quarantine lets writes avoid the links that are cut.
    fn end_of_cut(&self, image: &Image) -> Option<BrokerId> {
        let cut = *self.cut_links().first()?;
        // Without a third broker, both ends would stay in their ISRs.
        let has_third = self.histories.values().filter(|it| it.is_serving()).count() > 2;
        end_to_quarantine(image, cut, &self.links_with(1)).filter(|_| has_third)
    }

    fn note_signs(&mut self, image: &Image, loss: &Loss, now: Duration) {
        let unreachable = self.histories.values().filter(|it| it.is_unreachable()).count();
        // If most brokers seem unreachable, the controller's own network is the likely cause.
        let are_probes_credible = 2 * unreachable <= image.live_brokers().count();
        // An unreachable broker explains the cuts by itself.
        let end_of_cut = self.end_of_cut(image).filter(|_| unreachable == 0);
        let medians = self.histories.iter().filter_map(|(id, it)| Some((it.median(now)?, *id)));
        let mut medians: Vec<_> = medians.collect();
        medians.sort_unstable();
        for (broker, history) in &mut self.histories {
            let is_slow = history.median(now).is_some_and(|own| is_slow(*broker, own, &medians));
            history.slow_since = is_slow.then(|| history.slow_since.unwrap_or(now));
            let sign = if loss.is_blamed(*broker) {
                Some(Sickness::PacketLoss)
            } else if history.is_unreachable() && are_probes_credible || end_of_cut == Some(*broker)
            {
                Some(Sickness::Unreachable)
            } else if history.slow_since.is_some_and(|since| now >= since + SLOW_FOR) {
                Some(Sickness::SlowDisk)
            } else {
                None
            };
            history.note(sign, self.duration, now);
        }
    }
}

impl History {
    fn follow(&mut self, broker: &Broker, now: Duration) {
        let running = (!broker.fenced && !broker.stopping).then_some(broker.epoch);
        if self.running.is_some() && self.running != running && !broker.stopping {
            self.count_outage(now);
        }
        self.running = running;
        if broker.fenced {
            // The same outage must not count again when the failure ends with this start.
            self.failed_probes = 0;
            self.disk_failure_began = None;
            self.complaints.clear();
        }
    }

    fn count_outage(&mut self, now: Duration) {
        self.has_flapped |= self.last_outage.is_some_and(|last| now < last + OUTAGES_WITHIN);
        self.last_outage = Some(now);
    }

    const fn is_serving(&self) -> bool {
        self.running.is_some() && !self.has_disk_failure
    }

    fn is_unreachable(&self) -> bool {
        let complaining = self.complaints.values().filter(|count| **count >= COMPLAINTS_MAX);
        self.failed_probes >= FAILED_PROBES_MAX || complaining.count() >= COMPLAINTS_MAX
    }

    fn median(&self, now: Duration) -> Option<Duration> {
        let report = self.syncs?;
        (now < report.received + REPORT_AGE_MAX).then_some(report.median)
    }

    /// Begins or extends a quarantine. `first` is the duration without a relapse.
    fn note(&mut self, sign: Option<Sickness>, first: Duration, now: Duration) {
        let flapping = std::mem::take(&mut self.has_flapped).then_some(Sickness::Flapping);
        let is_continued = std::mem::replace(&mut self.sign, sign).is_some();
        let Some(sickness) = sign.or(flapping) else { return };
        let duration = match self.last {
            Some(last) if is_continued => last.duration,
            Some(last) if now < last.until + RELAPSE_WITHIN => {
                (last.duration * 2).min(first * DURATION_FACTOR_MAX)
            }
            _ => first,
        };
        self.last = Some(Period { sickness, duration, until: now + duration });
    }
}

/// Whether `own` is slow beside the median of the other brokers. `medians` is in ascending order.
fn is_slow(broker: BrokerId, own: Duration, medians: &[(Duration, BrokerId)]) -> bool {
    let mut others = medians.iter().filter(|(_, other)| *other != broker);
    let middle = others.clone().count() / 2;
    own > SLOW_SYNC && others.nth(middle).is_some_and(|(usual, _)| own > *usual * SLOW_FACTOR)
}
