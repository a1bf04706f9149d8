//! Lists and changes single jobs of a queue, at the leader of their partition.
//!
//! An operator's commands reach the queue's task as variants of `Acknowledgement`, in a request
//! that has no member and fetches nothing.

use std::time::Duration;

use thalweg_groups::check_queue_name;
use thalweg_protocol::native::{
    ChangeJobsRequest, ChangeJobsResponse, ChangedJob, JobAction, JobOutcome, ListJobsRequest,
    ListJobsResponse,
};
use thalweg_protocol::{ErrorCode, TopicPartition};
use thalweg_queues::{Acknowledgement, JobFilter, QueueCommandReport, Request};

use super::receive::failure;
use crate::api::audit::{AuditedChanges, AuditedEffect, Intent, partition_name};
use crate::api::{
    Authorized, Call, Checked, Context, Failure, Guard, Operation, Permit, Resource, Services,
    Started, Wait,
};

const CHANGES_MAX: usize = 1_000;

/// The time for the reads and the save of a request.
const WORK_MAX: Duration = Duration::from_secs(9);

impl Call for ListJobsRequest {
    type Response = ListJobsResponse;
    const WAIT: Wait<Self> = Wait::ForRecords;

    /// The filter reveals keys, so it needs the right to read.
    fn rule(&mut self, guard: &Guard<'_>) -> Authorized<ListJobsResponse> {
        guard.require(Operation::Describe, Resource::Group(&self.group))?;
        guard.view().require_by_id(Operation::Read, self.topic)?;
        Ok(Permit::whole())
    }

    fn begin(self, Checked { services, context, .. }: Checked<Self>) -> Started<ListJobsResponse> {
        let Self { group, topic, partition, state, only_blocking, key, jobs_max } = self;
        let jobs_max = usize::try_from(jobs_max).unwrap_or(usize::MAX);
        let list = Acknowledgement::List(JobFilter { state, only_blocking, key, jobs_max });
        Started::pending(async move {
            let topic_partition = TopicPartition::new(topic, partition);
            match run(&services, &context, &group, topic_partition, vec![list]).await?.pop() {
                Some(QueueCommandReport::List(list)) => Ok(list),
                _ => Err(Failure::new(ErrorCode::Internal, "the queue has returned no list")),
            }
        })
    }
}

impl Call for ChangeJobsRequest {
    type Response = ChangeJobsResponse;

    fn rule(&mut self, guard: &Guard<'_>) -> Authorized<ChangeJobsResponse> {
        guard.require(Operation::Read, Resource::Group(&self.group))?;
        guard.view().require_by_id(Operation::Read, self.topic)?;
        Ok(Permit::whole())
    }

    fn begin(
        self,
        Checked { services, context, .. }: Checked<Self>,
    ) -> Started<ChangeJobsResponse> {
        let Self { group, topic, partition, changes } = self;
        if let Err(failure) = check(&changes) {
            return Started::Ready(Err(failure));
        }
        let topic_partition = TopicPartition::new(topic, partition);
        let name = partition_name(&services.metadata.image(), topic_partition);
        let intent =
            Intent::new(Operation::Read, Resource::Group(&group), describe(&name, changes.iter()));
        let mut audited = AuditedChanges::begin(&context, false, [intent]);
        Started::pending(async move {
            let commands = changes.iter().copied().map(Acknowledgement::Change).collect();
            let reports =
                audited.check(run(&services, &context, &group, topic_partition, commands).await)?;
            let outcome = |report| {
                if let QueueCommandReport::Change(outcome) = report { Some(outcome) } else { None }
            };
            let outcomes: Vec<_> = reports.into_iter().filter_map(outcome).collect();
            let changed = changes.iter().zip(&outcomes).filter(|it| *it.1 == JobOutcome::Changed);
            audited.conclude([if outcomes.contains(&JobOutcome::Changed) {
                AuditedEffect::StoredAs(vec![describe(&name, changed.map(|(change, _)| change))])
            } else {
                AuditedEffect::Nothing
            }]);
            Ok(ChangeJobsResponse { outcomes })
        })
    }
}

fn check(changes: &[ChangedJob]) -> Result<(), Failure> {
    let message = if changes.len() > CHANGES_MAX {
        format!("the request changes {} jobs; expected at most {CHANGES_MAX}", changes.len())
    } else if changes
        .iter()
        .any(|change| (change.action == JobAction::Redrive) != change.letter.is_some())
    {
        "a redrive must name its dead letter, and no other change may".to_owned()
    } else {
        return Ok(());
    };
    Err(Failure::new(ErrorCode::InvalidRequest, message))
}

/// Such as `in jobs:0, skip offset 7, 9; retry offset 8`.
fn describe<'a>(partition: &str, changes: impl Iterator<Item = &'a ChangedJob>) -> String {
    let changes: Vec<_> = changes.collect();
    let runs = changes.chunk_by(|one, next| one.action == next.action).map(|run| {
        let action = match run[0].action {
            JobAction::Retry => "retry",
            JobAction::Skip => "skip",
            JobAction::Redrive => "redrive",
            _ => "discard",
        };
        let offsets: Vec<_> = run.iter().map(|change| change.offset.to_string()).collect();
        format!("{action} offset {}", offsets.join(", "))
    });
    format!("in {partition}, {}", runs.collect::<Vec<_>>().join("; "))
}

/// Fails if any of the commands fails.
async fn run(
    services: &Services,
    context: &Context,
    group: &str,
    topic_partition: TopicPartition,
    commands: Vec<Acknowledgement>,
) -> Result<Vec<QueueCommandReport>, Failure> {
    check_queue_name(group)?;
    let request = Request {
        member: None,
        acknowledgements: commands.into_iter().map(|command| (topic_partition, command)).collect(),
        fetch: None,
        closes: false,
        timeout: context.timeout.saturating_sub(context.timeout / 10).min(WORK_MAX),
    };
    let (response, _) =
        services.queues.begin(group, request)?.response(std::future::pending()).await?;
    match response.acknowledged.iter().find_map(|result| result.as_ref().err()) {
        Some(error) => Err(failure(error, topic_partition, services)),
        None => Ok(response.reports),
    }
}
