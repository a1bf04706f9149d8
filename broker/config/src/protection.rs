//! Combines the settings for security: the TLS and the logins of each listener, errors for settings
//! that contradict each other, and warnings for settings that leave data exposed.

use std::net::SocketAddr;

use thalweg_protocol::access::TOKEN_GROUP_PREFIX;

use super::broker::BrokerConfig;
use super::http::HttpApiMode;
use super::listener::Listener;
use super::security::{
    AccessMode, ListenerSecurity, LoginMethod, Logins, ServerTls, TlsConfig, TlsMode,
};

impl BrokerConfig {
    /// The files for accepting TLS on a listener; `None` if TLS is off there.
    pub fn listener_tls(&self, listener: &Listener) -> Option<ServerTls> {
        let tls = listener.security.apply(&self.tls).server()?;
        let accepts_certificate_login =
            listener.security.logins.is_none_or(|logins| logins.contains(LoginMethod::Certificate));
        if tls.mode == TlsMode::Mutual || accepts_certificate_login {
            return Some(tls);
        }
        Some(ServerTls { client_cas: None, crl_file: None, ..tls })
    }

    /// The ways in which clients may identify themselves on a listener.
    pub fn logins(&self, listener: &Listener) -> Logins {
        self.logins_with(listener.security.logins)
    }

    /// The ways in which callers may identify themselves on the HTTP port.
    pub fn http_logins(&self) -> Logins {
        self.logins_with(None)
    }

    /// The reason why the HTTP port serves neither the HTTP API nor the console, if so.
    pub fn http_api_refusal(&self) -> Option<String> {
        let has_own_security =
            self.listeners.iter().any(|listener| listener.security != ListenerSecurity::default());
        let mut addresses =
            self.http_address.iter().chain(self.listeners.iter().map(|it| &it.address));
        let reason = match self.http_api {
            HttpApiMode::Off => return Some("http_api is \"off\"".to_owned()),
            HttpApiMode::Read | HttpApiMode::Write => return None,
            HttpApiMode::Local => match addresses.find(|address| !address.is_loopback()) {
                Some(address) => format!("{address} is not a loopback address"),
                // The HTTP port would be a way around that listener's restrictions.
                None if has_own_security => {
                    "a listener has its own settings for security".to_owned()
                }
                None => return None,
            },
        };
        Some(format!("http_api is \"local\", and {reason}; set http_api to \"read\" or \"write\""))
    }

    fn http_api_warning(&self) -> Option<String> {
        let address = self.http_address.as_ref()?;
        let rights = match self.http_api {
            HttpApiMode::Off | HttpApiMode::Local => return None,
            HttpApiMode::Read => "read",
            HttpApiMode::Write => "read, write and delete",
        };
        self.is_http_open().then(|| {
            format!(
                "http_api is \"{}\", and access is not enforced: everybody who can reach {address} may {rights} all data",
                self.http_api
            )
        })
    }

    fn registry_warning(&self) -> Option<String> {
        let address = self.schema_registry.listen.as_ref().filter(|it| !it.is_loopback())?;
        self.is_http_open().then(|| {
            format!(
                "schema_registry.listen is set, and access is not enforced: everybody who can reach {address} may change \
                 and delete all schemas"
            )
        })
    }

    /// Whether every caller may manage users, ACLs and quotas. On a broker that keeps its data,
    /// anyone could then add an admin before access is enforced.
    pub fn lets_anybody_manage_access(&self) -> bool {
        self.is_temporary && self.access.mode() == AccessMode::Open
    }

    /// Whether any caller can manage users, ACLs and quotas. If not, no quota applies, because
    /// nobody could remove it.
    pub fn manages_access(&self) -> bool {
        self.access.mode() != AccessMode::Open || self.lets_anybody_manage_access()
    }

    /// Whether a setting admits everybody: `access.mode`, or else any setting under Kafka's name.
    pub fn chooses_open_access(&self) -> bool {
        self.access.mode.map_or(self.has_kafka_settings, |mode| mode == AccessMode::Open)
    }

    /// The first of the bound addresses at which other machines may do everything, although no
    /// setting has chosen that. `listeners` are in the order of their setting.
    pub fn open_by_omission(
        &self,
        listeners: &[SocketAddr],
        http: impl IntoIterator<Item = SocketAddr>,
    ) -> Option<SocketAddr> {
        if self.access.mode.is_some() || self.has_kafka_settings {
            return None;
        }
        let is_open =
            |listener: &Listener| listener.security.apply(&self.tls).mode() != TlsMode::Mutual;
        let listeners = self.listeners.iter().zip(listeners);
        let listeners =
            listeners.filter_map(|(listener, bound)| is_open(listener).then_some(*bound));
        let http = http.into_iter().filter(|_| self.is_http_open());
        listeners.chain(http).find(|bound| !bound.ip().to_canonical().is_loopback())
    }

