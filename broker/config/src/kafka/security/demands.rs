//! The names of Kafka's settings for security, and the refusal of those that cannot have their
//! effect.
//!
//! These restrictions have no counterpart, and stop the start:
//!
//! - a Java class: another authorizer, a policy, a principal builder, a callback handler or a
//!   validator of tokens;
//! - if a listener verifies client certificates: a custom trust manager, and `checkRevocation` in
//!   `KAFKA_OPTS` unless `tls.crl_file` is set;
//! - Kerberos as a listener's only mechanism;
//! - `ssl.principal.mapping.rules`, unless `tls.principal` is set; `ssl.cipher.suites`;
//!   `ssl.enabled.protocols` without `TLSv1.2`;
//! - PEM text inside the settings, or a password from a config provider;
//! - a key store, `ssl.client.auth` or SASL settings without a secured listener or an authorizer;
//! - `--listen` together with a secured listener, whose protection would be lost.

use crate::error::ConfigError;
use crate::kafka::given::{KafkaSettings, Property};

/// Settings that have a counterpart, for hints.
const COUNTERPARTS: &[(&str, &str)] = &[
    ("authorizer.class.name", "access.mode"),
    ("sasl.oauthbearer.expected.audience", "oidc.audience"),
    ("sasl.oauthbearer.expected.issuer", "oidc.issuer"),
    ("sasl.oauthbearer.jwks.endpoint.url", "oidc.jwks_url"),
    ("sasl.oauthbearer.sub.claim.name", "oidc.claim"),
    ("ssl.client.auth", "tls.mode"),
    ("ssl.key.password", "tls.key_password_file"),
    ("ssl.keystore.location", "tls.cert_file"),
    ("ssl.keystore.password", "tls.key_password_file"),
    ("ssl.principal.mapping.rules", "tls.principal"),
    ("ssl.truststore.location", "tls.client_ca_file"),
    ("ssl.truststore.password", "tls.ca_password_file"),
    ("super.users", "access.super_users"),
];

/// Settings that ask for security, each with the value that does not. Passwords, types of stores
/// and the like ask for nothing by themselves.
const DEMANDS: &[(&str, &str)] = &[
    ("allow.everyone.if.no.acl.found", "true"),
    ("sasl.enabled.mechanisms", "GSSAPI"),
    ("sasl.jaas.config", ""),
    ("sasl.mechanism.controller.protocol", "GSSAPI"),
    ("sasl.mechanism.inter.broker.protocol", "GSSAPI"),
    ("security.inter.broker.protocol", "PLAINTEXT"),
    ("security.protocol", "PLAINTEXT"),
    ("ssl.client.auth", "none"),
    ("ssl.keystore.filename", ""),
    ("ssl.keystore.location", ""),
];

pub(super) const TRUST_MANAGER: &str = "ssl.trustmanager.algorithm";

pub(super) const CLASS: &str =
    "names a Java class, which Thalweg cannot run: remove it only if its checks are not needed";
const POLICY: &str = "names a Java class, which Thalweg cannot run: remove it, and replace its checks by rules for topics, such as `thalweg cluster set 'retention.ms.max.*=30d' 'replicas.min.*=3'`";
const INLINE: &str = "has PEM text inline: save the text in a file, and name that in ssl.keystore.location or ssl.truststore.location";

/// A restriction without a counterpart.
struct Restriction {
    name: &'static str,
    /// The values that restrict nothing.
    harmless: &'static [&'static str],
    advice: &'static str,
}

const fn row(
    name: &'static str,
    harmless: &'static [&'static str],
    advice: &'static str,
) -> Restriction {
    Restriction { name, harmless, advice }
}

