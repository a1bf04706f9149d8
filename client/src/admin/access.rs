//! Users, ACLs and quotas, and the security status of the brokers.

use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::{BoxFuture, join_all};
use thalweg_protocol::access::{
    Acl, AclFilter, Operation, Quota, ResourceKind, Secret, TOKEN_GROUP_PREFIX,
};
use thalweg_protocol::native::{
    AccessChange, AlterAccessRequest, DescribeAccessRequest, DescribeAccessResponse,
    DescribeClusterRequest, DescribedBroker, DescribedUser, EndFormerPasswordRequest,
    ExplainAccessRequest, ExplainAccessResponse, RotatePasswordRequest, SecurityStatusRequest,
    SecurityStatusResponse,
};
use thalweg_protocol::{BrokerId, ErrorCode, TimestampMs};
use tokio::time::{sleep, timeout};

use super::Admin;
use super::cluster::ANSWER_MAX;
use crate::error::{AdminError, CallError, SecurityProblem};
use crate::metadata::{address, host};
use crate::router::TargetBroker;

/// How long a change waits for all live brokers to apply it.
const SPREAD_MAX: Duration = Duration::from_secs(5);

const NO_LIST: DescribeAccessRequest =
    DescribeAccessRequest { users: false, acls: None, quotas: false };

/// The result of [`Admin::alter_access`].
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct AlteredAccess {
    /// The ACLs that filters have selected. Incomplete if a lost response made a retry necessary.
    pub removed_acls: Vec<Acl>,
    /// The live brokers that have not confirmed the change in time. Until they get it, they apply
    /// the former rules.
    pub lagging: Vec<BrokerId>,
}

/// The result of [`Admin::rotate_password`].
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct RotatedPassword {
    /// The end of the former password; `None` if the user had the new password and no other.
    pub former_until: Option<TimestampMs>,
    /// The live brokers that have not confirmed the change in time. Until they get it, they refuse
    /// the new password.
    pub lagging: Vec<BrokerId>,
}

/// The result of [`Admin::list_access`].
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct AccessListing {
    /// The users that have a password.
    pub users: Vec<DescribedUser>,
    /// The users whose former password still works, each with the end of that time.
    pub former_passwords: Vec<(String, TimestampMs)>,
    /// All ACLs.
    pub acls: Vec<Acl>,
    /// The names whose ACLs apply to this client, besides `*`: its user, and the groups of its
    /// token.
    pub caller: Vec<String>,
}

/// One broker's part of [`Admin::security_status`].
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct BrokerSecurity {
    /// The broker.
    pub broker: BrokerId,
    /// The address at which it was asked.
    pub address: String,
    /// Its response, or the reason why there is none.
    pub status: Result<SecurityStatusResponse, CallError>,
}

impl Admin {
    /// The users that have a password. Users of certificates and tokens appear only in ACLs.
    pub async fn list_users(&self) -> Result<Vec<DescribedUser>, AdminError> {
        let request = DescribeAccessRequest { users: true, ..NO_LIST };
        Ok(self.describe_access("list the users", &request).await?.users)
    }

    /// The ACLs that the filter selects; [`AclFilter::default`] selects all.
    pub async fn list_acls(&self, filter: AclFilter) -> Result<Vec<Acl>, AdminError> {
        let request = DescribeAccessRequest { acls: Some(filter), ..NO_LIST };
        Ok(self.describe_access("list the ACLs", &request).await?.acls)
    }

    /// All users and ACLs at one moment.
    pub async fn list_access(&self) -> Result<AccessListing, AdminError> {
        let acls = Some(AclFilter::default());
        let request = DescribeAccessRequest { users: true, acls, quotas: false };
        let DescribeAccessResponse { users, acls, former_passwords, caller, .. } =
            self.describe_access("list the users and ACLs", &request).await?;
        let former_passwords = former_passwords.into_iter().map(|it| (it.user, it.until)).collect();
        Ok(AccessListing { users, former_passwords, acls, caller })
    }

