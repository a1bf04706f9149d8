//! The rights of a caller: the ACLs of the metadata, applied according to `access.mode`.
//!
//! | mode | a request without its right | a list |
//! |---|---|---|
//! | `open` | is carried out | is complete |
//! | `report` | is audited and carried out | is complete |
//! | `enforce` | is audited and refused | omits forbidden entries |
//!
//! [`decide`] is the one decision, for requests and for `thalweg user can`.
//!
//! Holds no ACL. Each check reads the image that it is given, so a revocation applies to open
//! connections, too.

use std::collections::HashSet;
use std::fmt;
use std::net::IpAddr;
use std::sync::Arc;

use thalweg_cluster::{AclDecision, AclSubject, Image, OFFSETS_TOPIC};
use thalweg_config::{AccessMode, BrokerConfig};
use thalweg_protocol::access::{ADMIN, CLUSTER_NAME, NAME_BYTES_MAX, Operation, ResourceKind};

use crate::audit::{Audit, AuditEvent, AuditOutcome, Counting};
use crate::identity::{CallerIdentity, Principal};

/// The settings of a broker that decide about rights.
#[derive(Debug)]
pub struct Authorizer {
    mode: AccessMode,
    super_users: HashSet<String>,
    /// Whether an admitted request gets a line before its changes do. With open access and no
    /// `audit.file`, that line would only fill the broker's log.
    audits_attempts: bool,
    lets_anybody_manage_access: bool,
    audit: Audit,
}

/// The rights of one caller.
#[derive(Debug)]
pub struct Rights {
    authorizer: Arc<Authorizer>,
    identity: CallerIdentity,
    is_super_user: bool,
}

impl Authorizer {
    pub fn new(config: &BrokerConfig, audit: Audit) -> Self {
        let mode = config.access.mode();
        Self {
            mode,
            super_users: config.access.super_users.iter().map(|user| user.0.clone()).collect(),
            audits_attempts: mode != AccessMode::Open || config.audit.file.is_some(),
            lets_anybody_manage_access: config.lets_anybody_manage_access(),
            audit,
        }
    }

    pub fn rights(self: &Arc<Self>, identity: CallerIdentity) -> Rights {
        let is_super_user = identity.principal == Principal::Admin
            || self.super_users.contains(identity.principal.name());
        Rights { authorizer: Arc::clone(self), identity, is_super_user }
    }

    /// The decision of `enforce` for a user, with the deciding ACL; `None` for a super user.
    /// Without an address, only the ACLs for every host count.
    pub fn explain<'a>(
        &self,
        image: &'a Image,
        subject: AclSubject<'_>,
        address: Option<IpAddr>,
        operation: Operation,
        kind: ResourceKind,
        name: &str,
    ) -> Option<AclDecision<'a>> {
        let is_super_user = subject.user == ADMIN || self.super_users.contains(subject.user);
        (!is_super_user).then(|| decide(image, subject, address, operation, kind, name))
    }
}

impl Rights {
    pub const fn identity(&self) -> &CallerIdentity {
        &self.identity
    }

    /// Whether ACLs limit the caller.
    pub fn is_restricted(&self) -> bool {
        self.authorizer.mode == AccessMode::Enforce && !self.is_super_user
    }

    /// Whether [`require`](Self::require) may refuse or audit the operation. If not, its resource
    /// need not be looked up.
    pub fn checks(&self, operation: Operation) -> bool {
        !self.bypasses_acls() || self.audits(operation)
    }

    /// Whether the caller may carry out the operation. Audits nothing, so it suits the entries of
    /// lists.
    pub fn allows(&self, image: &Image, operation: Operation, resource: Resource<'_>) -> bool {
        !self.is_restricted() || self.is_granted(image, operation, resource)
    }

