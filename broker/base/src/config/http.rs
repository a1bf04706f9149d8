//! The settings for the HTTP API and the console.

use std::path::PathBuf;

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

settings! {
    /// The registry with whose schemas the HTTP API and the console decode records.
    pub struct SchemaRegistryConfig in "schema_registry" {
        /// The address of a registry with Confluent's API. Not set: records with a schema are shown as bytes.
        url: Option<Text> = None, Allowed::Form("a URL such as \"http://registry.example:8081\"");
        /// The file with the login at the registry: USER:PASSWORD, or a bearer token.
        login_file: Option<PathBuf> = None, FILE;
        /// The CAs that have signed the registry's certificate. Not set: the CAs of the system.
        ca_file: Option<PathBuf> = None, FILE;
    }
}
