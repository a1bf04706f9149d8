//! Describes the moves and drains in the metadata, with the progress that the controller knows.

use std::sync::Arc;
use std::time::Duration;

use thalweg_protocol::BrokerId;

use crate::api::{
    Call, Checked, Context, Guard, Operation, Permit, Resource, Services, Started, Verdict, View,
    Wait,
};
use crate::cluster::{Balance, BalanceReport, Image, OPERATIONS_SINCE};

/// The longest wait for the controller. The metadata alone still shows which partitions move.
const REPORT_WAIT_MAX: Duration = Duration::from_secs(1);

#[derive(Debug)]
pub(crate) struct Request;

#[derive(Debug)]
pub(crate) struct Response {
    /// Has the moves. If there is a report, the view is at least as new.
    pub(crate) view: View,
    /// `None` if the metadata version has no moves.
    pub(crate) balance: Option<Balance>,
    /// `None` without moves in the metadata version, or if the controller does not respond.
    pub(crate) report: Option<BalanceReport>,
    pub(crate) drains: Vec<Drain>,
}

/// The duties that a draining broker still has.
#[derive(Debug)]
pub(crate) struct Drain {
    pub(crate) broker: BrokerId,
    pub(crate) replicas: usize,
    pub(crate) log_bytes: Option<u64>,
    /// Includes the controller, because commands wait for this before they remove the broker.
    pub(crate) is_voter: bool,
}

impl Call for Request {
    type Response = Response;
    const WAIT: Wait<Self> = Wait::Ordinary;

    /// The view leaves out the moves of topics that the caller may not describe.
    fn rule(&mut self, guard: &Guard<'_>) -> Verdict<Response> {
        guard.require(Operation::Describe, Resource::Cluster)?;
        Ok(Permit::whole())
    }

    fn begin(
        self,
        services: Arc<Services>,
        context: Context,
        _: Checked<Self>,
    ) -> Started<Response> {
        Started::pending(async move {
            let wait = REPORT_WAIT_MAX.min(context.timeout / 2);
            let report = services.metadata.describe_balance(wait).await.ok();
            let image = services.metadata.image();
            let has_moves = image.metadata_version() >= OPERATIONS_SINCE;
            let report = report.filter(|_| has_moves);
            let drains = image.draining().iter().map(|id| drain(&image, report.as_ref(), *id));
            let drains = drains.collect();
            let balance = has_moves.then(|| image.settings().balance());
            let view = Guard::new(&services, &context).view();
            Ok(Response { view, balance, report, drains })
        })
    }
}

fn drain(image: &Image, report: Option<&BalanceReport>, broker: BrokerId) -> Drain {
    let replicas = image.partitions().filter(|(_, partition)| partition.replica(broker).is_some());
    let size = report.and_then(|report| report.log_bytes.iter().find(|(id, _)| *id == broker));
    Drain {
        broker,
        replicas: replicas.count(),
        log_bytes: size.map(|(_, bytes)| *bytes),
        is_voter: image.votes_or_controls(broker),
    }
}
