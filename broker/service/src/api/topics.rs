//! Creates, deletes and alters topics: asks the controller, then waits until the change is in the
//! image and, for new partitions, until their leaders serve them.

mod audit;

use std::iter::{from_fn, once};
use std::sync::Arc;
use std::time::Duration;

use thalweg_cluster::request::{AlterTopics, ChangeFactor, DeleteTopics, TrashTopics};
use thalweg_cluster::{
    ControllerRequest, ControllerResponse, CreatedTopic, Deletion, Each, Image, MetadataError,
    NewTopic, Refusal, TopicChange, TopicSelector, TopicSettings, inherit_from_trash,
};
use thalweg_config::{AppliedDefaults, LikelySeconds, WantedTopic};
use thalweg_partition::refusal_of_all;
use thalweg_protocol::mirror::MIRROR_SOURCE;
use thalweg_protocol::native::AlterTopic;
use thalweg_protocol::{DirectoryId, ErrorCode, TimestampMs, TopicId, TopicName, TopicPartition};
use thalweg_storage::WritePriority;
use thalweg_units::timestamp;
use tokio::sync::watch;
use tokio::time::{Instant, timeout_at};

use super::audit::{AuditedChanges, AuditedEffect};
use super::clients::RefusalKind;
use super::{
    Authorized, Call, Checked, Context, Failure, Guard, Operation, Permit, Resource, Services,
    Started, begin_checked,
};

/// Topics to create; each succeeds or fails on its own.
#[derive(Debug)]
pub struct Create {
    pub topics: Vec<NewTopic>,
    pub validate_only: bool,
    /// Whether the client has only asked for the metadata of these topics.
    pub is_automatic: bool,
}

/// Topics to delete; each succeeds or fails on its own.
#[derive(Debug)]
pub struct Delete {
    pub topics: Vec<TopicSelector>,
    /// Whether they bypass the trash.
    pub purge: bool,
    pub validate_only: bool,
}

/// Topics to change. The changes of one topic are atomic. A replication factor may be
/// [`AlterTopic::AUTOMATIC_FACTOR`].
#[derive(Debug)]
pub struct Alter {
    pub topics: Vec<TopicChange>,
    pub validate_only: bool,
}

/// The created topics, in the order of the request.
#[derive(Debug)]
pub struct Created {
    pub topics: Vec<(String, Result<CreatedTopic, Failure>)>,
    /// The defaults of the settings that the topics do not have.
    pub defaults: AppliedDefaults,
}

/// The result for each topic, in the order of the request.
#[derive(Debug)]
pub struct Deleted {
    pub topics: Vec<(DeletedTopic, Result<(), Failure>)>,
}

/// A topic that was to be deleted.
#[derive(Debug)]
pub struct DeletedTopic {
    /// Its name; empty if the request has an unknown id.
    pub name: String,
    /// Its id; [`TopicId::NONE`] if the request has an unknown name.
    pub id: TopicId,
    /// The time until which it can be restored, if it is in the trash now.
    pub expiry: Option<TimestampMs>,
}

/// The result for each topic, in the order of the request.
#[derive(Debug)]
pub struct Outcomes {
    pub topics: Vec<(String, Result<(), Failure>)>,
}

impl Call for Create {
    type Response = Created;

    fn rule(&mut self, guard: &Guard<'_>) -> Authorized<Created> {
        Ok(Permit::each(
            &mut self.topics,
            |topic| require_for_creation(guard, topic),
            |topic, failure| (topic.name.clone(), Err(failure)),
            |it| &mut it.topics,
        ))
    }

    fn begin(self, Checked { services, context, .. }: Checked<Self>) -> Started<Created> {
        Started::pending(create(services, self, context))
    }
}

