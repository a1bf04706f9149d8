//! The operations that reorganise a cluster. They are chosen without regard to its state, so the
//! controller refuses many.

use thalweg_cluster::{
    ControllerRequest, Image, MoveAction, MoveOrder, MoveReason, NewTopic, SettingEdit,
    TopicChange, TopicSelector,
};
use thalweg_protocol::{BrokerId, TopicPartition};

use crate::invariants::CheckResult;
use crate::machine::broker_of;
use crate::scenario::TOPIC;
use crate::world::World;

/// A topic without records that comes and goes. Its factor is automatic.
const SECOND_TOPIC: &str = "second";

/// The setting that throttles moves.
pub const THROTTLE: &str = "replica_catch_up_bytes_per_second_max";

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum MoveOperation {
    /// Moves a partition to any brokers, also to dead ones, and also while it is moving.
    Move,
    Cancel,
    Unpin,
    /// Changes the replication factor, or makes it automatic.
    Factor,
    /// Changes `min.insync.replicas`, never to less than the topic had at first.
    Minimum,
    /// Drains a broker. It is removed once it has no replicas.
    Drain,
    CancelDrain,
    /// A machine dies for good, with its disk.
    Death,
    /// Sets `balance` to `on`, `heal` or `off`.
    Switch,
    /// Throttles copies, at times below the rate of the producers.
    Throttle,
    CreateTopic,
    AddPartition,
    DeleteTopic,
}

impl MoveOperation {
    /// Each operation with its relative frequency.
    pub const ALL: [(Self, usize); 13] = [
        (Self::Move, 8),
        (Self::Cancel, 4),
        (Self::Unpin, 2),
        (Self::Factor, 2),
        (Self::Minimum, 1),
        (Self::Drain, 2),
        (Self::CancelDrain, 1),
        (Self::Death, 2),
        (Self::Switch, 1),
        (Self::Throttle, 2),
        (Self::CreateTopic, 1),
        (Self::AddPartition, 1),
        (Self::DeleteTopic, 1),
    ];
}

pub fn change_setting(name: &str, value: Option<String>) -> ControllerRequest {
    let edit = SettingEdit { broker: BrokerId::NONE, name: name.to_owned(), value };
    ControllerRequest::ChangeSettings { edits: vec![edit], validate_only: false }
}

pub fn order(partition: TopicPartition, action: MoveAction) -> ControllerRequest {
    let order = MoveOrder { partition, partition_epoch: None, action };
    ControllerRequest::MoveReplicas { orders: vec![order], validate_only: false }
}

fn alter(change: TopicChange) -> ControllerRequest {
    ControllerRequest::AlterTopics { changes: vec![change], validate_only: false }
}

impl World {
    /// Tries a random operation.
    pub fn reorganise(&mut self) -> CheckResult {
        let Some(moves) = self.moves.as_ref().filter(|it| !it.has_ended) else { return Ok(()) };
        let leaver = *self.rng.choice(&moves.leavers).unwrap();
        let all =
            MoveOperation::ALL.into_iter().flat_map(|(it, times)| std::iter::repeat_n(it, times));
        let operation = self.rng.choice(all.collect::<Vec<_>>()).unwrap();
        let image = self.invariants.image().clone();
        let has_happened = match self.request_for(operation, &image, broker_of(leaver)) {
            Some(request) => self.request(&request)?,
            None => operation == MoveOperation::Death && self.destroy(leaver),
        };
        if has_happened {
            self.totals.count_operation(operation);
        }
        Ok(())
    }

    /// Deletes the second topic if the only in-sync replica of a partition has lost its disk. With
    /// `min.insync.replicas` 1 that replica may have committed records alone, so the controller
    /// rightly elects no other replica. `is_missing` tells of replicas that a broker lacks.
    pub fn delete_lost_topic(
        &mut self,
        is_missing: impl Fn(BrokerId, TopicPartition) -> bool,
    ) -> CheckResult {
        let is_lost = self.invariants.image().partitions().any(|(topic, entry)| {
            let topic_partition = TopicPartition::new(topic.id, entry.index);
            let has_no_candidate = entry.eligible.is_empty()
                && entry.isr.iter().all(|broker| is_missing(*broker, topic_partition));
            has_no_candidate
                && topic.name.as_str() == SECOND_TOPIC
                && topic.insync_replicas_min() == 1
        });
        if is_lost {
            let topics = vec![TopicSelector::Name { name: SECOND_TOPIC.to_owned() }];
            self.request(&ControllerRequest::DeleteTopics { topics })?;
        }
        Ok(())
    }

