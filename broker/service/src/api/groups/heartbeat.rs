//! Heartbeats of members whose partitions the broker assigns, and of the members of queues.

use std::time::Duration;

use thalweg_auth::Rights;
use thalweg_config::{GroupSettings, GroupsConfig};
use thalweg_groups::{ClientInfo, Heartbeat, HeartbeatAnswer, MemberRole, ShardResponse, Viewer};
use thalweg_protocol::MemberEpoch;
use thalweg_units::Millis;

use super::ask::ask;
use crate::api::queues::prepare_join;
use crate::api::{
    Authorized, Call, Checked, Context, Guard, Operation, Permit, Resource, Services, Started,
};

/// The number of heartbeats in a session while no partitions move, as in Kafka.
const HEARTBEATS_PER_SESSION: u32 = 9;

/// A heartbeat of Kafka's consumers, which leave the session timeout and the interval to the
/// broker.
#[derive(Debug)]
pub struct PacedHeartbeat(pub Heartbeat);

/// The heartbeat of a worker, whose timeouts are settings of its queue.
#[derive(Debug)]
pub struct QueueHeartbeat {
    heartbeat: Heartbeat,
    role: MemberRole,
}

impl QueueHeartbeat {
    /// `names` are the member's topics, unless they have not changed.
    pub fn new(
        role: MemberRole,
        group: String,
        member: String,
        epoch: MemberEpoch,
        names: Option<Vec<String>>,
    ) -> Self {
        let heartbeat = Heartbeat {
            group,
            member,
            instance: None,
            epoch,
            session_timeout_ms: 0,
            drain_timeout_ms: 0,
            names,
            pattern: None,
            assignor: None,
            owned: None,
            client: ClientInfo::default(),
            viewer: Viewer::Unrestricted,
        };
        Self { heartbeat, role }
    }
}

impl Call for QueueHeartbeat {
    type Response = HeartbeatAnswer;

    fn rule(&mut self, guard: &Guard<'_>) -> Authorized<HeartbeatAnswer> {
        self.heartbeat.rule(guard)
    }

    fn begin(self, Checked { services, context, .. }: Checked<Self>) -> Started<HeartbeatAnswer> {
        let Self { heartbeat, role } = self;
        let settings =
            GroupSettings::of(services.metadata.image().group_configs().of(&heartbeat.group));
        let config = &services.config.groups;
        let whole = |time: Duration| u32::try_from(time.as_millis()).unwrap_or(u32::MAX);
        let min = ms(config.session_timeout_ms_min);
        let max = ms(config.session_timeout_ms_max);
        let session_timeout_ms = whole(settings.session_timeout).min(max).max(min);
        let heartbeat_interval_ms = whole(settings.heartbeat_interval).min(session_timeout_ms / 3);
        let heartbeat = with_sender(Heartbeat { session_timeout_ms, ..heartbeat }, &context);
        let may_add_topics = settings.is_auto_created && heartbeat.epoch > MemberEpoch::JOIN;
        let may_begin = role == MemberRole::ShareConsumer
            && heartbeat.names.is_some()
            && (heartbeat.epoch == MemberEpoch::JOIN || may_add_topics);
        let send = move |services: &Services, context: &Context, heartbeat| {
            let request = thalweg_groups::Request::QueueHeartbeat(heartbeat, role);
            ask(services, request, context, move |answer| {
                let ShardResponse::Heartbeat(answer) = answer else { return None };
                Some(paced(answer, heartbeat_interval_ms))
            })
        };
        if !may_begin {
            return send(&services, &context, heartbeat);
        }
        Started::pending(async move {
            if let Some(names) = &heartbeat.names {
                prepare_join(&services, &context, &heartbeat.group, names).await?;
            }
            send(&services, &context, heartbeat).response().await
        })
    }
}

impl Call for Heartbeat {
    type Response = HeartbeatAnswer;

