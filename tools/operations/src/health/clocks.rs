//! Finds brokers whose wall clocks differ from those of the others.

use std::time::Duration;

use thalweg_client::BrokerId;
use thalweg_client::admin::BrokerClock;
use thalweg_problems::{Problem, ProblemKind};

use crate::sorting::sort_by_key;
use crate::values;

/// Clocks that are synchronized differ by much less. Brokers raise their alert at the same
/// difference.
const DIFFERENCE_MAX_MS: u64 = 5_000;

/// The clock with which the others are compared: the middle one, so that a single wrong clock is
/// named even if it is the controller's. Of two clocks, the controller's.
pub(crate) fn reference(clocks: &[BrokerClock], controller: BrokerId) -> Option<BrokerClock> {
    let mut sorted = clocks.to_vec();
    sort_by_key(&mut sorted, |clock| clock.ahead_ms);
    let of_controller = clocks.iter().find(|clock| clock.broker == controller && clocks.len() <= 2);
    of_controller.or_else(|| sorted.get(sorted.len() / 2)).copied()
}

/// One warning for each clock that certainly differs from the reference.
pub(super) fn problems(clocks: &[BrokerClock], controller: BrokerId) -> Vec<Problem> {
    let Some(reference) = reference(clocks, controller) else { return Vec::new() };
    let warn = |clock: &BrokerClock| {
        let difference = clock.ahead_ms.abs_diff(reference.ahead_ms);
        let error = clock.error_ms.unsigned_abs() + reference.error_ms.unsigned_abs();
        let direction = if clock.ahead_ms > reference.ahead_ms { "ahead of" } else { "behind" };
        (difference > DIFFERENCE_MAX_MS + error).then(|| {
            let message = format!(
                "the clock of broker {} is {} {direction} that of broker {}: retention and the check of timestamps \
                 depend on it",
                clock.broker,
                values::age(Duration::from_millis(difference)),
                reference.broker,
            );
            Problem::new(ProblemKind::ClocksDiffer, message).of_broker(clock.broker)
        })
    };
    clocks.iter().filter_map(warn).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The beginnings of the warnings for brokers 1, 2, …, of which 1 is the controller.
    fn named(ahead_ms: &[i64], error_ms: i64) -> Vec<String> {
        let clock = |(broker, ahead_ms): (i32, &i64)| BrokerClock {
            broker: BrokerId::new(broker),
            ahead_ms: *ahead_ms,
            error_ms,
        };
        let clocks: Vec<_> = (1..).zip(ahead_ms).map(clock).collect();
        let warnings = problems(&clocks, BrokerId::new(1));
        warnings
            .iter()
            .map(|warning| warning.message.split(':').next().unwrap().to_owned())
            .collect()
    }

    #[test]
    fn clock_that_differs_from_most_is_named() {
        assert_eq!(
            named(&[-600_000, 0, 5], 1),
            ["the clock of broker 1 is 10 min behind that of broker 2"]
        );
        assert_eq!(
            named(&[0, 9_000], 1),
            ["the clock of broker 2 is 9.0 s ahead of that of broker 1"]
        );
    }

    #[test]
    fn wrong_client_clock_or_slow_answer_names_no_broker() {
        assert!(named(&[3_600_000, 3_600_010, 3_599_990], 1).is_empty());
        assert!(named(&[0, 0, 6_000], 900).is_empty());
        assert!(named(&[], 0).is_empty());
    }
}
