//! Judges brokers that have just been started with damage.

use std::collections::BTreeMap;
use std::time::Duration;

use futures_util::future::join_all;
use thalweg_client::admin::LeaderChoice;
use thalweg_client::{Admin, Client, DescribedPartition, ErrorCode};
use thalweg_harness::{number, poll};

use super::brokers::{Brokers, VICTIM, id};
use super::cell::Size;
use super::content::{ContentPartition, Groups};
use super::readers::{ReadError, Reading, setting};

/// An error must contain one of these words to count as naming the damage.
const NAMING_WORDS: [&str; 4] = ["damaged", "missing", "offline", "lost"];

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum ContentComparison {
    Same,
    /// A single broker has named the damage with this error.
    Named(String),
    Failed(String),
}

/// The answers before the damage.
pub struct Expected {
    pub parts: BTreeMap<ContentPartition, Vec<String>>,
    pub groups: Groups,
    pub setting: String,
}

pub struct Verdicts {
    pub parts: BTreeMap<ContentPartition, ContentComparison>,
    /// The verdict on the start, the metadata and the cluster's health.
    pub whole: ContentComparison,
}

pub struct Judge<'a> {
    brokers: &'a Brokers,
    expected: &'a Expected,
    /// Whether a single broker has lost all its files, and so begins a new cluster.
    is_blank: bool,
    /// The client for all reads but those that must reach the victim. New connections cost the
    /// brokers more than the reads.
    client: Client,
}

/// The time for which a scene may wait for one condition.
pub fn wait_max() -> Duration {
    Duration::from_secs(number("WAIT_SECONDS").unwrap_or(60))
}

/// Repeats `attempt` until it has a verdict. Its error says why it has none yet.
async fn settle(
    mut attempt: impl AsyncFnMut() -> Result<ContentComparison, String>,
) -> ContentComparison {
    let mut last = String::new();
    let settled = poll(wait_max(), async || {
        let verdict = attempt().await.map_err(|reason| last = reason).ok();
        if verdict.is_none() {
            // Leave the cores to the brokers.
            tokio::time::sleep(Duration::from_millis(200)).await;
        }
        verdict
    });
    let settled = settled.await;
    settled.unwrap_or_else(|| ContentComparison::Failed(format!("after {:?}: {last}", wait_max())))
}

impl<'a> Judge<'a> {
    pub fn new(brokers: &'a Brokers, expected: &'a Expected, is_blank: bool) -> Self {
        let client = match brokers.size {
            Size::Three => brokers.client(VICTIM + 1, wait_max() / 4),
            // The client retries an offline partition, and then reports the last error.
            Size::One => brokers.client(VICTIM, Duration::from_secs(1)),
        };
        Self { brokers, expected, is_blank, client }
    }

    pub async fn judge(&self) -> Verdicts {
        let judged = ContentPartition::all().map(async |part| match self.brokers.size {
            Size::Three => (part, self.judge_replicas(part).await),
            Size::One => (part, settle(async || self.read_only_copy(part).await).await),
        });
        let parts: BTreeMap<_, _> = join_all(judged).await.into_iter().collect();
        let has_failed =
            parts.values().any(|verdict| matches!(verdict, ContentComparison::Failed(_)));
        let whole = match self.brokers.size {
            _ if has_failed => ContentComparison::Same,
            Size::Three => settle(async || self.check_health().await).await,
            Size::One => settle(async || self.check_only_metadata().await).await,
        };
        Verdicts { parts, whole }
    }

    /// Reads from the first leader, and then from each broker.
    async fn judge_replicas(&self, part: ContentPartition) -> ContentComparison {
        let mut verdict = settle(async || self.read_replica(part, &self.client).await).await;
        for leader in self.brokers.indexes() {
            if verdict == ContentComparison::Same {
                verdict = settle(async || self.read_from(part, leader).await).await;
            }
        }
        verdict
    }

    /// Has a verdict only if all replicas are in sync, and `leader` leads throughout the read.
    async fn read_from(
        &self,
        part: ContentPartition,
        leader: usize,
    ) -> Result<ContentComparison, String> {
        let admin = self.client.admin();
        let before = lead(&admin, part, leader).await?;
        // A new client cannot ask a former leader that has not learned of the election yet.
        let client = match leader {
            VICTIM => self.brokers.client(VICTIM, wait_max() / 4),
            _ => self.client.clone(),
        };
        let verdict = self.read_replica(part, &client).await?;
        let after = describe(&admin, part).await?;
        let is_healed = after.leader_epoch == before.leader_epoch
            && after.isr.len() == self.brokers.size.brokers();
        match verdict {
            ContentComparison::Failed(reason) => {
                Ok(ContentComparison::Failed(format!("led by {}: {reason}", id(leader))))
            }
            verdict if is_healed => Ok(verdict),
            _ => Err(format!("{} does not stay the leader of a full ISR", id(leader))),
        }
    }