    /// All quotas.
    pub async fn list_quotas(&self) -> Result<Vec<Quota>, AdminError> {
        let request = DescribeAccessRequest { quotas: true, ..NO_LIST };
        Ok(self.describe_access("list the quotas", &request).await?.quotas)
    }

    async fn describe_access(
        &self,
        operation: &str,
        request: &DescribeAccessRequest,
    ) -> Result<DescribeAccessResponse, AdminError> {
        self.router.ask_cluster(operation, self.any(), request, |it, _| Ok(it)).await
    }

    /// Whether brokers that enforce access allow the user an operation, and by which ACL. Without a
    /// `host`, only ACLs for every host apply. `groups` are those that the user's token lists.
    pub async fn explain_access(
        &self,
        user: &str,
        groups: &[String],
        operation: Operation,
        resource: ResourceKind,
        name: &str,
        host: Option<IpAddr>,
    ) -> Result<ExplainAccessResponse, AdminError> {
        let operation_name = "check a right";
        // The groups travel as further lines of the field `user`.
        let mut lines = vec![user.to_owned()];
        lines.extend(groups.iter().map(|group| format!("{TOKEN_GROUP_PREFIX}{group}")));
        let user = lines.join("\n");
        let name = name.to_owned();
        let host = host.map(|it| it.to_string());
        let request = ExplainAccessRequest { user, host, operation, resource, name };
        self.router.ask_cluster(operation_name, self.any(), &request, |it, _| Ok(it)).await
    }

    /// Changes users, ACLs and quotas: in order, all together or not at all. Then waits up to five
    /// seconds until all live brokers have the change, if the user may describe the cluster.
    ///
    /// If a response is lost, the retry may be refused because the first attempt has succeeded,
    /// such as with `UserExists`.
    ///
    /// ```no_run
    /// # async fn example(admin: thalweg_client::Admin, password: &str)
    /// #     -> Result<(), thalweg_client::AdminError> {
    /// use thalweg_client::admin::AccessChange;
    /// use thalweg_client::access::{Acl, Operation, Pattern, ResourceKind};
    ///
    /// let orders = Pattern::literal(ResourceKind::Topic, "orders");
    /// admin.alter_access(vec![
    ///     AccessChange::AddUser { user: "billing".to_owned(), password: password.into() },
    ///     AccessChange::AddAcl(Acl::allow("billing", Operation::Write, orders)),
    /// ]).await?;
    /// # Ok(())
    /// # }
    /// ```
    pub async fn alter_access(
        &self,
        changes: Vec<AccessChange>,
    ) -> Result<AlteredAccess, AdminError> {
        self.alter_access_everywhere(changes, false).await
    }

    /// Checks whether [`alter_access`](Self::alter_access) would accept the changes, without making
    /// them.
    pub async fn validate_access(&self, changes: Vec<AccessChange>) -> Result<(), AdminError> {
        self.alter_access_everywhere(changes, true).await.map(drop)
    }

    /// Sets a new password, and keeps the present one as the user's former password for up to seven
    /// days. No connection is closed before that time ends. Waits for the brokers as
    /// [`alter_access`](Self::alter_access) does.
    ///
    /// While a former password works, a third password is refused. Repeating the call with the same
    /// password only sets another end.
    pub async fn rotate_password(
        &self,
        user: &str,
        password: impl Into<Secret>,
        keep_former: Duration,
    ) -> Result<RotatedPassword, AdminError> {
        let operation = "change a password and keep the former one";
        let private = self.private_brokers(true).map_err(|error| not_begun(operation, error))?;
        let target = private.as_deref().map_or(TargetBroker::Controller, TargetBroker::Among);
        let brokers = self.brokers_to_await(operation).await?;
        let request = RotatePasswordRequest {
            user: user.to_owned(),
            password: password.into(),
            keep_former_ms: u64::try_from(keep_former.as_millis()).unwrap_or(u64::MAX),
        };
        let rotated = self.router.ask_cluster(operation, target, &request, |it, _| Ok(it)).await?;
        let lagging = self.all_lagging(&brokers, rotated.metadata_index).await;
        Ok(RotatedPassword { former_until: rotated.former_until, lagging })
    }

