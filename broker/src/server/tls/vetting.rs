//! Finds out whether clients would accept a certificate, before a port or a call to another broker
//! uses it.
//!
//! A start only warns of a problem, because clients may have other CAs and names than the settings
//! show. A reload refuses a problem that the certificate in use does not have: clients accept that
//! certificate, and they would be locked out.
//!
//! Without `tls.ca_file` a private CA cannot be verified, so a reload refuses a chain that ends at
//! an issuer with another name. A `tls.ca_file` that no longer verifies the broker's certificate is
//! refused, too. Client CAs and revocation lists apply regardless.

use std::time::SystemTime;

use thalweg_config::{BrokerConfig, KeyFiles, TlsMode, TrustFile};
use thalweg_tls::{
    Cause, ClientVerifier, FileError, Identity, Problem, Trust, verify_server_chain,
};

use super::files::{TlsError, read_identity, read_trust};

/// The demands of the settings on one certificate. All ports with that certificate have the same
/// demands, so all of them accept a change, or none.
#[derive(Clone, Debug)]
pub(super) struct Vetting {
    keys: KeyFiles,
    /// The hosts that the listeners with this certificate advertise.
    advertised: Vec<String>,
    /// The names of the HTTP port. They may belong to a proxy, so only their loss counts.
    http_hosts: Vec<String>,
    cas: Option<TrustFile>,
    /// Whether only some listeners have the certificate. Their clients may trust the system's CAs
    /// instead of `cas`.
    is_of_listener: bool,
    /// Set if other brokers verify the certificate as that of a client.
    client_cas: Option<TrustFile>,
    /// Only one user of a certificate logs its problems.
    warns: bool,
}

/// A certificate in use.
#[derive(Debug)]
pub(super) struct Vetted {
    pub(super) identity: Identity,
    /// The problems at the time of its load.
    problems: Vec<CertificateProblem>,
}

impl Vetted {
    fn is_untrusted(&self) -> bool {
        self.problems.iter().any(|problem| problem.kind == CertificateProblemKind::Untrusted)
    }
}

#[derive(Debug)]
struct CertificateProblem {
    kind: CertificateProblemKind,
    /// The cause and the remedy.
    text: String,
}

#[derive(Debug, PartialEq, Eq)]
enum CertificateProblemKind {
    LacksAdvertisedHost(String),
    LacksHttpHost(String),
    Untrusted,
    UntrustedAsClient,
}

/// The current content of the files of CAs. An unreadable file verifies nothing.
struct Authorities {
    for_servers: Vec<Trust>,
    for_clients: Option<ClientVerifier>,
}

impl Vetting {
    /// For a port that accepts connections with `keys`.
    pub(super) fn of_port(config: &BrokerConfig, keys: &KeyFiles) -> Self {
        let is_of_listener = config.tls.server().is_none_or(|tls| tls.keys != *keys);
        let listeners = config
            .listeners
            .iter()
            .filter(|listener| config.listener_tls(listener).is_some_and(|tls| tls.keys == *keys));
        let addresses = listeners.map(|listener| listener.advertised_at(listener.address.port));
        let mut advertised: Vec<_> =
            addresses.filter(|it| !it.is_unspecified()).map(|it| it.host).collect();
        advertised.sort_unstable();
        advertised.dedup();
        let ports = config.http_address.iter().chain(&config.schema_registry.listen);
        let http_hosts = config.http_hosts.iter().map(|host| &host.0);
        let http_hosts = http_hosts.chain(ports.map(|it| &it.host));
        let http_hosts = http_hosts.filter(|host| !is_of_listener && !advertised.contains(host));
        Self {
            keys: keys.clone(),
            http_hosts: http_hosts.cloned().collect(),
            advertised,
            cas: config.tls.broker_cas(),
            is_of_listener,
            client_cas: None,
            warns: is_of_listener,
        }
    }