    /// `None` if the operation is no request, or has nothing to work on.
    fn request_for(
        &mut self,
        operation: MoveOperation,
        image: &Image,
        leaver: BrokerId,
    ) -> Option<ControllerRequest> {
        let topic_partition = *self.rng.choice(&self.partitions)?;
        let second = image.topic_named(SECOND_TOPIC);
        Some(match operation {
            MoveOperation::Move => {
                let brokers = image.brokers().map(|it| it.id);
                let factor = self.choose_factor();
                let mut to = self.rng.choose_multiple(brokers, factor);
                self.rng.shuffle(&mut to);
                order(
                    topic_partition,
                    MoveAction::Start { to, reason: MoveReason::Manual, keeps_factor: false },
                )
            }
            MoveOperation::Cancel => {
                let (topic, entry, _) = self.rng.choice(image.moves().collect::<Vec<_>>())?;
                order(TopicPartition::new(topic.id, entry.index), MoveAction::Cancel)
            }
            MoveOperation::Unpin => order(topic_partition, MoveAction::Unpin),
            MoveOperation::Factor => self.change_of_factor(),
            MoveOperation::Minimum => {
                let minimum = self.rng.i32(self.topic.as_ref()?.insync_replicas_min..=3);
                let edit = ("min.insync.replicas".to_owned(), Some(minimum.to_string()).into());
                let configs = [edit].into_iter().collect();
                alter(TopicChange { name: TOPIC.to_owned(), configs, ..TopicChange::default() })
            }
            MoveOperation::Drain | MoveOperation::CancelDrain => {
                let is_draining = operation == MoveOperation::Drain;
                ControllerRequest::Drain { broker: leaver, is_draining, validate_only: false }
            }
            MoveOperation::Death => return None,
            MoveOperation::Switch => {
                change_setting("balance", self.rng.choice(["on", "heal", "off"]).map(str::to_owned))
            }
            MoveOperation::Throttle => {
                let rate = self.rng.choice([2_000, 8_000, 64_000]);
                change_setting(THROTTLE, rate.map(|it| it.to_string()))
            }
            MoveOperation::CreateTopic => {
                let name = SECOND_TOPIC.to_owned();
                let partitions = Some(self.rng.i32(1..=3));
                let mut topic = NewTopic { name, partitions, ..NewTopic::default() };
                topic.configs = self.topic.as_ref()?.request(SECOND_TOPIC).configs;
                topic.configs.retain(|(key, _)| key.rsplit('.').next() == Some("bytes"));
                ControllerRequest::CreateTopics { topics: vec![topic], validate_only: false }
            }
            MoveOperation::AddPartition => {
                let partitions = i32::try_from(second?.partitions.len() + 1).ok();
                let name = SECOND_TOPIC.to_owned();
                alter(TopicChange { name, partitions, ..TopicChange::default() })
            }
            MoveOperation::DeleteTopic => ControllerRequest::DeleteTopics {
                topics: vec![TopicSelector::Name { name: second?.name.to_string() }],
            },
        })
    }

    /// A request that moves all partitions to another replication factor.
    pub fn change_of_factor(&mut self) -> ControllerRequest {
        let factor = i16::try_from(self.choose_factor()).ok().filter(|_| self.rng.u8(..4) > 0);
        let change = TopicChange {
            name: TOPIC.to_owned(),
            replication_factor: factor,
            ..TopicChange::default()
        };
        ControllerRequest::ChangeFactor { change, validate_only: false }
    }

    /// At least two, because some faults wait until each partition can spare a replica.
    fn choose_factor(&mut self) -> usize {
        self.rng.usize(2..=self.moves.as_ref().unwrap().factor_max)
    }
}
