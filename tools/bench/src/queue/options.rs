//! The options of `thalweg bench queue`.

use std::time::Duration;

use clap::{Args, ValueEnum};
use thalweg_operations::values;

use super::super::target::TargetArgs;

/// Options of `thalweg bench queue`.
#[derive(Debug, Args)]
pub struct QueueArgs {
    #[command(flatten)]
    pub(super) target: TargetArgs,

    /// The measurements, separated by commas
    #[arg(long, value_enum, value_delimiter = ',', default_value = "latency,keys,stuck-key,zipf")]
    pub(super) only: Vec<Measurement>,

    /// The name of the topic and the queue that each measurement creates, and deletes at its end
    #[arg(long, value_name = "NAME", default_value = "bench-queue")]
    pub(super) topic: String,

    /// Partitions of the topic
    #[arg(short, long, value_name = "COUNT", default_value = "3", value_parser = clap::value_parser!(i32).range(1..))]
    pub(super) partitions: i32,

    /// The number of workers in the measurement workers; all other measurements have one worker
    #[arg(long, value_name = "COUNT", default_value = "8", value_parser = clap::value_parser!(u16).range(1..=1_000))]
    pub(super) workers: u16,

    /// Jobs that a worker holds at a time
    #[arg(short, long, value_name = "COUNT", default_value = "1000", value_parser = clap::value_parser!(u16).range(1..))]
    pub(super) jobs: u16,

    /// The backlog of keys, stuck-key and workers
    #[arg(short, long, value_name = "COUNT", default_value = "1000000", value_parser = clap::value_parser!(u64).range(1..))]
    pub(super) records: u64,

    /// The number of keys in that backlog
    #[arg(long, value_name = "COUNT", default_value = "100000", value_parser = clap::value_parser!(u32).range(1..=10_000_000))]
    pub(super) keys: u32,

    /// Bytes of a record's value; at least 8
    #[arg(short = 's', long, value_name = "SIZE", default_value = "1024", value_parser = values::bytes)]
    pub(super) record_size: usize,

    /// The records of the stuck key
    #[arg(long, value_name = "COUNT", default_value = "10000000", value_parser = clap::value_parser!(u64).range(1..))]
    pub(super) stuck_records: u64,

    /// The backlog of zipf; the default is 20 times the cache of three partitions
    #[arg(long, value_name = "COUNT", default_value = "60000000", value_parser = clap::value_parser!(u64).range(1..))]
    pub(super) zipf_records: u64,

    /// Bytes of a value of the stuck key and of zipf, so that these backlogs fit on a disk; at
    /// least 8
    #[arg(long, value_name = "SIZE", default_value = "16", value_parser = values::bytes)]
    pub(super) small_record_size: usize,

    /// The time for each of the four parts of latency, and the longest time for workers
    #[arg(short, long, value_name = "TIME", default_value = "3s", value_parser = thalweg_command::wait::parse)]
    pub(super) duration: Duration,

    /// The time for zipf, whose most frequent key would take hours
    #[arg(long, value_name = "TIME", default_value = "1min", value_parser = thalweg_command::wait::parse)]
    pub(super) zipf_duration: Duration,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(super) enum Measurement {
    /// A record of one key, and the time from a producer to an idle worker, beside single synced
    /// writes
    Latency,
    /// A backlog of many keys of which 1 % fail once, with and without key order
    Keys,
    /// The same backlog in key order, behind the records of a key that is stuck
    StuckKey,
    /// 1,000 keys by Zipf's law: rescanned bytes, and the commits of another group in the same
    /// shard
    Zipf,
    /// A backlog without order or failures, for several workers with their own connections
    Workers,
}
