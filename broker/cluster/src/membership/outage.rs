//! Decides when failed calls to the controller deserve a warning.

use std::time::Duration;

use tokio::time::Instant;

/// Shorter outages get no warning. They are usual while a cluster forms or elects a controller.
const QUIET_OUTAGE_MAX: Duration = Duration::from_secs(3);

/// The failed calls since the last successful call.
#[derive(Debug, Default)]
pub(super) struct Outage {
    since: Option<Instant>,
    /// The newest problem, until it is logged.
    problem: Option<String>,
}

impl Outage {
    /// Notes a failure, and returns the problem if a warning is due. `None` stands for the same
    /// problem as before.
    pub(super) fn failed(&mut self, problem: Option<String>, now: Instant) -> Option<String> {
        self.problem = problem.or_else(|| self.problem.take());
        let since = *self.since.get_or_insert(now);
        self.problem.take_if(|_| now.duration_since(since) >= QUIET_OUTAGE_MAX)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_lasting_outage_gets_a_warning() {
        let start = Instant::now();
        let mut outage = Outage::default();
        let mut warning = |problem: Option<&str>, seconds| {
            outage.failed(problem.map(str::to_owned), start + Duration::from_secs(seconds))
        };
        assert_eq!(warning(Some("refused"), 0), None);
        assert_eq!(warning(Some("no answer"), 2), None);
        assert_eq!(warning(None, 3).as_deref(), Some("no answer"));
        assert_eq!(warning(None, 6), None, "a problem is logged once");
        assert_eq!(warning(Some("refused"), 7).as_deref(), Some("refused"));
    }
}