    fn is_http_open(&self) -> bool {
        self.access.mode() != AccessMode::Enforce && self.tls.mode() != TlsMode::Mutual
    }

    fn logins_with(&self, own: Option<Logins>) -> Logins {
        let is_usual = |login: &LoginMethod| match login {
            LoginMethod::OauthBearer => self.oidc.issuer.is_some(),
            LoginMethod::Anonymous => self.access.anonymous,
            _ => true,
        };
        let usual = || LoginMethod::ALL.iter().copied().filter(is_usual).collect();
        let logins = own.unwrap_or_else(usual);
        match self.access.mode() {
            AccessMode::Open => Logins::default().with(LoginMethod::Anonymous),
            AccessMode::Report => logins.with(LoginMethod::Anonymous),
            AccessMode::Enforce => logins,
        }
    }

    /// The contradictions in the settings for security, as sentences. A setting that looks like
    /// protection and gives none is an error, too.
    pub fn security_errors(&self) -> Vec<String> {
        let mut wrong: Vec<String> = tls_errors(&self.tls, "tls.mode", "tls.").collect();
        let has_client_cas = |listener: &Listener| listener.security.client_ca_file.is_some();
        if self.tls.crl_file.is_some()
            && self.tls.client_ca_file.is_none()
            && !self.listeners.iter().any(has_client_cas)
        {
            wrong.push(
                "tls.crl_file revokes client certificates, and needs tls.client_ca_file".into(),
            );
        }
        if wrong.is_empty() {
            for listener in &self.listeners {
                let errors = self.listener_errors(listener).into_iter();
                wrong.extend(errors.map(|error| format!("listener {}: {error}", listener.address)));
            }
        }
        wrong.extend(self.access_errors());
        wrong.extend(self.oidc_errors());
        wrong
    }

    fn listener_errors(&self, listener: &Listener) -> Vec<String> {
        let own = &listener.security;
        let tls = own.apply(&self.tls);
        let mut wrong: Vec<String> = tls_errors(&tls, "tls", "").collect();
        let has_key_password = own.key_password_file.is_some() || own.key_password.is_some();
        if own.cert_file.is_none() && (own.key_file.is_some() || has_key_password) {
            wrong.push("a key or password of its own needs a cert_file of its own".into());
        }
        if own.client_ca_file.is_none()
            && (own.ca_password_file.is_some() || own.ca_password.is_some())
        {
            wrong.push("a password for CAs needs a client_ca_file of its own".into());
        }
        let Some(logins) = own.logins else { return wrong };
        if self.access.mode() == AccessMode::Open {
            wrong.push(
                "logins have no effect while access is open: set access.mode to \"enforce\"".into(),
            );
        }
        if logins.contains(LoginMethod::OauthBearer) && self.oidc.issuer.is_none() {
            wrong.push("OAUTHBEARER needs oidc.issuer and oidc.audience".into());
        }
        if logins.contains(LoginMethod::Certificate)
            && (tls.mode() == TlsMode::Off || tls.client_ca_file.is_none())
        {
            wrong.push("a login by certificate needs TLS and a client_ca_file".into());
        }
        wrong
    }

    fn access_errors(&self) -> Vec<String> {
        let mut wrong = Vec::new();
        let mode = self.access.mode();
        if self.cluster_secret_file.is_none() {
            if mode != AccessMode::Open {
                wrong.push(format!(
                    "access.mode is \"{mode}\", which needs cluster_secret_file even for a single broker, or any local \
                     process could act as a broker: `openssl rand -hex 32` makes a good secret"
                ));
            } else if self.cluster_secret_previous_file.is_some() {
                wrong.push("cluster_secret_previous_file needs cluster_secret_file".into());
            }
        }
        let for_logins = [
            ("access.admin_password_file", self.access.admin_password_file.is_some()),
            ("access.super_users", !self.access.super_users.is_empty()),
            ("oidc.issuer", self.oidc.issuer.is_some()),
        ];
        if self.access.mode.is_none()
            && let Some((name, _)) = for_logins.iter().find(|(_, is_set)| *is_set)
        {
            wrong.push(format!(
                "{name} is set, but without access.mode everybody may do everything: set it to \"enforce\", or to \
                 \"open\" if that is intended"
            ));
        }
        wrong
    }