    /// Whether the caller may carry out the operation on at least one resource of a kind, which
    /// need not exist. Audits nothing.
    pub fn allows_on_any(&self, image: &Image, operation: Operation, kind: ResourceKind) -> bool {
        let user = self.identity.subject();
        let comes_from_cluster = kind == ResourceKind::Topic
            && matches!(operation, Operation::Create | Operation::Delete)
            && self.acls_allow(image, operation, Resource::Cluster);
        let acl = image.access().acls().allowing_any(user, self.identity.address, operation, kind);
        !self.is_restricted() || comes_from_cluster || acl.is_some()
    }

    /// Whether [`require_for_access`](Self::require_for_access) passes. Audits nothing.
    pub fn allows_for_access(&self, image: &Image, operation: Operation) -> bool {
        let has_login = self.identity.principal != Principal::Anonymous;
        let has_right = self.is_super_user || self.acls_allow(image, operation, Resource::Cluster);
        self.authorizer.lets_anybody_manage_access || (has_login && has_right)
    }

    /// Checks an operation of the named request. Audits a denial, and an allowed administrative
    /// change.
    pub fn require(
        &self,
        image: &Image,
        request: &str,
        operation: Operation,
        resource: Resource<'_>,
    ) -> Result<(), Denied> {
        self.conclude(self.is_granted(image, operation, resource), request, operation, resource)
    }

    /// Whether an ACL denies the operation to the caller, for lists that another right would show
    /// completely.
    pub fn denies(&self, image: &Image, operation: Operation, resource: Resource<'_>) -> bool {
        self.is_restricted()
            && matches!(self.decision(image, operation, resource), AclDecision::Denied(_))
    }

    /// Checks an operation on users, ACLs or quotas. The check holds in every mode, and no
    /// anonymous caller passes it. Otherwise anyone could add an admin before access is enforced.
    /// Only the open broker of a test admits everybody.
    pub fn require_for_access(
        &self,
        image: &Image,
        request: &str,
        operation: Operation,
    ) -> Result<(), Denied> {
        let resource = Resource::Cluster;
        if self.allows_for_access(image, operation) {
            return self.conclude(true, request, operation, resource);
        }
        Err(self.deny(request, operation, resource))
    }

    /// Checks that the caller may copy the keys of all passwords. No ACL allows that, in any mode.
    /// Audits only a denial: the caller continues with [`audit_export`](Self::audit_export).
    pub fn require_for_keys(&self, request: &str) -> Result<(), Denied> {
        let operation = Operation::All;
        let resource = Resource::Cluster;
        if self.is_super_user && self.identity.principal != Principal::Anonymous {
            return Ok(());
        }
        self.audit(AuditOutcome::Denied, request, operation, resource);
        Err(Denied::new(&self.identity, operation, resource, Remedy::SuperUserForKeys))
    }

    /// Checks that the caller may attach the store, which replaces the history of topics. No ACL
    /// allows that.
    pub fn require_for_store(&self, request: &str) -> Result<(), Denied> {
        let operation = Operation::Alter;
        let resource = Resource::Cluster;
        if !self.is_restricted() {
            return self.conclude(self.bypasses_acls(), request, operation, resource);
        }
        self.audit(AuditOutcome::Denied, request, operation, resource);
        Err(Denied::new(&self.identity, operation, resource, Remedy::SuperUserForStore))
    }

    /// Audits that the keys of all passwords are sent, or the cause for which they are refused
    /// despite the right.
    pub fn audit_export(&self, request: &str, refusal: Option<&str>) {
        let outcome = if refusal.is_some() { AuditOutcome::Denied } else { AuditOutcome::Allowed };
        let operation = Operation::All.name();
        let resource = &Resource::Cluster.label();
        let detail = refusal.unwrap_or_default();
        let event = AuditEvent { request, operation, resource, detail, ..AuditEvent::new(outcome) };
        // A flood of other attempts must not hide a copy.
        self.record(event, if refusal.is_some() { Counting::Equal } else { Counting::Never });
    }

    /// Audits an event with the caller's identity.
    pub fn record(&self, event: AuditEvent<'_>, counting: Counting) {
        let CallerIdentity { principal, address, client_id, .. } = &self.identity;
        let principal = &format!("User:{}", principal.name());
        let address = Some(*address);
        let event = AuditEvent { principal, address, client_id, ..event };
        self.authorizer.audit.record_counted(&event, counting);
    }

