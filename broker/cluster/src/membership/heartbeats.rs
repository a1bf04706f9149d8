//! Sends heartbeats to the controller, and maintains the lease for current reads.
//!
//! The *lease* is the second after an answered heartbeat was sent, in which this broker's metadata
//! counts as current once it includes the entry that the response names.

use std::fmt;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use futures_util::StreamExt;
use futures_util::future::BoxFuture;
use futures_util::stream::FuturesUnordered;
use thalweg_protocol::BrokerId;
use thalweg_runtime::{Clock, Monotonic, Outage};
use thalweg_safeguards::MutexExt;
use tokio::sync::watch;
use tokio::time::MissedTickBehavior;
use tokio_util::sync::CancellationToken;

use crate::handle::MetadataHandle;
use crate::lease::{BrokerStatus, Lease};
use crate::liveness::{FailingDirectories, HEARTBEAT_INTERVAL};
use crate::metadata::entry_id::MetadataIndex;
use crate::peers::{ClusterCall, ClusterReply, ControllerLink, Heartbeat};

/// The timeout of a heartbeat. Its response needs two round trips, and may wait for a change to be
/// committed. A connection to a silent controller ends sooner.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(4);

pub struct HeartbeatsOptions {
    pub broker: BrokerId,
    /// The random number of this start.
    pub incarnation: u64,
    pub metadata: MetadataHandle,
    pub controller: Arc<dyn ControllerLink>,
    /// Returns the state of the log directories.
    pub directories: Box<dyn Fn() -> FailingDirectories + Send + Sync>,
    /// The index of the last image that was applied to this broker's replicas.
    pub image_applied: watch::Receiver<u64>,
    pub clock: Arc<dyn Clock>,
}

/// Sends heartbeats and records the responses.
pub struct Heartbeats {
    options: HeartbeatsOptions,
    /// The lease is consistent even after a panic, because no step leaves it half changed.
    lease: Mutex<Lease>,
    /// The last entries that this broker has seen as the only voter.
    own_confirmations: Mutex<Lease>,
    status: watch::Sender<BrokerStatus>,
    outage: Outage,
}

impl Heartbeats {
    /// Nothing is sent before [`Self::run`].
    pub fn new(options: HeartbeatsOptions) -> Self {
        let status = watch::Sender::new(BrokerStatus::NoResponse);
        Self {
            options,
            lease: Mutex::default(),
            own_confirmations: Mutex::default(),
            status,
            outage: Outage::default(),
        }
    }

    /// Sends heartbeats until `stop`. A single broker sends none.
    pub fn run<'a>(&'a self, stop: &'a CancellationToken) -> BoxFuture<'a, ()> {
        Box::pin(async move {
            let beat = async {
                let mut newest = self.options.metadata.subscribe();
                let mut ticks = tokio::time::interval(HEARTBEAT_INTERVAL);
                ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
                // Heartbeats overlap, so that slow responses leave no gaps in the session or the
                // lease. Their timeout bounds their number.
                let mut sent = FuturesUnordered::new();
                loop {
                    let due = async {
                        let has_others =
                            newest.wait_for(|image| image.brokers().len() > 1).await.is_ok();
                        ticks.tick().await;
                        has_others
                    };
                    tokio::select! {
                        has_others = due => if has_others { sent.push(self.beat()) } else { return },
                        Some(()) = sent.next() => {}
                    }
                }
            };
            stop.run_until_cancelled(beat).await;
        })
    }

    /// The state of this broker according to the controller; notifies about changes.
    pub fn status(&self) -> watch::Receiver<BrokerStatus> {
        self.status.subscribe()
    }

    /// Waits until this broker's image is current enough for a read that must not be outdated.
    pub async fn current(&self) {
        let mut newest = self.options.image_applied.clone();
        let mut status = self.status.subscribe();
        while !self.is_current() {
            // Each response to a heartbeat and each new image may make it current.
            tokio::select! {
                changed = newest.changed() => if changed.is_err() { std::future::pending::<()>().await },
                _ = status.changed() => {}
            }
        }
    }

