//! The command with which another broker joins the one that has just started.

use std::net::SocketAddr;
use std::path::Path;

use thalweg_config::{AccessMode, Address, BrokerConfig, Protocol, TlsMode};
use thalweg_operations::values::shell_word;

/// Returns the command, or says what is missing. Without a secret, brokers accept each other over
/// loopback only. `secure` is the folder of `--secure`.
pub(super) fn command(
    config: &BrokerConfig,
    listen: &[SocketAddr],
    secure: Option<&Path>,
) -> String {
    let mut listeners = config.listeners.iter().zip(listen);
    let Some((listener, bound)) = listeners.find(|(it, _)| it.protocol != Protocol::Kafka) else {
        return "not without a listener for brokers: add one without kafka://".to_owned();
    };
    let bound_at = Address::new(&listener.address.host, bound.port());
    let join = listener.advertised_at(bound.port());
    let is_local =
        join.is_loopback() || join.is_unspecified() || join == bound_at && bound.ip().is_loopback();
    if let Some(folder) = secure.filter(|_| is_local) {
        let folder = shell_word(&folder.to_string_lossy());
        return format!("thalweg serve --join {join} --secure {folder}");
    }
    if config.tls.mode() != TlsMode::Off {
        return format!(
            "thalweg serve --join {join} --config FILE\n           \
             with this broker's settings for security, and a certificate for the other machine"
        );
    }
    if config.access.mode() != AccessMode::Open {
        return format!(
            "thalweg serve --join {join} --config FILE\n           \
             with this broker's settings for security"
        );
    }
    let secret_file = config.cluster_secret_file.as_ref();
    let secret = secret_file.map(|file| shell_word(&file.to_string_lossy()));
    match (is_local, secret) {
        (true, None) => format!("thalweg serve --join {join}"),
        (true, Some(secret)) => {
            format!("thalweg serve --join {join} --cluster-secret-file {secret}")
        }
        (false, Some(secret)) => format!(
            "thalweg serve --join {join} {options} --cluster-secret-file {secret}\n           \
             with the other machine's address for HOST, and a copy of the secret file",
            options = same_listeners(config, listen)
        ),
        (false, None) => {
            "not without a secret: start this broker, too, with --cluster-secret-file FILE"
                .to_owned()
        }
    }
}

/// The options that give another machine listeners like those of this broker. Their number and
/// order must be the same.
fn same_listeners(config: &BrokerConfig, listen: &[SocketAddr]) -> String {
    let listeners = config.listeners.iter().zip(listen).map(|(listener, bound)| {
        let port = listener.advertised_at(bound.port()).port;
        match listener.protocol {
            Protocol::Auto => format!("--listen HOST:{port}"),
            protocol => format!("--listen {protocol}://HOST:{port}"),
        }
    });
    listeners.collect::<Vec<_>>().join(" ")
}

#[cfg(test)]
mod tests {
    use thalweg_config::Listener;

    use super::*;

    #[track_caller]
    fn check(listener: &str, bound: &str, secret: Option<&str>, expected: &str) {
        let config = BrokerConfig {
            listeners: vec![listener.parse::<Address>().map(Listener::at).unwrap()],
            cluster_secret_file: secret.map(Into::into),
            ..BrokerConfig::default()
        };
        let found = command(&config, &[bound.parse().unwrap()], None);
        assert_eq!(found.lines().next(), Some(expected));
    }

    #[test]
    fn command_repeats_the_listeners_in_their_order() {
        let at = |port| Listener::at(Address::new("10.0.0.1", port));
        let config = BrokerConfig {
            listeners: vec![Listener { protocol: Protocol::Kafka, ..at(9092) }, at(9093)],
            cluster_secret_file: Some("secret".into()),
            ..BrokerConfig::default()
        };
        let found = command(&config, &[9092, 9093].map(|port| ([10, 0, 0, 1], port).into()), None);
        let expected = "--join 10.0.0.1:9093 --listen kafka://HOST:9092 --listen HOST:9093 ";
        assert!(found.contains(expected), "{found}");
    }

    #[test]
    fn command_works_where_it_is_needed() {
        let here = "127.0.0.1:9092";
        let far = "10.0.0.1:9092";
        let secret = Some("/etc/thalweg/secret");
        check("localhost:0", here, None, "thalweg serve --join localhost:9092");
        check(
            here,
            here,
            secret,
            "thalweg serve --join 127.0.0.1:9092 --cluster-secret-file /etc/thalweg/secret",
        );
        check(
            "broker-1.example:9092",
            far,
            secret,
            "thalweg serve --join broker-1.example:9092 --listen HOST:9092 --cluster-secret-file /etc/thalweg/secret",
        );
        check(
            far,
            far,
            None,
            "not without a secret: start this broker, too, with --cluster-secret-file FILE",
        );
    }
}
