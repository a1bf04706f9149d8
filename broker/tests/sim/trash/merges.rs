//! Scripts that merge a deleted topic with a newer topic, with a random election after each step.
//! They replace the command and its handler, and have no groups.

use std::sync::Arc;

use bytes::Bytes;
use fastrand::Rng;
use thalweg_cluster::{ControllerRequest, MergeChange, NewTopic, TopicMerge};
use thalweg_partition::{MirroredAppend, Partition, ReadFrom, ReadRequest, RetrySearch};
use thalweg_protocol::batch::{BatchReader, patched_head};
use thalweg_protocol::{Isolation, LeaderEpoch, Offset, TimestampMs, TopicPartition};
use thalweg_runtime::Clock;

use crate::client::ClientRole;
use crate::machine::{EPOCH_MS, broker_of};
use crate::messages::{ClientResponse, Message};
use crate::producer::Producer;
use crate::scenario::TOPIC;
use crate::script::{A, REPLICAS, Script, WHILE};

struct ScriptedMerge {
    script: Script,
    older: TopicPartition,
    newer: TopicPartition,
    rng: Rng,
}

impl ScriptedMerge {
    /// The deleted topic has batches whose acknowledgements were lost, so their producer sends them
    /// again to the newer topic.
    fn after_accident(seed: u64) -> Self {
        let mut rng = Rng::with_seed(seed);
        let mut script = Script::with_trash(Script::setup(), 3_600_000);
        let older = script.topic_partition;
        let plan = script.world.topic.clone().unwrap();
        // A simulated broker accepts a producer only from its first sequence on.
        let mut producer = Producer::new(older, 1, plan.workload);
        producer.until = std::time::Duration::ZERO;
        script.world.clients[0].role = ClientRole::Producer(producer);
        script
            .hold_from(A, |it| matches!(it, Message::ClientResponse(_, ClientResponse::Produced)));
        for _ in 0..rng.u8(1..=3) {
            script.append_on(&REPLICAS);
        }
        script.run_for(WHILE / 4);
        script.take_held();
        script.put_into_trash(older.topic);
        let namesake = NewTopic {
            partitions: None,
            replication_factor: None,
            replicas: vec![(older.partition, REPLICAS.map(broker_of).to_vec())],
            created: Some(TimestampMs::new(EPOCH_MS)),
            ..plan.request(TOPIC)
        };
        let newer = script.world.add_topic(namesake).unwrap();
        script.world.invariants.allow_gaps(older);
        let mut merge = Self { script, older, newer, rng };
        merge.direct_producer(newer);
        merge.script.await_acknowledgements();
        merge
    }

    fn direct_producer(&mut self, topic_partition: TopicPartition) {
        if let ClientRole::Producer(producer) = &mut self.script.world.clients[0].role {
            producer.topic_partition = topic_partition;
        }
    }

    /// Moves the leadership of one topic, or restarts a broker that may lead both.
    fn elect(&mut self) {
        let machine = self.rng.choice(REPLICAS).unwrap();
        let both = [self.older, self.newer];
        if self.rng.bool() {
            let partitions = vec![self.rng.choice(both).unwrap()];
            let leader = broker_of(machine);
            let request = ControllerRequest::Elect { partitions, leader, unclean: false };
            self.script.world.request(&request).unwrap();
        } else {
            self.script.kill(machine);
            self.script.run_until("other brokers lead", |script| {
                both.iter().all(|it| script.leader_of(*it).is_some_and(|leader| leader != machine))
            });
            self.script.start(machine);
        }
        self.script.run_until("all replicas are in sync", |script| {
            let image = script.world.invariants.image();
            both.iter().all(|it| image.partition(*it).unwrap().isr.len() == REPLICAS.len())
        });
    }

    fn step(&mut self, change: MergeChange) -> TopicMerge {
        let topic = self.older.topic;
        let newer = self.newer.topic;
        let request = ControllerRequest::ChangeMerge { topic, newer, change, validate_only: false };
        self.script.request(&request);
        self.elect();
        self.script.world.invariants.image().topic(topic).unwrap().merge().unwrap()
    }

