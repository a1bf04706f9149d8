//! A [`MirrorState`] that every append reads without a lock.

use std::sync::atomic::{AtomicBool, AtomicI32, Ordering};

use thalweg_base::config::MirrorState;
use thalweg_protocol::LeaderEpoch;

/// Written under the `log` lock.
#[derive(Debug)]
pub(crate) struct PublishedMirrorState {
    is_mirror: AtomicBool,
    end_epoch: AtomicI32,
}

impl PublishedMirrorState {
    pub(crate) fn new(state: MirrorState) -> Self {
        let published = Self { is_mirror: AtomicBool::default(), end_epoch: AtomicI32::default() };
        published.set(state);
        published
    }

    pub(crate) fn set(&self, state: MirrorState) {
        let end_epoch = match state {
            MirrorState::Promoted { end_epoch } => end_epoch,
            MirrorState::Never | MirrorState::Mirror => LeaderEpoch::UNCHECKED,
        };
        self.end_epoch.store(end_epoch.get(), Ordering::Release);
        self.is_mirror.store(state == MirrorState::Mirror, Ordering::Release);
    }

    pub(crate) fn is_mirror(&self) -> bool {
        self.is_mirror.load(Ordering::Acquire)
    }

    /// The epoch that the promotion has started, or -1.
    pub(crate) fn end_epoch(&self) -> LeaderEpoch {
        LeaderEpoch::new(self.end_epoch.load(Ordering::Acquire))
    }
}
