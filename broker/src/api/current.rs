//! Delays answers that could be outdated until this broker knows that no other one has replaced it as leader or controller.
//!
//! A broker that was paused or isolated may not know yet that another one leads. Topics with one replica do not need this
//! check, because no other broker can lead them.

use std::sync::Arc;
use std::time::Duration;

use thalweg_protocol::{ErrorCode, TopicPartition};

use super::dispatch::begin_now;
use super::superseded::may_be_superseded;
use super::{Context, Failure, Request, Response, Services, Started};
use crate::cluster::OFFSETS_TOPIC;
use crate::partition::OffsetQuery;

/// The interval at which a waiting request checks whether the followers have fetched recently enough.
const CHECK_EVERY: Duration = Duration::from_millis(50);

/// Whether the answer could be outdated because another broker has made changes that this one does not know.
pub(super) fn may_be_outdated(services: &Services, request: &Request) -> bool {
    !services.lease.is_current() && may_be_superseded(services, &told_of(services, request))
}

/// Answers once this broker's view of the cluster is current again, or once the other replicas have shown that they still
/// follow it.
pub(super) fn begin_later(services: Arc<Services>, request: Request, context: Context) -> Started {
    Started::Pending(Box::pin(async move {
        let within = context.timeout;
        let partitions = told_of(&services, &request);
        let followed = async {
            while may_be_superseded(&services, &partitions) {
                tokio::time::sleep(CHECK_EVERY).await;
            }
        };
        let current = async {
            tokio::select! {
                () = services.lease.current() => {}
                () = followed => {}
            }
        };
        if tokio::time::timeout(within, current).await.is_err() {
            let message = "this broker has no contact with the controller: another one may have taken its place";
            return Err(Failure::new(ErrorCode::TimedOut, message));
        }
        finish(begin_now(services, request, context)).await
    }))
}

async fn finish(mut begun: Started) -> Result<Response, Failure> {
    loop {
        begun = match begun {
            Started::Ready(answer) => return answer,
            Started::Pending(waiting) => return waiting.await,
            Started::Blocking(held) => held.await,
            Started::NoResponse(_) => {
                return Err(Failure::new(ErrorCode::Internal, "a read that wants no answer"));
            }
        }
    }
}

/// The replicated partitions whose newest records the answer depends on.
fn told_of(services: &Services, request: &Request) -> Vec<TopicPartition> {
    let image = services.metadata.image();
    let is_replicated =
        |at: &TopicPartition| image.partition(*at).is_some_and(|it| it.replicas.len() > 1);
    match request {
        Request::ListOffsets(request) => {
            let latest = request.items.iter().filter(|it| it.query == OffsetQuery::Latest);
            latest.map(|item| item.partition).filter(is_replicated).collect()
        }
        Request::Group(request) if request.reads() => {
            let Some(topic) = image.topic_named(OFFSETS_TOPIC) else { return Vec::new() };
            let me = services.config.broker_id();
            let led = topic.partitions.iter().filter(|partition| partition.leader == me);
            let led = led.map(|partition| TopicPartition::new(topic.id, partition.index));
            led.filter(is_replicated).collect()
        }
        _ => Vec::new(),
    }
}