    /// Ends a user's former password now, if there is one, which closes the connections that use
    /// it. Returns the live brokers that have not confirmed that in time.
    pub async fn end_former_password(&self, user: &str) -> Result<Vec<BrokerId>, AdminError> {
        let operation = "end a former password";
        let brokers = self.brokers_to_await(operation).await?;
        let request = EndFormerPasswordRequest { user: user.to_owned() };
        let target = TargetBroker::Controller;
        let ended = self.router.ask_cluster(operation, target, &request, |it, _| Ok(it)).await?;
        Ok(self.all_lagging(&brokers, ended.metadata_index).await)
    }

    fn alter_access_everywhere(
        &self,
        changes: Vec<AccessChange>,
        validate_only: bool,
    ) -> BoxFuture<'_, Result<AlteredAccess, AdminError>> {
        Box::pin(async move {
            let operation = "change users, ACLs or quotas";
            let private = self
                .private_brokers(has_password(&changes))
                .map_err(|error| not_begun(operation, error))?;
            let target = private.as_deref().map_or(TargetBroker::Controller, TargetBroker::Among);
            let brokers = self.brokers_to_await(operation).await?;
            let request = AlterAccessRequest { changes, validate_only };
            let altered =
                self.router.ask_cluster(operation, target, &request, |it, _| Ok(it)).await?;
            let awaited = if validate_only { &[][..] } else { &brokers[..] };
            let lagging = self.all_lagging(awaited, altered.metadata_index).await;
            Ok(AlteredAccess { removed_acls: altered.removed_acls, lagging })
        })
    }

    /// The brokers that have to confirm a change. They are listed before the change, which may end
    /// this client's own access.
    async fn brokers_to_await(&self, operation: &str) -> Result<Vec<DescribedBroker>, AdminError> {
        match self.brokers(operation).await {
            // The right to change quotas does not include that to describe the cluster.
            Err(error) if error.code() == Some(ErrorCode::NotAuthorized) => Ok(Vec::new()),
            // The only broker has the change when it responds.
            Ok(brokers) if brokers.len() == 1 => Ok(Vec::new()),
            brokers => Ok(brokers?.into_iter().filter(|broker| !broker.is_fenced).collect()),
        }
    }

    /// Waits until the brokers have the metadata up to `index`. Returns those that still lack it.
    fn all_lagging<'a>(
        &'a self,
        brokers: &'a [DescribedBroker],
        index: u64,
    ) -> BoxFuture<'a, Vec<BrokerId>> {
        let waits: Vec<_> = brokers.iter().map(|broker| self.lagging(broker, index)).collect();
        Box::pin(async move { join_all(waits).await.into_iter().flatten().collect() })
    }

    /// The only addresses to which a request may be sent; `None` for all.
    fn private_brokers(&self, has_password: bool) -> Result<Option<Vec<Arc<str>>>, CallError> {
        let options = self.router.options();
        if !has_password || options.tls.is_some() || options.allows_cleartext {
            return Ok(None);
        }
        let local = options.bootstrap.iter().filter(|address| is_loopback(address));
        let local: Vec<Arc<str>> = local.map(|address| address.as_str().into()).collect();
        if local.is_empty() {
            let address = options.bootstrap.join(",");
            let reason = format!("the new password would be sent to {address} without encryption");
            return Err(CallError::security(&address, SecurityProblem::Cleartext, reason));
        }
        Ok(Some(local))
    }

    /// Waits until the broker has applied the metadata up to `index`. Returns its id if it has not.
    async fn lagging(&self, broker: &DescribedBroker, index: u64) -> Option<BrokerId> {
        let applied = async {
            let mut backoff = self.router.backoff();
            loop {
                match self.status_of(broker, SPREAD_MAX).await.status {
                    Ok(status) if status.metadata_index >= index => return true,
                    // The change has taken this client's own password.
                    Err(CallError::Security {
                        problem: SecurityProblem::PasswordRefused, ..
                    }) => {
                        return true;
                    }
                    Err(error) if error.final_refusal().is_some() => return false,
                    _ => sleep(backoff.next(fastrand::f64())).await,
                }
            }
        };
        (timeout(SPREAD_MAX, applied).await != Ok(true)).then_some(broker.id)
    }

    /// Asks each broker for its security settings, and for the clients that stricter settings would
    /// lock out.
    pub async fn security_status(&self) -> Result<Vec<BrokerSecurity>, AdminError> {
        let brokers = self.brokers("get the security status").await?;
        let limit = self.router.options().api_timeout.min(self.router.options().request_timeout);
        let limit =
            |broker: &DescribedBroker| if broker.is_fenced { limit.min(ANSWER_MAX) } else { limit };
        let asked: Vec<_> =
            brokers.iter().map(|broker| self.status_of(broker, limit(broker))).collect();
        Ok(join_all(asked).await)
    }

    async fn brokers(&self, operation: &str) -> Result<Vec<DescribedBroker>, AdminError> {
        Ok(self.router.ask_hedged(operation, &DescribeClusterRequest {}).await?.1.brokers)
    }

    async fn status_of(&self, broker: &DescribedBroker, limit: Duration) -> BrokerSecurity {
        let address = address(&broker.host, broker.port);
        let status =
            self.router.pool().call_within(&address, &SecurityStatusRequest {}, limit).await;
        let address = address.to_string();
        let status = status.and_then(|status| {
            if status.broker == broker.id {
                return Ok(status);
            }
            let reason = format!("broker {} responds there", status.broker);
            Err(CallError::Handshake { address: address.clone(), reason })
        });
        BrokerSecurity { broker: broker.id, address, status }
    }
}