    fn bypasses_acls(&self) -> bool {
        self.authorizer.mode == AccessMode::Open || self.is_super_user
    }

    /// Whether the audit log records the operation when it is allowed. It never records reads and
    /// writes.
    fn audits(&self, operation: Operation) -> bool {
        use Operation::{Alter, AlterConfigs, Create, Delete};
        self.authorizer.audits_attempts
            && matches!(operation, Create | Delete | Alter | AlterConfigs)
    }

    /// Whether the caller has the right. Unlike `allows`, this is also false for a missing right
    /// that the mode `report` lets pass.
    pub fn is_granted(&self, image: &Image, operation: Operation, resource: Resource<'_>) -> bool {
        self.bypasses_acls() || self.acls_allow(image, operation, resource)
    }

    fn acls_allow(&self, image: &Image, operation: Operation, resource: Resource<'_>) -> bool {
        self.decision(image, operation, resource).is_allowed()
    }

    fn decision<'a>(
        &self,
        image: &'a Image,
        operation: Operation,
        resource: Resource<'_>,
    ) -> AclDecision<'a> {
        let user = self.identity.subject();
        let address = Some(self.identity.address);
        decide(image, user, address, operation, resource.kind(), resource.name())
    }

    /// Audits a decision, and turns it into a result by the table at the top of this file.
    fn conclude(
        &self,
        is_granted: bool,
        request: &str,
        operation: Operation,
        resource: Resource<'_>,
    ) -> Result<(), Denied> {
        if !is_granted {
            if self.is_restricted() {
                return Err(self.deny(request, operation, resource));
            }
            self.audit(AuditOutcome::WouldDeny, request, operation, resource);
        }
        if self.audits(operation) {
            self.audit(AuditOutcome::Allowed, request, operation, resource);
        }
        Ok(())
    }

    fn deny(&self, request: &str, operation: Operation, resource: Resource<'_>) -> Denied {
        self.audit(AuditOutcome::Denied, request, operation, resource);
        let remedy = match self.identity.principal {
            _ if reads_internal(operation, resource.kind(), resource.name()) => Remedy::SuperUser,
            Principal::Anonymous => Remedy::LogIn,
            _ if operation == Operation::IdempotentWrite => Remedy::GrantWriting,
            _ => Remedy::Grant,
        };
        Denied::new(&self.identity, operation, resource, remedy)
    }

    fn audit(
        &self,
        outcome: AuditOutcome,
        request: &str,
        operation: Operation,
        resource: Resource<'_>,
    ) {
        let operation = operation.name();
        let resource = &resource.label();
        let event = AuditEvent { request, operation, resource, ..AuditEvent::new(outcome) };
        self.record(event, Counting::Equal);
    }
}

/// The decision for a user that is no super user. Two rights can also come from the ACLs of another
/// resource:
///
/// | right | also comes from | unless |
/// |---|---|---|
/// | to create or delete a topic | the same right on the cluster | an ACL denies it on the topic |
/// | `IdempotentWrite` on the cluster | the right to write any topic | |
fn decide<'a>(
    image: &'a Image,
    user: AclSubject<'_>,
    address: Option<IpAddr>,
    operation: Operation,
    kind: ResourceKind,
    name: &str,
) -> AclDecision<'a> {
    if reads_internal(operation, kind, name) {
        return AclDecision::NoMatch;
    }
    let acls = image.access().acls();
    let ask = |kind| acls.decide(user, address, operation, kind, name);
    match (ask(kind), operation, kind) {
        (AclDecision::NoMatch, Operation::Create | Operation::Delete, ResourceKind::Topic) => {
            ask(ResourceKind::Cluster)
        }
        (decision, Operation::IdempotentWrite, ResourceKind::Cluster) if !decision.is_allowed() => {
            let writing = acls.allowing_any(user, address, Operation::Write, ResourceKind::Topic);
            writing.map_or(decision, AclDecision::Allowed)
        }
        (decision, ..) => decision,
    }
}

