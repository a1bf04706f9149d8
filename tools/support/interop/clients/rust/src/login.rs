//! How each client connects; ../logins.sh describes the environment.

use std::error::Error;
use std::sync::Arc;
use std::{env, fs};

use rdkafka::client::OAuthToken;
use rdkafka::consumer::ConsumerContext;
use rdkafka::{ClientConfig, ClientContext};
use rskafka::client::{ClientBuilder, Credentials, OauthBearerCredentials, SaslConfig};
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};

fn variable(name: &str) -> String {
    env::var(name).unwrap()
}

/// The second in which the current token expires, and the token.
fn token() -> (i64, String) {
    let words = fs::read_to_string(variable("TOKEN_FILE")).unwrap();
    let (expiry, token) = words.trim().split_once(' ').unwrap();
    (expiry.parse().unwrap(), token.to_owned())
}

/// Gives librdkafka its tokens.
pub struct Tokens;

impl ClientContext for Tokens {
    const ENABLE_REFRESH_OAUTH_TOKEN: bool = true;

    fn generate_oauth_token(&self, _: Option<&str>) -> Result<OAuthToken, Box<dyn Error>> {
        let (expiry, token) = token();
        Ok(OAuthToken { token, principal_name: variable("LOGIN_USER"), lifetime_ms: expiry * 1000 })
    }
}

impl ConsumerContext for Tokens {}

pub fn for_rdkafka(settings: &mut ClientConfig) {
    let Ok(login) = env::var("LOGIN") else { return };
    settings.set("ssl.ca.location", variable("CA_FILE"));
    if login == "certificate" {
        settings
            .set("security.protocol", "SSL")
            .set("ssl.certificate.location", variable("CERT_FILE"))
            .set("ssl.key.location", variable("KEY_FILE"));
    } else {
        settings
            .set("security.protocol", "SASL_SSL")
            .set("sasl.mechanism", login)
            .set("sasl.username", variable("LOGIN_USER"))
            .set("sasl.password", variable("LOGIN_PASSWORD"));
    }
}

pub fn for_rskafka(builder: ClientBuilder) -> ClientBuilder {
    let Ok(login) = env::var("LOGIN") else { return builder };
    let mut cas = rustls::RootCertStore::empty();
    cas.add(CertificateDer::from_pem_file(variable("CA_FILE")).unwrap()).unwrap();
    let tls = rustls::ClientConfig::builder().with_root_certificates(cas);
    let credentials = Credentials::new(variable("LOGIN_USER"), variable("LOGIN_PASSWORD"));
    let sasl = match login.as_str() {
        "certificate" => {
            let chain = vec![CertificateDer::from_pem_file(variable("CERT_FILE")).unwrap()];
            let key = PrivateKeyDer::from_pem_file(variable("KEY_FILE")).unwrap();
            return builder.tls_config(Arc::new(tls.with_client_auth_cert(chain, key).unwrap()));
        }
        "PLAIN" => SaslConfig::Plain(credentials),
        "SCRAM-SHA-256" => SaslConfig::ScramSha256(credentials),
        "SCRAM-SHA-512" => SaslConfig::ScramSha512(credentials),
        _ => SaslConfig::Oauthbearer(OauthBearerCredentials {
            callback: Arc::new(|| Box::pin(async { Ok(token().1) })),
            authz_id: None,
            bearer_kvs: Vec::new(),
        }),
    };
    builder.tls_config(Arc::new(tls.with_no_client_auth())).sasl_config(sasl)
}