/// A mirror has the producer ids and timestamps of another cluster, which no right on a topic
/// covers.
fn require_for_creation(guard: &Guard<'_>, topic: &NewTopic) -> Result<(), Failure> {
    guard.require(Operation::Create, Resource::Topic(&topic.name))?;
    if topic.configs.iter().any(|(key, _)| key == MIRROR_SOURCE) {
        guard.require(Operation::Alter, Resource::Cluster)?;
    }
    Ok(())
}

async fn create(
    services: Arc<Services>,
    mut request: Create,
    context: Context,
) -> Result<Created, Failure> {
    if request.topics.is_empty() {
        return Ok(Created { topics: Vec::new(), defaults: services.defaults() });
    }
    let deadline = Instant::now() + context.timeout;
    let names: Vec<_> = request.topics.iter().map(|topic| topic.name.clone()).collect();
    let likely_seconds: Vec<_> = request
        .topics
        .iter()
        .map(|topic| {
            find_likely_seconds(topic.configs.iter().map(|(key, value)| (key, Some(value))))
        })
        .collect();
    let created = services.clock.trusted_time();
    for topic in &mut request.topics {
        topic.created = created;
    }
    let no_space = no_space(&services);
    // Without space, still validate: an invalid topic gets its own error, the others `no_space`.
    let validate_only = request.validate_only || no_space.is_some();
    let is_automatic = request.is_automatic;
    let before = services.metadata.image();
    let intents = request.topics.iter().map(|topic| audit::creation(topic, is_automatic));
    let mut audited = AuditedChanges::begin(&context, validate_only, intents);
    let results = audited
        .check(create_once_formed(&services, request.topics, validate_only, deadline).await)?;
    let defaults = services.defaults();
    audited.conclude(results.iter().map(|result| {
        AuditedEffect::of(result, |topic| audit::created(&before, topic, is_automatic, &defaults))
    }));
    if !validate_only {
        let partitions = results.iter().flatten().map(|topic| topic.partitions.unsigned_abs());
        context.meter.created_partitions(partitions.map(u64::from).sum());
    }
    let mut topics = Vec::with_capacity(names.len());
    for ((name, likely_seconds), result) in names.into_iter().zip(likely_seconds).zip(results) {
        let created =
            result.map_err(|refusal| with_similar_topic(&services, &context, &name, refusal));
        let created = created.and_then(|topic| no_space.clone().map_or(Ok(topic), Err));
        if let Err(failure) = &created
            && !request.validate_only
        {
            note_refusal(&context, &name, failure, is_automatic);
        }
        if let Ok(topic) = &created
            && !validate_only
        {
            warn_of_seconds(&name, &likely_seconds);
            warn_of_minimum(&services, &name);
            wait_until_served(&services, topic.id, deadline).await?;
        }
        topics.push((name, created));
    }
    Ok(Created { topics, defaults })
}

/// The response to an automatic creation has no place for the reason.
fn note_refusal(context: &Context, name: &str, failure: &Failure, is_automatic: bool) {
    let kind = match failure.code {
        ErrorCode::TopicExists => return,
        ErrorCode::LeaderNotAvailable => RefusalKind::Minor,
        _ if is_automatic => RefusalKind::Final,
        _ => RefusalKind::Minor,
    };
    let reason = format!("the topic cannot be created: {failure}");
    context.meter.refused(kind, Resource::Topic(name), None, &reason);
}

/// Adds the topic from which metrics would not distinguish the refused name, if the caller may
/// describe that topic.
fn with_similar_topic(
    services: &Services,
    context: &Context,
    name: &str,
    refusal: Refusal,
) -> Failure {
    let mut failure = Failure::from(refusal);
    let image = services.metadata.image();
    if failure.code == ErrorCode::InvalidTopicName
        && let Ok(name) = TopicName::new(name)
        && let Some(other) = image.with_same_metric_name(&name)
        && context.rights.allows(&image, Operation::Describe, Resource::Topic(other.as_str()))
    {
        failure.message = format!("{}; that topic is {other}", failure.message);
    }
    failure
}

/// The number of brokers from which a cluster can give a topic its default number of replicas.
const FORMED_BROKERS: usize = 3;

