//! The applications of the month, and the check of their history. They run in the background, and
//! each method blocks.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use thalweg_client::{
    AdminError, Client, Compression, ConsumeError, ConsumedRecord, OffsetQuery, StartAt,
};
use thalweg_harness::{DEADLINE, runtime, until_async};
use thalweg_test::history::{Action, Journal, RecordAt, RecordId, check};
use tokio::runtime::Runtime;
use tokio::task::JoinHandle;
use tokio::time::timeout;
use tokio_util::sync::CancellationToken;

use super::calendar::Calendar;
use super::topics::{self, COMPACTED, PARTITIONS, PLAIN, QUIET, TOPICS};
use crate::load::{Consumers, Content, GROUP, JOBS, Load, QUEUE, Writer, WriterPace, partitions};

pub struct Traffic {
    /// The topics of the group, from its next start on.
    pub subscription: &'static [&'static str],
    calendar: Arc<Calendar>,
    consumers: Consumers,
    consuming: Option<(CancellationToken, JoinHandle<()>)>,
    load: Option<Load>,
    loads: u32,
    /// All jobs that the topic has ever shown.
    jobs: BTreeMap<RecordAt, RecordId>,
    runtime: Runtime,
}

impl Traffic {
    pub fn start(
        addresses: &str,
        tick: Duration,
        journal: &Journal,
        calendar: &Arc<Calendar>,
    ) -> Self {
        let runtime = runtime();
        let client = runtime.block_on(async {
            let client = Client::builder().bootstrap(addresses).build().unwrap();
            topics::create(&client.admin()).await;
            client
        });
        let mut traffic = Self {
            subscription: &[PLAIN, COMPACTED, JOBS],
            calendar: Arc::clone(calendar),
            consumers: Consumers {
                client,
                tick,
                journal: journal.clone(),
                attempts: Arc::default(),
            },
            consuming: None,
            load: None,
            loads: 0,
            jobs: BTreeMap::new(),
            runtime,
        };
        traffic.start_consumers();
        traffic.start_producers();
        traffic
    }

    pub fn start_consumers(&mut self) {
        let stop = CancellationToken::new();
        let task = self.runtime.spawn(self.consumers.clone().run(self.subscription, stop.clone()));
        self.consuming = Some((stop, task));
    }

    pub fn stop_consumers(&mut self) {
        let (stop, task) = self.consuming.take().unwrap();
        stop.cancel();
        self.wait_for(task).unwrap();
    }

    pub fn start_producers(&mut self) {
        let topics = TOPICS.into_iter().filter(|topic| *topic != QUIET || self.loads == 0);
        let writers = topics.map(|topic| self.writer(topic)).collect();
        self.load = Some(self.wait_for(Load::start(&self.consumers.journal, writers)));
        self.loads += 1;
    }

    /// Waits for the results of all records. Returns whether the producers were running.
    pub fn stop_producers(&mut self) -> bool {
        let Some(load) = self.load.take() else { return false };
        self.wait_for(load.finish());
        true
    }

    /// Waits until each partition has got a new record, if the producers run.
    pub fn await_records(&self) {
        if let Some(load) = &self.load {
            self.wait_for(load.catches_up());
        }
    }

    fn writer(&self, topic: &'static str) -> Writer {
        let producer = self.consumers.client.producer().compression(Compression::None);
        let calendar = Arc::clone(&self.calendar);
        let content = move |id| Content {
            timestamp: Some(calendar.timestamp()),
            ..topics::content(topic, id)
        };
        let number = topics::producer(self.loads, topic);
        Writer {
            content: Box::new(content),
            pace: WriterPace::Rounds(self.consumers.tick),
            ..Writer::new(number, producer, partitions(topic, 0..PARTITIONS))
        }
    }

    /// Names each topic whose end the group or the queue has not committed.
    pub fn backlogs(&self) -> Vec<String> {
        let readers = self.subscription.iter().map(|topic| (GROUP, *topic));
        let backlog = |(group, topic)| match self.lag(group, topic) {
            Ok(0) => None,
            lag => Some(format!("the lag of {group} in {topic} is {lag:?}")),
        };
        readers.chain([(QUEUE, JOBS)]).filter_map(backlog).collect()
    }

    fn lag(&self, group: &str, topic: &str) -> Result<i64, AdminError> {
        let admin = self.consumers.client.admin();
        let ends = self.wait_for(admin.list_offsets(topic, OffsetQuery::Latest))?;
        Ok(ends.iter().map(|end| end.offset.get()).sum::<i64>() - self.committed(group, topic)?)
    }

    /// The sum of a group's offsets in a topic.
    pub fn committed(&self, group: &str, topic: &str) -> Result<i64, AdminError> {
        let offsets = self.wait_for(self.consumers.client.admin().group_offsets(group))?;
        Ok(offsets.iter().filter(|it| it.topic.as_str() == topic).map(|it| it.offset.get()).sum())
    }

    /// Reads all that the topics still have, and adds it to the history.
    pub fn read_all(&mut self) -> BTreeSet<RecordId> {
        // Retention may overtake the reader.
        let records = self.wait_for(until_async("all is read", async || self.try_read_all().await));
        let journal = &self.consumers.journal;
        let reader = journal.reader(None);
        let mut ids = BTreeSet::new();
        let mut polls: BTreeMap<_, Vec<_>> = BTreeMap::new();
        for record in &records {
            let id = topics::identify(record);
            let partition = journal.partition(&record.topic, record.partition);
            ids.insert(id);
            polls.entry(partition).or_default().push((record.offset.get(), id));
            if partition.topic == JOBS {
                self.jobs.insert(RecordAt::new(partition, record.offset.get()), id);
            }
        }
        // The checker would take the gaps of compaction for skipped records.
        polls.retain(|partition, _| partition.topic != COMPACTED);
        for (partition, records) in polls {
            journal.add(partition, journal.now(), Action::Poll { reader, records });
        }
        ids
    }

    async fn try_read_all(&self) -> Result<Vec<ConsumedRecord>, ConsumeError> {
        let mut builder = self.consumers.client.consumer().stop_at_end();
        for topic in TOPICS {
            builder = builder.topic(topic, StartAt::Earliest);
        }
        let mut consumer = builder.build().await?;
        let mut records = Vec::new();
        while let Some(record) = consumer.next().await {
            records.push(record?);
        }
        Ok(records)
    }

    /// The anomalies of the whole history. Call [`Self::read_all`] first.
    pub fn anomalies(&self) -> Vec<String> {
        let journal = &self.consumers.journal;
        journal.check_problems();
        let mut anomalies: Vec<_> = journal.judge(check).iter().map(ToString::to_string).collect();
        anomalies
            .extend(self.consumers.queue_anomalies(&self.jobs).iter().map(ToString::to_string));
        anomalies
    }

    fn wait_for<T>(&self, future: impl Future<Output = T>) -> T {
        // Longer than the waits inside, whose failures say more.
        self.runtime.block_on(async { timeout(2 * DEADLINE, future).await }).unwrap()
    }
}
