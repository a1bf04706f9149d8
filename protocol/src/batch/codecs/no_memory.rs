//! The only error of compression.

/// The codec could not allocate its state.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::batch) struct NoMemory;