const UNSUPPORTED: &[Restriction] = &[
    row("alter.config.policy.class.name", &[], POLICY),
    row("authorizer.class.name", AUTHORIZERS, CLASS),
    row("create.topic.policy.class.name", &[], POLICY),
    row(
        "principal.builder.class",
        &["org.apache.kafka.common.security.authenticator.DefaultKafkaPrincipalBuilder"],
        CLASS,
    ),
    row("sasl.oauthbearer.jwt.validator.class", JWT_VALIDATORS, CLASS),
    row("sasl.server.callback.handler.class", CALLBACK_HANDLERS, CLASS),
    row(
        "ssl.cipher.suites",
        &[],
        "cannot be applied: remove it if AES-GCM and ChaCha20-Poly1305 with forward secrecy are all acceptable",
    ),
    row(
        "ssl.engine.factory.class",
        &["org.apache.kafka.common.security.ssl.DefaultSslEngineFactory"],
        CLASS,
    ),
    row("ssl.keystore.certificate.chain", &[], INLINE),
    row("ssl.keystore.key", &[], INLINE),
    row("ssl.truststore.certificates", &[], INLINE),
    row(
        "tls.client.auth",
        &["none"],
        "belongs to Bitnami's scripts: set KAFKA_CFG_SSL_CLIENT_AUTH instead",
    ),
];

const AUTHORIZERS: &[&str] = &[
    "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
    "kafka.security.authorizer.AclAuthorizer",
    "kafka.security.auth.SimpleAclAuthorizer",
];

const JWT_VALIDATORS: &[&str] = &[
    "org.apache.kafka.common.security.oauthbearer.BrokerJwtValidator",
    "org.apache.kafka.common.security.oauthbearer.DefaultJwtValidator",
];

const CALLBACK_HANDLERS: &[&str] = &[
    "org.apache.kafka.common.security.oauthbearer.OAuthBearerValidatorCallbackHandler",
    "org.apache.kafka.common.security.oauthbearer.secured.OAuthBearerValidatorCallbackHandler",
];

/// Whether `name` is `setting`, perhaps for one listener, as in
/// `listener.name.external.plain.sasl.jaas.config`.
fn is(name: &str, setting: &str) -> bool {
    name.strip_suffix(setting).is_some_and(|prefix| {
        prefix.is_empty() || (prefix.starts_with("listener.name.") && prefix.ends_with('.'))
    })
}

/// Thalweg's name for one of Kafka's settings.
pub(in crate::kafka) fn counterpart(name: &str) -> Option<&'static str> {
    COUNTERPARTS.iter().find(|(kafkas, _)| is(name, kafkas)).map(|(_, ours)| *ours)
}

pub(in crate::kafka) fn is_about_security(name: &str) -> bool {
    counterpart(name).is_some()
        || is(name, TRUST_MANAGER)
        || DEMANDS.iter().any(|(demand, _)| is(name, demand))
        || UNSUPPORTED.iter().any(|row| is(name, row.name))
}

/// The errors for restrictions without a counterpart.
pub(super) fn unsupported(settings: &KafkaSettings) -> impl Iterator<Item = ConfigError> {
    settings.iter().filter(|property| property.is_set()).filter_map(|property| {
        if let Some(advice) = unsupported_value(property) {
            return Some(property.error(advice));
        }
        let Restriction { harmless, advice, .. } =
            UNSUPPORTED.iter().find(|row| is(&property.name, row.name))?;
        (!harmless.contains(&property.value.as_str())).then(|| property.error(advice))
    })
}

/// The advice for a setting that keeps clients out only with some of its values.
fn unsupported_value(property: &Property) -> Option<&'static str> {
    let name = property.name.as_str();
    let is_zero = |number: &str| number.trim().parse::<u32>() == Ok(0);
    let bans_address = |item: &str| item.rsplit(':').next().is_some_and(is_zero);
    let is_limit = is(name, "max.connections") && name.starts_with("listener.name.");
    if is(name, "ssl.enabled.protocols") && !property.items().any(|it| it == "TLSv1.2") {
        Some("excludes TLSv1.2, which Thalweg always accepts: add it if that is acceptable")
    } else if name == "max.connections.per.ip.overrides" && property.items().any(bans_address) {
        Some(
            "keeps an address out, which Thalweg cannot do: block it in a firewall, and remove its entry",
        )
    } else if is_limit && is_zero(&property.value) {
        Some("keeps clients out, which Thalweg cannot do in this way: remove the listener instead")
    } else {
        None
    }
}

/// The settings that ask for security.
pub(super) fn demands(settings: &KafkaSettings) -> impl Iterator<Item = &Property> {
    settings.iter().filter(|property| {
        let asks = |(name, harmless): &(&str, &str)| {
            is(&property.name, name) && !property.value.eq_ignore_ascii_case(harmless)
        };
        property.is_set() && DEMANDS.iter().any(asks)
    })
}
