//! `thalweg serve --container`: defaults with which a broker in a container needs no address.
//!
//! A client connects to the address that the broker advertises, and the host and other containers
//! know a container by different addresses. So each has a listener:
//!
//! ```text
//! other containers   port 29092   advertises the container's host name
//! the host           port 9092    advertises 127.0.0.1:9092, or the address of --advertise
//! ```
//!
//! The image does not set these values as variables, because variables would override a mounted
//! configuration file.

use std::net::SocketAddr;
use std::path::Path;

use thalweg_command::mounts;
use thalweg_config::{Address, BrokerConfig};

const INTERNAL_PORT: u16 = 29092;
const PUBLISHED_PORT: u16 = 9092;

/// A subfolder of the volume, whose root also holds `lost+found`, contexts and the files of
/// `--secure`.
const DATA_DIR: &str = "/var/lib/thalweg/data";

/// The settings that `--container` stands for, in a container with this host name.
pub(super) fn defaults(host_name: &str) -> [(&'static str, String); 3] {
    [
        ("data_dirs", DATA_DIR.to_owned()),
        ("listeners", listeners(host_name, &Address::new("127.0.0.1", PUBLISHED_PORT))),
        ("http_address", "0.0.0.0:9644".to_owned()),
    ]
}

/// Both listeners. The internal listener is the first, because brokers try each other's addresses
/// in order.
pub(super) fn listeners(host_name: &str, published: &Address) -> String {
    // The kernel accepts any text as a host name.
    let internal = format!("{host_name}:{INTERNAL_PORT}").parse();
    let internal = internal.unwrap_or_else(|_| Address::new("localhost", INTERNAL_PORT));
    format!(
        "0.0.0.0:{INTERNAL_PORT}?advertised={internal},0.0.0.0:{PUBLISHED_PORT}?advertised={published}"
    )
}

/// The index of the first listener that is not meant for other containers.
pub(super) fn published_listener(config: &BrokerConfig) -> usize {
    let mut listeners = config.listeners.iter();
    listeners.position(|listener| listener.address.port != INTERNAL_PORT).unwrap_or_default()
}

/// Whether a folder, which need not exist yet, ends with the container.
pub(super) fn lacks_volume(folder: &Path) -> bool {
    let existing = folder.ancestors().find(|folder| folder.exists());
    let file_system = existing.and_then(mounts::file_system).unwrap_or_default();
    file_system.contains("overlay") || file_system == "tmpfs"
}

/// For the brokers that start without a volume: those of existing clusters, and those with Kafka's
/// settings, whose Compose files often name a folder in `/tmp`.
pub(super) fn warn_of_missing_volume(config: &BrokerConfig) {
    if let Some(folder) = &config.folder_without_volume {
        tracing::warn!(
            folder = %folder.display(),
            "the data is on no volume, and is deleted with the container: mount a volume at this folder"
        );
    }
}

/// A line of the announcement with the advertised addresses. The broker cannot see on which port it
/// is published, and a client that gets a wrong address only reports that it cannot connect.
pub(super) fn introduce(config: &BrokerConfig, bound: &[SocketAddr]) -> String {
    let listeners = config.listeners.iter().zip(bound);
    let advertised: Vec<String> =
        listeners.map(|(listener, at)| listener.advertised_at(at.port()).to_string()).collect();
    let default = Address::new("127.0.0.1", PUBLISHED_PORT).to_string();
    let hint = if advertised.contains(&default) {
        "\n           for another published port or other machines, set THALWEG_ADVERTISE=HOST:PORT"
    } else {
        ""
    };
    format!("\n  clients  {}{hint}", advertised.join(", "))
}

#[cfg(test)]
mod tests {
    use thalweg_config::ConfigSources;

    use super::*;

    fn sources(host_name: &str) -> ConfigSources {
        let add =
            |sources: ConfigSources, (key, value)| sources.default_for("--container", key, value);
        defaults(host_name).into_iter().fold(ConfigSources::new(), add)
    }

    fn announced(sources: &ConfigSources) -> String {
        let config = BrokerConfig::load(sources).unwrap();
        let bound =
            config.listeners.iter().map(|listener| ([0, 0, 0, 0], listener.address.port).into());
        introduce(&config, &bound.collect::<Vec<SocketAddr>>())
    }

    #[test]
    fn host_and_containers_each_get_their_address() {
        let lines = announced(&sources("broker-1"));
        assert!(lines.contains("broker-1:29092, 127.0.0.1:9092\n"), "{lines}");
        assert!(announced(&sources("(none)")).contains("localhost:29092, "));

        let published = listeners("broker-1", &"[::1]:19092".parse().unwrap());
        let lines = announced(&sources("broker-1").flag("--advertise", "listeners", published));
        assert!(lines.ends_with("broker-1:29092, [::1]:19092"), "{lines}");
    }

    #[test]
    fn published_listener_is_the_first_for_the_host() {
        let index =
            |sources: ConfigSources| published_listener(&BrokerConfig::load(&sources).unwrap());
        assert_eq!(index(sources("broker-1")), 1);
        assert_eq!(index(sources("broker-1").set("listeners=127.0.0.1:1,127.0.0.1:2")), 0);
    }

    #[test]
    fn kafkas_listeners_without_a_folder_get_a_warning() {
        let variable = ("KAFKA_LISTENERS".to_owned(), "PLAINTEXT://kafka:9092".to_owned());
        let sources = sources("broker-1").environment([variable]).with_kafka_variables(true);
        assert!(announced(&sources).ends_with("clients  kafka:9092"));
        let warnings = BrokerConfig::load(&sources).unwrap().warnings;
        assert!(warnings[0].starts_with("log.dirs is not set"), "{warnings:?}");
    }
}