    /// For the calls to other brokers, which show `keys` in the mode `mutual`.
    pub(super) fn of_calls(config: &BrokerConfig, keys: &KeyFiles) -> Self {
        let mutual = config.tls.server().filter(|tls| tls.mode == TlsMode::Mutual);
        let client_cas = mutual.and_then(|tls| tls.client_cas);
        Self { client_cas, warns: true, ..Self::of_port(config, keys) }
    }

    /// Reads the key files. Fails if they are unusable, or worse than the certificate `in_use`.
    pub(super) fn load(
        &self,
        in_use: Option<&Vetted>,
        now: SystemTime,
    ) -> Result<Vetted, TlsError> {
        let identity = read_identity(&self.keys)?;
        let authorities = self.read_authorities();
        let identity = self.within_dates(identity, &authorities, now)?;
        identity.check_for_server().map_err(TlsError::of_identity)?;
        let vetted = Vetted { problems: self.problems(&identity, &authorities, now), identity };
        // No client accepts an expired certificate, so nothing is worse.
        if let Some(in_use) = in_use.filter(|in_use| now <= in_use.identity.certificate().expires())
        {
            let regressions = self.regressions(in_use, &vetted, &authorities, now);
            if !regressions.is_empty() {
                let file = self.keys.cert_file.display().to_string();
                let problem = Problem::Worse(regressions);
                return Err(TlsError::of_identity(FileError { file, problem }));
            }
        }
        for problem in vetted
            .problems
            .iter()
            .filter(|problem| !matches!(problem.kind, CertificateProblemKind::LacksHttpHost(_)))
        {
            self.warn(&format!("clients may refuse this certificate: {}", problem.text));
        }
        Ok(vetted)
    }

    fn read_authorities(&self) -> Authorities {
        let named = self.cas.as_ref().and_then(|cas| read_trust("tls.ca_file", cas).ok());
        let system = self.trusts_system().then(Trust::system).and_then(Result::ok);
        let verifier =
            |cas| ClientVerifier::new(&read_trust("tls.client_ca_file", cas).ok()?, None).ok();
        Authorities {
            for_servers: named.into_iter().chain(system).collect(),
            for_clients: self.client_cas.as_ref().and_then(verifier),
        }
    }

    const fn trusts_system(&self) -> bool {
        self.cas.is_none() || self.is_of_listener
    }

    /// Leaves out an outdated CA if the rest of the chain leads to a trusted root.
    fn within_dates(
        &self,
        identity: Identity,
        authorities: &Authorities,
        now: SystemTime,
    ) -> Result<Identity, TlsError> {
        let Err(error) = identity.check_dates(now) else { return Ok(identity) };
        let rest = identity.without_outdated_issuers(now);
        let leads_to_root = |trust: &Trust| {
            verify_server_chain(trust, rest.chain(), now).is_ok()
                && !trust.has_intermediate(rest.last_issuer())
        };
        if !authorities.for_servers.iter().any(leads_to_root) {
            return Err(TlsError::of_identity(error));
        }
        self.warn(&format!(
            "a certificate of {} is outside of its dates, and is not sent; the chain verifies without it, so remove it",
            rest.last_issuer().escape_debug()
        ));
        Ok(rest)
    }

    fn problems(
        &self,
        identity: &Identity,
        authorities: &Authorities,
        now: SystemTime,
    ) -> Vec<CertificateProblem> {
        let mut problems = Vec::new();
        let certificate = identity.certificate();
        let names = certificate.names().join(", ");
        let names = names.escape_debug();
        for host in self.advertised.iter().filter(|host| !certificate.covers(host)) {
            let text = format!("it is for {names}, but not for the advertised host {host}");
            problems.push(CertificateProblem {
                kind: CertificateProblemKind::LacksAdvertisedHost(host.clone()),
                text,
            });
        }
        for host in self.http_hosts.iter().filter(|host| !certificate.covers(host)) {
            let text = format!("it is for {names}, but not for {host}, a host of the HTTP port");
            problems.push(CertificateProblem {
                kind: CertificateProblemKind::LacksHttpHost(host.clone()),
                text,
            });
        }
        if let Some(text) = self.why_untrusted(identity, &authorities.for_servers, now) {
            problems.push(CertificateProblem { kind: CertificateProblemKind::Untrusted, text });
        }
        if let Some(verifier) = &authorities.for_clients
            && let Err(error) = verifier.verify(identity.chain(), now)
        {
            let text = format!(
                "tls.mode is \"mutual\", and other brokers with this tls.client_ca_file would report \"{error}\""
            );
            problems
                .push(CertificateProblem { kind: CertificateProblemKind::UntrustedAsClient, text });
        }
        problems
    }