/// The records of the internal topic describe all groups, so no right on topics covers them.
fn reads_internal(operation: Operation, kind: ResourceKind, name: &str) -> bool {
    (operation, kind, name) == (Operation::Read, ResourceKind::Topic, OFFSETS_TOPIC)
}

/// A resource, as a request names it. It need not exist.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Resource<'a> {
    Cluster,
    Topic(&'a str),
    Group(&'a str),
    TransactionalId(&'a str),
}

impl<'a> Resource<'a> {
    pub const fn kind(self) -> ResourceKind {
        match self {
            Self::Cluster => ResourceKind::Cluster,
            Self::Topic(_) => ResourceKind::Topic,
            Self::Group(_) => ResourceKind::Group,
            Self::TransactionalId(_) => ResourceKind::TransactionalId,
        }
    }

    /// The name by which ACLs refer to the resource.
    pub const fn name(self) -> &'a str {
        match self {
            Self::Cluster => CLUSTER_NAME,
            Self::Topic(name) | Self::Group(name) | Self::TransactionalId(name) => name,
        }
    }

    /// Such as `topic:orders`, for the audit log.
    pub fn label(self) -> String {
        format!("{}:{}", self.kind(), self.short_name())
    }

    /// The name for errors and the audit log. Requests may contain names of 32 KiB.
    fn short_name(self) -> &'a str {
        let name = self.name();
        &name[..name.floor_char_boundary(NAME_BYTES_MAX)]
    }
}

impl fmt::Display for Resource<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Cluster => f.write_str("the cluster"),
            named => write!(f, "{} {:?}", named.kind(), named.short_name()),
        }
    }
}

/// A refused operation. Its text is the same whether the resource exists or not, and whether an ACL
/// denies the operation or none allows it.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{principal} lacks the right {operation} on {resource}; {remedy}{}", in_words(groups))]
pub struct Denied {
    principal: Principal,
    /// Those of the caller's token, whose spelling the operator may not expect.
    groups: Arc<[String]>,
    operation: Operation,
    kind: ResourceKind,
    resource: String,
    remedy: Remedy,
}

fn in_words(groups: &[String]) -> String {
    const SHOWN_MAX: usize = 20;
    if groups.is_empty() {
        return String::new();
    }
    let shown: Vec<_> = groups.iter().take(SHOWN_MAX).map(|group| format!("{group:?}")).collect();
    let rest = if groups.len() > SHOWN_MAX { ", and more" } else { "" };
    format!("; the token's groups are {}{rest}", shown.join(", "))
}

/// The way to get a missing right.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
enum Remedy {
    #[error("an admin grants rights with `thalweg user grant` or `thalweg acl add`")]
    Grant,
    /// Kafka has a right on the cluster for producer ids, but the usual right is that on a topic.
    #[error(
        "this user may write to no topic, which an admin allows with `thalweg user grant NAME --write TOPIC`"
    )]
    GrantWriting,
    #[error("log in as a user that has this right")]
    LogIn,
    #[error("only `admin` and the users in `access.super_users` read internal topics")]
    SuperUser,
    #[error("only `admin` and the users in `access.super_users` copy the keys of passwords")]
    SuperUserForKeys,
    #[error("only `admin` and the users in `access.super_users` attach the store")]
    SuperUserForStore,
}

impl Denied {
    fn new(
        identity: &CallerIdentity,
        operation: Operation,
        resource: Resource<'_>,
        remedy: Remedy,
    ) -> Self {
        let kind = resource.kind();
        let resource = resource.to_string();
        let principal = identity.principal.clone();
        Self { principal, groups: Arc::clone(&identity.groups), operation, kind, resource, remedy }
    }

    pub const fn kind(&self) -> ResourceKind {
        self.kind
    }

    /// Replaces the name of the resource, which the caller does not know and must not learn.
    #[must_use]
    pub fn concealed_as(self, description: impl fmt::Display) -> Self {
        Self { resource: description.to_string(), ..self }
    }
}

#[cfg(test)]
mod tests;
