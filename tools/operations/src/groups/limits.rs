//! The size of requests about groups.

/// The most groups that one request describes, so that its response stays small.
pub const DESCRIBED_MAX: usize = 100;