/// Asks the controller. While the cluster is being formed, it refuses topics that need more
/// brokers. Kafka's admin clients do not repeat such a request, so this waits for the brokers, for
/// up to half of the time.
async fn create_once_formed(
    services: &Services,
    topics: Vec<NewTopic>,
    validate_only: bool,
    deadline: Instant,
) -> Result<Each<CreatedTopic>, Failure> {
    let metadata = &services.metadata;
    let left = || deadline.saturating_duration_since(Instant::now());
    let is_formed = |image: &Arc<Image>| image.brokers().len() >= FORMED_BROKERS;
    if services.config.join.is_empty() || is_formed(&metadata.image()) {
        return Ok(metadata.create_topics(topics, validate_only, left()).await?);
    }
    let needs_brokers = |result: &Result<CreatedTopic, Refusal>| {
        result.as_ref().is_err_and(|refusal| refusal.code() == ErrorCode::LeaderNotAvailable)
    };
    let mut newest = metadata.subscribe();
    let waiting_ends = deadline - left() / 2;
    while metadata.create_topics(topics.clone(), true, left()).await?.iter().any(needs_brokers) {
        if !matches!(timeout_at(waiting_ends, newest.changed()).await, Ok(Ok(()))) {
            break;
        }
    }
    Ok(metadata.create_topics(topics, validate_only, left()).await?)
}

/// The request for a topic of the setting `create_topics`.
pub fn wanted_topic(wanted: &WantedTopic) -> NewTopic {
    let policy = wanted.cleanup_policy.iter().cloned();
    NewTopic {
        name: wanted.name.to_string(),
        partitions: Some(wanted.partitions),
        replication_factor: wanted.replication_factor,
        configs: policy.map(|policy| ("cleanup.policy".to_owned(), policy)).collect(),
        ..NewTopic::default()
    }
}

/// How long other responses of a connection may wait for one that creates topics.
const DELAY_MAX: Duration = Duration::from_millis(200);

/// Creates topics with the default settings, and waits until they can be used. The wait is short if
/// another response of the connection waits for this one. Returns the reason for each topic that
/// cannot be used yet. The namesake of a topic in the trash gets its number of partitions, and the
/// settings that protect its records.
pub(super) async fn create_missing(
    services: &Arc<Services>,
    names: Vec<String>,
    context: &Context,
    within: Duration,
) -> Vec<(String, Failure)> {
    let context = Context { timeout: context.timeout.min(within), ..context.clone() };
    let deadline = Instant::now() + context.timeout;
    let image = services.metadata.image();
    let defaults = services.defaults().topics();
    let topic = |name: &String| {
        // A client that comes before the start has created this topic must not give it the
        // defaults.
        let wanted = services.config.create_topics.iter().find(|it| it.name.as_str() == name);
        // Only Kafka's clients create topics in this way.
        let usual =
            || NewTopic { name: name.clone(), needs_metric_name: true, ..NewTopic::default() };
        let mut topic = wanted.map_or_else(usual, wanted_topic);
        // Each key keeps its partition, so that a restore can join both topics.
        if let Some(deleted) = image.trashed_named(name).next_back() {
            topic.partitions = i32::try_from(deleted.partitions.len()).ok();
        }
        inherit_from_trash(&image, &defaults, &mut topic);
        topic
    };
    let request = Create {
        topics: names.iter().map(topic).collect(),
        validate_only: false,
        is_automatic: true,
    };
    let early_end = context.early_end.clone().unwrap_or_default();
    let early_end = async {
        early_end.cancelled().await;
        tokio::time::sleep(DELAY_MAX).await;
    };
    let created = tokio::select! {
        created = begin_checked(request, Arc::clone(services), context).response() => created.ok(),
        () = early_end => None,
    };
    let Some(created) = created else {
        // The controller is away, or the leaders need more time.
        let later = |name: String| {
            let message = format!("topic {name:?} cannot be used yet; try again");
            (name, Failure::new(ErrorCode::LeaderNotAvailable, message))
        };
        return names.into_iter().map(later).collect();
    };
    let mut refused = Vec::new();
    for (name, result) in created.topics {
        match result {
            Ok(_) => {}
            // Another client has just created it.
            Err(failure) if failure.code == ErrorCode::TopicExists => {
                let id = services.metadata.image().topic_named(&name).map(|topic| topic.id);
                if let Some(id) = id {
                    drop(wait_until_served(services, id, deadline).await);
                }
            }
            Err(failure) => refused.push((name, failure)),
        }
    }
    refused
}

