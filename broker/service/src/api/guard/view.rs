//! The metadata as one caller may see it.

use std::sync::{Arc, Weak};

use thalweg_auth::{Denied, Resource, Rights};
use thalweg_cluster::{Broker, Image, Refusal, Topic};
use thalweg_protocol::access::Operation;
use thalweg_protocol::native::Api;
use thalweg_protocol::{BrokerId, ClusterId, ErrorCode, TopicId};

use crate::api::Failure;
use crate::api::clients::{ClientMeter, RefusalKind};

/// One image for one request. Shows all brokers, but a topic only together with a right on it, and
/// a topic in the trash only where a method says so. The frontends have no other access to the
/// metadata.
#[derive(Clone, Debug)]
pub struct View {
    image: Arc<Image>,
    rights: Arc<Rights>,
    /// The name of the request, for the audit log.
    request: &'static str,
    /// Notes the denials.
    meter: ClientMeter,
}

/// Recognises the image and the caller of a view, without keeping that image in memory.
#[derive(Clone, Debug)]
pub(crate) struct ViewMark {
    image: Weak<Image>,
    rights: Weak<Rights>,
}

impl ViewMark {
    /// Whether `view` resolves all names and decides all rights as the marked view does.
    pub(in crate::api) fn is_of(&self, view: &View) -> bool {
        std::ptr::eq(self.image.as_ptr(), Arc::as_ptr(&view.image))
            && std::ptr::eq(self.rights.as_ptr(), Arc::as_ptr(&view.rights))
    }
}

impl View {
    pub const fn new(
        image: Arc<Image>,
        rights: Arc<Rights>,
        request: &'static str,
        meter: ClientMeter,
    ) -> Self {
        Self { image, rights, request, meter }
    }

    pub(in crate::api) fn mark(&self) -> ViewMark {
        ViewMark { image: Arc::downgrade(&self.image), rights: Arc::downgrade(&self.rights) }
    }

    pub(in crate::api) fn user_name(&self) -> &str {
        self.rights.identity().principal.name()
    }

    /// The caller's client id and address, for messages.
    pub(in crate::api) fn client(&self) -> String {
        let identity = self.rights.identity();
        format!("{:?} at {}", identity.client_id, identity.address)
    }

    pub(in crate::api) fn client_id(&self) -> Arc<str> {
        Arc::clone(&self.rights.identity().client_id)
    }

    pub fn cluster(&self) -> ClusterId {
        self.image.cluster()
    }

    pub fn metadata_version(&self) -> u16 {
        self.image.metadata_version()
    }

    pub fn controller(&self) -> BrokerId {
        self.image.controller()
    }

    pub fn broker(&self, id: BrokerId) -> Option<&Arc<Broker>> {
        self.image.broker(id)
    }

    pub fn brokers(&self) -> impl Iterator<Item = &Arc<Broker>> {
        self.image.brokers()
    }

    /// The brokers that clients are told to use: those of the `usable` brokers that are not fenced.
    /// If all are fenced, as after a crash of the whole cluster, all are listed, because a client
    /// may replace its addresses with an empty list and never connect again.
    pub fn listed_brokers(
        &self,
        usable: impl Fn(&Broker) -> bool,
    ) -> impl Iterator<Item = &Arc<Broker>> {
        let are_all_fenced = !self.image.live_brokers().any(|broker| usable(broker));
        self.brokers().filter(move |broker| usable(broker) && (!broker.fenced || are_all_fenced))
    }

    /// The topics that the caller may describe.
    pub fn topics(&self) -> impl Iterator<Item = &Arc<Topic>> {
        self.image.live_topics().filter(|topic| self.shows(topic.name.as_str()))
    }

    /// The groups with settings that the caller may describe.
    pub fn groups_with_settings(&self) -> impl Iterator<Item = &str> {
        let groups = self.image.group_configs().iter().map(|(group, _)| group);
        groups.filter(|group| self.allows(Operation::DescribeConfigs, Resource::Group(group)))
    }

    /// The topic with this id, if the caller may describe it.
    pub fn topic(&self, id: TopicId) -> Option<&Arc<Topic>> {
        self.image.live_topic(id).filter(|topic| self.shows(topic.name.as_str()))
    }

