//! The cache on a simulated clock. Each block counts as 64 KiB.

use std::future::poll_fn;
use std::task::{Poll, Waker};
use std::time::Duration;

use futures_util::future::join_all;
use thalweg_protocol::{ErrorCode, LeaderEpoch, Offset};
use thalweg_storage::{LogSlice, Read, ReadError};
use tokio::runtime::Handle;
use tokio::time::{Instant, sleep, timeout};

use super::fixture::{Fixture, NOW, next_good, read_from};
use super::rewrites::{erasing, rewrite};
use crate::{Cache, CacheRead, CacheUser, Chain};

const BLOCK: usize = 64 << 10;

struct Bench {
    fixture: Fixture,
    chain: Chain,
    cache: Cache,
}

impl Bench {
    /// 100 blocks of two offsets each, in objects of 25 blocks, and a cache for `blocks` of them.
    fn new(blocks: usize) -> Self {
        let mut fixture = Fixture::new();
        (0..100).for_each(|_| fixture.append(5, None));
        let batch_bytes = usize::try_from(fixture.log.reader().bytes_on_disk()).unwrap() / 100;
        fixture.upload(25 * batch_bytes + batch_bytes / 2, 1).unwrap();
        fixture.store.set_delay(Duration::from_millis(30));
        let cache = fixture.cache(blocks * BLOCK * 16 / 13 + 16);
        Self { chain: fixture.chain(0), fixture, cache }
    }

    fn request(&self, from: i64, purpose: CacheUser) -> CacheRead {
        CacheRead {
            chain: self.chain,
            leader_epoch: LeaderEpoch::FIRST,
            read: read_from(from),
            purpose,
        }
    }

    /// `None` if the read still waits after a minute.
    async fn read_for(
        &self,
        from: i64,
        purpose: CacheUser,
    ) -> Option<Result<Read<LogSlice>, ReadError>> {
        let request = self.request(from, purpose);
        let read = poll_fn(|context| {
            let read = self.cache.read(&request, context.waker());
            read.transpose().map_or(Poll::Pending, Poll::Ready)
        });
        timeout(Duration::from_mins(1), read).await.ok()
    }

    async fn read(&self, from: i64) -> Result<Read<LogSlice>, ReadError> {
        self.read_for(from, CacheUser::Consumer).await.expect("the read ends")
    }
}

#[tokio::test(start_paused = true)]
async fn readers_share_a_load_that_outlives_its_request() {
    let bench = Bench::new(8);
    let before = bench.fixture.store.counts().gets;
    for from in [198, 199, 198] {
        assert!(
            bench
                .cache
                .read(&bench.request(from, CacheUser::Consumer), Waker::noop())
                .unwrap()
                .is_none()
        );
    }
    sleep(Duration::from_secs(1)).await;
    let read = bench.cache.read(&bench.request(199, CacheUser::Consumer), Waker::noop());
    assert_eq!(read.unwrap().unwrap().next().get(), 200);
    assert_eq!(bench.fixture.store.counts().gets - before, 2, "one trailer and one block");
}

#[tokio::test(start_paused = true)]
async fn reading_ahead_saves_requests() {
    let bench = Bench::new(64);
    let before = bench.fixture.store.counts().gets;
    for from in (0..200).step_by(2) {
        assert_eq!(bench.read(from).await.unwrap().next().get(), from + 2);
    }
    assert!(bench.fixture.store.counts().gets - before < 25);
}

#[tokio::test(start_paused = true)]
async fn next_trailer_is_loaded_before_it_is_needed() {
    let bench = Bench::new(8);
    let next_object = bench.fixture.built[1].object.name.first;
    bench.read(0).await.unwrap();
    sleep(Duration::from_secs(1)).await;
    assert!(bench.cache.time_at(&bench.chain, next_object).is_some());
}