impl Call for Delete {
    type Response = Deleted;

    fn rule(&mut self, guard: &Guard<'_>) -> Authorized<Deleted> {
        let view = guard.view();
        let check = |topic: &TopicSelector| match topic {
            TopicSelector::Name { name } => view.require(Operation::Delete, Resource::Topic(name)),
            TopicSelector::Id { id } => view.require_by_id(Operation::Delete, *id),
        };
        let refused =
            |topic: &TopicSelector, failure| (DeletedTopic::named_by(topic), Err(failure));
        Ok(Permit::each(&mut self.topics, check, refused, |it| &mut it.topics))
    }

    fn begin(self, Checked { services, context, .. }: Checked<Self>) -> Started<Deleted> {
        if self.topics.is_empty() {
            return Started::Ready(Ok(Deleted { topics: Vec::new() }));
        }
        if !services.config.delete_topics {
            let message = "this broker deletes no topics: its setting delete_topics (delete.topic.enable) is false";
            let refuse = |topic| {
                (
                    DeletedTopic::named_by(topic),
                    Err(Failure::new(ErrorCode::InvalidRequest, message)),
                )
            };
            return Started::Ready(Ok(Deleted {
                topics: self.topics.iter().map(refuse).collect(),
            }));
        }
        Started::pending(delete(services, self, context))
    }
}

async fn delete(
    services: Arc<Services>,
    request: Delete,
    context: Context,
) -> Result<Deleted, Failure> {
    let deadline = Instant::now() + context.timeout;
    let image = services.metadata.image();
    let validate_only = request.validate_only;
    let topics: Vec<_> = request.topics.iter().map(|topic| identify(&image, topic)).collect();
    let defaults = services.defaults();
    let intents = topics.iter().map(|topic| audit::deletion(&image, &topic.name, &defaults));
    let mut audited = AuditedChanges::begin(&context, validate_only, intents);
    let results = audited.check(ask_to_delete(&services, request, context.timeout).await)?;
    audited.conclude(
        results.iter().map(|result| AuditedEffect::of(result, |_| AuditedEffect::Stored)),
    );
    // Otherwise this broker could still acknowledge records after the response, and delete them.
    wait_for_image(&services, services.table.watch_logs_settled(), deadline).await;
    let results = topics.into_iter().zip(results).map(|(mut topic, result)| {
        if let Ok(deletion) = &result {
            topic.id = deletion.topic;
            topic.expiry = deletion.expiry;
        }
        if let Some(expiry) = topic.expiry.filter(|_| !validate_only) {
            let until = timestamp::print(expiry);
            tracing::info!(topic = %topic.name, id = %topic.id, %until, "put a deleted topic into the trash");
        }
        (topic, result.map(drop).map_err(Failure::from))
    });
    Ok(Deleted { topics: results.collect() })
}

async fn ask_to_delete(
    services: &Services,
    Delete { topics, purge, validate_only }: Delete,
    timeout: Duration,
) -> Result<Each<Deletion>, Failure> {
    let request: ControllerRequest = if purge {
        DeleteTopics { topics }.into()
    } else {
        TrashTopics { topics, now: services.clock.stamp() }.into()
    };
    let response = if validate_only {
        request.plan(&services.metadata.image(), &services.purger.rules, &mut || 0)?.1
    } else {
        services.metadata.submit(request, timeout).await?
    };
    match response {
        ControllerResponse::TopicsTrashed { deletions } => Ok(deletions),
        ControllerResponse::TopicsDeleted { topics } => {
            let for_good = |topic| Deletion { topic, expiry: None };
            Ok(topics.into_iter().map(|result| result.map(for_good)).collect())
        }
        other => {
            let message = format!("the controller has answered a deletion with {}", other.name());
            Err(Failure::new(ErrorCode::Internal, message))
        }
    }
}

