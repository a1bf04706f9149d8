//! The bounds of the buckets of histograms. Times are in nanoseconds.

const US: u64 = 1_000;
const MS: u64 = 1_000 * US;
const S: u64 = 1_000 * MS;

/// From 50 µs, a fast append, to 10 s, a timeout.
pub(crate) const LATENCIES: &[u64] = &[
    50 * US,
    100 * US,
    250 * US,
    500 * US,
    MS,
    2_500 * US,
    5 * MS,
    10 * MS,
    25 * MS,
    50 * MS,
    100 * MS,
    250 * MS,
    500 * MS,
    S,
    2_500 * MS,
    5 * S,
    10 * S,
];

/// Of the phases of a request. Coarser, since each kind of request has four such histograms.
pub(crate) const PARTS: &[u64] =
    &[10 * US, 50 * US, 250 * US, MS, 2_500 * US, 10 * MS, 50 * MS, 250 * MS, S, 5 * S];

/// Logs in one group commit.
pub(crate) const GROUP_SIZES: &[u64] =
    &[1, 2, 4, 8, 16, 32, 64, 128, 256, 512, 1_024, 4_096, 16_384];

/// Of compaction runs.
pub(crate) const RUN_TIMES: &[u64] = &[
    10 * MS,
    50 * MS,
    100 * MS,
    500 * MS,
    S,
    5 * S,
    10 * S,
    30 * S,
    60 * S,
    300 * S,
    600 * S,
    1_800 * S,
    3_600 * S,
];
