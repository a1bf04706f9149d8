//! The checks from which the rules of requests are made.

use std::sync::Arc;

use thalweg_auth::Resource;
use thalweg_config::AccessMode;
use thalweg_protocol::access::Operation;
use thalweg_protocol::{ErrorCode, TopicId, TopicPartition};

use super::permit::{Authorized, Permit};
use super::view::View;
use crate::api::{Context, Failure, Services};

/// One result for each partition, in the order of the request.
type EachPartition<T> = Vec<(TopicPartition, Result<T, Failure>)>;

/// Checks one request against the current rights of its caller. Audits denials and administrative
/// changes.
pub struct Guard<'a> {
    services: &'a Services,
    context: &'a Context,
}

impl<'a> Guard<'a> {
    pub(in crate::api) const fn new(services: &'a Services, context: &'a Context) -> Self {
        Self { services, context }
    }

    /// The current metadata, as the caller may see it.
    pub(crate) fn view(&self) -> View {
        let Context { rights, request, meter, .. } = self.context;
        View::new(self.services.metadata.image(), Arc::clone(rights), request, meter.clone())
    }

    /// The view for checks of this operation; `None` if they would neither refuse nor audit
    /// anything. The id of a topic in the trash is refused to everybody.
    pub(crate) fn view_to_check(&self, operation: Operation) -> Option<View> {
        (self.context.rights.checks(operation) || self.has_trash()).then(|| self.view())
    }

    /// The view for checks after a wait, in which a right may have been revoked or a topic deleted;
    /// `None` if they would refuse nothing.
    pub(crate) fn view_to_check_again(&self) -> Option<View> {
        (self.context.rights.is_restricted() || self.has_trash()).then(|| self.view())
    }

    fn has_trash(&self) -> bool {
        self.services.metadata.has_trash()
    }

    pub(crate) fn require(
        &self,
        operation: Operation,
        resource: Resource<'_>,
    ) -> Result<(), Failure> {
        let view = self.context.rights.checks(operation).then(|| self.view());
        view.map_or(Ok(()), |view| view.require(operation, resource))
    }

    /// Permits all of a request if the caller has the right.
    pub(crate) fn whole<R: Send + 'static>(
        &self,
        operation: Operation,
        resource: Resource<'_>,
    ) -> Authorized<R> {
        self.require(operation, resource)?;
        Ok(Permit::whole())
    }

    /// Checks an operation on users, ACLs or quotas, which is an operation on the cluster. Refuses
    /// even in the access mode `report`, which otherwise only logs denials, and refuses every
    /// anonymous caller, except on the open broker of a test.
    pub(crate) fn require_for_access(&self, operation: Operation) -> Result<(), Failure> {
        if !self.services.config.manages_access() {
            return Err(security_disabled());
        }
        let Context { rights, request, .. } = self.context;
        Ok(rights.require_for_access(&self.services.metadata.image(), request, operation)?)
    }

    /// Checks that the caller may copy the keys of all passwords.
    pub(crate) fn require_for_keys(&self) -> Result<(), Failure> {
        if self.services.config.access.mode() == AccessMode::Open {
            return Err(security_disabled());
        }
        Ok(self.context.rights.require_for_keys(self.context.request)?)
    }

    /// Checks that the caller may attach the store.
    pub(crate) fn require_for_store(&self) -> Result<(), Failure> {
        Ok(self.context.rights.require_for_store(self.context.request)?)
    }

    /// Permits the items for whose topics the caller has the right.
    pub(crate) fn partitions<I, T: Send + 'static, R: Send + 'static>(
        &self,
        operation: Operation,
        items: &mut Vec<I>,
        partition: fn(&I) -> TopicPartition,
        entries: fn(&mut R) -> &mut EachPartition<T>,
    ) -> Permit<R> {
        let Some(view) = self.view_to_check(operation) else { return Permit::whole() };
        // The partitions of a topic follow each other, so one check serves them all.
        let mut last: (TopicId, Result<(), Failure>) = (TopicId::NONE, Ok(()));
        let check = |item: &I| {
            let topic = partition(item).topic;
            if topic != last.0 {
                last = (topic, view.require_by_id(operation, topic));
            }
            last.1.clone()
        };
        Permit::each(items, check, |item, failure| (partition(item), Err(failure)), entries)
    }

    /// Permits the groups for which the caller has the right.
    pub(crate) fn groups<T: Send + 'static>(
        &self,
        operation: Operation,
        names: &mut Vec<String>,
    ) -> Permit<Vec<(String, Result<T, Failure>)>> {
        each_name(names, |name| self.require(operation, Resource::Group(name)))
    }

    /// Permits the transactional ids for which the caller has the right.
    pub(crate) fn transactional_ids<T: Send + 'static>(
        &self,
        operation: Operation,
        ids: &mut Vec<String>,
    ) -> Permit<Vec<(String, Result<T, Failure>)>> {
        each_name(ids, |id| self.require(operation, Resource::TransactionalId(id)))
    }
}

fn security_disabled() -> Failure {
    let message = "this broker has no users, ACLs or quotas, because access.mode is open; \
        `thalweg security init --migrate` begins to secure a running cluster";
    Failure::new(ErrorCode::SecurityDisabled, message)
}

fn each_name<T: Send + 'static>(
    names: &mut Vec<String>,
    check: impl FnMut(&String) -> Result<(), Failure>,
) -> Permit<Vec<(String, Result<T, Failure>)>> {
    Permit::each(names, check, |name, failure| (name.clone(), Err(failure)), |each| each)
}
