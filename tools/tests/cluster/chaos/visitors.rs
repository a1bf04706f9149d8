//! Clients that every broker must refuse, also while it starts, is cut off or has just joined.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use thalweg_client::{Client, ErrorCode, Record, StartAt};
use thalweg_test::history::Journal;
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};

use super::{PARTITIONS, TOPICS};

/// The topic that an ACL denies to the visitor, who may write and read all other topics.
pub const FORBIDDEN: &str = TOPICS[0];

/// The pause between two rounds of attempts, and the time after which an attempt is given up.
const PAUSE: Duration = Duration::from_millis(500);
const ATTEMPT_MAX: Duration = Duration::from_secs(2);

/// The result of an attempt, with the broker's code for a failure.
type Attempt = Result<(), Option<ErrorCode>>;

pub struct Visitors {
    refused: Arc<AtomicU64>,
    /// Ends with this value.
    _task: JoinSet<()>,
}

impl Visitors {
    /// `visitor` is logged in, and `anonymous` is not.
    pub fn start(visitor: Client, anonymous: Client, journal: Journal) -> Self {
        let refused = Arc::new(AtomicU64::new(0));
        let mut task = JoinSet::new();
        let rounds = Arc::clone(&refused);
        task.spawn(async move {
            for partition in (0..PARTITIONS).cycle() {
                let attempts = [
                    ("the visitor has written", limited(write(&visitor, partition)).await),
                    ("the visitor has read", limited(read(&visitor, partition)).await),
                    (
                        "a client without a login has read",
                        limited(read(&anonymous, partition)).await,
                    ),
                ];
                for (deed, _) in attempts.iter().filter(|it| it.1.is_ok()) {
                    journal.add_problem(format!("{deed} partition {partition} of {FORBIDDEN}"));
                }
                let is_refused = attempts.iter().all(|it| it.1.is_err_and(is_refusal));
                rounds.fetch_add(u64::from(is_refused), Ordering::Relaxed);
                sleep(PAUSE).await;
            }
        });
        Self { refused, _task: task }
    }

    /// The number of rounds in which brokers have refused every attempt. In other rounds, some
    /// attempts got no response.
    pub fn refused(&self) -> u64 {
        self.refused.load(Ordering::Relaxed)
    }
}

/// Whether a broker has refused a login, or missed a right.
pub const fn is_refusal(code: Option<ErrorCode>) -> bool {
    matches!(code, Some(ErrorCode::NotAuthorized | ErrorCode::AuthenticationFailed))
}

async fn limited(attempt: impl Future<Output = Attempt>) -> Attempt {
    timeout(ATTEMPT_MAX, attempt).await.unwrap_or(Err(None))
}

/// If the record is stored although the attempt was given up, the checker finds a record that was
/// never written.
async fn write(client: &Client, partition: i32) -> Attempt {
    let producer =
        client.producer().delivery_timeout(ATTEMPT_MAX).build().await.map_err(|_| None)?;
    let sent = producer.send(Record::to(FORBIDDEN).partition(partition).value("a visit")).await;
    sent.map_err(|error| error.code())?.await.map(drop).map_err(|error| error.code())
}

pub async fn read(client: &Client, partition: i32) -> Attempt {
    let consumer = client.consumer().assign([(FORBIDDEN, partition, StartAt::Earliest)]);
    let mut consumer = consumer.build().await.map_err(|error| error.code())?;
    consumer.next_batch().await.ok_or(None)?.map(drop).map_err(|error| error.code())
}
