//! Conversions of counts and times to floating-point numbers, and arithmetic with them.

use std::time::Duration;

/// The gigabyte of rates and CPU times.
pub(super) const GB: f64 = 1e9;

#[expect(clippy::cast_precision_loss, reason = "exact up to 2^53, precise enough beyond")]
pub(super) const fn float(count: u64) -> f64 {
    count as f64
}

pub(super) fn length(bytes: usize) -> f64 {
    float(wide(bytes))
}

pub(super) fn wide(bytes: usize) -> u64 {
    u64::try_from(bytes).unwrap_or(u64::MAX)
}

/// The count in a second; 0 if no time passed.
pub(super) fn rate(count: u64, time: Duration) -> f64 {
    share(float(count), time.as_secs_f64())
}

/// The ratio; 0 if `whole` is 0.
pub(super) fn share(part: f64, whole: f64) -> f64 {
    if whole > 0.0 { part / whole } else { 0.0 }
}

/// Keeps `digits` after the decimal point.
pub(super) fn rounded(number: f64, digits: i32) -> f64 {
    let scale = 10_f64.powi(digits);
    (number * scale).round() / scale
}

pub(super) fn nanos(time: Duration) -> u64 {
    u64::try_from(time.as_nanos()).unwrap_or(u64::MAX)
}