    /// The reason why none of `trusts` verifies the chain, if so.
    fn why_untrusted(
        &self,
        identity: &Identity,
        trusts: &[Trust],
        now: SystemTime,
    ) -> Option<String> {
        let verify = |trust| verify_server_chain(trust, identity.chain(), now).err();
        let errors: Vec<_> = trusts.iter().map(verify).collect::<Option<_>>()?;
        if let Some(error) = errors.iter().find(|error| error.cause() != Cause::UnknownIssuer) {
            return Some(format!("a client would report \"{error}\""));
        }
        let named = self.cas.iter().map(|cas| format!("tls.ca_file ({})", cas.file.display()));
        let system = self.trusts_system().then(|| "the system's CAs".to_owned());
        Some(format!(
            "its chain ends at the issuer {}, and does not verify against {}: append the missing intermediate CAs to \
             the certificate, or add its root CA to tls.ca_file and to the clients",
            identity.last_issuer().escape_debug(),
            named.chain(system).collect::<Vec<_>>().join(" or ")
        ))
    }

    /// The respects in which `new` is worse than `in_use`.
    fn regressions(
        &self,
        in_use: &Vetted,
        new: &Vetted,
        authorities: &Authorities,
        now: SystemTime,
    ) -> Vec<String> {
        // The CAs may have changed since the load, for better or for worse.
        let present = self.problems(&in_use.identity, authorities, now);
        let is_old = |problem: &CertificateProblem| {
            [&in_use.problems, &present]
                .iter()
                .all(|old| old.iter().any(|it| it.kind == problem.kind))
        };
        let added = new.problems.iter().filter(|problem| !is_old(problem));
        let regressions: Vec<_> = added.map(|problem| problem.text.clone()).collect();
        if !regressions.is_empty() {
            return regressions;
        }
        let former = in_use.identity.last_issuer();
        let issuer = new.identity.last_issuer();
        if has_lost_chain(&in_use.identity, new, &authorities.for_servers) {
            return vec![format!(
                "it lacks the certificate of the intermediate CA {}: append the chain, as in fullchain.pem",
                issuer.escape_debug()
            )];
        }
        // The broker lacks the CA of the clients, so only the issuer's name shows a change of CA.
        if self.trusts_system() && new.is_untrusted() && issuer != former {
            return vec![format!(
                "its chain ends at the unknown issuer {} instead of {}: name the clients' CAs in tls.ca_file",
                issuer.escape_debug(),
                former.escape_debug()
            )];
        }
        Vec::new()
    }

    fn warn(&self, text: &str) {
        if self.warns {
            tracing::warn!("{}: {text}", self.keys.cert_file.display());
        }
    }
}

/// Whether the chain now ends at an intermediate CA. Verifying does not show that if the broker
/// lacks the root, or if it trusts the intermediate CA, while clients have only the root.
fn has_lost_chain(in_use: &Identity, new: &Vetted, trusts: &[Trust]) -> bool {
    let issuer = new.identity.last_issuer();
    if in_use.intermediates().is_empty() || issuer == in_use.last_issuer() {
        return false;
    }
    let was_sent = in_use.intermediates().iter().any(|it| it.subject() == issuer);
    let is_intermediate = trusts.iter().any(|trust| trust.has_intermediate(issuer));
    let is_bare = new.identity.intermediates().is_empty();
    (was_sent || is_bare) && (is_intermediate || new.is_untrusted())
}
