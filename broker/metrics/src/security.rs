//! Metrics of TLS, logins, rights, quotas and the audit log. No label has a user's name or a client
//! id.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Mutex;
use std::time::Duration;

use metrics::{Counter, Gauge};
use thalweg_foundation::MutexExt;
use thalweg_protocol::TimestampMs;

use super::names;
use super::registry::Registry;
use crate::config::Login;

/// The end of a login.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LoginOutcome {
    Succeeded,
    Failed,
    /// The connection ended before the login did.
    Abandoned,
}

/// In the order of the variants.
const LOGIN_OUTCOMES: [&str; 3] = ["succeeded", "failed", "abandoned"];

/// The cause of a connection that was closed because of TLS.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TlsFailure {
    /// A client without TLS on a port that requires it.
    PlainClient,
    /// A client with TLS on a port without.
    TlsClient,
    /// One side refused the other's certificate.
    Certificate,
    Handshake,
}

/// In the order of the variants.
const TLS_FAILURES: [&str; 4] = ["plain_client", "tls_client", "certificate", "handshake"];

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum QuotaKind {
    Produce,
    Fetch,
    Request,
}

/// In the order of the variants.
const QUOTA_KINDS: [&str; 3] = ["produce", "fetch", "request"];

#[derive(Debug)]
pub struct SecurityMetrics {
    registry: Registry,
    /// The end of each server certificate, by its file.
    certificates: Mutex<BTreeMap<PathBuf, TimestampMs>>,
    /// The responses and the seconds of each kind of quota.
    throttled: [(Counter, Gauge); QUOTA_KINDS.len()],
    /// Logins that waited because of earlier failures of their address.
    pub logins_delayed: Counter,
    /// Running and waiting.
    pub password_checks: Gauge,
    pub tls_connections: Gauge,
    pub denied: Counter,
    /// Denials that `access.mode = "report"` has only logged.
    pub would_deny: Counter,
    pub users: Gauge,
    pub acls: Gauge,
    pub quotas: Gauge,
    pub audit_dropped: Counter,
    pub audit_write_failures: Counter,
    pub reloads: Counter,
    /// Groups of changed files that cannot be used.
    pub reloads_failing: Gauge,
}

impl SecurityMetrics {
    pub(super) fn new(registry: &Registry) -> Self {
        // Created now, because `rate` misses the first event if that creates the series.
        for login in Login::ALL {
            for outcome in LOGIN_OUTCOMES {
                registry.counter(names::LOGINS, &[login.name(), outcome]).increment(0);
            }
        }
        for cause in TLS_FAILURES {
            registry.counter(names::TLS_FAILURES, &[cause]).increment(0);
        }
        for outcome in ["succeeded", "failed"] {
            registry.counter(names::OIDC_REFRESHES, &[outcome]).increment(0);
        }
        let throttled = |kind| {
            let responses = registry.counter(names::THROTTLED, &[kind]);
            (responses, registry.measured(names::THROTTLED_SECONDS, &[kind]))
        };
        Self {
            registry: registry.clone(),
            certificates: Mutex::default(),
            throttled: QUOTA_KINDS.map(throttled),
            logins_delayed: registry.counter(names::LOGINS_DELAYED, &[]),
            password_checks: registry.gauge(names::PASSWORD_CHECKS, &[]),
            tls_connections: registry.gauge(names::TLS_CONNECTIONS, &[]),
            denied: registry.counter(names::DENIALS, &["enforce"]),
            would_deny: registry.counter(names::DENIALS, &["report"]),
            users: registry.gauge(names::USERS, &[]),
            acls: registry.gauge(names::ACLS, &[]),
            quotas: registry.gauge(names::QUOTAS, &[]),
            audit_dropped: registry.counter(names::AUDIT_DROPPED, &[]),
            audit_write_failures: registry.counter(names::AUDIT_WRITE_FAILURES, &[]),
            reloads: registry.counter(names::RELOADS, &[]),
            reloads_failing: registry.gauge(names::RELOADS_FAILING, &[]),
        }
    }

    pub fn login(&self, login: Login, outcome: LoginOutcome) {
        let labels = [login.name(), LOGIN_OUTCOMES[outcome as usize]];
        self.registry.counter(names::LOGINS, &labels).increment(1);
    }

    pub fn tls_failed(&self, failure: TlsFailure) {
        self.registry.counter(names::TLS_FAILURES, &[TLS_FAILURES[failure as usize]]).increment(1);
    }

    /// The keys of the OIDC provider were fetched, or could not be.
    pub fn oidc_refreshed(&self, is_ok: bool) {
        let outcome = if is_ok { "succeeded" } else { "failed" };
        self.registry.counter(names::OIDC_REFRESHES, &[outcome]).increment(1);
    }

    /// A response got this throttle time.
    pub fn throttled(&self, kind: QuotaKind, time: Duration) {
        let (responses, seconds) = &self.throttled[kind as usize];
        responses.increment(1);
        seconds.increment(time);
    }

    /// The server certificate from `file` that is in use ends `at` this time.
    pub fn certificate_expires(&self, file: &Path, at: TimestampMs) {
        let since_1970 = Duration::from_millis(u64::try_from(at.get()).unwrap_or_default());
        self.registry
            .gauge(names::CERTIFICATE_EXPIRY, &[&file.display().to_string()])
            .set(since_1970);
        self.certificates.locked().insert(file.to_owned(), at);
    }

    /// The end of each server certificate that is in use, by its file.
    pub fn certificates(&self) -> BTreeMap<PathBuf, TimestampMs> {
        self.certificates.locked().clone()
    }
}
