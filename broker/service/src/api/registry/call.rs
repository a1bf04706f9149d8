//! Handles one call of the schema registry. Each outcome has the form of an HTTP response.
//!
//! The rights on a topic apply to its subjects.

use std::future::ready;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use thalweg_cluster::{Image, check_unprotected};
use thalweg_config::{is_protected, is_subject_of};
use thalweg_protocol::native::{
    CallRegistryRequest, CallRegistryResponse, RegistryLeader, SCHEMAS_TOPIC,
};
use thalweg_protocol::{
    BrokerId, ErrorCode, LeaderEpoch, Offset, PartitionIndex, TopicId, TopicPartition,
};
use thalweg_registry::{Code, Error, Facts, HandlerStep, Need, RegistryCaller, Response};
use tokio::time::timeout;

use super::topic;
use crate::api::audit::{AuditedChanges, AuditedEffect, Intent};
use crate::api::superseded::refuse_uncertain_leadership;
use crate::api::{
    Authorized, Call, Checked, Context, Failure, Guard, Hint, Permit, Resource, Services, Started,
    View, Wait, native_fields,
};
use crate::coordinator::{Handled, RegistryCall, RegistryError, SchemaRegistry, SchemasLeadership};

/// The memory of the registry, and the share of a memory limit that it may take instead.
const MEMORY_BYTES_MAX: u64 = 256 * 1024 * 1024;
const MEMORY_LIMIT_DIVISOR: u64 = 8;

/// How long a call waits for the log of a partition that this broker has just been given.
const OPENING_MAX: Duration = Duration::from_secs(1);

const PARTITION: PartitionIndex = PartitionIndex::new(0);

pub struct CallRegistry {
    /// The response, if the path or the rule refuses the call.
    call: Result<thalweg_registry::RouteCall, Box<CallRegistryResponse>>,
    body: Bytes,
}

impl From<CallRegistryRequest> for CallRegistry {
    fn from(CallRegistryRequest { method, path, body }: CallRegistryRequest) -> Self {
        let call = thalweg_registry::RouteCall::parse(&method, &path);
        Self { call: call.map_err(|error| Box::new(answered(error.into()))), body }
    }
}

impl Call for CallRegistry {
    type Response = CallRegistryResponse;

    /// A deposed leader would call a new id unknown.
    const WAIT: Wait<Self> = Wait::ForLeadership(|request, services| {
        let image = services.metadata.image();
        let topic = image.topic_named(SCHEMAS_TOPIC).filter(|_| request.call.is_ok());
        topic.map(|topic| TopicPartition::new(topic.id, PARTITION)).into_iter().collect()
    });

    fn rule(&mut self, guard: &Guard<'_>) -> Authorized<CallRegistryResponse> {
        if let Some(need) = self.call.as_ref().ok().and_then(thalweg_registry::RouteCall::need)
            && let Some(view) = guard.view_to_check(need.operation)
            && let Err(denial) =
                view.require(need.operation, Resource::Topic(deciding_topic(&view, need)))
        {
            self.call = Err(Box::new(failed(denial, None)));
        }
        Ok(Permit::whole())
    }

    fn begin(
        self,
        Checked { services, context, .. }: Checked<Self>,
    ) -> Started<CallRegistryResponse> {
        let call = match self.call {
            Ok(call) => call,
            Err(refusal) => return Started::Ready(Ok(*refusal)),
        };
        let image = services.metadata.image();
        let view = View::new(
            Arc::clone(&image),
            Arc::clone(&context.rights),
            context.request,
            context.meter.clone(),
        );
        let caller = Box::new(Sender { view, image, registry: Arc::clone(&services.registry) });
        let call = Arc::new(RegistryCall { call, body: self.body, caller });
        Started::pending(async move {
            // Give up a little before the connection's timeout, whose error would say less.
            let result =
                timeout(context.timeout / 10 * 9, respond(&services, &context, &call)).await;
            Ok(match result.unwrap_or_else(|_elapsed| Err(timed_out())) {
                Ok(response) => answered(response),
                Err(failure) => {
                    let leader = leader_address(&services, &context, failure.hint);
                    failed(failure, leader)
                }
            })
        })
    }
}

