//! Gives the orders of a plan, and follows them until every copy has answered.

use std::collections::BTreeMap;
use std::time::Duration;

use futures_util::StreamExt;
use futures_util::future::BoxFuture;
use thalweg_client::admin::{ErasureStatus, LeftoverKind, OpenErasure, PartitionErasure};
use thalweg_client::{AdminError, Client, ErrorCode, PartitionIndex, TopicId};
use thalweg_verdicts::table::erase;
use thalweg_verdicts::{Finding, Subject, Verdict};

use super::partition::PartitionProgress;
use super::plan::{ErasurePlan, PARTITIONS_AT_ONCE};
use super::report::{ErasureReport, PartitionState};
use super::verdict::{awaited_copy, of_leftover, partition_subject};
use crate::clock::Started;

/// While orders are open, all brokers are asked only this often, because they read their disks.
const STATUS_INTERVAL: Duration = Duration::from_secs(3);

/// The same while only leftovers remain.
const LEFTOVERS_INTERVAL: Duration = Duration::from_secs(1);

type PartitionKey = (TopicId, PartitionIndex);

/// An erasure that the user has consented to.
#[derive(Debug)]
pub struct Erasure<'a> {
    client: &'a Client,
    plan: &'a ErasurePlan,
    partitions: Vec<PartitionProgress<'a>>,
    /// The orders that have not been seen to end: those of this erasure, and those that were open
    /// at its first look.
    awaited: BTreeMap<PartitionKey, AwaitedOrder>,
    /// The highest number that has ended in each partition; `None` before the first look.
    ended: Option<BTreeMap<PartitionKey, u64>>,
    /// The last answer of the brokers, or why there is none.
    status: Result<ErasureStatus, String>,
    /// Whether that answer was asked for after the last order had ended.
    is_status_final: bool,
    asked_brokers: Started,
    /// Why the last request to sweep a topic has failed.
    failed_sweeps: BTreeMap<TopicId, String>,
}

#[derive(Debug, Default)]
struct AwaitedOrder {
    number: u64,
    /// The copies that have not confirmed, in words.
    copies: Option<String>,
}

impl<'a> Erasure<'a> {
    /// Does nothing before the first [`Self::advance`].
    pub fn new(client: &'a Client, plan: &'a ErasurePlan) -> Self {
        let partitions = plan.topics.iter().flat_map(|topic| {
            topic.partitions.iter().map(move |planned| PartitionProgress::new(topic, planned))
        });
        Self {
            client,
            plan,
            partitions: partitions.collect(),
            awaited: BTreeMap::new(),
            ended: None,
            status: Err("the command has ended before".to_owned()),
            is_status_final: false,
            asked_brokers: Started::now(),
            failed_sweeps: BTreeMap::new(),
        }
    }

