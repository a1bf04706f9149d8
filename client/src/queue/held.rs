//! The records that one call has locked so far. Their locks run while the call asks further
//! leaders.

use tokio::time::timeout_at;

use super::delivery::Delivery;
use crate::clock::{Instant, now};

/// Each record with the time of its arrival.
#[derive(Default)]
pub(super) struct Held(Vec<(Delivery, Instant)>);

impl Held {
    pub(super) const fn len(&self) -> usize {
        self.0.len()
    }

    pub(super) const fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(super) fn add(&mut self, deliveries: Vec<Delivery>) {
        let arrived = now();
        self.0.extend(deliveries.into_iter().map(|delivery| (delivery, arrived)));
    }

    /// Gives up `request` when a quarter of any lock's time has passed.
    pub(super) async fn bound<T>(&self, request: impl Future<Output = T>) -> Option<T> {
        match self.0.iter().map(|(delivery, arrived)| *arrived + delivery.lock / 4).min() {
            None => Some(request.await),
            Some(deadline) if deadline <= now() => None,
            Some(deadline) => timeout_at(deadline, request).await.ok(),
        }
    }

    /// The records, with the times that their locks have left now.
    pub(super) fn into_deliveries(self) -> Vec<Delivery> {
        let end = now();
        let aged = self.0.into_iter().map(|(delivery, arrived)| Delivery {
            lock: delivery.lock.saturating_sub(end - arrived),
            ..delivery
        });
        aged.collect()
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use thalweg_protocol::batch::{Headers, Record};
    use thalweg_protocol::{Offset, TimestampMs, TopicId};
    use tokio::time::sleep;

    use super::*;

    fn delivery() -> Delivery {
        let offset = Offset::new(0);
        let timestamp = TimestampMs::new(0);
        let record =
            Record { offset, timestamp, key: None, value: None, headers: Headers::default() };
        let receipt = format!("jobs~0~0~1~0~{}", TopicId::from_bytes([1; 16])).parse().unwrap();
        Delivery { record, receipt, lock: Duration::from_secs(40) }
    }

    #[tokio::test(start_paused = true)]
    async fn frozen_leader_takes_a_quarter_of_a_lock() {
        let mut held = Held::default();
        for seconds in [100, 4] {
            assert_eq!(held.bound(sleep(Duration::from_secs(seconds))).await, Some(()));
            held.add(vec![delivery()]);
        }
        assert_eq!(held.bound(std::future::pending::<()>()).await, None);
        assert_eq!(held.bound(async {}).await, None);
        let left: Vec<_> = held.into_deliveries().iter().map(|it| it.lock.as_secs()).collect();
        assert_eq!(left, [30, 34]);
    }
}