#[tokio::test(start_paused = true)]
async fn lookups_by_time_stay_within_the_limit() {
    let bench = Bench::new(1);
    let epoch = LeaderEpoch::FIRST;
    let look_up = |ms| bench.cache.offset_at_time(&bench.chain, epoch, NOW.plus(ms), None);
    let response = bench.read(0).await.unwrap();
    assert!(timeout(Duration::from_mins(1), look_up(50)).await.is_err(), "no memory is free");
    drop(response);
    assert!(look_up(50).await.unwrap().is_some());
    // The block of a lookup does not wait for a reader.
    let began = Instant::now();
    assert!(bench.cache.max_timestamp(&bench.chain, epoch).await.unwrap().is_some());
    assert!(began.elapsed() < Duration::from_secs(1));
}

#[tokio::test(start_paused = true)]
async fn refreshes_of_a_time_share_one_load() {
    let bench = Bench::new(8);
    bench.fixture.store.set_hanging(true);
    let refresh = async || {
        assert_eq!(bench.cache.time_at(&bench.chain, Offset::ZERO), None);
        sleep(Duration::from_secs(1)).await;
        Handle::current().metrics().num_alive_tasks()
    };
    let tasks = refresh().await;
    assert!(tasks > 0);
    for _ in 0..5 {
        assert_eq!(refresh().await, tasks);
    }
}

#[tokio::test(start_paused = true)]
async fn damage_in_a_run_costs_only_its_block() {
    let bench = Bench::new(64);
    let built = &bench.fixture.built[0];
    bench.fixture.flip(0, usize::try_from(built.object.batch_bytes).unwrap() * 21 / 50);
    for from in (0..50).step_by(2) {
        let damage = bench.read(from).await.err().and_then(|error| next_good(&error));
        assert_eq!(damage, (from == 20).then_some(22));
    }
}

#[tokio::test(start_paused = true)]
async fn slow_consumers_stay_within_the_limit() {
    let bench = &Bench::new(4);
    let consumers = (0..50).map(|consumer| async move {
        for from in (4 * consumer..200).step_by(2).take(10) {
            let response = bench.read(from).await.unwrap();
            sleep(Duration::from_millis(100)).await;
            assert_eq!(response.next().get(), from + 2);
            assert!(bench.cache.bytes() <= 4 * BLOCK as u64);
        }
    });
    join_all(consumers).await;
}

#[tokio::test(start_paused = true)]
async fn memory_counts_until_the_response_is_sent() {
    let bench = Bench::new(1);
    let response = bench.read(0).await.unwrap();
    assert!(bench.read_for(100, CacheUser::Consumer).await.is_none());
    drop(response);
    bench.read(100).await.unwrap();
}

#[tokio::test(start_paused = true)]
async fn consumer_that_has_left_holds_up_others_only_once() {
    let bench = Bench::new(2);
    for from in (2..200).step_by(2) {
        let read = bench.cache.read(&bench.request(from, CacheUser::Consumer), Waker::noop());
        assert!(read.unwrap().is_none());
    }
    sleep(Duration::from_secs(1)).await;
    bench.read(0).await.unwrap();
}

#[tokio::test(start_paused = true)]
async fn queues_get_half_and_hold_up_no_consumer() {
    let bench = Bench::new(4);
    let held =
        (bench.read_for(0, CacheUser::Queue).await, bench.read_for(20, CacheUser::Queue).await);
    assert!(held.0.is_some() && held.1.is_some());
    assert!(bench.read_for(40, CacheUser::Queue).await.is_none());
    bench.read(60).await.unwrap();
    drop(held);
    bench.read_for(40, CacheUser::Queue).await.unwrap().unwrap();
}

#[tokio::test(start_paused = true)]
async fn hanging_store_gives_a_retriable_error() {
    let bench = Bench::new(8);
    bench.fixture.store.set_hanging(true);
    assert_eq!(bench.read(0).await.unwrap_err().code(), ErrorCode::StorageOffline);
    bench.fixture.store.set_hanging(false);
    assert_eq!(bench.cache.time_at(&bench.chain, Offset::ZERO), None);
    sleep(Duration::from_secs(2)).await;
    assert!(bench.cache.time_at(&bench.chain, Offset::ZERO).is_some());
    bench.read(0).await.unwrap();
}

