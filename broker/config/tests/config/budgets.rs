//! A memory limit lowers the defaults of the budgets, and never a value that was set.

use thalweg_config::{BrokerConfig, ConfigSources, default_free_bytes_min};
use thalweg_units::ByteSize;

fn load(limit_mib: u64, settings: &[&str]) -> BrokerConfig {
    let sources = ConfigSources::new().memory_limit(Some(ByteSize::mib(limit_mib)));
    BrokerConfig::load(&settings.iter().copied().fold(sources, ConfigSources::set)).unwrap()
}

/// `expected_mib`: memory for requests, largest request, memory for answers, largest answer, memory
/// for compaction.
#[track_caller]
fn check(limit_mib: u64, settings: &[&str], expected_mib: [u64; 5]) {
    let BrokerConfig { limits, storage, memory_limit, .. } = load(limit_mib, settings);
    let found = [
        limits.request_memory_bytes_max,
        limits.frame_bytes_max,
        limits.answer_memory_bytes_max,
        limits.answer_bytes_max,
        storage.compaction_memory_max,
    ];
    assert_eq!(found, expected_mib.map(ByteSize::mib));
    assert_eq!(memory_limit, Some(ByteSize::mib(limit_mib)));
}

#[test]
fn budgets_are_shares_of_a_low_limit() {
    check(1024, &[], [128, 100, 128, 64, 64]);
    check(256, &[], [32, 32, 32, 32, 16]);
    check(100, &[], [12, 12, 12, 12, 6]);
    check(0, &[], [4; 5]);
}

#[test]
fn newest_batches_get_a_small_share() {
    let recent = |limit_mib| load(limit_mib, &[]).storage.recent_batches_memory_max;
    assert_eq!([1024, 256, 64].map(recent), [32, 8, 4].map(ByteSize::mib));
}

#[test]
fn store_gets_a_sixteenth_of_a_low_limit() {
    let store = |limit_mib| load(limit_mib, &[]).tiering.memory_bytes_max;
    assert_eq!([2048, 1024, 32].map(store), [256, 64, 4].map(ByteSize::mib));
}

#[test]
fn high_limit_changes_nothing() {
    assert_eq!(load(2048, &[]), BrokerConfig::default());
    assert_eq!(load(1 << 40, &[]), BrokerConfig::default());
}

#[test]
fn settings_win_over_the_limit() {
    check(256, &["limits.request_memory_bytes_max=256MiB"], [256, 100, 32, 32, 16]);
    check(256, &["limits.frame_bytes_max=100MiB"], [100, 100, 32, 32, 16]);
    check(256, &["limits.answer_bytes_max=2MiB"], [32, 32, 32, 2, 16]);
    check(256, &["storage.compaction_memory_max=128MiB"], [32, 32, 32, 32, 128]);
}

#[test]
fn background_budgets_grow_with_the_cores_within_the_limit() {
    let budgets_mib = |cores, limit_mib: Option<u64>, settings: &[&str]| {
        let sources = ConfigSources::new().cores(cores).memory_limit(limit_mib.map(ByteSize::mib));
        let sources = settings.iter().copied().fold(sources, ConfigSources::set);
        let BrokerConfig { storage, tiering, .. } = BrokerConfig::load(&sources).unwrap();
        [storage.compaction_memory_max, tiering.memory_bytes_max].map(|it| it.bytes() >> 20)
    };
    assert_eq!(budgets_mib(2, None, &[]), [128, 256]);
    assert_eq!(budgets_mib(32, None, &[]), [512, 1024]);
    assert_eq!(budgets_mib(192, None, &[]), [1024, 2048]);
    assert_eq!(budgets_mib(64, Some(8192), &[]), [512, 512]);
    assert_eq!(budgets_mib(64, Some(2048), &[]), [128, 256]);
    assert_eq!(budgets_mib(64, Some(1024), &[]), [64, 64]);
    assert_eq!(budgets_mib(64, None, &["storage.compaction_memory_max=128MiB"]), [128, 2048]);
}

#[test]
fn only_small_disks_lower_the_minimum_of_free_space() {
    for (disk_mib, minimum_mib) in [(0, 1), (2000, 200), (10_240, 1024), (1 << 20, 1024)] {
        assert_eq!(default_free_bytes_min(disk_mib << 20), ByteSize::mib(minimum_mib));
    }
}
