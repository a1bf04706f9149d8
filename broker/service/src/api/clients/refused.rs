//! Remembers which client was refused what, and why. Many clients cannot show the reason, or only
//! log it, so their records go missing unnoticed. Pure: the caller passes the time in.
//!
//! Clients choose their names and those of their topics, so both the entries and their lines in the
//! log are bounded, for each client and in all.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use thalweg_auth::Resource;
use thalweg_protocol::access::{NAME_BYTES_MAX, ResourceKind};
use thalweg_protocol::{ErrorCode, TopicPartition};
use thalweg_runtime::Monotonic;

use super::name::{ClientName, truncated};

/// Beyond these bounds, the client or the client's entry with the oldest refusal makes room.
const CLIENTS_MAX: usize = 500;
const ENTRIES_PER_CLIENT_MAX: usize = 20;

const REASON_BYTES_MAX: usize = 700;

/// An entry is logged again after this time.
const LOG_PERIOD: Duration = Duration::from_mins(10);

/// The most lines in a minute. An entry that gets no line tries again at its next refusal.
const LINES_MAX: u32 = 60;
const LINES_PER_CLIENT_MAX: u32 = 5;

/// The check reports invalid batches once they have gone on for this long, because some producers
/// split a large batch and succeed.
const LASTING_MIN: Duration = Duration::from_mins(1);

/// The check reports a final refusal from this number on, so that a single mistake is not reported.
const REPEATS_MIN: u64 = 3;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::api) enum RefusalKind {
    /// A setting of the topic refuses a batch. The alert `ThalwegWritesRefused` has the same codes.
    InvalidBatch,
    /// The topic is stopped, or its disk is full.
    NoSpace,
    /// The refusal lasts until an operator acts, as for a missing right.
    Final,
    /// The refusal ends by itself, or its client shows the reason. The check leaves it out.
    Minor,
}

impl RefusalKind {
    /// `None` for the errors of ordinary work, such as those of a new leader.
    pub(in crate::api) const fn of_batch(code: ErrorCode) -> Option<Self> {
        use ErrorCode as Code;
        Some(match code {
            Code::BatchTooLarge | Code::InvalidRecord | Code::InvalidTimestamp => {
                Self::InvalidBatch
            }
            Code::StorageFull => Self::NoSpace,
            Code::ReadOnlyMirror
            | Code::CorruptBatch
            | Code::UnsupportedCodec
            | Code::InvalidRequest
            | Code::TooManyProducers => Self::Final,
            Code::NotEnoughReplicas | Code::StorageOffline => Self::Minor,
            _ => return None,
        })
    }
}

/// One refusal.
#[derive(Clone, Copy, Debug)]
pub(super) struct RefusedRequest<'a> {
    pub(super) kind: RefusalKind,
    pub(super) resource: Resource<'a>,
    pub(super) partition: Option<TopicPartition>,
    pub(super) reason: &'a str,
}

/// The refusals of one kind that one client has got for one resource, without a quiet time.
#[derive(Clone, Debug)]
pub(in crate::api) struct NotedRefusal {
    pub client: Arc<ClientName>,
    pub kind: RefusalKind,
    resource_kind: ResourceKind,
    name: Arc<str>,
    /// That of the latest refusal, if it was of a batch.
    pub partition: Option<TopicPartition>,
    /// The message of the latest refusal.
    pub reason: Arc<str>,
    pub count: u64,
    first: Monotonic,
    pub latest: Monotonic,
    logged: Option<Monotonic>,
}

impl NotedRefusal {
    /// Refusals have ended after this time without a further refusal.
    pub(in crate::api) const QUIET_MIN: Duration = Duration::from_mins(5);

    pub(in crate::api) fn resource(&self) -> Resource<'_> {
        match self.resource_kind {
            ResourceKind::Topic => Resource::Topic(&self.name),
            ResourceKind::Group => Resource::Group(&self.name),
            ResourceKind::TransactionalId => Resource::TransactionalId(&self.name),
            _ => Resource::Cluster,
        }
    }
}

