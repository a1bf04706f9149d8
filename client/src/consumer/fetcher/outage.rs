//! Logs the start and the end of an outage once each. An application that waits for records cannot
//! tell an outage from a quiet topic.

use std::time::Duration;

use super::Fetcher;
use crate::clock::{Instant, millis};

/// How long reading may fail before it is logged; a change of leaders takes less.
const FAILING_MAX: Duration = Duration::from_secs(2);

/// How long a response may be overdue before that is logged; a large one takes time.
const SILENT_MAX: Duration = Duration::from_secs(8);

impl Fetcher {
    pub(super) fn watch_outage(&mut self, now: Instant) {
        let failing = self.shared.buffer().failing_since();
        let wait_max = self.options.fetch_wait_max;
        let asked = self.brokers.values().filter(|broker| broker.in_flight > 0);
        let silent = asked.map(|broker| broker.last_response_at + wait_max).min();
        let tells_at = [failing.map(|since| since + FAILING_MAX), silent.map(|at| at + SILENT_MAX)];
        let Some(tells_at) = tells_at.into_iter().flatten().min() else {
            return self.recovered();
        };
        if now < tells_at {
            self.wake_at = self.wake_at.min(tells_at);
            if failing.is_none() {
                self.recovered();
            }
        } else if !self.is_outage_logged {
            self.is_outage_logged = true;
            self.has_response = false;
            let since = failing.into_iter().chain(silent).min().unwrap_or(now);
            let waited_ms = millis(now.saturating_duration_since(since));
            let last = &self.last_error;
            if failing.is_some() {
                tracing::warn!(waited_ms, %last, "cannot read from the brokers; retrying");
            } else {
                tracing::warn!(waited_ms, "no response from the brokers; still waiting");
                self.long_wait = Some(self.router.waits().add("read records", since));
            }
        }
    }

    fn recovered(&mut self) {
        // A member without partitions sends no fetches: that does not end the outage.
        if self.is_outage_logged && self.has_response {
            self.is_outage_logged = false;
            self.long_wait = None;
            tracing::info!("the brokers respond again");
        }
    }
}