    fn rule(&mut self, guard: &Guard<'_>) -> Authorized<HeartbeatAnswer> {
        guard.require(Operation::Read, Resource::Group(&self.group))?;
        // The coordinator matches a pattern only with topics that the member may describe.
        for name in self.names.iter().flatten() {
            guard.require(Operation::Describe, Resource::Topic(name))?;
        }
        let Some(view) = guard.view_to_check(Operation::Describe) else {
            return Ok(Permit::whole());
        };
        // A heartbeat need not repeat the subscription, and may have the id of another user's
        // member.
        Ok(Permit::whole().amended(move |answer: &mut HeartbeatAnswer| {
            for topic in answer.target.iter_mut().flatten() {
                if !view.shows(&topic.name) {
                    topic.name.clear();
                }
            }
        }))
    }

    fn begin(self, Checked { services, context, .. }: Checked<Self>) -> Started<HeartbeatAnswer> {
        send(&services, self, &context, |answer| answer)
    }
}

impl Call for PacedHeartbeat {
    type Response = HeartbeatAnswer;

    fn rule(&mut self, guard: &Guard<'_>) -> Authorized<HeartbeatAnswer> {
        self.0.rule(guard)
    }

    fn begin(self, Checked { services, context, .. }: Checked<Self>) -> Started<HeartbeatAnswer> {
        let config = &services.config.groups;
        let heartbeat = with_timeouts(config, self.0);
        let calm = session_timeout_ms(config) / HEARTBEATS_PER_SESSION;
        send(&services, heartbeat, &context, move |answer| paced(answer, calm))
    }
}

fn send(
    services: &Services,
    heartbeat: Heartbeat,
    context: &Context,
    adapt: impl FnOnce(HeartbeatAnswer) -> HeartbeatAnswer + Send + 'static,
) -> Started<HeartbeatAnswer> {
    let heartbeat = with_sender(heartbeat, context);
    ask(services, thalweg_groups::Request::Heartbeat(heartbeat), context, |answer| {
        let ShardResponse::Heartbeat(answer) = answer else { return None };
        Some(adapt(answer))
    })
}

fn with_sender(heartbeat: Heartbeat, context: &Context) -> Heartbeat {
    Heartbeat { client: (*context.client).clone(), viewer: viewer(&context.rights), ..heartbeat }
}

fn viewer(rights: &Rights) -> Viewer {
    if !rights.is_restricted() {
        return Viewer::Unrestricted;
    }
    let identity = rights.identity();
    let name = identity.principal.name().into();
    let token_groups = identity.groups.clone();
    Viewer::User { name, token_groups, address: identity.address }
}

/// The same heartbeat, with the timeouts of the broker.
fn with_timeouts(config: &GroupsConfig, heartbeat: Heartbeat) -> Heartbeat {
    let longest_drain = ms(config.drain_timeout_ms_max);
    Heartbeat {
        session_timeout_ms: session_timeout_ms(config),
        // Applications choose up to 24 days, so that they are never removed for slow work.
        drain_timeout_ms: heartbeat.drain_timeout_ms.min(longest_drain),
        ..heartbeat
    }
}

/// The same response. The next heartbeat comes sooner than after `calm` milliseconds only while
/// partitions may move.
fn paced(answer: HeartbeatAnswer, calm: u32) -> HeartbeatAnswer {
    let interval = if answer.is_settled { calm } else { calm.min(answer.heartbeat_interval_ms) };
    HeartbeatAnswer { heartbeat_interval_ms: interval, ..answer }
}

fn session_timeout_ms(config: &GroupsConfig) -> u32 {
    let min = config.session_timeout_ms_min;
    let max = config.session_timeout_ms_max;
    ms(config.consumer_session_timeout_ms.min(max).max(min))
}

fn ms(time: Millis) -> u32 {
    u32::try_from(time.ms()).unwrap_or(u32::MAX)
}
