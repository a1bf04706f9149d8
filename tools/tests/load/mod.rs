//! The load generator of all suites.
//!
//! A test describes its producers as [`Writer`]s: their partitions, their records and their pace.
//! A [`Load`] runs them, and enters each record with its result into a journal. The load judges no
//! record: that is the job of the checker in `thalweg_test::history`.

mod consumers;
mod content;
pub mod kafka;
mod progress;
pub mod topic;
mod writer;

use thalweg_client::{Client, Compression, StartAt};
use thalweg_harness::{DEADLINE, until};
use thalweg_test::history::Journal;
use tokio::task::JoinSet;
use tokio::time::timeout;

pub use self::consumers::{Consumers, GROUP, JOBS, QUEUE};
pub use self::content::{Content, identify_noise, noise};
pub use self::progress::{LoadCounts, Progress};
pub use self::writer::{Writer, WriterPace, partitions};

pub const CODECS: [Compression; 5] = [
    Compression::None,
    Compression::Gzip,
    Compression::Snappy,
    Compression::Lz4,
    Compression::Zstd,
];

/// Running writers, each in a task of its own.
pub struct Load {
    pub progress: Progress,
    writers: JoinSet<()>,
    followers: JoinSet<()>,
}

/// The result of a load whose writers have ended.
pub struct Finished {
    pub journal: Journal,
    pub counts: LoadCounts,
}

impl Load {
    /// Builds all producers first, so that the writers begin together.
    pub async fn start(journal: &Journal, writers: Vec<Writer>) -> Self {
        let written = writers.iter().flat_map(|writer| &writer.partitions);
        let progress = Progress::new(journal, written.copied().collect());
        let mut runs = Vec::new();
        for writer in writers {
            let producer = writer.producer.clone().build().await.unwrap();
            runs.push(writer.run(producer, progress.clone()));
        }
        Self { progress, writers: runs.into_iter().collect(), followers: JoinSet::new() }
    }

    /// Adds a consumer that reads the topic while it is written.
    pub fn follow(&mut self, client: &Client, topic: &'static str) {
        self.followers.spawn(follow(client.clone(), topic, self.progress.clone()));
    }

    pub const fn journal(&self) -> &Journal {
        &self.progress.journal
    }

    pub fn acknowledged(&self) -> u64 {
        self.progress.total().acknowledged
    }

    /// Returns right after the acknowledgement that reaches this number.
    pub async fn reaches(&self, acknowledged: u64) {
        let reached = timeout(DEADLINE, self.progress.reaches(None, acknowledged)).await;
        reached.expect("no acknowledgement within the deadline");
        self.progress.check_failure();
    }

    /// Waits until every partition has acknowledged another record.
    pub async fn goes_on(&self) {
        let now = self.journal().now();
        until("every partition is written to", || {
            self.progress.check_failure();
            self.progress.all_acknowledged_after(now)
        })
        .await;
    }

    /// Waits until every partition has acknowledged a record that is sent from now on.
    pub async fn catches_up(&self) {
        let now = self.journal().now();
        until("every partition is written to", || {
            self.progress.check_failure();
            self.progress.all_written_after(now)
        })
        .await;
    }

    /// Stops sending, and then waits like [`Self::complete`].
    pub async fn finish(self) -> Finished {
        self.progress.stop();
        self.complete().await
    }

    /// Waits until the writers have the results of all their records, and the follower has read
    /// them.
    pub async fn complete(mut self) -> Finished {
        while let Some(ended) = timeout(DEADLINE, self.writers.join_next()).await.unwrap() {
            ended.unwrap();
        }
        let is_followed = !self.followers.is_empty();
        until("all records are read", || {
            self.progress.check_failure();
            let counts = self.progress.total();
            !is_followed || counts.read >= counts.acknowledged
        })
        .await;
        self.abandon().await
    }

    /// Drops all clients at once. The results of the records in flight stay unknown.
    pub async fn abandon(self) -> Finished {
        for mut tasks in [self.writers, self.followers] {
            tasks.abort_all();
            while let Some(ended) = tasks.join_next().await {
                ended.unwrap_or_else(|error| assert!(error.is_cancelled(), "{error}"));
            }
        }
        Finished { counts: self.progress.total(), journal: self.progress.journal }
    }
}

async fn follow(client: Client, topic: &'static str, progress: Progress) {
    let mut consumer = client.consumer().topic(topic, StartAt::Earliest).build().await.unwrap();
    let reader = progress.journal.reader(None);
    while let Some(record) = consumer.next().await {
        match record {
            Ok(record) => progress.add_read(topic, reader, &record),
            Err(error) => return progress.fail(format!("{reader}: {error}")),
        }
    }
}