    /// Finds a topic for an operation on it. A forbidden name is an error whether it exists or not.
    pub fn topic_named(
        &self,
        operation: Operation,
        name: &str,
    ) -> Result<Option<&Arc<Topic>>, Failure> {
        // Only a refusal is audited here. The rule of the request audits the rest.
        if !self.allows(operation, Resource::Topic(name)) {
            self.require(operation, Resource::Topic(name))?;
        }
        Ok(self.image.topic_named(name))
    }

    /// The refusal of an internal topic's records. Notes its reason for the operator, because
    /// Kafka's Fetch has no field for a message.
    pub fn refuse_internal(&self, topic: &Topic) -> Failure {
        let reason = "the topic is internal and has Thalweg's own format, so no right lets a client \
                      read or write it; `thalweg group describe GROUP` and kafka-consumer-groups \
                      show the offsets";
        self.meter.refused(RefusalKind::Minor, Resource::Topic(topic.name.as_str()), None, reason);
        Failure::new(ErrorCode::NotAuthorized, reason)
    }

    /// The id of a topic on which the caller may carry out the operation. Audits nothing.
    pub fn id_for(&self, operation: Operation, name: &str) -> Option<TopicId> {
        let topic = self.image.topic_named(name)?;
        self.allows(operation, Resource::Topic(name)).then_some(topic.id)
    }

    /// The name of a topic on which the caller may carry out the operation. Audits nothing.
    pub fn name_for(&self, operation: Operation, id: TopicId) -> Option<&str> {
        let name = self.image.live_topic(id)?.name.as_str();
        self.allows(operation, Resource::Topic(name)).then_some(name)
    }

    /// The topics in the trash that have had this name, in the order of their deletion. Empty if
    /// the caller may not describe the name.
    pub fn trashed_named(&self, name: &str) -> Vec<&Arc<Topic>> {
        let trashed: Vec<_> = self.image.trashed_named(name).collect();
        if trashed.is_empty() || self.shows(name) { trashed } else { Vec::new() }
    }

    /// Whether the topic with this id is in the trash, and the caller may describe its former name.
    pub(in crate::api) fn shows_trashed(&self, id: TopicId) -> bool {
        let trashed = self.image.topic(id).and_then(|topic| topic.trashed.as_ref());
        trashed.is_some_and(|trashed| self.shows(trashed.name.as_str()))
    }

    /// Whether a topic in the trash has had this name.
    pub(in crate::api) fn is_name_of_trashed(&self, name: &str) -> bool {
        self.image.trashed_named(name).next().is_some()
    }

    pub(in crate::api) fn has_trash(&self) -> bool {
        self.image.has_trash()
    }

    /// Whether the caller may describe a topic with this name.
    pub fn shows(&self, topic: &str) -> bool {
        self.allows(Operation::Describe, Resource::Topic(topic))
    }

    /// Whether the caller may describe the topic with this id. No ACL covers an unknown id.
    pub(in crate::api) fn shows_id(&self, id: TopicId) -> bool {
        (!self.rights.is_restricted() && !self.image.is_trashed(id)) || self.topic(id).is_some()
    }

    /// Whether the caller may carry out the operation. Audits nothing.
    pub fn allows(&self, operation: Operation, resource: Resource<'_>) -> bool {
        self.rights.allows(&self.image, operation, resource)
    }

    /// Like [`allows`](Self::allows), but as if access were enforced.
    pub(in crate::api) fn is_granted(&self, operation: Operation, resource: Resource<'_>) -> bool {
        self.rights.is_granted(&self.image, operation, resource)
    }

    /// Whether an ACL denies the operation to the caller. Audits nothing.
    pub(in crate::api) fn denies(&self, operation: Operation, resource: Resource<'_>) -> bool {
        self.rights.denies(&self.image, operation, resource)
    }

    pub(in crate::api) fn require(
        &self,
        operation: Operation,
        resource: Resource<'_>,
    ) -> Result<(), Failure> {
        Ok(self.check(operation, resource)?)
    }