    /// Gives the orders that are due, and asks for their progress. Returns whether another call can
    /// change the result. Cancel-safe.
    pub fn advance(&mut self) -> BoxFuture<'_, bool> {
        let client = self.client;
        Box::pin(async move {
            let mut steps = Vec::new();
            for partition in self.partitions.iter_mut().filter(|it| it.can_advance()) {
                steps.push(partition.advance(client));
            }
            let steps = futures_util::stream::iter(steps).buffer_unordered(PARTITIONS_AT_ONCE);
            steps.boxed().count().await;

            let topics: Vec<_> = self.plan.topics.iter().map(|topic| topic.id).collect();
            match client.admin().erasures(&topics).await {
                Ok(partitions) => self.note_orders(&partitions),
                Err(error) => return self.note_error(&error),
            }
            let is_idle = self.awaited.is_empty()
                && !self.partitions.iter().any(PartitionProgress::can_advance);
            let interval = if is_idle { LEFTOVERS_INTERVAL } else { STATUS_INTERVAL };
            if (is_idle && !self.is_status_final) || self.asked_brokers.elapsed() >= interval {
                match client.admin().erasure_status(&topics).await {
                    Ok(status) => self.note_status(status, is_idle),
                    Err(error) => return self.note_error(&error) || !is_idle,
                }
                self.request_sweeps().await;
            }
            let is_temporary = |status: &ErasureStatus| {
                status.leftovers.iter().any(|leftover| leftover.kind.ends_by_itself())
            };
            !is_idle || self.status.as_ref().is_ok_and(is_temporary)
        })
    }

    /// Repeated with each status, because a new controller does not know the requests.
    async fn request_sweeps(&mut self) {
        let Ok(status) = &self.status else { return };
        for leftover in &status.leftovers {
            if let (LeftoverKind::Objects, Some((topic, _))) = (leftover.kind, leftover.partition) {
                match self.client.admin().sweep_topic(topic).await {
                    Ok(()) => self.failed_sweeps.remove(&topic),
                    Err(error) => self.failed_sweeps.insert(topic, error.to_string()),
                };
            }
        }
    }

    fn note_orders(&mut self, partitions: &[PartitionErasure]) {
        let key = |partition: &PartitionErasure| (partition.topic, partition.partition);
        let open = partitions.iter().filter(|_| self.ended.is_none());
        let open = open.filter_map(|it| Some((key(it), it.order.as_ref()?.number)));
        let own = self.partitions.iter();
        let own = own.filter_map(|it| Some(((it.topic.id, it.planned.partition), it.order()?)));
        for (key, number) in open.chain(own) {
            let awaited = self.awaited.entry(key).or_default();
            awaited.number = awaited.number.max(number);
        }
        let ended: BTreeMap<_, _> = partitions.iter().map(|it| (key(it), it.ended)).collect();
        self.awaited.retain(|key, order| ended.get(key).is_none_or(|ended| *ended < order.number));
        self.ended = Some(ended);
    }

    /// Returns whether the request may succeed later.
    fn note_error(&mut self, error: &AdminError) -> bool {
        self.status = Err(error.to_string());
        self.is_status_final = false;
        error.code().is_none_or(ErrorCode::is_retriable)
    }

    fn note_status(&mut self, mut status: ErasureStatus, is_final: bool) {
        // A purged topic whose name is forgotten may have had a chosen name.
        let chosen = &self.plan.chosen;
        status.leftovers.retain(|it| it.former_name.as_ref().is_none_or(|it| chosen.contains(it)));
        for partition in &status.partitions {
            if let Some(awaited) = self.awaited.get_mut(&(partition.topic, partition.partition)) {
                awaited.copies = partition.order.as_ref().and_then(awaited_copies);
            }
        }
        self.status = Ok(status);
        self.is_status_final = is_final;
        self.asked_brokers = Started::now();
    }

    /// The state of the erasure now.
    pub fn report(&self) -> ErasureReport {
        let mut states = BTreeMap::new();
        let mut verdict = Verdict::default();
        for partition in &self.partitions {
            let key = (partition.topic.id, partition.planned.partition);
            let ended = self.ended.as_ref().and_then(|ended| ended.get(&key));
            let state = match partition.order() {
                Some(number) if ended.is_some_and(|ended| *ended >= number) => {
                    PartitionState::Erased
                }
                Some(_) => PartitionState::Ordered,
                None => PartitionState::NotOrdered,
            };
            states.insert(key, state);
            verdict.extend(partition.finding());
        }
        for key in self.awaited.keys() {
            states.entry(*key).or_insert(PartitionState::Ordered);
        }
        for topic in &self.plan.topics {
            let own = states.iter().filter(|((id, _), _)| *id == topic.id);
            for (key, _) in own.filter(|(_, state)| **state == PartitionState::Ordered) {
                let copies = self.awaited.get(key).and_then(|order| order.copies.as_deref());
                let finding =
                    Finding::new(erase::OPEN_ORDER, partition_subject(&topic.name, key.1));
                verdict.add(finding.with("copies", copies.unwrap_or("its replicas")));
            }
        }
        self.judge_brokers(&mut verdict);
        verdict.extend(self.plan.verdict.clone());
        ErasureReport::of(self.plan, &verdict, Some(&states))
    }

    fn judge_brokers(&self, verdict: &mut Verdict) {
        let subject = || Subject::Other("the brokers' disks".to_owned());
        let has_open_work = !verdict.findings().is_empty();
        let status = match &self.status {
            // Other findings prevent the result `complete` anyway.
            Err(_) if has_open_work => return,
            Ok(_) if !has_open_work && !self.is_status_final => Err("the command has ended before"),
            status => status.as_ref().map_err(String::as_str),
        };
        let Some(status) = verdict.checked(erase::UNCHECKED, subject(), status) else { return };
        for broker in &status.silent_brokers {
            verdict.add(Finding::new(
                erase::SILENT_BROKER,
                Subject::Other(format!("broker {broker}")),
            ));
        }
        for leftover in &status.leftovers {
            // A leftover of a whole disk concerns each topic.
            let mut topics = self.plan.topics.iter();
            let topic = topics.find(|it| leftover.partition.is_none_or(|(id, _)| id == it.id));
            let name = topic.map(|it| it.name.clone()).or_else(|| leftover.former_name.clone());
            let name = name.or_else(|| leftover.partition.map(|(id, _)| id.to_string()));
            let topic = name.as_deref().unwrap_or("TOPIC");
            let failure = leftover.partition.and_then(|(id, _)| self.failed_sweeps.get(&id));
            let place = match (leftover.kind, failure) {
                (LeftoverKind::Objects, Some(cause)) => until_usual_sweep(&leftover.path, cause),
                _ => leftover.path.clone(),
            };
            verdict.add(of_leftover(leftover.broker, leftover.kind, &place, topic));
        }
    }
}