/// Adds the name to an id, or the id to a name, while the topic still exists.
fn identify(image: &Image, selector: &TopicSelector) -> DeletedTopic {
    let topic = match selector {
        TopicSelector::Name { name } => image.topic_named(name),
        TopicSelector::Id { id } => image.live_topic(*id),
    };
    topic.map_or_else(
        || DeletedTopic::named_by(selector),
        |topic| DeletedTopic { name: topic.name.to_string(), id: topic.id, expiry: None },
    )
}

impl DeletedTopic {
    /// Only what the request says about it.
    pub fn named_by(selector: &TopicSelector) -> Self {
        match selector {
            TopicSelector::Name { name } => {
                Self { name: name.clone(), id: TopicId::NONE, expiry: None }
            }
            TopicSelector::Id { id } => Self { name: String::new(), id: *id, expiry: None },
        }
    }
}

impl Outcomes {
    pub fn into_results(self) -> impl Iterator<Item = Result<(), Failure>> {
        self.topics.into_iter().map(|(_, result)| result)
    }
}

impl Call for Alter {
    type Response = Outcomes;

    fn rule(&mut self, guard: &Guard<'_>) -> Authorized<Outcomes> {
        Ok(Permit::each(
            &mut self.topics,
            |change| require_for_change(guard, change),
            |change, failure| (change.name.clone(), Err(failure)),
            |it| &mut it.topics,
        ))
    }

    fn begin(self, Checked { services, context, .. }: Checked<Self>) -> Started<Outcomes> {
        Started::pending(alter(services, self, context))
    }
}

/// Checks the right for each part of a change. A change without any part counts as a change of
/// settings.
fn require_for_change(guard: &Guard<'_>, change: &TopicChange) -> Result<(), Failure> {
    let topic = Resource::Topic(&change.name);
    let adds_partitions = change.partitions.is_some() || !change.new_replicas.is_empty();
    let moves_replicas = change.replication_factor.is_some();
    let sets_configs = change.replaces_configs || !change.configs.is_empty();
    if adds_partitions {
        guard.require(Operation::Alter, topic)?;
    }
    if moves_replicas {
        guard.require(Operation::Alter, Resource::Cluster)?;
    }
    if sets_configs || !(adds_partitions || moves_replicas) {
        guard.require(Operation::AlterConfigs, topic)?;
    }
    Ok(())
}

async fn alter(
    services: Arc<Services>,
    request: Alter,
    context: Context,
) -> Result<Outcomes, Failure> {
    let deadline = Instant::now() + context.timeout;
    let Some(no_space) = no_space(&services) else {
        return apply_changes(&services, request, &context, deadline).await;
    };
    // Only new partitions need space. Another change, such as a shorter retention, may free some.
    let needs_space = |change: &TopicChange| change.partitions.is_some();
    let runs: Vec<_> =
        request.topics.chunk_by(|one, next| needs_space(one) == needs_space(next)).collect();
    let mut topics = Vec::with_capacity(request.topics.len());
    for run in runs {
        let is_refused = run.iter().any(needs_space);
        // Still validate, so that an invalid change gets its own error.
        let validate_only = request.validate_only || is_refused;
        let part = Alter { topics: run.to_vec(), validate_only };
        for (name, result) in apply_changes(&services, part, &context, deadline).await?.topics {
            let result = if is_refused && result.is_ok() { Err(no_space.clone()) } else { result };
            topics.push((name, result));
        }
    }
    Ok(Outcomes { topics })
}

