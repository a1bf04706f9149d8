//! The settings for the HTTP API and the console.

use std::path::PathBuf;

use super::listener::Address;
use super::security::{Text, words};
use super::setting::{Allowed, settings};

const FILE: Allowed = Allowed::Form("the path of a file");

words! {
    /// The callers who get the HTTP API and the console.
    pub enum HttpApiMode {
        Off = "off",
        /// Callers on this machine, if the broker has no address on a network.
        Local = "local",
        /// All callers, who can change nothing.
        Read = "read",
        Write = "write",
    }
}

/// The address in the header `Host`, if it is an IP address, localhost, or one of `names`. The
/// owner of any other name could point it at this server, which would make the owner's pages its
/// origin (DNS rebinding).
pub fn known_host(header: &str, names: &[String]) -> Option<Address> {
    let address: Address = header.parse().or_else(|_| format!("{header}:80").parse()).ok()?;
    let is_named = names.iter().any(|name| name.eq_ignore_ascii_case(&address.host));
    (is_named || address.is_loopback() || address.ip().is_some()).then_some(address)
}

/// The refusal of a header `Host` that is not [known](known_host) to a broker.
pub fn unknown_host_message(header: &str) -> String {
    format!(
        "the host {header:?} is unknown here; use an IP address or localhost, or add the name to the broker's setting \
         http_hosts"
    )
}

settings! {
    /// The built-in schema registry, and another registry to decode records with.
    pub struct SchemaRegistryConfig in "schema_registry" {
        /// A port that serves only the built-in registry, at its root and whatever `http_api` says.
        /// It follows `tls.mode` and `access.mode`. The HTTP port serves the same below /registry.
        listen: Option<Address> = None, Allowed::Form("HOST:PORT such as \"0.0.0.0:8081\", or \"off\"");
        /// The part of the built-in registry's memory that the subjects of one topic may take, and
        /// that one user may take. The value of the broker that leads `_schemas` applies.
        share_percent_max: u32 = 20, Allowed::Count(1, 100);
        /// Whether responses leave out the members on which Confluent's Java clients up to 6.1
        /// fail, unless the request has the header Confluent-Accept-Unknown-Properties. The value
        /// of the broker that leads `_schemas` applies.
        old_clients: bool = false, Allowed::Form("true or false");
        /// The address of another registry with Confluent's API, with whose schemas the HTTP API
        /// and the console decode records. Not set: the built-in registry.
        url: Option<Text> = None, Allowed::Form("a URL such as \"http://registry.example:8081\"");
        /// The file with the login at the registry: USER:PASSWORD, or a bearer token.
        login_file: Option<PathBuf> = None, FILE;
        /// The CAs that have signed the registry's certificate. Not set: the CAs of the system.
        ca_file: Option<PathBuf> = None, FILE;
    }
}
