//! Counts the connections of each user, for the quota `connections_max`.
//!
//! The connections that brokers open for a user's HTTP requests have a count of their own, so the
//! console never takes a connection from that user's applications.

use std::collections::HashMap;
use std::sync::{Arc, Mutex};

use thalweg_cluster::Image;
use thalweg_protocol::access::{HTTP_CLIENT_ID, QuotaKey};
use thalweg_safeguards::MutexExt;

use super::context::LoginContext;
use crate::identity::Principal;

/// The limit for the HTTP API if the quota is lower. It suffices for a few open pages.
const HTTP_CONNECTIONS_MIN: u64 = 16;

/// Counts users without a quota, too: they may get one while their connections are open.
#[derive(Debug, Default)]
pub(super) struct UserConnections(Mutex<HashMap<CountKey, u64>>);

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct CountKey {
    principal: Principal,
    is_http: bool,
}

/// Counts a connection until it is dropped.
#[derive(Debug)]
pub struct UserConnection {
    counts: Arc<UserConnections>,
    key: CountKey,
}

#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error(
    "{principal} already has the {connections_max} connections to this broker that its quota connections_max allows{scope}; close some, or see `thalweg quota`"
)]
pub struct TooManyConnections {
    principal: Principal,
    connections_max: u64,
    scope: &'static str,
}

impl UserConnections {
    pub(super) fn open(
        self: &Arc<Self>,
        principal: &Principal,
        login_context: &LoginContext,
        image: &Image,
    ) -> Result<UserConnection, TooManyConnections> {
        let quota = image.access().quotas().find(QuotaKey::ConnectionsMax, principal.name(), "");
        // A default quota must not lock out the user who can remove it.
        let quota = quota.filter(|_| *principal != Principal::Admin);
        let quota = quota.map_or(u64::MAX, |quota| quota.value.whole());
        let is_http = is_http(login_context, image);
        let connections_max = if is_http { quota.max(HTTP_CONNECTIONS_MIN) } else { quota };
        let key = CountKey { principal: principal.clone(), is_http };
        let mut counts = self.0.locked();
        let count = counts.get(&key).copied().unwrap_or_default();
        if count >= connections_max {
            let scope = if is_http { " for the console and the HTTP API" } else { "" };
            return Err(TooManyConnections { principal: key.principal, connections_max, scope });
        }
        counts.insert(key.clone(), count + 1);
        Ok(UserConnection { counts: Arc::clone(self), key })
    }
}

/// Whether this broker or another one has opened the connection for a caller of its HTTP API. Any
/// client can send the client id, so these connections have a limit, too.
fn is_http(login_context: &LoginContext, image: &Image) -> bool {
    login_context.is_within_process
        || (&*login_context.client_id == HTTP_CLIENT_ID && image.brokers().len() > 1)
}

impl Drop for UserConnection {
    fn drop(&mut self) {
        let mut counts = self.counts.0.locked();
        match counts.get_mut(&self.key) {
            Some(count @ 2..) => *count -= 1,
            _ => drop(counts.remove(&self.key)),
        }
    }
}