/// The latest entry of each resource for which the check reports refusals of this kind. `recent`
/// has the entries that have not ended, the latest first. The clients of a resource count together,
/// because some take a new id at each start.
pub(in crate::api) fn lasting_refusals(
    recent: &[NotedRefusal],
    kind: RefusalKind,
) -> Vec<&NotedRefusal> {
    let mut entries: Vec<_> = recent.iter().filter(|entry| entry.kind == kind).collect();
    let first = entries.iter().map(|entry| entry.first).min();
    let span = entries.first().zip(first).map(|(entry, first)| entry.latest.since(first));
    let is_lasting = |of_resource: &&[&NotedRefusal]| match kind {
        RefusalKind::InvalidBatch => span >= Some(LASTING_MIN),
        RefusalKind::NoSpace => true,
        RefusalKind::Final => of_resource.iter().map(|it| it.count).sum::<u64>() >= REPEATS_MIN,
        RefusalKind::Minor => false,
    };
    // The sort is stable, so the latest entry of each resource stays first.
    entries.sort_by_cached_key(|entry| entry.resource().label());
    let by_resource = entries.chunk_by(|one, next| one.resource() == next.resource());
    let mut lasting: Vec<_> = by_resource.filter(is_lasting).map(|entries| entries[0]).collect();
    lasting.sort_by_key(|entry| std::cmp::Reverse(entry.latest));
    lasting
}

#[derive(Debug, Default)]
pub(super) struct RefusalTable {
    clients: HashMap<Arc<ClientName>, RefusedClient>,
    lines: LinesOfMinute,
}

#[derive(Debug, Default)]
struct RefusedClient {
    /// The latest last.
    entries: Vec<NotedRefusal>,
    lines: LinesOfMinute,
}

#[derive(Debug, Default)]
struct LinesOfMinute {
    began: Monotonic,
    count: u32,
}

impl LinesOfMinute {
    fn count_at(&mut self, now: Monotonic) -> u32 {
        if now.since(self.began) >= Duration::from_mins(1) {
            *self = Self { began: now, count: 0 };
        }
        self.count
    }
}

impl RefusalTable {
    /// Returns the entry if it is to be logged now.
    pub(super) fn add(
        &mut self,
        client: &Arc<ClientName>,
        RefusedRequest { kind, resource, partition, reason }: RefusedRequest<'_>,
        now: Monotonic,
    ) -> Option<NotedRefusal> {
        self.make_room_for(client);
        let RefusedClient { entries, lines } = self.clients.entry(Arc::clone(client)).or_default();
        let mut entry = NotedRefusal {
            client: Arc::clone(client),
            kind,
            resource_kind: resource.kind(),
            name: truncated(resource.name(), NAME_BYTES_MAX).into(),
            partition,
            reason: truncated(reason, REASON_BYTES_MAX).into(),
            count: 1,
            first: now,
            latest: now,
            logged: None,
        };
        let is_same = |old: &NotedRefusal| old.kind == kind && old.resource() == entry.resource();
        let former = entries.iter().position(is_same).map(|place| entries.remove(place));
        if let Some(former) = former.filter(|it| now.since(it.latest) < NotedRefusal::QUIET_MIN) {
            entry.count += former.count;
            entry.first = former.first;
            entry.logged = former.logged;
        }
        let is_due = entry.logged.is_none_or(|logged| now.since(logged) >= LOG_PERIOD)
            && lines.count_at(now) < LINES_PER_CLIENT_MAX
            && self.lines.count_at(now) < LINES_MAX;
        if is_due {
            entry.logged = Some(now);
            lines.count += 1;
            self.lines.count += 1;
        }
        if entries.len() == ENTRIES_PER_CLIENT_MAX {
            entries.remove(0);
        }
        let due = is_due.then(|| entry.clone());
        entries.push(entry);
        due
    }

    fn make_room_for(&mut self, client: &Arc<ClientName>) {
        if self.clients.len() < CLIENTS_MAX || self.clients.contains_key(client) {
            return;
        }
        let latest = |client: &RefusedClient| client.entries.last().map(|entry| entry.latest);
        let oldest = self.clients.iter().min_by_key(|(_, client)| latest(client));
        if let Some(oldest) = oldest.map(|(name, _)| Arc::clone(name)) {
            self.clients.remove(&oldest);
        }
    }

