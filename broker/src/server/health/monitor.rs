//! Collects this broker's symptoms, and carries out what `diagnosis` decides.
//!
//! The decision has three effects: the broker becomes unready; the clients of [uncertain
//! leaderships](super::diagnosis) are sent away; and the *gate* closes or refuses data connections.
//! A directory is *troubled* if it is full or slow.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use thalweg_cluster::{
    Broker, BrokerStatus, ControllerService, FailingDirectories, HEARTBEAT_INTERVAL, Heartbeats,
    Image, MetadataHandle, MetadataIndex, OtherController, find_other_controller,
};
use thalweg_metrics::HealthMetrics;
use thalweg_partition::{PartitionTable, UncertainPartitions};
use thalweg_problems::Readiness;
use thalweg_protocol::TopicPartition;
use thalweg_runtime::{Clock, Monotonic};
use thalweg_service::replication::{LeaderSessions, failing_directories};
use tokio::sync::watch;

use super::diagnosis::{Diagnosis, Symptoms, UncertaintyScope, UnreadyReason};
use super::pulse::Pulse;
use crate::server::client_gate::ClientGate;

/// The interval between two checks on a broker that is alone, and between two inquiries about the
/// controller.
const SLOW_INTERVAL: Duration = Duration::from_secs(1);

/// The part of the readiness.
const HEALTH: &str = "health";

/// The state of the disks, which heartbeats report, too.
pub(in crate::server) struct Vitals {
    table: Arc<PartitionTable>,
    data: Pulse,
    /// Whether the broker fails to store the controller's entries.
    is_stuck: AtomicBool,
}

impl Vitals {
    /// `data` is the runtime that serves clients.
    pub(in crate::server) fn new(
        table: Arc<PartitionTable>,
        data: tokio::runtime::Handle,
        clock: Arc<dyn Clock>,
    ) -> Self {
        Self { table, data: Pulse::new(data, clock), is_stuck: AtomicBool::new(false) }
    }

    /// All directories count as hanging if no thread serves clients, or if the broker cannot follow
    /// the metadata.
    pub(in crate::server) fn failing_directories(&self, known: &Broker) -> FailingDirectories {
        let all_hang = self.data.is_blocked() || self.is_stuck.load(Ordering::Relaxed);
        failing_directories(&self.table, known, all_hang)
    }

    /// A directory that hangs, and for how long.
    fn hang(&self) -> Option<(String, Duration)> {
        let directory = self.table.directories().iter().find(|directory| directory.hangs())?;
        Some((directory.dir().path().display().to_string(), directory.waits_for()))
    }
}

/// The parts of the broker that show its health, and those that act on it.
pub(in crate::server) struct Monitor {
    pub(in crate::server) vitals: Arc<Vitals>,
    pub(in crate::server) metadata: MetadataHandle,
    pub(in crate::server) heartbeats: Arc<Heartbeats>,
    pub(in crate::server) service: Arc<ControllerService>,
    pub(in crate::server) followers: Arc<LeaderSessions>,
    pub(in crate::server) gate: Arc<ClientGate>,
    pub(in crate::server) readiness: Readiness,
    pub(in crate::server) metrics: Arc<HealthMetrics>,
    pub(in crate::server) clock: Arc<dyn Clock>,
    pub(in crate::server) session_max: Duration,
}

/// The results of earlier checks.
struct Memory {
    /// When the image was last known to be complete.
    confirmed: Monotonic,
    /// The image's index, and since when the disk has been busy with the controller's further
    /// entries.
    behind: Option<(MetadataIndex, Monotonic)>,
}

impl Monitor {
    /// Runs as long as the broker.
    pub(in crate::server) async fn run(&self) {
        let (found, other_controller) = watch::channel(None);
        tokio::join!(self.check_regularly(other_controller), self.ask_for_other_controller(found));
    }

    async fn check_regularly(&self, other_controller: watch::Receiver<Option<OtherController>>) {
        let now = self.clock.now();
        let mut memory = Memory { confirmed: now, behind: None };
        let mut diagnosis = Diagnosis::new(self.session_max);
        let mut unready_reason = None;
        loop {
            let image = self.metadata.image();
            let now = self.clock.now();
            let other_controller = *other_controller.borrow();
            let symptoms = self.symptoms(&image, other_controller, &mut memory, now);
            self.vitals.is_stuck.store(symptoms.is_stuck(), Ordering::Relaxed);
            let treatment = diagnosis.step(&symptoms, now);
            self.mark_uncertain(&image, treatment.uncertainty, now);
            self.gate.set_shut(treatment.uncertainty == UncertaintyScope::All);
            if treatment.closes {
                self.gate.close_connections();
            }
            if treatment.unready_reason != unready_reason {
                unready_reason = treatment.unready_reason;
                self.report(unready_reason.as_ref());
            }
            let is_alone = symptoms.image_age.is_none();
            tokio::time::sleep(if is_alone { SLOW_INTERVAL } else { HEARTBEAT_INTERVAL }).await;
        }
    }

