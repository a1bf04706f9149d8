//! Changes settings of topics and the throttles of brokers, which Kafka's tools can name in one request.

use std::sync::Arc;

use tokio::time::Instant;

use super::topics::Alter;
use super::{
    Call, Checked, Context, Failure, Guard, Operation, Permit, Resource, Services, Started,
    Verdict, Wait, begin_checked,
};
use crate::cluster::request::ChangeSettings;
use crate::cluster::{OPERATIONS_SINCE, SettingEdit, TopicChange};

/// Changes; each succeeds or fails on its own.
#[derive(Debug)]
pub(crate) struct Request {
    pub(crate) changes: Vec<Change>,
    pub(crate) validate_only: bool,
}

#[derive(Debug)]
pub(crate) enum Change {
    Topic(TopicChange),
    /// The throttles of one broker, or their defaults for all brokers.
    Throttles(Vec<SettingEdit>),
}

/// The result of each change, in the order of the request.
pub(crate) type Results = Vec<Result<(), Failure>>;

impl Call for Request {
    type Response = Results;
    const WAIT: Wait<Self> = Wait::Ordinary;

    /// The changes of topics become a request of their own, which has its rule.
    fn rule(&mut self, guard: &Guard<'_>) -> Verdict<Results> {
        let check = |change: &Change| match change {
            Change::Topic(_) => Ok(()),
            Change::Throttles(_) => guard.require(Operation::AlterConfigs, Resource::Cluster),
        };
        Ok(Permit::each(&mut self.changes, check, |_, failure| Err(failure), |results| results))
    }

    fn begin(
        self,
        services: Arc<Services>,
        context: Context,
        _: Checked<Self>,
    ) -> Started<Results> {
        let deadline = Instant::now() + context.timeout;
        let Self { changes, validate_only } = self;
        let (mut topics, mut throttles) = (Vec::new(), Vec::new());
        for (place, change) in changes.into_iter().enumerate() {
            match change {
                Change::Topic(change) => topics.push(change),
                Change::Throttles(edits) => throttles.push((place, edits)),
            }
        }
        let topics = begin_checked(Alter { topics, validate_only }, Arc::clone(&services), context);
        Started::pending(async move {
            let topics = topics.response().await?.topics;
            let mut results: Results = topics.into_iter().map(|(_, result)| result).collect();
            for (place, edits) in throttles {
                let result = throttle(&services, edits, validate_only, deadline).await;
                results.insert(place.min(results.len()), result);
            }
            Ok(results)
        })
    }
}

async fn throttle(
    services: &Services,
    edits: Vec<SettingEdit>,
    validate_only: bool,
    deadline: Instant,
) -> Result<(), Failure> {
    // `kafka-reassign-partitions --verify` deletes all throttles, also in a cluster that cannot have any.
    let has_none = services.metadata.image().metadata_version() < OPERATIONS_SINCE;
    if has_none && edits.iter().all(|edit| edit.value.is_none()) {
        return Ok(());
    }
    let left = deadline.saturating_duration_since(Instant::now());
    Ok(services.metadata.execute(ChangeSettings { edits, validate_only }, left).await?)
}
