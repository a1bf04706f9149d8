//! Writes the records of one person after the other during the faults, and erases them again.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

use thalweg_client::NewTopic;
use thalweg_harness::{run, say};
use tokio::runtime::Handle;
use tokio::task::{JoinHandle, spawn_blocking};

use crate::cluster::brokers::{BROKERS, Cluster, command, lead};
use crate::cluster::workload::ERASED;
use crate::marks::{MarkedTopics, erase_completely, has_trace, mark, traces_below};

pub struct Erasures {
    topics: Arc<MarkedTopics>,
    /// The persons below this number are erased.
    completed: Arc<AtomicU64>,
    is_stopped: Arc<AtomicBool>,
    task: JoinHandle<()>,
}

impl Erasures {
    pub async fn start(cluster: &Cluster) -> Self {
        let topic = NewTopic::new(ERASED).partitions(MarkedTopics::PARTITIONS);
        cluster
            .client()
            .admin()
            .create_topic(topic.config("segment.bytes", "64KiB"))
            .await
            .unwrap();
        let topics = Arc::new(MarkedTopics::new(cluster.client(), &[ERASED]));
        let completed = Arc::new(AtomicU64::new(0));
        let is_stopped = Arc::new(AtomicBool::new(false));
        let shared = (Arc::clone(&topics), Arc::clone(&completed), Arc::clone(&is_stopped));
        let addresses = cluster.addresses();
        let keys = cluster.keys().cloned();
        let task = spawn_blocking(move || {
            let (topics, completed, is_stopped) = shared;
            let ask = |args: &[&str]| run(&mut command(&addresses, keys.as_ref(), args), b"");
            // The second condition ends the work of a run that has failed.
            while !is_stopped.load(Ordering::Relaxed) && Arc::strong_count(&is_stopped) > 1 {
                let person = completed.load(Ordering::Relaxed);
                Handle::current().block_on(topics.write(&[person, person + 1]));
                erase_completely(&ask, &[ERASED, "--key", &mark(person)]);
                completed.fetch_add(1, Ordering::Relaxed);
            }
        });
        Self { topics, completed, is_stopped, task }
    }

    pub fn completed(&self) -> u64 {
        self.completed.load(Ordering::Relaxed)
    }

    /// Ends the last erasure, and checks the files and the records of every broker.
    pub async fn finish(self, cluster: &Cluster) {
        self.is_stopped.store(true, Ordering::Relaxed);
        self.task.await.unwrap();
        let erased: Vec<_> = (0..self.completed.load(Ordering::Relaxed)).collect();
        for place in 0..BROKERS {
            // The marks differ only in their digits, so one search finds the files with any.
            for file in traces_below(cluster.data(place), "marked-") {
                let content = std::fs::read(&file).unwrap_or_default().into();
                let left = erased.iter().find(|it| has_trace(&content, &mark(**it)));
                assert_eq!(left, None, "{} has an erased person", file.display());
            }
            lead(&cluster.client().admin(), &[ERASED], place).await;
            self.topics.check(&|args| cluster.run(args), &erased);
        }
        say(&format!("{} persons are erased, and all other records are unchanged", erased.len()));
    }
}