fn has_password(changes: &[AccessChange]) -> bool {
    changes.iter().any(|change| {
        matches!(change, AccessChange::AddUser { .. } | AccessChange::SetPassword { .. })
    })
}

fn not_begun(operation: &str, error: CallError) -> AdminError {
    AdminError::after(operation, 0, Duration::ZERO, error)
}

/// Whether the address names this machine, without a lookup.
fn is_loopback(address: &str) -> bool {
    let host = host(address);
    let ip = host.parse::<IpAddr>();
    host.eq_ignore_ascii_case("localhost") || ip.is_ok_and(|ip| ip.to_canonical().is_loopback())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::client::Client;

    #[test]
    fn new_password_without_tls_stays_on_this_machine() {
        let user = || "billing".to_owned();
        let add = [AccessChange::AddUser { user: user(), password: "secret".into() }];
        let brokers = |bootstrap: &str, allow, changes: &[AccessChange]| {
            let client = Client::builder().bootstrap(bootstrap).allow_cleartext(allow).build();
            let brokers = client.unwrap().admin().private_brokers(has_password(changes));
            brokers
                .map(|private| private.map(|it| it.join(",")))
                .map_err(|error| error.security_problem())
        };
        assert_eq!(brokers("b:1", false, &add), Err(Some(SecurityProblem::Cleartext)));
        let local = Some("[::1]:1,localhost:2".to_owned());
        assert_eq!(brokers("b:1,[::1]:1,localhost:2", false, &add), Ok(local));
        assert_eq!(brokers("b:1", true, &add), Ok(None));
        assert_eq!(brokers("b:1", false, &[AccessChange::RemoveUser { user: user() }]), Ok(None));
    }
}