async fn respond(
    services: &Services,
    context: &Context,
    call: &Arc<RegistryCall>,
) -> Result<Response, Failure> {
    let mut images = services.metadata.subscribe();
    loop {
        let image = Arc::clone(&images.borrow_and_update());
        if let Some(refusal) = unavailability(&image) {
            return Ok(refusal.into());
        }
        if image.topic_named(SCHEMAS_TOPIC).is_some() {
            return at_leader(services, context, call, &image).await;
        }
        // The image lacks `_schemas`, so try the call on an empty registry. A response holds if the
        // controller lacks the topic, too. Only a change that would succeed creates the topic.
        // Without a valid response, repeat the call with the next image.
        let empty = ready(Ok((Arc::default(), facts_of_empty(services, &image))));
        match services.registry.step(call, empty).await? {
            HandlerStep::Respond(response)
                if topic::is_missing(services, context.timeout).await? =>
            {
                return Ok(response);
            }
            HandlerStep::Respond(_) => {}
            HandlerStep::Replay(_) | HandlerStep::Append(_) => {
                topic::create(services, context.timeout).await?;
            }
        }
        let stopped = |_| Failure::new(ErrorCode::ShuttingDown, "the broker is stopping");
        images.changed().await.map_err(stopped)?;
    }
}

/// The reason why this cluster has no registry of its own.
fn unavailability(image: &Image) -> Option<Error> {
    let is_foreign = image.topic_named(SCHEMAS_TOPIC).is_some_and(|topic| !topic.is_registry());
    let message = "the topic _schemas belongs to another schema registry; to take it over, stop that registry, and run \
         `thalweg topic alter _schemas --config schema.registry=true`";
    is_foreign.then(|| Code::NotPermitted.because(message.to_owned()))
}

/// Fails unless this broker leads `_schemas`.
pub(crate) async fn leadership(
    services: &Services,
    image: &Image,
) -> Result<(SchemasLeadership, Facts), Failure> {
    let missing = || Failure::new(ErrorCode::LeaderNotAvailable, "_schemas does not exist");
    let topic = image.topic_named(SCHEMAS_TOPIC).ok_or_else(missing)?;
    let entry = topic.partition(PARTITION).expect("every topic has a partition");
    let topic_partition = TopicPartition::new(topic.id, PARTITION);
    let epoch = entry.leader_epoch;
    let table = &services.table;
    if entry.leader == BrokerId::NONE {
        let message = "_schemas has no leader; `thalweg cluster check` says why";
        return Err(Failure::new(ErrorCode::LeaderNotAvailable, message));
    }
    if entry.leader != table.me() {
        let message = format!("broker {} leads _schemas", entry.leader);
        return Err(
            Failure::new(ErrorCode::NotLeader, message).with(Hint::Leader(entry.leader, epoch))
        );
    }
    if !table.is_served(topic_partition, epoch) {
        // Without the log, the next lines fail with the cause.
        drop(timeout(OPENING_MAX, table.wait_until_led(topic_partition, epoch, |_| {})).await);
    }
    refuse_uncertain_leadership(table, topic_partition)?;
    let partition = table.get(topic_partition)?;
    // The facts of the image must be those of the epoch.
    partition.check_leads(epoch)?;
    let facts = Facts {
        topic: topic.id,
        leader_epoch: epoch,
        unclean_epoch: entry.unclean_epoch,
        is_mirror: topic.is_mirror(),
        batch_bytes_max: partition.settings().batch_bytes_max,
        ..facts_of_empty(services, image)
    };
    Ok((SchemasLeadership { partition, epoch }, facts))
}

async fn at_leader(
    services: &Services,
    context: &Context,
    call: &Arc<RegistryCall>,
    image: &Image,
) -> Result<Response, Failure> {
    let (leadership, facts) = leadership(services, image).await?;
    let appended = match services.registry.call(leadership, call, facts).await? {
        Handled::Responded(response) => return Ok(response),
        Handled::Appended(appended) => appended,
    };
    let resource = Resource::Topic(appended.change.topic.as_deref().unwrap_or(SCHEMAS_TOPIC));
    let intent = Intent::new(call.call.operation(), resource, appended.change.summary.clone());
    let mut audited = AuditedChanges::begin(context, false, [intent]);
    let response = appended.confirmed().await?;
    audited.conclude([AuditedEffect::Stored]);
    Ok(response)
}

