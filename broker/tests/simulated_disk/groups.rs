//! The coordinator around its pure core: its responses while loading, and the time at which commits
//! are answered.

use std::sync::Arc;
use std::time::Duration;

use thalweg_client::CommitOffset;
use thalweg_config::BrokerConfig;
use thalweg_groups::{FetchOffsets, Request};
use thalweg_harness::{assert_caught, assert_caught_in_child, until_blocking};
use thalweg_metrics::Metrics;
use thalweg_partition::{NoPeers, PartitionTable};
use thalweg_problems::Readiness;
use thalweg_protocol::{ErrorCode, MemberEpoch, Offset};
use thalweg_runtime::{SystemClock, Tasks};
use thalweg_safeguards::defects::Defect;
use thalweg_service::coordinator::{Coordinator, CoordinatorOptions};
use thalweg_storage::fs::sim::{Crash, Survivors};
use tokio::time::timeout;

use crate::simulated_disk::machine::{BrokerOnDisk, TOPIC, answered_after};
use crate::simulated_disk::verdict::{DiskCheckResult, demand};
use crate::support::metadata::metadata;

const TIMEOUT: Duration = Duration::from_secs(20);

/// The metadata says that the shards are led here, but their logs are never opened, so they remain
/// in the state "loading".
#[test]
#[ignore = "slow: takes seconds"]
fn loading_shard_never_reports_no_offset_unless_defective() {
    fn scenario() -> DiskCheckResult {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
        runtime.block_on(async {
            let config = Arc::new(BrokerConfig::default());
            let broker = config.broker_id();
            let metadata = metadata(broker, TIMEOUT).await;
            let metrics = Metrics::new(&config);
            let here = tokio::runtime::Handle::current();
            let coordinator = Coordinator::start(CoordinatorOptions {
                cache: None,
                table: Arc::new(PartitionTable::new(broker, Vec::new())),
                config,
                metadata,
                lease: None,
                leaders: Arc::new(NoPeers),
                peers: Arc::new(NoPeers),
                clock: Arc::new(SystemClock::new()),
                runtime: here.clone(),
                data: here,
                tasks: Tasks::new(|_| {}),
                readiness: Readiness::new(),
                metrics: Arc::clone(&metrics.coordinator),
                series: Arc::clone(&metrics.groups),
            });
            let fetch = FetchOffsets {
                group: "g".to_owned(),
                member: String::new(),
                epoch: MemberEpoch::NONE,
                partitions: None,
                requires_stable: false,
                follows_names: false,
                log_ranges: None,
            };
            let answer = coordinator.ask(Request::FetchOffsets(fetch), TIMEOUT).await;
            let is_loading =
                answer.as_ref().is_err_and(|e| e.code() == ErrorCode::CoordinatorLoading);
            demand(is_loading, format!("a loading shard responded {answer:?}"))
        })
    }
    let defects = [(Defect::AnswerWhileLoading, "a loading shard responded Ok")];
    assert_caught(&defects, |_| scenario());
}

#[test]
fn acknowledged_commit_survives_a_power_cut_unless_defective() {
    fn scenario() -> DiskCheckResult {
        let mut machine = BrokerOnDisk::start();
        machine.create_topic(1, &[]);
        machine.publish(0, "one");
        machine.publish(0, "two");
        let commit = |offset| {
            let admin = machine.client().admin();
            machine.spawn(async move {
                let offset = CommitOffset::new(TOPIC, 0, Offset::new(offset));
                admin.commit_group_offsets("g", [offset]).await.is_ok()
            })
        };
        demand(machine.run(commit(1)).unwrap(), "vacuous: nothing can be committed")?;
        machine.wait_for_syncs();
        machine.disk.crash_at_sync(1);
        let mut committing = commit(2);
        until_blocking("a sync begins", || machine.disk.is_down());
        let answer = machine.run(async { timeout(answered_after(), &mut committing).await });
        committing.abort();
        let answered = answer.is_ok_and(Result::unwrap);
        machine.lose_power(Crash::seeded(1).leaving(Survivors::Nothing));
        machine.start_broker();
        let client = machine.client();
        let admin = client.admin();
        let found = machine.run(async { admin.group_offsets("g").await }).unwrap();
        let offset = found.first().map_or(-1, |one| one.offset.get());
        demand(offset >= 1, format!("the first commit was lost: {offset}"))?;
        demand(!answered || offset == 2, format!("2 was answered, {offset} is there"))
    }
    let defects = [(Defect::AckCommitEarly, "2 was answered, 1 is there")];
    assert_caught_in_child(&defects, scenario);
}