    fn symptoms(
        &self,
        image: &Image,
        other_controller: Option<OtherController>,
        memory: &mut Memory,
        now: Monotonic,
    ) -> Symptoms {
        let is_alone = image.brokers().len() == 1;
        let confirmed = if is_alone { Some(now) } else { self.heartbeats.confirmed() };
        memory.confirmed = memory.confirmed.max(confirmed.unwrap_or_default());
        // A broker that waits for a slow link is behind, too, but not sick.
        let is_behind = self.heartbeats.is_behind() && self.service.is_storing();
        let unchanged = memory.behind.filter(|(index, _)| *index == image.index());
        memory.behind = is_behind.then(|| unchanged.unwrap_or((image.index(), now)));
        Symptoms {
            image_age: (!is_alone).then(|| now.since(memory.confirmed)),
            hang: self.vitals.hang(),
            is_blocked: self.vitals.data.is_blocked(),
            behind_for: memory.behind.map_or(Duration::ZERO, |(_, since)| now.since(since)),
            other_controller,
            has_uncertain_leaderships: !self
                .vitals
                .table
                .uncertain_leaderships()
                .get()
                .partitions
                .is_empty(),
            quarantine: self.quarantine(image),
        }
    }

    fn quarantine(&self, image: &Image) -> Option<UnreadyReason> {
        let known = image.broker(self.vitals.table.me()).filter(|_| image.brokers().len() > 1)?;
        known.sickness.map(UnreadyReason::Quarantine)
    }

    fn mark_uncertain(&self, image: &Image, uncertainty: UncertaintyScope, now: Monotonic) {
        let table = &self.vitals.table;
        let may_be_replaced = match uncertainty {
            UncertaintyScope::None => {
                return table.uncertain_leaderships().set(UncertainPartitions::default());
            }
            UncertaintyScope::Unconfirmed { may_be_replaced } => may_be_replaced,
            UncertaintyScope::UnconfirmedOrUnderReplicated | UncertaintyScope::All => true,
        };
        let led = image
            .partitions()
            .filter(|(_, entry)| entry.leader == table.me() && entry.replicas.len() > 1);
        let uncertain = led.filter_map(|(topic, entry)| {
            let topic_partition = TopicPartition::new(topic.id, entry.index);
            let is_under_replicated = entry.isr.len() < entry.replicas.len();
            let is_uncertain = match uncertainty {
                UncertaintyScope::All => true,
                UncertaintyScope::UnconfirmedOrUnderReplicated if is_under_replicated => true,
                _ => self.followers.may_be_superseded(topic_partition, now),
            };
            is_uncertain.then_some(topic_partition)
        });
        table
            .uncertain_leaderships()
            .set(UncertainPartitions { partitions: uncertain.collect(), may_be_replaced });
    }

    fn report(&self, unready_reason: Option<&UnreadyReason>) {
        self.metrics.set_cause(unready_reason.map(UnreadyReason::code));
        if let Some(reason) = unready_reason {
            tracing::warn!(%reason, "this broker is sick, and not ready");
            self.readiness.not_ready(HEALTH, reason.to_string());
        } else {
            tracing::info!("this broker is well again");
            self.readiness.ready(HEALTH);
        }
    }

    /// Asks the other brokers for their controller while the heartbeats get no response.
    async fn ask_for_other_controller(&self, found: watch::Sender<Option<OtherController>>) {
        let mut status = self.heartbeats.status();
        let mut newest = self.metadata.subscribe();
        let is_unanswered = |status: &BrokerStatus| *status == BrokerStatus::NoResponse;
        // The channels close only when the broker shuts down.
        while newest.wait_for(|image| image.brokers().len() > 1).await.is_ok()
            && status.wait_for(is_unanswered).await.is_ok()
        {
            let ask = async {
                let mut last = None;
                loop {
                    tokio::time::sleep(SLOW_INTERVAL).await;
                    let answer = Some(find_other_controller(&self.service).await);
                    // Report `Exists` only when it comes twice in a row: other brokers may find a
                    // new controller a moment before this broker does.
                    if std::mem::replace(&mut last, answer) == answer
                        || answer != Some(OtherController::Exists)
                    {
                        found.send_replace(answer);
                    }
                }
            };
            tokio::select! {
                () = ask => {}
                _ = status.wait_for(|status| !is_unanswered(status)) => {}
            }
            found.send_replace(None);
        }
    }
}