async fn apply_changes(
    services: &Services,
    request: Alter,
    context: &Context,
    deadline: Instant,
) -> Result<Outcomes, Failure> {
    let names: Vec<_> = request.topics.iter().map(|topic| topic.name.clone()).collect();
    let likely_seconds: Vec<_> = request
        .topics
        .iter()
        .map(|topic| {
            find_likely_seconds(topic.configs.iter().map(|(key, change)| (key, change.text())))
        })
        .collect();
    let affects_minimum: Vec<_> = request.topics.iter().map(affects_minimum).collect();
    let validate_only = request.validate_only;
    let before = services.metadata.image();
    let mut audited =
        AuditedChanges::begin(context, validate_only, request.topics.iter().map(audit::alteration));
    // After an error the effects stay unknown, because earlier parts may be stored.
    let results = alter_in_parts(services, &request.topics, validate_only, deadline).await?;
    let after = services.metadata.image();
    let defaults = services.defaults();
    audited.conclude(results.iter().zip(&request.topics).map(|(result, change)| {
        AuditedEffect::of(result, |()| audit::altered(&before, &after, change, &defaults))
    }));
    if !validate_only {
        context.meter.created_partitions(added_partitions(&before, &request.topics, &results));
        // Otherwise this broker could treat the client's next batch by the old settings.
        wait_for_image(services, services.table.watch_image_applied(), deadline).await;
        let warnings = likely_seconds.iter().zip(affects_minimum);
        for ((name, result), (likely_seconds, affects_minimum)) in
            names.iter().zip(&results).zip(warnings)
        {
            if result.is_ok() {
                warn_of_seconds(name, likely_seconds);
                if affects_minimum {
                    warn_of_minimum(services, name);
                }
            }
            let id = services.metadata.image().topic_named(name).map(|topic| topic.id);
            if let Some(id) = id {
                wait_until_served(services, id, deadline).await?;
            }
        }
    }
    Ok(outcomes(names, results))
}

/// The number of partitions that the successful changes have added to the topics of `before`.
fn added_partitions<E>(before: &Image, changes: &[TopicChange], results: &[Result<(), E>]) -> u64 {
    let added = |change: &TopicChange| {
        let count = u64::try_from(change.partitions?).ok()?;
        count.checked_sub(before.topic_named(&change.name)?.partitions.len() as u64)
    };
    let stored = changes.iter().zip(results).filter(|(_, result)| result.is_ok());
    stored.filter_map(|(change, _)| added(change)).sum()
}

/// The most topics in one request to the controller. A mirroring tool names every setting of every
/// topic: at once, that would exceed the size of a call between brokers, and hold up the
/// controller's other decisions.
const ALTERED_TOPICS_MAX: usize = 1_000;

/// Sends the changes to the controller, in their order. A change of the replication factor is a
/// request of its own, because it starts moves.
async fn alter_in_parts(
    services: &Services,
    changes: &[TopicChange],
    validate_only: bool,
    deadline: Instant,
) -> Result<Each<()>, Failure> {
    let metadata = &services.metadata;
    let mut results = Vec::with_capacity(changes.len());
    let mut rest = changes.iter().cloned().peekable();
    while let Some(mut change) = rest.next() {
        let left = deadline.saturating_duration_since(Instant::now());
        if change.replication_factor.is_some() {
            change.replication_factor.take_if(|factor| *factor == AlterTopic::AUTOMATIC_FACTOR);
            results.push(
                match metadata.execute(ChangeFactor { change, validate_only }, left).await {
                    Err(MetadataError::Refused(refusal)) => Err(refusal),
                    changed => Ok(changed?),
                },
            );
        } else {
            let next = from_fn(|| rest.next_if(|next| next.replication_factor.is_none()));
            let changes = once(change).chain(next).take(ALTERED_TOPICS_MAX).collect();
            results.extend(metadata.execute(AlterTopics { changes, validate_only }, left).await?);
        }
    }
    Ok(results)
}