    fn check(&self, operation: Operation, resource: Resource<'_>) -> Result<(), Denied> {
        // Tools try these, and show or check less without the right. Only the audit log has such
        // denials.
        let is_optional = operation == Operation::DescribeConfigs
            || self.request == Api::FindRecords.name()
            || (resource == Resource::Cluster && operation != Operation::IdempotentWrite);
        self.rights.require(&self.image, self.request, operation, resource).inspect_err(|denied| {
            if !is_optional {
                self.meter.refused(RefusalKind::Final, resource, None, &denied.to_string());
            }
        })
    }

    /// Checks an operation on the topic with this id.
    pub(in crate::api) fn require_by_id(
        &self,
        operation: Operation,
        id: TopicId,
    ) -> Result<(), Failure> {
        let Some(topic) = self.image.live_topic(id) else {
            // The controller, a log or a newer image may know the id, so no handler must get it
            // unchecked.
            if (self.rights.is_restricted() && id != TopicId::NONE) || self.image.is_trashed(id) {
                let message = format!("there is no topic with id {id}");
                return Err(Failure::new(ErrorCode::UnknownTopic, message));
            }
            return Ok(());
        };
        self.require_concealed(
            operation,
            topic.name.as_str(),
            format_args!("the topic with id {id}"),
        )
    }

    /// Checks an operation on the topic in the trash with this id, by its former name.
    pub(in crate::api) fn require_in_trash(
        &self,
        operation: Operation,
        id: TopicId,
    ) -> Result<(), Failure> {
        let Some(trashed) = self.image.topic(id).and_then(|topic| topic.trashed.as_ref()) else {
            // A newer image may have it in the trash, so no handler must get the id unchecked.
            let is_unchecked = self.rights.is_restricted();
            return if is_unchecked { Err(Refusal::NotInTrash { id }.into()) } else { Ok(()) };
        };
        self.require_concealed(
            operation,
            trashed.name.as_str(),
            format_args!("the deleted topic with id {id}"),
        )
    }

    /// Checks an operation on the topic with this id, which may be deleted for good. If its name is
    /// forgotten, that needs the right on the cluster.
    pub(in crate::api) fn require_by_last_name(
        &self,
        operation: Operation,
        id: TopicId,
    ) -> Result<(), Failure> {
        if !self.image.was_deleted(id) {
            return self.require_by_id(operation, id);
        }
        match self.image.last_name_of_deleted(id) {
            Some(name) => {
                let description = format_args!("the deleted topic with id {id}");
                self.require_concealed(operation, name.as_str(), description)
            }
            None => self.require(operation, Resource::Cluster),
        }
    }

    /// Checks an operation on the topic with this id, which may be in the trash.
    pub(in crate::api) fn require_by_public_name(
        &self,
        operation: Operation,
        id: TopicId,
    ) -> Result<(), Failure> {
        if self.image.is_trashed(id) {
            self.require_in_trash(operation, id)
        } else {
            self.require_by_id(operation, id)
        }
    }

    /// Checks an operation on a topic that the request does not name. Unless the caller may
    /// describe the topic, the error has `description` instead of its name.
    pub(in crate::api) fn require_concealed(
        &self,
        operation: Operation,
        topic: &str,
        description: impl std::fmt::Display,
    ) -> Result<(), Failure> {
        match self.check(operation, Resource::Topic(topic)) {
            Err(denied) if !self.shows(topic) => Err(denied.concealed_as(description).into()),
            checked => Ok(checked?),
        }
    }
}

#[cfg(any(test, feature = "testing"))]
impl View {
    /// An empty cluster without security.
    pub fn empty() -> Self {
        Self::of(Image::default())
    }

    /// A cluster without security.
    pub fn of(image: Image) -> Self {
        use thalweg_auth::{Audit, Authorizer, CallerIdentity, Principal};
        let config = thalweg_config::BrokerConfig::default();
        let authorizer = Arc::new(Authorizer::new(&config, Audit::capturing().0));
        let identity = CallerIdentity::new(Principal::Anonymous, [127, 0, 0, 1].into(), "test");
        Self::new(
            Arc::new(image),
            Arc::new(authorizer.rights(identity)),
            "test",
            ClientMeter::default(),
        )
    }
}