/// The facts of a topic that is yet to be created.
fn facts_of_empty(services: &Services, image: &Image) -> Facts {
    let share = services.config.memory_limit.map(|limit| limit.bytes() / MEMORY_LIMIT_DIVISOR);
    let bytes_max = share.unwrap_or(u64::MAX).min(MEMORY_BYTES_MAX);
    Facts {
        cluster: image.cluster(),
        topic: TopicId::NONE,
        log_end: Offset::ZERO,
        leader_epoch: LeaderEpoch::FIRST,
        unclean_epoch: LeaderEpoch::UNCHECKED,
        is_mirror: false,
        batch_bytes_max: topic::BATCH_BYTES_MAX,
        bytes_max: usize::try_from(bytes_max).unwrap_or(usize::MAX),
        share_percent_max: services.config.schema_registry.share_percent_max as usize,
        has_old_clients: services.config.schema_registry.old_clients,
        attachments: image.tiering().claim().attachments,
    }
}

fn leader_address(services: &Services, context: &Context, hint: Hint) -> Option<RegistryLeader> {
    let Hint::Leader(leader, _) = hint else { return None };
    let image = services.metadata.image();
    let endpoint = image.broker(leader)?.endpoint(&context.listener)?;
    Some(RegistryLeader { host: endpoint.host.clone(), port: endpoint.port })
}

fn timed_out() -> Failure {
    let message = "the registry has not finished in time, and a change may still take effect; repeat the call";
    Failure::new(ErrorCode::TimedOut, message)
}

fn answered(Response { status, body }: Response) -> CallRegistryResponse {
    CallRegistryResponse { status, body, error: None, leader: None }
}

fn failed(failure: Failure, leader: Option<RegistryLeader>) -> CallRegistryResponse {
    let code = match failure.code {
        ErrorCode::NotAuthorized => Code::Forbidden,
        ErrorCode::TimedOut | ErrorCode::OutcomeUnknown => Code::TimedOut,
        ErrorCode::NotLeader
        | ErrorCode::LeaderNotAvailable
        | ErrorCode::FencedLeaderEpoch
        | ErrorCode::UnknownLeaderEpoch
        | ErrorCode::UnknownTopic
        | ErrorCode::NotController
        | ErrorCode::ShuttingDown => Code::NoLeader,
        _ => Code::LogFailed,
    };
    let Response { status, body } = code.because(failure.message.as_str()).into();
    CallRegistryResponse { status, body, error: Some(native_fields::error(failure)), leader }
}

impl From<RegistryError> for Failure {
    fn from(error: RegistryError) -> Self {
        match error {
            RegistryError::Partition(error) => error.into(),
            other => Self::new(other.code(), other.to_string()),
        }
    }
}

/// The topic whose ACLs decide. A right on `_schemas` stands in for that on the subject's topic,
/// unless an ACL denies that.
fn deciding_topic<'a>(view: &View, need: Need<'a>) -> &'a str {
    let Need { operation, topic: Some(topic) } = need else { return SCHEMAS_TOPIC };
    let own = Resource::Topic(topic);
    let stands_in = !view.is_granted(operation, own)
        && view.is_granted(operation, Resource::Topic(SCHEMAS_TOPIC))
        && !view.denies(operation, own);
    if stands_in { SCHEMAS_TOPIC } else { topic }
}

struct Sender {
    view: View,
    /// Also has the topics that the view hides, whose protection counts all the same.
    image: Arc<Image>,
    registry: Arc<SchemaRegistry>,
}

impl RegistryCaller for Sender {
    fn name(&self) -> &str {
        self.view.user_name()
    }

    fn allows(&self, need: Need<'_>) -> bool {
        self.view.allows(need.operation, Resource::Topic(deciding_topic(&self.view, need)))
    }

    fn require(&self, need: Need<'_>, description: &str) -> Result<(), String> {
        let topic = deciding_topic(&self.view, need);
        self.view.require_concealed(need.operation, topic, description).map_err(|it| it.message)
    }

    fn protection_of(&self, subject: &str) -> Option<String> {
        let mut protected = self.image.live_topics().filter(|topic| is_protected(&topic.configs));
        let topic = protected.find(|it| is_subject_of(subject, it.name.as_str(), &it.configs))?;
        if !self.view.shows(topic.name.as_str()) {
            return Some("a protected topic forbids the permanent deletion of its schemas".into());
        }
        let action = "deleting its schemas permanently";
        check_unprotected(topic, action).err().map(|refusal| refusal.to_string())
    }

    fn warn(&self, warning: &str) {
        self.registry.warn(self.name(), warning);
    }
}