fn affects_minimum(change: &TopicChange) -> bool {
    change.replication_factor.is_some()
        || change.configs.iter().any(|(key, _)| key == "min.insync.replicas")
}

/// Logs a warning if the topic's records get fewer copies than `min.insync.replicas` asks for.
pub(super) fn warn_of_minimum(services: &Services, topic: &str) {
    let image = services.metadata.image();
    let Some(found) = image.topic_named(topic) else { return };
    let minimum = TopicSettings::of(found, &services.defaults().topics()).minimum();
    let replicas = found.replication_factor();
    if minimum > replicas {
        tracing::warn!(
            topic,
            "min.insync.replicas={minimum} counts as {replicas}, the number of replicas; `thalweg topic alter \
             {topic} --replication-factor {minimum}` adds more"
        );
    }
}

/// The settings whose numbers are probably in seconds instead of milliseconds.
fn find_likely_seconds<'a>(
    configs: impl Iterator<Item = (&'a String, Option<&'a String>)>,
) -> Vec<LikelySeconds> {
    configs.filter_map(|(key, value)| LikelySeconds::find(key, value?)).collect()
}

/// Logs a warning for each: a retention of minutes instead of days deletes records that somebody
/// still needs.
fn warn_of_seconds(topic: &str, found: &[LikelySeconds]) {
    for setting in found {
        tracing::warn!(topic, "{setting}");
    }
}

/// The error if no partition can be created because this is the only broker and its disks are full.
/// In a cluster the controller chooses brokers with space.
fn no_space(services: &Services) -> Option<Failure> {
    let is_alone = services.metadata.image().brokers().len() == 1;
    let refusal = is_alone
        .then(|| refusal_of_all(services.table.directories(), WritePriority::Ordinary))
        .flatten();
    refusal.map(|(code, reason)| Failure::new(code, reason))
}

fn outcomes<T>(names: Vec<String>, results: Vec<Result<T, Refusal>>) -> Outcomes {
    let outcome = |result: Result<T, Refusal>| result.map(drop).map_err(Failure::from);
    Outcomes { topics: names.into_iter().zip(results.into_iter().map(outcome)).collect() }
}

/// Waits until `progress` has reached the current image. A committed change holds even if that
/// takes too long, so the deadline is no error.
pub(super) async fn wait_for_image(
    services: &Services,
    mut progress: watch::Receiver<u64>,
    deadline: Instant,
) {
    let index = services.metadata.image().index().get();
    drop(timeout_at(deadline, progress.wait_for(|done| *done >= index)).await);
}

/// Waits until the leader of every partition has its log, or is known to be offline, so that a
/// client may use the topic right after the response.
async fn wait_until_served(
    services: &Services,
    topic: TopicId,
    deadline: Instant,
) -> Result<(), Failure> {
    let mut image_applied = services.table.watch_image_applied();
    let served = async {
        // Subscribe before the first check, so that no change is missed. The table outlives the
        // wait.
        while !is_served(services, topic) && image_applied.changed().await.is_ok() {}
    };
    timeout_at(deadline, served).await.map_err(|_elapsed| {
        Failure::new(
            ErrorCode::OutcomeUnknown,
            format!("topic {topic} is in the metadata, but its partitions are not served yet"),
        )
    })
}

fn is_served(services: &Services, topic: TopicId) -> bool {
    let image = services.metadata.image();
    // Do not wait for a topic that was deleted in the meantime.
    let Some(topic) = image.topic(topic) else { return true };
    let me = services.table.me();
    topic.partitions.iter().all(|partition| {
        if partition.leader == me {
            let topic_partition = TopicPartition::new(topic.id, partition.index);
            return services.table.is_served(topic_partition, partition.leader_epoch);
        }
        // Another broker reports in the metadata when it has created the folder.
        let leader = partition.replica(partition.leader);
        leader.is_none_or(|replica| replica.directory != DirectoryId::NONE)
    })
}
