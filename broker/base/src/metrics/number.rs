//! The value of a series, which the registry stores and `text` writes.

use std::sync::Arc;
use std::sync::atomic::AtomicU64;

use super::histogram::Histogram;

/// The value of one series.
#[derive(Clone, Debug)]
pub(super) enum Number {
    Whole(Arc<AtomicU64>),
    /// The bits of an `f64`.
    Real(Arc<AtomicU64>),
    Samples(Histogram),
}
