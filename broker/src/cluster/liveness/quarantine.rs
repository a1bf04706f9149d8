//! Decides which running brokers are sick, and for how long they stay away from leaderships and ISRs.
//!
//! | sign | sickness |
//! |---|---|
//! | three probes in a row fail although it sends heartbeats, while at least half of the live brokers answer | unreachable |
//! | its median sync is above 200 ms and ten times that of the others, for 4 s | slow disk |
//! | its second outage within ten minutes: it was fenced without a clean stop, or reported a troubled directory | flapping |
//!
//! Quarantine outlasts the last sign. That time doubles with each relapse within an hour.
//!
//! Invariants: at most a third of the brokers, or one, are in quarantine. A broker without a present sign is released
//! while the cluster needs it because others have failed.

use std::collections::BTreeMap;
use std::time::Duration;

use thalweg_protocol::{BrokerEpoch, BrokerId};

use crate::cluster::image::{Broker, Image};
use crate::cluster::sickness::Sickness;

/// The number of failed probes in a row after which a broker is unreachable.
const FAILED_PROBES_MAX: u32 = 3;

/// Faster syncs are never slow, whatever the other disks do.
const SLOW_SYNC: Duration = Duration::from_millis(200);

/// A slow disk needs this many times as long as the others.
const SLOW_FACTOR: u32 = 10;

/// The time for which a disk has to be slow.
const SLOW_FOR: Duration = Duration::from_secs(4);

/// The age after which a report of sync times no longer counts.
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

/// The health of one broker, across its starts.
#[derive(Debug, Default)]
struct History {
    /// The epoch of its registration, while it is in service.
    serving: Option<BrokerEpoch>,
    last_outage: Option<Duration>,
    /// Whether an outage has followed another since the last decision.
    has_flapped: bool,
    failed_probes: u32,
    /// Its median sync, and the time of that report.
    syncs: Option<(Duration, Duration)>,
    slow_since: Option<Duration>,
    /// Its sign at the last decision.
    sign: Option<Sickness>,
    last: Option<Term>,
}

/// One quarantine of a broker.
#[derive(Clone, Copy, Debug)]
struct Term {
    sickness: Sickness,
    /// How long it outlasts its sign.
    duration: Duration,
    until: Duration,
}

impl Quarantine {
    pub(super) const fn new(duration: Duration) -> Self {
        Self { duration, histories: BTreeMap::new() }
    }

    /// Counts the outages of brokers. `has_trouble`: the broker itself reports an unusable, full or hanging directory.
    pub(super) fn follow(
        &mut self,
        image: &Image,
        has_trouble: impl Fn(BrokerId) -> bool,
        now: Duration,
    ) {
        self.histories.retain(|id, _| image.broker(*id).is_some());
        for broker in image.brokers() {
            let duration = self.duration;
            let history = self.histories.entry(broker.id).or_insert_with(|| {
                // Continue the quarantine that the former controller has begun.
                let term = |sickness| Term { sickness, duration, until: now + duration };
                History { last: broker.sickness.map(term), ..History::default() }
            });
            history.follow(broker, has_trouble(broker.id), now);
        }
    }

    /// Notes whether a probe shows that other brokers cannot connect to this broker.
    pub(super) fn probed(&mut self, broker: BrokerId, has_failed: bool) {
        if let Some(history) = self.histories.get_mut(&broker) {
            history.failed_probes =
                if has_failed { history.failed_probes.saturating_add(1) } else { 0 };
        }
    }

    /// Notes the median of a broker's recent syncs; `None` if there were too few.
    pub(super) fn synced(&mut self, broker: BrokerId, median: Option<Duration>, now: Duration) {
        if let Some(history) = self.histories.get_mut(&broker) {
            history.syncs = median.map(|median| (median, now));
        }
    }

    /// The brokers that are in quarantine now.
    pub(super) fn decide(&mut self, image: &Image, now: Duration) -> BTreeMap<BrokerId, Sickness> {
        self.note_signs(image, now);
        let sick = self.histories.iter().filter_map(|(broker, history)| {
            let term = history.last.filter(|term| history.sign.is_some() || now < term.until)?;
            Some((history.sign.is_none(), term.sickness, *broker))
        });
        let mut sick: Vec<_> = sick.collect();
        sick.sort_unstable();
        let sick_max = (image.brokers().len() / 3).max(1);
        let mut chosen = BTreeMap::new();
        for (is_past, sickness, broker) in sick {
            let is_absent = |(other, history): &(&BrokerId, &History)| {
                **other != broker && history.serving.is_none() && !chosen.contains_key(*other)
            };
            let absent = if is_past { self.histories.iter().filter(is_absent).count() } else { 0 };
            if chosen.len() + absent < sick_max {
                chosen.insert(broker, sickness);
            }
        }
        assert!(chosen.len() <= sick_max, "quarantine leaves most brokers in service");
        chosen
    }

    fn note_signs(&mut self, image: &Image, now: Duration) {
        let unreachable = self.histories.values().filter(|it| it.is_unreachable()).count();
        // Otherwise the controller's own network is the likely cause.
        let are_probes_credible = 2 * unreachable <= image.live_brokers().count();
        let medians = self.histories.iter().filter_map(|(id, it)| Some((it.median(now)?, *id)));
        let mut medians: Vec<_> = medians.collect();
        medians.sort_unstable();
        for (broker, history) in &mut self.histories {
            let is_slow = history.median(now).is_some_and(|own| is_slow(*broker, own, &medians));
            history.slow_since = is_slow.then(|| history.slow_since.unwrap_or(now));
            let sign = if history.is_unreachable() && are_probes_credible {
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
    fn follow(&mut self, broker: &Broker, has_trouble: bool, now: Duration) {
        let is_serving = !broker.fenced && !broker.stopping && !has_trouble;
        let serving = is_serving.then_some(broker.epoch);
        if self.serving.is_some() && self.serving != serving && !broker.stopping {
            self.has_flapped |= self.last_outage.is_some_and(|last| now < last + OUTAGES_WITHIN);
            self.last_outage = Some(now);
        }
        self.serving = serving;
        if broker.fenced {
            self.failed_probes = 0;
        }
    }

    const fn is_unreachable(&self) -> bool {
        self.failed_probes >= FAILED_PROBES_MAX
    }

    fn median(&self, now: Duration) -> Option<Duration> {
        self.syncs.filter(|(_, at)| now < *at + REPORT_AGE_MAX).map(|(median, _)| median)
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
        self.last = Some(Term { sickness, duration, until: now + duration });
    }
}

/// Whether `own` is slow beside the median of the other brokers. `medians` is in ascending order.
fn is_slow(broker: BrokerId, own: Duration, medians: &[(Duration, BrokerId)]) -> bool {
    let mut others = medians.iter().filter(|(_, other)| *other != broker);
    let middle = others.clone().count() / 2;
    own > SLOW_SYNC && others.nth(middle).is_some_and(|(usual, _)| own > *usual * SLOW_FACTOR)
}
