//! The topic and the queue of one measurement, their records and their worker.

use std::time::Duration;

use futures_util::future::LocalBoxFuture;
use thalweg_client::{
    Admin, AdminError, Client, ErrorCode, Job, NewQueue, NewTopic, Record, Worker,
};
use thalweg_operations::failure::Failure;
use thalweg_operations::values;

use super::super::payload::{Payload, PayloadKind};
use super::super::progress::BenchProgress;
use super::super::target::{Target, purge_topic};
use super::options::QueueArgs;

/// Each value begins with the number of its record in the backlog.
pub(super) const NUMBER_BYTES: usize = 8;

/// The longest wait for a job, which includes the scan over a stuck key.
const JOB_WAIT_MAX: Duration = Duration::from_mins(5);

pub(super) struct QueueBench<'a> {
    pub(super) args: &'a QueueArgs,
    pub(super) target: &'a Target,
    pub(super) client: Client,
    pub(super) progress: &'a BenchProgress,
}

impl QueueBench<'_> {
    /// Creates the topic and the queue, runs `measurement`, and deletes both.
    pub(super) async fn with_queue<T>(
        &self,
        is_ordered: bool,
        measurement: LocalBoxFuture<'_, Result<T, Failure>>,
    ) -> Result<T, Failure> {
        let admin = self.client.admin();
        let name = &self.args.topic;
        self.check_unused(name).await?;
        let topic = NewTopic::new(name).partitions(self.args.partitions);
        admin.create_topic(topic.config("durability", "synced")).await?;
        let ordering = if is_ordered { "key" } else { "none" };
        let queue = NewQueue::new(name).topic(name).setting("share.ordering", ordering);
        let queue = queue.setting("errors.deadletterqueue.topic.name", "");
        let measured = async {
            admin.create_queue(queue).await?;
            measurement.await
        };
        let measured = measured.await;
        let deleted = [
            admin.delete_group(name).await,
            remove_settings(&admin, name).await,
            purge_topic(&admin, name).await,
        ];
        let measured = measured?;
        deleted.into_iter().collect::<Result<(), _>>()?;
        Ok(measured)
    }

    /// A measurement must not take over and delete a user's group.
    pub(super) async fn check_unused(&self, group: &str) -> Result<(), Failure> {
        match self.client.admin().describe_group(group).await {
            Err(error) if error.code() == Some(ErrorCode::UnknownGroup) => Ok(()),
            Err(error) => Err(error.into()),
            Ok(_) => Err(Failure::usage(format!(
                "group {group} exists already: delete it, or choose another --topic"
            ))),
        }
    }

    /// Publishes a record for each of these keys.
    pub(super) async fn fill(
        &self,
        keys: impl Iterator<Item = u32>,
        value_bytes: usize,
        partition: Option<i32>,
    ) -> Result<(), Failure> {
        self.progress.phase("writing the backlog");
        let producer = self.client.producer().build().await?;
        let mut value = value(value_bytes)?;
        for (number, key) in (0_u64..).zip(keys) {
            value[..NUMBER_BYTES].copy_from_slice(&number.to_be_bytes());
            let key = key.to_be_bytes();
            let mut record = Record::to(&self.args.topic).key(&key).value(&value);
            if let Some(partition) = partition {
                record = record.partition(partition);
            }
            drop(producer.send(record).await?);
        }
        producer.close().await?;
        Ok(())
    }

    /// A worker with connections of its own.
    pub(super) async fn worker(&self, concurrency: usize) -> Result<Worker, Failure> {
        Ok(self.target.client()?.worker(&self.args.topic).concurrency(concurrency).build().await?)
    }
}

pub(super) fn value(bytes: usize) -> Result<Vec<u8>, Failure> {
    Ok(Payload::new(&PayloadKind::Random, bytes)?.cursor(0).next().to_vec())
}

pub(super) async fn next(worker: &mut Worker) -> Result<Job, Failure> {
    let job = tokio::time::timeout(JOB_WAIT_MAX, worker.next()).await.ok().flatten();
    let missing = || Failure::failed(format!("no job came within {}", values::span(JOB_WAIT_MAX)));
    Ok(job.ok_or_else(missing)??)
}

/// The key and the number that [`QueueBench::fill`] has given a record.
pub(super) fn identify(job: &Job) -> Result<(u32, u64), Failure> {
    let record = job.record();
    let key = record.key.as_deref().and_then(|key| key.first_chunk().copied());
    let number = record.value.as_deref().and_then(|value| value.first_chunk().copied());
    let (key, number) = key.zip(number).ok_or_else(|| {
        Failure::failed(format!("the record at offset {} is not of this run", record.offset))
    })?;
    Ok((u32::from_be_bytes(key), u64::from_be_bytes(number)))
}

async fn remove_settings(admin: &Admin, group: &str) -> Result<(), AdminError> {
    let stored = admin.group_settings(group).await?.into_iter().filter(|it| !it.is_default);
    admin.alter_group_settings(group, stored.map(|it| (it.key, None::<&str>))).await.map(drop)
}