    /// Waits until the leader is in its current epoch, and has committed its whole log.
    fn leader(&mut self, topic_partition: TopicPartition) -> (usize, Arc<Partition>) {
        let find = |script: &Script| {
            let machine = script.leader_of(topic_partition)?;
            let epoch = script.world.invariants.image().partition(topic_partition)?.leader_epoch;
            let log = script.world.machines[machine].partition(topic_partition)?;
            let is_ready = log.leads_in(epoch) && log.high_watermark() == log.reader().log_end();
            is_ready.then_some((machine, log))
        };
        self.script.run_until("the leader is ready", |script| find(script).is_some());
        find(&self.script).unwrap()
    }

    /// Copies up to three batches at a time. An election may lose the last copies.
    fn copy(&mut self, merge: TopicMerge) {
        loop {
            let (_, source) = self.leader(self.newer);
            let end = source.high_watermark();
            let (machine, target) = self.leader(self.older);
            let log_end = target.reader().log_end();
            let own_epoch = LeaderEpoch::new(merge.first_epoch.get() - 1);
            let own_end = target.reader().epoch_end(own_epoch).unwrap().end;
            let copied_end = Offset::new(log_end.since(own_end));
            if copied_end >= end {
                return;
            }
            let mut copies = Vec::new();
            for batch in BatchReader::new(read(&source, copied_end)).take(self.rng.usize(1..=3)) {
                let batch = batch.unwrap();
                let offset = own_end.plus(batch.header.base_offset.get());
                let head = patched_head(batch.bytes(), offset, batch.header.leader_epoch);
                copies.extend_from_slice(&head);
                copies.extend_from_slice(&batch.bytes()[head.len()..]);
            }
            let mut search = RetrySearch::new(&target, copies.into(), own_end).unwrap();
            while let Some(offset) = search.next_offset() {
                search = search.compare(read(&target, offset)).unwrap();
            }
            let append = MirroredAppend {
                leader_epoch: LeaderEpoch::UNCHECKED,
                expected_end: Some(log_end),
                batches: search.finish(),
                fill_to: None,
            };
            let machine = &self.script.world.machines[machine];
            machine.set_now(self.script.world.now);
            let now = machine.process.as_ref().unwrap().clock.stamp();
            target.append_mirrored(&append, now).unwrap();
            // A killed broker must close its logs.
            drop((source, target));
            self.elect();
        }
    }
}

fn read(log: &Partition, offset: Offset) -> Bytes {
    let request = ReadRequest {
        from: ReadFrom::Leader,
        isolation: Isolation::ReadCommitted,
        leader_epoch: LeaderEpoch::UNCHECKED,
        last_epoch: LeaderEpoch::UNCHECKED,
        offset,
        bytes_max: 10_000,
        at_least_one: true,
    };
    let records = log.fetch(&request).unwrap().into_records();
    records.copy_to_vec(0..records.len()).unwrap().into()
}

/// The invariants demand each record once and in order, and no epoch in both topics.
#[test]
fn merges_with_elections_store_each_record_once() {
    for seed in 0..4 {
        let mut merge = ScriptedMerge::after_accident(seed);
        merge.elect();
        let begun = merge.step(MergeChange::Begin);
        for _ in 0..2 {
            merge.script.commit();
            merge.copy(begun);
        }
        // This batch is stored before the hold, or after the merge.
        merge.script.produce();
        let hold = merge.step(MergeChange::Hold).hold.unwrap();
        let ScriptedMerge { older, newer, .. } = merge;
        merge.script.run_until("the replicas obey the hold", |script| {
            let mut logs =
                REPLICAS.iter().filter_map(|it| script.world.machines[*it].partition(newer));
            logs.any(|log| log.leads_in(LeaderEpoch::FIRST) && log.hold() == Some(hold))
        });
        merge.copy(begun);
        merge.script.request(&ControllerRequest::ChangeMerge {
            topic: older.topic,
            newer: newer.topic,
            change: MergeChange::Finish { hold },
            validate_only: false,
        });
        merge.direct_producer(older);
        merge.script.world.forget_topic(newer.topic);
        merge.script.commit();
        merge.script.recover();
    }
}
