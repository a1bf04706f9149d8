//! The options of a foreign catalog, and its file of credentials.
//!
//! No message repeats a refused URL or a part of that file, because both may have secrets.

use std::collections::HashMap;
use std::net::IpAddr;
use std::path::{Path, PathBuf};

use clap::Args;
use reqwest::Url;
use thalweg_operations::Failure;

const HEADING: &str = "Your own catalog";

#[derive(Clone, Debug, Default, Args)]
pub struct CatalogOptions {
    /// Keep the tables in this Iceberg REST catalog, which chooses their locations
    #[arg(long, value_name = "URL", help_heading = HEADING)]
    pub catalog: Option<String>,
    /// The namespace of the tables, with dots between its levels (default: topics)
    #[arg(long, value_name = "NAME", requires = "catalog", help_heading = HEADING)]
    pub catalog_namespace: Option<String>,
    /// The warehouse, for a catalog that has several
    #[arg(long, value_name = "NAME", requires = "catalog", help_heading = HEADING)]
    pub catalog_warehouse: Option<String>,
    /// The login to the catalog, in a line such as `token=...` or `credential=ID:SECRET`
    #[arg(long, value_name = "FILE", requires = "catalog", help_heading = HEADING)]
    pub catalog_credentials_file: Option<PathBuf>,
    /// The CAs that have signed the catalog's certificate (default: those of the system)
    #[arg(long, value_name = "FILE", requires = "catalog", help_heading = HEADING)]
    pub catalog_ca_file: Option<PathBuf>,
}

impl CatalogOptions {
    pub fn namespace(&self) -> &str {
        self.catalog_namespace.as_deref().unwrap_or("topics")
    }
}

/// Has no `Debug`, so that no log can show the values.
pub(super) enum CatalogLogin {
    Token(String),
    /// A request for a token. `server` is `None` if the catalog itself issues tokens.
    Client {
        server: Option<Url>,
        form: Vec<(&'static str, String)>,
    },
}

impl CatalogLogin {
    /// The file has lines of `NAME=value`, with the names that Iceberg's own clients use.
    pub(super) fn read(path: &Path, allows_cleartext: bool) -> Result<Self, Failure> {
        let text =
            std::fs::read_to_string(path).map_err(|it| format!("cannot read the file: {it}"));
        text.and_then(|text| Self::parse(&text, allows_cleartext)).map_err(|problem| {
            Failure::usage(format!("--catalog-credentials-file: {}: {problem}", path.display()))
        })
    }

    fn parse(text: &str, allows_cleartext: bool) -> Result<Self, String> {
        let names = ["token", "credential", "scope", "oauth2-server-uri"];
        let mut values = HashMap::new();
        for (number, line) in (1..).zip(text.lines().map(str::trim)) {
            match line.split_once('=').map(|(name, value)| (name.trim(), value.trim())) {
                _ if line.is_empty() || line.starts_with('#') => {}
                Some((name, value)) if names.contains(&name) => drop(values.insert(name, value)),
                _ => return Err(format!("line {number}: expected one of {}=", names.join("=, "))),
            }
        }
        let credential = values.get("credential").map(|value| value.split_once(':'));
        match (values.get("token"), credential) {
            (Some(token), None) => Ok(Self::Token((*token).to_owned())),
            (None, Some(Some((id, secret)))) => {
                let server = values.get("oauth2-server-uri");
                let server = server.map(|url| checked_url(url, allows_cleartext)).transpose();
                let server = server.map_err(|problem| format!("oauth2-server-uri: {problem}"))?;
                let form = [
                    ("grant_type", "client_credentials"),
                    ("client_id", id),
                    ("client_secret", secret),
                    ("scope", values.get("scope").copied().unwrap_or("catalog")),
                ];
                let form = form.map(|(name, value)| (name, value.to_owned())).into();
                Ok(Self::Client { server, form })
            }
            _ => Err("expected either token=TOKEN or credential=ID:SECRET".to_owned()),
        }
    }
}

pub(super) fn checked_url(text: &str, allows_cleartext: bool) -> Result<Url, &'static str> {
    let url = Url::parse(text).ok().filter(|url| ["http", "https"].contains(&url.scheme()));
    let url = url.ok_or("expected https://HOST[:PORT][/PATH] or http://HOST[:PORT][/PATH]")?;
    let has_login = !url.username().is_empty() || url.password().is_some();
    if has_login || url.query().is_some() || url.fragment().is_some() {
        return Err("must have no user, password, query or fragment");
    }
    let host = url.host_str().unwrap_or_default().trim_matches(['[', ']']);
    let is_loopback = host == "localhost" || host.parse().is_ok_and(|it: IpAddr| it.is_loopback());
    if url.scheme() == "http" && !is_loopback && !allows_cleartext {
        return Err(
            "http:// would send the login unencrypted to another machine; use https://, or allow cleartext with --store-allow-cleartext",
        );
    }
    Ok(url)
}
