//! Finds out from the catalogs what the sweep must leave alone because of take-overs.
//!
//! ```text
//!     era 0:  ... 41 42 | era 1:  1 ... 7 8 | era 2:  1 ... 30 31 32
//!                    ^ last       ^ first ^ last      ^ first: the hold begins
//! ```
//!
//! The last catalog before a take-over and the first catalog after it stay in the store for good.
//! If the first catalog lacks objects of the last catalog, the new owner has deleted their records
//! while it did not own the store, as in a rehearsal of a recovery. Those objects are *spared*: no
//! sweep deletes them.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::time::Duration;

use thalweg_cluster::{Catalog, CatalogName};
use thalweg_protocol::{LeaderEpoch, Offset, TimestampMs, TopicPartition};
use thalweg_safeguards::invariant;
use thalweg_safeguards::invariants::Violation;
use thalweg_storage::object::{CATALOG_FOLDER, ObjectName};
use thalweg_tiering::{Store, StoreError};

use super::catalogs::{names_in, read_catalog};

/// The objects of a partition that end within `offsets`, up to this leader epoch.
#[derive(Clone, Debug)]
struct Spared {
    epoch: LeaderEpoch,
    offsets: Range<Offset>,
}

#[derive(Clone, Debug, Default)]
pub struct TakeOvers {
    /// The era of the cluster's catalogs.
    era: u64,
    /// The time of the last take-over; `None` if there was none, or if no catalog of its era can be
    /// read.
    time: Option<TimestampMs>,
    kept_catalogs: BTreeSet<CatalogName>,
    spared: BTreeMap<TopicPartition, Vec<Spared>>,
}

impl TakeOvers {
    /// Reads the catalogs on both sides of each take-over up to the catalog `own`.
    pub async fn read(store: &dyn Store, own: CatalogName) -> Result<Self, StoreError> {
        let mut found = Self { era: own.era(), ..Self::default() };
        if found.era == 0 {
            return Ok(found);
        }
        let mut names = names_in(store, CATALOG_FOLDER).await?;
        names.retain(|name| name.era() <= own.era());
        let mut former: Option<Catalog> = None;
        for era in names.chunk_by(|one, next| one.era() == next.era()) {
            let number = era[0].era();
            if number > 0
                && let Some(first) = found.keep_until_intact(store, era.to_vec()).await?
            {
                if let Some(former) = &former {
                    found.spare(former, &first);
                }
                // The clock of a new cluster may be behind.
                let times = former.iter().chain([&first]).map(|catalog| catalog.label().time);
                found.time = times.max().filter(|_| number == own.era());
            }
            if number < own.era() {
                let backwards = era.iter().rev().copied().collect();
                former = found.keep_until_intact(store, backwards).await?;
            }
        }
        Ok(found)
    }

    /// Keeps the first intact catalog of `names`, and the damaged catalogs before it.
    async fn keep_until_intact(
        &mut self,
        store: &dyn Store,
        names: Vec<CatalogName>,
    ) -> Result<Option<Catalog>, StoreError> {
        for name in names {
            self.kept_catalogs.insert(name);
            if let Some(Ok(catalog)) = read_catalog(store, name).await? {
                return Ok(Some(catalog));
            }
        }
        Ok(None)
    }

    fn spare(&mut self, former: &Catalog, first: &Catalog) {
        for (topic_partition, head) in former.image().tiering().heads() {
            let continued = first.image().tiering().head(topic_partition);
            let end = continued.map_or(head.remote_end, |head| head.log_start);
            if let Some(epoch) =
                former.leader_epoch(topic_partition).filter(|_| head.log_start < end)
            {
                let offsets = head.log_start.next()..end.next();
                self.spared.entry(topic_partition).or_default().push(Spared { epoch, offsets });
            }
        }
    }

    /// Whether it was read completely for a catalog of the same era as `own`.
    pub(super) fn is_current(&self, own: CatalogName) -> bool {
        self.era == own.era() && (self.era == 0 || self.time.is_some())
    }

    /// The end of the hold after the last take-over; `None` if there is no hold.
    pub(super) fn hold_end(&self, hold: Duration) -> Option<TimestampMs> {
        let hold_ms = i64::try_from(hold.as_millis()).unwrap_or(i64::MAX);
        let end = self.time.map_or(TimestampMs::new(i64::MAX), |time| time.plus(hold_ms));
        (self.era > 0 && hold_ms > 0).then_some(end)
    }

    pub fn keeps(&self, catalog: CatalogName) -> bool {
        self.kept_catalogs.contains(&catalog)
    }

    pub fn spares(&self, topic_partition: TopicPartition, name: &ObjectName) -> bool {
        let mut spared = self.spared.get(&topic_partition).into_iter().flatten();
        spared.any(|spared| name.epoch <= spared.epoch && spared.offsets.contains(&name.end))
    }

    /// Whether some records of the object were deleted while the cluster did not own the store.
    pub(super) fn spares_part(&self, topic_partition: TopicPartition, name: &ObjectName) -> bool {
        let mut spared = self.spared.get(&topic_partition).into_iter().flatten();
        spared.any(|spared| name.epoch <= spared.epoch && name.first.next() < spared.offsets.end)
    }

    pub(super) fn check_invariants(&self) -> Result<(), Violation> {
        let Self { era, time, .. } = *self;
        let is_empty = time.is_none() && self.kept_catalogs.is_empty() && self.spared.is_empty();
        invariant!(era > 0 || is_empty, "the first era follows no take-over", era, time);
        for kept in &self.kept_catalogs {
            invariant!(kept.era() <= era, "no kept catalog is of a later era", kept, era);
        }
        Ok(())
    }
}