    /// Whether the image is current enough now. The metadata of a single broker always is, because
    /// no other broker can change it.
    pub fn is_current(&self) -> bool {
        let image = self.options.metadata.image();
        if image.brokers().len() == 1 && image.broker(self.options.broker).is_some() {
            return true;
        }
        let image_applied = MetadataIndex::new(*self.options.image_applied.borrow());
        self.lease.locked().is_current(image.index(), image_applied, self.options.clock.now())
    }

    /// Whether the replicas have settings by which they may remove records now. The only voter
    /// needs no heartbeat for that, because no other broker can change the metadata.
    pub fn has_current_settings(&self) -> bool {
        let HeartbeatsOptions { broker, metadata, image_applied, clock, .. } = &self.options;
        // Before the image, which is then at least as new as this time.
        let now = clock.now();
        let image = metadata.image();
        let applied = MetadataIndex::new(*image_applied.borrow());
        let lease = if image.voting_brokers() == [*broker] {
            let mut own = self.own_confirmations.locked();
            own.answered(now, image.index());
            own
        } else {
            self.lease.locked()
        };
        let until = lease.settings_current_until(image.index(), applied);
        until.is_some_and(|until| now < until)
    }

    /// The latest time at which this broker's image is known to have been complete.
    pub fn confirmed(&self) -> Option<Monotonic> {
        self.lease.locked().confirmed(self.options.metadata.image().index())
    }

    /// Whether the controller answers, and has entries that this broker's image lacks.
    pub fn is_behind(&self) -> bool {
        let answers = *self.status.borrow() != BrokerStatus::NoResponse;
        let index = self.options.metadata.image().index();
        answers && self.lease.locked().newest().is_some_and(|(_, last)| last > index)
    }

    async fn beat(&self) {
        let options = &self.options;
        let FailingDirectories { offline, troubled } = (options.directories)();
        let heartbeat = Heartbeat {
            broker: options.broker,
            incarnation: options.incarnation,
            applied: options.metadata.image().index(),
            offline,
            troubled,
        };
        let sent = options.clock.now();
        let call = ClusterCall::Heartbeat(heartbeat);
        let status = match options.controller.call(call, ANSWER_TIMEOUT).await {
            Ok(ClusterReply::Heartbeat(reply)) => self.lease.locked().replied(sent, reply),
            // A later heartbeat was answered meanwhile, so this failure is outdated.
            _ if self.lease.locked().newest().is_some_and(|(answered, _)| answered > sent) => {
                return;
            }
            _ => BrokerStatus::NoResponse,
        };
        let before = self.status.send_replace(status);
        if before != status {
            report(before, status, self.is_leaving());
        }
        if status != BrokerStatus::NoResponse {
            self.outage.end();
        } else if self.outage.failed() {
            tracing::warn!("no response from the controller");
        }
    }

    /// Whether this broker stops or retires. A heartbeat may report the removal of a drained
    /// broker before its image does.
    fn is_leaving(&self) -> bool {
        let image = self.options.metadata.image();
        let broker = self.options.broker;
        image.is_draining(broker) || image.broker(broker).is_none_or(|known| known.stopping)
    }
}

/// Logs a change. Every broker starts without a response, and is then fenced.
fn report(before: BrokerStatus, now: BrokerStatus, is_leaving: bool) {
    match (before, now) {
        (_, BrokerStatus::Live) => tracing::info!("in the cluster: may lead and be in sync"),
        (_, BrokerStatus::Fenced | BrokerStatus::Replaced) if is_leaving => {
            tracing::info!("out of the cluster: others lead the partitions of this broker");
        }
        (BrokerStatus::Live, BrokerStatus::Fenced) => {
            tracing::warn!("fenced by the controller: others lead the partitions of this broker");
        }
        (_, BrokerStatus::Fenced) => {
            tracing::debug!("registered, and fenced until the logs are open");
        }
        (_, BrokerStatus::NoResponse) => tracing::debug!("a heartbeat has got no response"),
        (_, BrokerStatus::Replaced) => {
            tracing::warn!(
                "no longer registered: another process runs as this broker, or it was removed"
            );
        }
    }
}

impl fmt::Debug for Heartbeats {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let broker = self.options.broker;
        let status = *self.status.borrow();
        f.debug_struct("Heartbeats")
            .field("broker", &broker)
            .field("status", &status)
            .finish_non_exhaustive()
    }
}