    pub(super) fn recent(&self, within: Duration, now: Monotonic) -> Vec<NotedRefusal> {
        let entries = self.clients.values().flat_map(|client| &client.entries);
        entries.filter(|entry| now.since(entry.latest) < within).cloned().collect()
    }
}

#[cfg(test)]
mod tests {
    use RefusalKind::{Final, InvalidBatch, Minor};

    use super::*;

    fn at(seconds: u64) -> Monotonic {
        Monotonic::new(Duration::from_secs(seconds))
    }

    /// Returns whether the refusal is logged.
    fn add(
        table: &mut RefusalTable,
        kind: RefusalKind,
        id: &str,
        topic: &str,
        second: u64,
    ) -> bool {
        let client = Arc::new(ClientName::new("ann", id, [192, 0, 2, 7].into(), ""));
        let resource = Resource::Topic(topic);
        let request = RefusedRequest { kind, resource, partition: None, reason: "no" };
        table.add(&client, request, at(second)).is_some()
    }

    /// The topics that are reported at the second `now`, after refusals that are given by their
    /// topic and their second. Each comes from another client.
    fn reported(kind: RefusalKind, refusals: &[(&str, u64)], now: u64) -> String {
        let mut table = RefusalTable::default();
        for (topic, second) in refusals {
            add(&mut table, kind, &second.to_string(), topic, *second);
        }
        let mut recent = table.recent(NotedRefusal::QUIET_MIN, at(now));
        recent.sort_by_key(|entry| std::cmp::Reverse(entry.latest));
        lasting_refusals(&recent, kind).iter().map(|entry| &*entry.name).collect()
    }

    #[test]
    fn short_and_rare_mistakes_are_not_reported() {
        assert_eq!(reported(InvalidBatch, &[("a", 100), ("b", 130), ("a", 159)], 200), "");
        assert_eq!(reported(InvalidBatch, &[("a", 100), ("a", 400), ("a", 700)], 700), "");
        assert_eq!(reported(Final, &[("a", 100), ("b", 130), ("a", 190)], 200), "");
        assert_eq!(reported(Minor, &[("a", 100), ("a", 130), ("a", 190)], 200), "");
    }

    #[test]
    fn lasting_refusals_are_reported_until_they_end() {
        let batches = [("a", 100), ("b", 160)];
        assert_eq!(reported(InvalidBatch, &batches, 160), "ba");
        assert_eq!(reported(InvalidBatch, &batches, 460), "");
        let denials = [("a", 100), ("b", 101), ("a", 102), ("a", 103)];
        assert_eq!(reported(Final, &denials, 103), "a");
        assert_eq!(reported(Final, &denials, 403), "");
    }

    #[test]
    fn steady_refusal_is_logged_every_ten_minutes() {
        let mut table = RefusalTable::default();
        let logged = (0..1_300).filter(|second| add(&mut table, Final, "shop", "a", *second));
        assert_eq!(logged.collect::<Vec<_>>(), [0, 600, 1_200]);
    }

    #[test]
    fn flood_of_names_hides_no_other_client() {
        let mut table = RefusalTable::default();
        add(&mut table, Final, "shop", "a", 0);
        let logged = (0..1_000).filter(|it| add(&mut table, Final, "loop", &it.to_string(), 1));
        assert_eq!(logged.count(), 5);
        assert!(add(&mut table, Final, "shop", "b", 2));
        assert_eq!(table.recent(Duration::MAX, at(2)).len(), ENTRIES_PER_CLIENT_MAX + 2);
    }

    #[test]
    fn flood_of_clients_is_bounded() {
        let mut table = RefusalTable::default();
        let logged = (0..1_000).filter(|it| add(&mut table, Final, &it.to_string(), "a", 0));
        assert_eq!(logged.count(), 60);
        assert!(add(&mut table, Final, "shop", "a", 60));
        assert_eq!(table.recent(Duration::MAX, at(60)).len(), CLIENTS_MAX);
    }
}