/// A consumer reports an outage only after errors without a pause, and takes an empty response for
/// a success.
#[tokio::test(start_paused = true)]
async fn error_lasts_while_the_next_load_hangs() {
    let bench = Bench::new(8);
    let poll = || bench.cache.read(&bench.request(0, CacheUser::Consumer), Waker::noop());
    bench.fixture.store.set_hanging(true);
    bench.read(0).await.unwrap_err();
    sleep(Duration::from_secs(2)).await;
    assert!(poll().unwrap().is_none(), "the store gets another chance");
    for _ in 0..10 {
        sleep(Duration::from_secs(2)).await;
        assert_eq!(poll().unwrap_err().code(), ErrorCode::StorageOffline);
    }
    bench.fixture.store.set_hanging(false);
    sleep(Duration::from_secs(20)).await;
    bench.read(0).await.unwrap();
}

#[tokio::test(start_paused = true)]
async fn damaged_block_names_the_next_good_offset() {
    let bench = Bench::new(8);
    bench.fixture.flip(0, 3);
    assert_eq!(next_good(&bench.read(1).await.unwrap_err()), Some(2));
    bench.read(2).await.unwrap();
}

#[tokio::test(start_paused = true)]
async fn small_objects_are_read_ahead_together() {
    let mut fixture = Fixture::new();
    (0..1_000).for_each(|_| fixture.append(5, None));
    fixture.upload(1, 1).unwrap();
    assert_eq!(fixture.built.len(), 1_000);
    fixture.store.set_delay(Duration::from_millis(30));
    let bench = Bench { chain: fixture.chain(0), cache: fixture.cache(128 << 20), fixture };
    let began = Instant::now();
    for from in (0..2_000).step_by(2) {
        assert_eq!(bench.read(from).await.unwrap().next().get(), from + 2);
    }
    assert!(began.elapsed() < Duration::from_secs(3), "{:?}", began.elapsed());
}

#[tokio::test(start_paused = true)]
async fn forgotten_blocks_are_loaded_again() {
    let bench = Bench::new(4);
    let original = bench.read(0).await.unwrap().bytes().to_bytes().unwrap();
    bench.fixture.store.set_delay(Duration::ZERO);
    assert!(rewrite(&bench.fixture, &erasing(&[0], LeaderEpoch::FIRST)));
    assert_eq!(bench.read(0).await.unwrap().bytes().to_bytes().unwrap(), original);
    bench.cache.forget(bench.chain.partition);
    assert!(bench.read(0).await.unwrap().bytes().to_bytes().unwrap().len() < original.len());
}

#[tokio::test(start_paused = true)]
async fn load_that_is_under_way_is_forgotten_too() {
    let bench = Bench::new(4);
    let request = bench.request(98, CacheUser::Consumer);
    assert!(bench.cache.read(&request, Waker::noop()).unwrap().is_none());
    while bench.cache.bytes() == 0 {
        sleep(Duration::from_millis(1)).await;
    }
    bench.cache.forget(bench.chain.partition);
    sleep(Duration::from_secs(1)).await;
    assert_eq!(bench.cache.bytes(), 0);
    assert_eq!(bench.read(98).await.unwrap().next().get(), 100);
}

#[tokio::test(start_paused = true)]
async fn deleted_blocks_leave_the_cache() {
    let bench = Bench::new(4);
    bench.read(198).await.unwrap();
    let bytes_after = |log_start| {
        bench.cache.forget_deleted(&|_| Some(Offset::new(log_start)));
        bench.cache.bytes()
    };
    assert!(bytes_after(199) > 0, "a reader may need the block's other record");
    sleep(Duration::from_mins(1)).await;
    assert!(bytes_after(198) > 0);
    assert_eq!(bytes_after(199), 0);
}
