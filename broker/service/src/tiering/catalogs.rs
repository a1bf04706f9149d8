//! Reads and stores catalogs, and decides in the pure `CatalogWriter` when the controller writes
//! the next catalog.
//!
//! ```text
//!     idle     -> checking : the interval is over, and the topics or heads have changed
//!     checking -> begun    : the cluster may write after the newest catalog in the store
//!     begun    -> stored   : an image has the catalog as the last that was begun, the store has
//!                            its schemas, and has returned its bytes
//!     stored   -> idle     : an image has the catalog as written
//!     any      -> idle     : the image has another last catalog, or another controller
//! ```
//!
//! The cluster that knows the newest catalog owns the store. So the
//! [claim](thalweg_cluster::StoreClaim) in the metadata records each catalog as begun before it is
//! stored, and as written afterwards.
//!
//! A new controller always writes a catalog, because its predecessor may have ended just after the
//! last change.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use thalweg_cluster::{
    Catalog, CatalogError, CatalogName, ControllerRequest, Image, KnownCatalog, Ownership,
};
use thalweg_protocol::{BrokerId, TimestampMs};
use thalweg_runtime::Monotonic;
use thalweg_safeguards::defects::{Defect, planted};
use thalweg_safeguards::invariant;
use thalweg_safeguards::invariants::Violation;
use thalweg_storage::object::CATALOG_FOLDER;
use thalweg_tiering::{Condition, ObjectRange, Store, StoreError, StoreErrorKind, StoreOperation};

/// The pause after a step that has had no effect.
const RETRY: Duration = Duration::from_secs(1);

/// Enough for an election, and for the new leader to store the schemas.
const SCHEMAS_WAIT_USUAL: Duration = Duration::from_secs(30);

/// The newest catalog in a store.
pub async fn newest_catalog(store: &dyn Store) -> Result<Option<CatalogName>, StoreError> {
    Ok(names_in(store, CATALOG_FOLDER).await?.pop())
}

/// The objects of a folder that have the names of catalogs, the oldest first.
pub(crate) async fn names_in(
    store: &dyn Store,
    folder: &str,
) -> Result<Vec<CatalogName>, StoreError> {
    let listing = store.list(folder).await?;
    Ok(listing.objects.iter().filter_map(|listed| CatalogName::parse(&listed.name)).collect())
}

/// `None` if the store lacks the catalog. A catalog counts as damaged only after two reads.
pub(crate) async fn read_catalog(
    store: &dyn Store,
    name: CatalogName,
) -> Result<Option<Result<Catalog, CatalogError>>, StoreError> {
    let mut read = None;
    for _ in 0..2 {
        read = match store.get(&name.key(), ObjectRange::All).await {
            Err(error) if error.cause == StoreErrorKind::Missing => None,
            content => Some(Catalog::decode(name, &content?.bytes)),
        };
        if !matches!(read, Some(Err(_))) {
            break;
        }
    }
    Ok(read)
}

/// Stores the bytes of a catalog, and reads them back.
pub async fn store_catalog(
    store: &dyn Store,
    name: CatalogName,
    bytes: Bytes,
) -> Result<(), StoreError> {
    store.put(&name.key(), bytes.clone(), Condition::Always).await?;
    check_stored(store, &name.key(), &bytes).await
}

pub(super) async fn check_stored(
    store: &dyn Store,
    key: &str,
    bytes: &Bytes,
) -> Result<(), StoreError> {
    if store.get(key, ObjectRange::All).await?.bytes == *bytes {
        return Ok(());
    }
    Err(StoreError::new(
        StoreOperation::Put,
        key,
        StoreErrorKind::Failed,
        "it has other bytes afterwards",
    ))
}

/// The newest catalog in a store, and whether it is this cluster's. `image` returns the current
/// metadata.
pub(crate) async fn find_ownership(
    store: &dyn Store,
    image: &(dyn Fn() -> Arc<Image> + Sync),
) -> Result<(Option<CatalogName>, Ownership), StoreError> {
    let before = image();
    let newest = newest_catalog(store).await?;
    // A catalog may be written during the listing, so either image may be the one that knows the
    // listed name.
    let ownership = match before.tiering().ownership(newest) {
        Ownership::Foreign => image().tiering().ownership(newest),
        ownership => ownership,
    };
    Ok((newest, ownership))
}

/// Work for the driver, which ends each step before it asks for the next step.
#[derive(Debug)]
pub enum CatalogStep {
    /// Pass the [`newest_catalog`] to [`CatalogWriter::checked`], unless the store fails.
    Check,
    /// Only an image shows the outcome.
    Submit(Box<ControllerRequest>),
    /// Call [`store_catalog`], and [`CatalogWriter::stored`] if it succeeds.
    Store(Arc<Catalog>),
}

#[derive(Debug, Default)]
enum State {
    #[default]
    Idle,
    Checked(Option<CatalogName>),
    Begun(Arc<Catalog>),
    Stored(Arc<Catalog>),
}

#[derive(Debug)]
pub struct CatalogWriter {
    me: BrokerId,
    interval: Duration,
    state: State,
    /// The earliest time of the next check, or of the repetition of a step.
    due: Monotonic,
    written: Option<Arc<Catalog>>,
}

