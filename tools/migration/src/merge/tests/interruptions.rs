//! A merge is dropped at each step, the application goes on, and the merge is repeated.

use std::cell::RefCell;
use std::mem::discriminant;

use thalweg_client::Record;
use thalweg_client::admin::RestoreTopic;
use thalweg_protocol::native::MergeStep;
use thalweg_test::internal::one_broker::within;
use tokio::sync::Notify;
use tokio::time::{Duration, timeout};

use super::{Accident, Merge, TOPIC};
use crate::merge::MergeStage;

const STAGES: [MergeStage; 6] = [
    MergeStage::Checking(0),
    MergeStage::Copying(0),
    MergeStage::Verifying(0),
    MergeStage::StoppingWrites,
    MergeStage::MovingOffsets,
    MergeStage::Finishing,
];

impl Accident {
    /// A group has read all older records and one newer record, and a queue has unfinished jobs in
    /// both topics.
    async fn with_readers() -> Self {
        let mut accident = Self::start(1, &[]).await;
        accident.create_queue("key").await;
        accident.send("a1 a2").await;
        accident.consume("billing", "a1 a2").await;
        accident.work("a1", &[]).await;
        accident.replace_topic().await;
        accident.send("a3 a4").await;
        accident.consume("billing", "a3").await;
        accident.work("a3", &[]).await;
        accident
    }

    /// Drops a merge once it has reported this stage. Its next request may be on its way.
    async fn interrupt_at(&self, stage: MergeStage) {
        let entry = self.entry().await;
        let reached = Notify::new();
        let seen = RefCell::new(Vec::new());
        let report = |reported: MergeStage| {
            seen.borrow_mut().push(reported);
            if discriminant(&reported) == discriminant(&stage) {
                reached.notify_one();
            }
        };
        let merge = Merge::new(&self.admin, &entry, &report).await.unwrap();
        let run = async {
            merge.check().await?;
            merge.run().await
        };
        tokio::select! {
            biased;
            () = reached.notified() => {}
            ended = run => panic!("{stage:?} is not among {seen:?}: {ended:?}"),
        }
    }

    async fn step(&self, step: MergeStep, hold: u64) -> Option<u64> {
        let entry = self.entry().await;
        let merge = Merge::new(&self.admin, &entry, &drop).await.unwrap();
        merge.pair.step(step, hold).await.ok()
    }
}

#[tokio::test]
#[ignore = "slow: tries many cases"]
async fn merge_is_repeated_after_each_step_and_a_restart() {
    for stage in STAGES {
        let mut accident = Accident::with_readers().await;
        accident.interrupt_at(stage).await;
        accident.fixture.stop();
        accident.fixture.restart_with(|config| config.groups.offsets_partitions = 1);
        accident.reconnect();
        // The last request may have been sent.
        if !accident.admin.list_trash().await.unwrap().is_empty() {
            accident.merge().await;
        }
        assert_eq!(accident.committed("billing").await, 3, "{stage:?}");
        accident.assert_jobs("a2 a4").await;
        accident.assert_values("a1 a2 a3 a4 last").await;
    }
}

#[tokio::test]
#[ignore = "slow: tries many cases"]
async fn application_goes_on_between_two_attempts() {
    for stage in STAGES.into_iter().filter(|stage| *stage != MergeStage::Finishing) {
        let mut accident = Accident::with_readers().await;
        accident.interrupt_at(stage).await;
        // A new hold replaces a hold whose request is still on its way.
        accident.step(MergeStep::Begin, 0).await.unwrap();
        let hold = accident.step(MergeStep::Hold, 0).await.unwrap();
        accident.step(MergeStep::Release, hold).await.unwrap();
        accident.step(MergeStep::Release, 0).await.unwrap();
        accident.send("a5").await;
        accident.consume("billing", "a4").await;
        accident.work("a4", &[]).await;
        accident.merge().await;
        assert_eq!(accident.committed("billing").await, 4, "{stage:?}");
        accident.assert_jobs("a2 a5").await;
        accident.assert_values("a1 a2 a3 a4 a5 last").await;
    }
}

#[tokio::test]
#[ignore = "slow: takes seconds"]
async fn hold_stops_writes_until_it_ends_in_any_way() {
    for end in ["release", "purge", "restore"] {
        let mut accident = Accident::start(1, &[]).await;
        accident.replace_topic().await;
        let id = accident.entry().await.id;
        accident.step(MergeStep::Begin, 0).await.unwrap();
        let hold = accident.step(MergeStep::Hold, 0).await.unwrap();
        let producer = accident.client.producer().build().await.unwrap();
        let mut receipt = Box::pin(producer.send(Record::to(TOPIC).value("held")).await.unwrap());
        assert!(timeout(Duration::from_millis(300), &mut receipt).await.is_err(), "{end}");
        match end {
            "release" => {
                accident.step(MergeStep::Release, hold).await.unwrap();
                assert_eq!(accident.step(MergeStep::Finish, hold).await, None);
            }
            "purge" => accident.admin.purge_topic(id).await.unwrap(),
            _ => accident.admin.restore_topic(RestoreTopic::new(id).name("old")).await.unwrap(),
        }
        within(receipt).await.unwrap();
        accident.assert_values("held").await;
    }
}