fn until_usual_sweep(path: &str, cause: &str) -> String {
    format!(
        "{path} (for up to twice tiering.sweep_delay_ms, because the request for an earlier sweep \
         has failed: {cause})"
    )
}

fn awaited_copies(order: &OpenErasure) -> Option<String> {
    let copies =
        order.awaited.iter().map(|copy| awaited_copy(copy.broker, copy.wait, &copy.detail));
    Some(copies.collect::<Vec<_>>().join(", ")).filter(|copies| !copies.is_empty())
}

#[cfg(test)]
mod tests {
    use thalweg_client::TimestampMs;
    use thalweg_client::admin::ClusterId;
    use thalweg_harness::ClosedPort;

    use super::*;
    use crate::erase::{ChosenRecords, ErasureRequest, ErasureResult, elsewhere};
    use crate::topics::ChosenTopics;

    #[tokio::test]
    async fn silence_of_the_cluster_is_never_complete() {
        let port = ClosedPort::reserve();
        let builder = Client::builder().bootstrap(&port.address);
        let client = builder.api_timeout(Duration::from_millis(10)).build().unwrap();
        let plan = ErasurePlan {
            cluster: ClusterId::from_bytes([1; 16]),
            searched_at: TimestampMs::new(0),
            chosen: ChosenTopics::Named("orders".to_owned()),
            topics: Vec::new(),
            verdict: Verdict::default(),
            hints: Vec::new(),
        };
        let report = Erasure::new(&client, &plan).report();
        assert_eq!(report.result, ErasureResult::Incomplete);
        assert_eq!(report.codes, [erase::UNCHECKED.name].into());

        let records = ChosenRecords::At(Vec::new());
        let request =
            ErasureRequest { topics: plan.chosen.clone(), records, has_no_schemas: false };
        let found = elsewhere::find(&client.admin(), &request, &[], Verdict::default()).await;
        let codes = found.codes();
        assert_eq!(codes[..2], [erase::UNCHECKED, erase::UNLISTED_QUEUES]);
    }
}
