//! The options of a store, and their checks. No message repeats a URL, which may contain a secret.

use std::path::PathBuf;

use object_store::path::Path;
use url::{Host, Url};

#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[expect(clippy::struct_excessive_bools, reason = "independent switches")]
pub struct StoreOptions {
    /// `s3://bucket/prefix`, `gs://bucket/prefix`, `az://container/prefix` or `file:///folder`.
    pub url: String,
    /// A server other than the cloud's.
    pub endpoint: Option<String>,
    pub region: Option<String>,
    /// Replaces the CAs of the system.
    pub ca_file: Option<PathBuf>,
    pub credentials_file: Option<PathBuf>,
    /// Whether credentials may come from the environment and the cloud's metadata service.
    pub cloud_identity: bool,
    /// Whether an endpoint on another machine may use `http://`.
    pub allow_cleartext: bool,
    /// Whether the name of an S3 bucket is a part of the host name, and not of the path.
    pub bucket_in_host: bool,
    /// The encryption that each write to S3 asks for, such as `aws:kms`.
    pub encryption: Option<String>,
    /// The key for `aws:kms`.
    pub kms_key: Option<String>,
    /// An HTTP proxy.
    pub proxy: Option<String>,
    /// Whether the objects in a folder stay unsynced. Only for the broker of a test.
    pub skips_syncs: bool,
}

/// The caller names the option in its own spelling.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{problem}")]
pub struct OpenError {
    /// The name of a field of [`StoreOptions`].
    pub option: &'static str,
    pub problem: String,
    /// The name of the switch that `problem` offers as its last remedy.
    pub switch: Option<&'static str>,
}

impl OpenError {
    pub(super) fn new(option: &'static str, problem: impl Into<String>) -> Self {
        Self { option, problem: problem.into(), switch: None }
    }

    pub(super) fn or_switch(self, switch: &'static str) -> Self {
        Self { switch: Some(switch), ..self }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Cloud {
    Amazon,
    Google,
    Azure,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Location {
    Folder(PathBuf),
    Bucket { cloud: Cloud, name: String, prefix: Path },
}

impl StoreOptions {
    pub(super) fn location(&self) -> Result<Location, OpenError> {
        let wrong = |problem| OpenError::new("url", problem);
        let forms = "expected s3://BUCKET/PREFIX, gs://BUCKET/PREFIX, az://CONTAINER/PREFIX or file:///FOLDER";
        let url = parse_plain("url", &self.url, forms)?;
        let cloud = match url.scheme() {
            "s3" => Cloud::Amazon,
            "gs" => Cloud::Google,
            "az" => Cloud::Azure,
            "file" => {
                let folder = url.to_file_path().ok().filter(|_| self.url.starts_with("file:///"));
                let problem =
                    "expected three slashes and an absolute path, as in file:///mnt/tiered";
                return folder.map(Location::Folder).ok_or_else(|| wrong(problem));
            }
            _ => return Err(wrong(forms)),
        };
        let Some(name) = url.host_str().filter(|name| is_name(name) && url.port().is_none()) else {
            return Err(wrong(
                "expected the name of a bucket after the two slashes; a server belongs in the endpoint",
            ));
        };
        let prefix = Path::from_url_path(url.path());
        let prefix =
            prefix.map_err(|_| wrong("the prefix has an empty part or a control character"))?;
        Ok(Location::Bucket { cloud, name: name.to_owned(), prefix })
    }

    pub(super) fn checked_proxy(&self) -> Result<Option<Url>, OpenError> {
        let forms = "expected http://HOST:PORT";
        let url =
            self.proxy.as_ref().map(|proxy| parse_plain("proxy", proxy, forms)).transpose()?;
        if url.as_ref().is_some_and(|url| url.scheme() != "http") {
            return Err(OpenError::new("proxy", forms));
        }
        Ok(url)
    }

    /// Refuses the options that only S3 has for other stores, which would ignore them.
    pub(super) fn check_options_of_s3(&self) -> Result<(), OpenError> {
        let given = [
            ("bucket_in_host", self.bucket_in_host),
            ("encryption", self.encryption.is_some()),
            ("kms_key", self.kms_key.is_some()),
        ];
        let is_s3 = matches!(self.location()?, Location::Bucket { cloud: Cloud::Amazon, .. });
        if let Some((option, _)) = given.into_iter().find(|(_, is_given)| *is_given && !is_s3) {
            return Err(OpenError::new(option, "applies only to a URL that begins with s3://"));
        }
        match (self.encryption.as_deref(), &self.kms_key) {
            (Some("aws:kms" | "aws:kms:dsse"), _) | (None | Some("AES256"), None) => Ok(()),
            (None | Some("AES256"), Some(_)) => {
                Err(OpenError::new("kms_key", "needs the encryption aws:kms"))
            }
            (Some(_), _) => {
                Err(OpenError::new("encryption", "expected AES256, aws:kms or aws:kms:dsse"))
            }
        }
    }

    pub(super) fn checked_endpoint(&self) -> Result<Option<Url>, OpenError> {
        let Some(endpoint) = &self.endpoint else { return Ok(None) };
        let forms = "expected https://HOST[:PORT] or http://HOST[:PORT]";
        let url = parse_plain("endpoint", endpoint, forms)?;
        let is_loopback = match url.host() {
            Some(Host::Domain(name)) => name == "localhost",
            Some(Host::Ipv4(address)) => address.is_loopback(),
            Some(Host::Ipv6(address)) => address.is_loopback(),
            None => false,
        };
        match url.scheme() {
            "http" if !is_loopback && !self.allow_cleartext => Err(OpenError::new(
                "endpoint",
                "http:// would send records unencrypted to another machine; use https://, or allow cleartext",
            )
            .or_switch("allow_cleartext")),
            "http" | "https" => Ok(Some(url)),
            _ => Err(OpenError::new("endpoint", forms)),
        }
    }
}

fn parse_plain(option: &'static str, text: &str, forms: &str) -> Result<Url, OpenError> {
    let url = Url::parse(text).map_err(|_| OpenError::new(option, forms))?;
    let has_login = !url.username().is_empty() || url.password().is_some();
    if has_login || url.query().is_some() || url.fragment().is_some() {
        let problem =
            "must have no user, password, query or fragment; keys belong in the credentials file";
        return Err(OpenError::new(option, problem));
    }
    Ok(url)
}

/// Whether the name of a bucket, a region or an account can be a part of an address.
pub(super) fn is_name(text: &str) -> bool {
    !text.is_empty()
        && text
            .chars()
            .all(|character| character.is_ascii_alphanumeric() || "-._".contains(character))
}