    fn oidc_errors(&self) -> Option<String> {
        let oidc = &self.oidc;
        let is_https = |url: &str| url.starts_with("https://");
        let has_keys = oidc.jwks_url.is_some() || oidc.jwks_file.is_some();
        let has_console = oidc.console_client_id.is_some();
        let has_groups = oidc.groups_claim.is_some();
        let has_recipient = !oidc.audience.is_empty() || !oidc.client_ids.is_empty() || has_console;
        let has_super_group =
            self.access.super_users.iter().any(|user| user.0.starts_with(TOKEN_GROUP_PREFIX));
        let error = match oidc.issuer.as_deref() {
            _ if oidc.console_secret_file.is_some() && !has_console => {
                "oidc.console_secret_file needs oidc.console_client_id"
            }
            None if has_keys || has_recipient || has_groups => {
                "oidc.issuer is missing: tokens are only accepted from a named issuer"
            }
            Some(_) if !has_recipient => {
                "oidc.audience is missing: without it, tokens for the issuer's other services would be accepted; \
                 for tokens without an audience, set oidc.client_ids"
            }
            Some(issuer) if has_console && !is_https(issuer) => {
                "oidc.console_client_id needs an oidc.issuer that begins with https://, where the console discovers the login"
            }
            Some(_) if has_groups && has_super_group => {
                "access.super_users cannot name a group; use `thalweg user grant Group:NAME --admin`"
            }
            Some(_) if oidc.jwks_url.is_some() && oidc.jwks_file.is_some() => {
                "oidc.jwks_url and oidc.jwks_file are both set: remove one of them"
            }
            Some(_) if oidc.jwks_url.as_deref().is_some_and(|url| !is_https(url)) => {
                "oidc.jwks_url must begin with https://, or the keys could be replaced on their way; without TLS, save \
                 them as oidc.jwks_file"
            }
            Some(issuer) if !has_keys && !is_https(issuer) => {
                "oidc.issuer does not begin with https://, so its keys cannot be discovered: set oidc.jwks_url or \
                 oidc.jwks_file"
            }
            _ => return None,
        };
        Some(error.to_owned())
    }

    /// The gaps that valid settings leave, as sentences.
    pub fn security_warnings(&self) -> Vec<String> {
        let mut warnings = Vec::new();
        let mode = self.access.mode();
        for listener in self.listeners.iter().filter(|it| !it.address.is_loopback()) {
            let address = &listener.address;
            let tls = listener.security.apply(&self.tls).mode();
            if mode != AccessMode::Enforce && tls != TlsMode::Mutual {
                warnings.push(format!(
                    "access is not enforced: everybody who can reach {address} may read, write and delete all data; \
                     `thalweg security init` makes the files for TLS and logins"
                ));
            } else if tls < TlsMode::Required {
                warnings.push(format!(
                    "{address} accepts connections without TLS, which others on the network can read and change"
                ));
            }
        }
        warnings.extend(self.http_api_warning());
        warnings.extend(self.registry_warning());
        let has_admin =
            self.access.admin_password_file.is_some() || !self.access.super_users.is_empty();
        if mode != AccessMode::Open && !has_admin {
            let warning = "there is neither access.admin_password_file nor access.super_users, so only users with \
                ACLs for it can manage users and ACLs";
            warnings.push(warning.to_owned());
        }
        let takes_passwords = |listener: &Listener| {
            self.logins(listener)
                .iter()
                .any(|login| login.is_mechanism() && login != LoginMethod::OauthBearer)
        };
        if mode != AccessMode::Open
            && self.access.admin_password_file.is_some()
            && !self.listeners.iter().any(takes_passwords)
        {
            warnings.push(
                "no listener accepts a login with a password, so `admin` cannot log in".to_owned(),
            );
        }
        if self.cluster_secret_previous_file.is_some() {
            let warning = "the previous secret is still accepted: remove cluster_secret_previous_file once all \
                brokers have the new one";
            warnings.push(warning.to_owned());
        }
        warnings
    }
}

/// The files that are missing for the mode. `mode_name` and `prefix` spell the names as the user
/// has written them.
fn tls_errors(tls: &TlsConfig, mode_name: &str, prefix: &str) -> impl Iterator<Item = String> {
    let mode = tls.mode();
    let has_files = tls.key_file.is_some() || tls.client_ca_file.is_some() || tls.ca_file.is_some();
    let certificate = match (&tls.cert_file, tls.mode) {
        (Some(_), _) | (None, Some(TlsMode::Off)) => None,
        (None, Some(_)) => {
            Some(format!("{mode_name} is \"{mode}\", which needs {prefix}cert_file"))
        }
        (None, None) => {
            has_files.then(|| format!("files for TLS are set, but {prefix}cert_file is missing"))
        }
    };
    let client_cas = (mode == TlsMode::Mutual && tls.client_ca_file.is_none())
        .then(|| format!("{mode_name} is \"mutual\", which needs {prefix}client_ca_file"));
    certificate.into_iter().chain(client_cas)
}
