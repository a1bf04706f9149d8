//! Explains to a user who has given `--timeout` that another option limits the delivery.

use std::time::Duration;

use thalweg_operations::clock::Started;
use thalweg_operations::values;

use super::piece::LinePosition;

/// Notices a record that has waited for longer than `--timeout`.
pub(super) struct Reminder {
    timeout: Duration,
    delivery_timeout: Duration,
    /// The oldest record without a receipt, and since when it is the oldest.
    oldest: Option<(LinePosition, Started)>,
}

impl Reminder {
    pub(super) const fn new(timeout: Duration, delivery_timeout: Duration) -> Self {
        Self { timeout, delivery_timeout, oldest: None }
    }

    /// Returns the note if it is due.
    pub(super) fn look(&mut self, oldest: Option<LinePosition>) -> Option<String> {
        self.oldest.take_if(|(known, _)| Some(*known) != oldest);
        let (_, since) = self.oldest.get_or_insert((oldest?, Started::now()));
        (since.elapsed() >= self.timeout).then(|| {
            format!(
                "records still wait after the --timeout of {}; --delivery-timeout limits their delivery, and is {}",
                values::time(self.timeout),
                values::time(self.delivery_timeout),
            )
        })
    }
}