impl CatalogWriter {
    pub const fn new(me: BrokerId, interval: Duration) -> Self {
        Self { me, interval, state: State::Idle, due: Monotonic::ZERO, written: None }
    }

    /// The last catalog that this broker has written while it is the controller. Sweeps work only
    /// from such a catalog, and a sweep that waits or runs must end when this is `None`.
    pub const fn written(&self) -> Option<&Arc<Catalog>> {
        self.written.as_ref()
    }

    /// The next step, if one is due. `time` and `random` label a new catalog.
    pub fn next(
        &mut self,
        image: &Image,
        now: Monotonic,
        time: TimestampMs,
        random: u64,
    ) -> Option<CatalogStep> {
        let claim = image.tiering().claim();
        if image.controller() != self.me {
            self.state = State::Idle;
            self.written = None;
            return None;
        }
        if claim.written.is_none() {
            // The store was attached. The heads may now have objects that the catalog had given up.
            self.written = None;
        }
        let last_begun = claim.begun.last().copied();
        match std::mem::take(&mut self.state) {
            State::Idle => self.check(image, now),
            State::Checked(newest) => {
                let number = image.tiering().next_catalog(newest)?;
                let label = KnownCatalog { name: CatalogName { number, random }, time };
                let catalog = Arc::new(Catalog::of(image, label));
                if planted(Defect::SweepUnwritten) {
                    self.written = Some(Arc::clone(&catalog));
                }
                self.state = State::Begun(catalog);
                self.due = now;
                let revision = claim.revision;
                Some(submit(ControllerRequest::BeginCatalog { revision, catalog: label }))
            }
            State::Begun(mut catalog) if last_begun == Some(catalog.label()) => {
                if catalog.schemas_copy() != claim.schemas_copy {
                    catalog = Arc::new(catalog.with_schemas_copy(claim.schemas_copy));
                }
                self.state = State::Begun(Arc::clone(&catalog));
                let is_due = !image.catalog_awaits_schemas() && self.take_turn(now);
                is_due.then_some(CatalogStep::Store(catalog))
            }
            State::Stored(catalog) if last_begun == Some(catalog.label()) => {
                let name = catalog.label().name;
                self.state = State::Stored(catalog);
                self.take_turn(now).then(|| submit(ControllerRequest::ConfirmCatalog { name }))
            }
            State::Stored(catalog) if claim.written == Some(catalog.label()) => {
                self.written = Some(catalog);
                self.due = now.plus(self.interval);
                None
            }
            State::Begun(_) | State::Stored(_) => {
                self.due = now.plus(self.interval.min(RETRY));
                None
            }
        }
    }

    fn check(&mut self, image: &Image, now: Monotonic) -> Option<CatalogStep> {
        // Partitions wait for the catalog of a take-over.
        let is_urgent = image.tiering().claim().take_over.is_some();
        let interval = if is_urgent { self.interval.min(RETRY) } else { self.interval };
        self.due = self.due.min(now.plus(interval));
        if now < self.due || !image.uses_store() {
            return None;
        }
        self.due = now.plus(interval);
        self.written.as_ref().is_none_or(|it| !it.is_current(image)).then_some(CatalogStep::Check)
    }

    /// Whether a step is due. Its repetition then waits.
    fn take_turn(&mut self, now: Monotonic) -> bool {
        let is_due = self.due <= now;
        if is_due {
            self.due = now.plus(self.interval.min(RETRY));
        }
        is_due
    }

    /// Whether a catalog has waited unusually long for the leader of `_schemas`.
    pub fn is_stalled(&self, image: &Image, now: Monotonic) -> bool {
        matches!(self.state, State::Begun(_))
            && now.since(self.due) > SCHEMAS_WAIT_USUAL
            && image.catalog_awaits_schemas()
    }

    pub fn checked(&mut self, newest: Option<CatalogName>) {
        self.state = State::Checked(newest);
    }

    pub fn stored(&mut self) {
        if let State::Begun(catalog) = std::mem::take(&mut self.state) {
            self.state = State::Stored(catalog);
            self.due = Monotonic::ZERO;
        }
    }

    /// Holds after [`Self::next`] with the same image and time.
    pub fn check_invariants(&self, image: &Image, now: Monotonic) -> Result<(), Violation> {
        let Self { me, due, interval, .. } = *self;
        invariant!(due <= now.plus(interval), "no step waits beyond the interval", due, now);
        let written = self.written.as_ref().map(|catalog| catalog.label().name);
        let controller = image.controller();
        let is_idle = matches!(self.state, State::Idle) && written.is_none();
        invariant!(me == controller || is_idle, "only the controller has catalogs", me, controller);
        if let State::Begun(catalog) | State::Stored(catalog) = &self.state {
            let next = catalog.label().name;
            invariant!(written <= Some(next), "the names of catalogs never fall", written, next);
        }
        if let State::Stored(catalog) = &self.state {
            let stored = catalog.label();
            let last = image.tiering().claim().begun.last().copied();
            invariant!(last == Some(stored), "only the last catalog is confirmed", stored, last);
        }
        Ok(())
    }
}

fn submit(request: ControllerRequest) -> CatalogStep {
    CatalogStep::Submit(Box::new(request))
}