    async fn read_replica(
        &self,
        part: ContentPartition,
        client: &Client,
    ) -> Result<ContentComparison, String> {
        match self.read(part, client).await {
            Ok(verdict) => Ok(verdict),
            Err(error) if error.is_temporary => Err(error.message),
            Err(error) => Ok(ContentComparison::Failed(error.message)),
        }
    }

    async fn read_only_copy(&self, part: ContentPartition) -> Result<ContentComparison, String> {
        match self.read(part, &self.client).await {
            Ok(verdict) => Ok(verdict),
            Err(error) if error.code == Some(ErrorCode::UnknownTopic) => {
                self.named_loss(error.message).await
            }
            Err(error) if names_damage(&error.message) => {
                Ok(ContentComparison::Named(error.message))
            }
            Err(error) if error.is_temporary => Err(error.message),
            Err(error) => Ok(ContentComparison::Failed(error.message)),
        }
    }

    /// Returns an error only if all answers before it were right.
    async fn read(
        &self,
        part: ContentPartition,
        client: &Client,
    ) -> Result<ContentComparison, ReadError> {
        let reading = Reading::of(client, part, &self.expected.groups).await;
        match reading.difference(&self.expected.parts[&part]) {
            Some(difference) => Ok(ContentComparison::Failed(difference)),
            None => reading.error.map_or(Ok(ContentComparison::Same), Err),
        }
    }

    /// The victim is ready only if it votes again.
    async fn check_health(&self) -> Result<ContentComparison, String> {
        self.brokers.readiness().await?;
        if let Some(problem) = self.first_problem().await? {
            return Err(problem);
        }
        let found = setting(&self.brokers.client(VICTIM, wait_max())).await;
        match found.map_err(|error| error.to_string())? {
            found if found == self.expected.setting => Ok(ContentComparison::Same),
            found => Ok(ContentComparison::Failed(format!("an older setting is back: {found}"))),
        }
    }

    async fn check_only_metadata(&self) -> Result<ContentComparison, String> {
        match setting(&self.client).await {
            Ok(found) if found == self.expected.setting => Ok(ContentComparison::Same),
            Ok(found) => self.named_loss(format!("an older setting is back: {found}")).await,
            Err(error) if error.code() == Some(ErrorCode::UnknownTopic) => {
                self.named_loss(error.to_string()).await
            }
            Err(error) => Err(error.to_string()),
        }
    }

    /// Lost metadata gives readers no error of its own, so the cluster's check must name it.
    async fn named_loss(&self, symptom: String) -> Result<ContentComparison, String> {
        match self.first_problem().await? {
            Some(problem) => Ok(ContentComparison::Named(problem)),
            None if self.is_blank => Ok(ContentComparison::Named(symptom)),
            None => Ok(ContentComparison::Failed(format!("the check passes, but {symptom}"))),
        }
    }

    async fn first_problem(&self) -> Result<Option<String>, String> {
        let check = self.client.admin().check_cluster(None).await;
        let problems = check.map_err(|error| error.to_string())?.problems;
        Ok(problems.into_iter().next().map(|problem| problem.message))
    }
}

fn names_damage(message: &str) -> bool {
    let message = message.to_lowercase();
    NAMING_WORDS.iter().any(|word| message.contains(word))
}

/// Elects a broker that is in sync. Succeeds once the broker that `admin` asks knows that.
pub async fn lead(
    admin: &Admin,
    part: ContentPartition,
    leader: usize,
) -> Result<DescribedPartition, String> {
    let leader = id(leader);
    let mut found = describe(admin, part).await?;
    if found.leader != leader && found.isr.contains(&leader) {
        let elected =
            admin.elect_leader(part.topic, part.index, LeaderChoice::Broker(leader)).await;
        elected.map_err(|error| error.to_string())?;
        found = describe(admin, part).await?;
    }
    if found.leader == leader {
        return Ok(found);
    }
    Err(format!("{leader} cannot lead: the leader is {}, the ISR {:?}", found.leader, found.isr))
}

async fn describe(admin: &Admin, part: ContentPartition) -> Result<DescribedPartition, String> {
    let topic = admin.describe_topic_metadata(part.topic).await.map_err(|it| it.to_string())?;
    Ok(topic.partitions.into_iter().find(|it| it.partition.get() == part.index).unwrap())
}
