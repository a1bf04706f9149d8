//! The ways in which the clients of one port may log in.

use std::net::{IpAddr, Ipv4Addr, SocketAddr};

use thalweg_auth::LoginContext;
use thalweg_config::{AccessMode, BrokerConfig, LoginMethod, Logins, TlsMode};

use super::tls::Channel;

#[derive(Clone, Copy, Debug)]
pub(super) struct LoginPolicy {
    logins: Logins,
    allows_cleartext: bool,
    /// The connections never leave this process, so they count as encrypted.
    is_within_process: bool,
    /// Whether connections need a `LoginMethod`. A broker without security spends nothing on them.
    pub(super) is_active: bool,
}

impl LoginPolicy {
    /// `bound` is the address of the port. A client's loopback address would prove less: a proxy on
    /// this machine may relay the network.
    pub(super) fn new(config: &BrokerConfig, logins: Logins, bound: IpAddr) -> Self {
        Self {
            logins,
            allows_cleartext: bound.is_loopback() || config.access.allow_cleartext,
            is_within_process: false,
            // With TLS alone, the status still lists the clients that do not use it yet.
            is_active: config.access.mode() != AccessMode::Open
                || config.tls.mode() != TlsMode::Off,
        }
    }

    /// The policy for the clients that act for the callers of the HTTP API.
    pub(super) fn within_process(config: &BrokerConfig) -> Self {
        let policy = Self::new(config, config.http_logins(), Ipv4Addr::LOCALHOST.into());
        Self { is_within_process: true, ..policy }
    }

    /// Whether all clients are anonymous.
    pub(super) fn has_no_logins(self) -> bool {
        self.logins.iter().eq([LoginMethod::Anonymous])
    }

    pub(super) fn login_context(
        self,
        address: SocketAddr,
        client_id: &str,
        channel: &Channel,
    ) -> LoginContext {
        LoginContext {
            address: address.ip().to_canonical(),
            client_id: client_id.into(),
            logins: self.logins,
            is_encrypted: channel.is_encrypted || self.is_within_process,
            is_confidential: channel.is_encrypted || self.allows_cleartext,
            is_within_process: self.is_within_process,
            certificate_user: channel.certificate_user.clone(),
        }
    }
}
