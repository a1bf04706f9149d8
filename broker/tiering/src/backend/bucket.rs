//! Sets up `object_store` for a store in one of the three clouds. Reads files, but sends no
//! request.

use std::sync::Arc;

use hyper::header::HeaderValue;
use object_store::aws::{AmazonS3Builder, AmazonS3ConfigKey, Checksum};
use object_store::azure::{AzureConfigKey, MicrosoftAzureBuilder};
use object_store::gcp::GoogleCloudStorageBuilder;
use object_store::{ObjectStore, RetryConfig};
use thalweg_tls::{Trust, client_config};
use url::Url;

use super::connector::{AllowedHosts, Connector};
use super::credentials::{SERVICE_ACCOUNT_KEY, StoreCredentials};
use super::identity::IdentityService;
use super::options::{Cloud, OpenError, StoreOptions, is_name};
use super::origin::HttpOrigin;
use super::proxy::Proxy;

const AZURE_LOGIN: &str = "https://login.microsoftonline.com";

pub(super) fn open(
    options: &StoreOptions,
    cloud: Cloud,
    name: &str,
) -> Result<Arc<dyn ObjectStore>, OpenError> {
    let endpoint = options.checked_endpoint()?;
    let setup = Setup { options, name, endpoint, credentials: credentials(options)? };
    match cloud {
        Cloud::Amazon => setup.amazon(),
        Cloud::Google => setup.google(),
        Cloud::Azure => setup.azure(),
    }
}

pub(super) fn credentials(options: &StoreOptions) -> Result<StoreCredentials, OpenError> {
    match &options.credentials_file {
        Some(path) => StoreCredentials::read(path),
        None if options.cloud_identity => Ok(StoreCredentials::default()),
        None => {
            let problem =
                "a bucket needs credentials; name a credentials file, or allow the cloud identity";
            Err(OpenError::new("credentials_file", problem).or_switch("cloud_identity"))
        }
    }
}

pub(super) fn azure_account(
    options: &StoreOptions,
    credentials: &StoreCredentials,
) -> Result<String, OpenError> {
    let environment = options.cloud_identity.then(MicrosoftAzureBuilder::from_env);
    let of_environment =
        environment.and_then(|builder| builder.get_config_value(&AzureConfigKey::AccountName));
    let of_file = credentials.get(&["AZURE_STORAGE_ACCOUNT_NAME", "AZURE_STORAGE_ACCOUNT"]);
    let account = of_file.map(str::to_owned).or(of_environment);
    account.filter(|it| is_name(it)).ok_or_else(|| lacks("AZURE_STORAGE_ACCOUNT_NAME"))
}

struct Setup<'a> {
    options: &'a StoreOptions,
    name: &'a str,
    endpoint: Option<Url>,
    credentials: StoreCredentials,
}

impl Setup<'_> {
    fn amazon(&self) -> Result<Arc<dyn ObjectStore>, OpenError> {
        let mut builder = if self.options.cloud_identity {
            AmazonS3Builder::from_env()
        } else {
            AmazonS3Builder::new()
        };
        let get = |name| self.credentials.get(&[name]);
        match (get("AWS_ACCESS_KEY_ID"), get("AWS_SECRET_ACCESS_KEY")) {
            (Some(id), Some(key)) => {
                builder = builder.with_access_key_id(id).with_secret_access_key(key);
            }
            (None, None) if self.options.cloud_identity => {}
            _ => return Err(lacks("AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY")),
        }
        if let Some(token) = get("AWS_SESSION_TOKEN") {
            builder = builder.with_token(token);
        }
        let of_environment = builder.get_config_value(&AmazonS3ConfigKey::Region);
        let of_file = self.credentials.get(&["AWS_REGION", "AWS_DEFAULT_REGION", "REGION"]);
        let region = self.options.region.as_deref().or(of_file).or(of_environment.as_deref());
        let region = region.unwrap_or("us-east-1");
        if !is_name(region) {
            return Err(OpenError::new("region", "expected a name such as eu-west-1"));
        }
        let mut endpoint = self.endpoint_or(&format!("https://s3.{region}.amazonaws.com"));
        if self.options.bucket_in_host {
            if self.endpoint.as_ref().is_some_and(|url| url.domain().is_none()) {
                return Err(OpenError::new(
                    "bucket_in_host",
                    "needs an endpoint with a name, not with an address",
                ));
            }
            endpoint = endpoint.replacen("://", &format!("://{}.", self.name), 1);
        }
        let encryption = [
            ("aws_server_side_encryption", &self.options.encryption),
            ("aws_sse_kms_key_id", &self.options.kms_key),
        ];
        for (name, value) in encryption {
            if let Some(value) = value {
                builder =
                    builder.with_config(name.parse().expect("the library has this key"), value);
            }
        }
        let builder = builder
            .with_http_connector(self.connector(&endpoint, None)?)
            .with_config(AmazonS3ConfigKey::S3Endpoint, endpoint)
            .with_virtual_hosted_style_request(self.options.bucket_in_host)
            // A bucket with Object Lock demands a checksum. The signature needs this hash anyway.
            .with_checksum_algorithm(Checksum::SHA256)
            .with_region(region)
            .with_bucket_name(self.name)
            .with_disable_bulk_delete(true)
            .with_retry(no_retries());
        let identity = IdentityService::behind(built(builder.clone().build())?.credentials());
        Ok(Arc::new(built(builder.with_credentials(identity).build())?))
    }

    fn google(&self) -> Result<Arc<dyn ObjectStore>, OpenError> {
        let builder = GoogleCloudStorageBuilder::new();
        let key_file =
            self.credentials.get(&["GOOGLE_APPLICATION_CREDENTIALS", "GOOGLE_SERVICE_ACCOUNT"]);
        let builder = match (self.credentials.get(&[SERVICE_ACCOUNT_KEY]), key_file) {
            (Some(key), _) => builder.with_service_account_key(key),
            (None, Some(path)) => builder.with_service_account_path(path),
            (None, None) if self.options.cloud_identity => GoogleCloudStorageBuilder::from_env(),
            (None, None) => {
                return Err(lacks(
                    "the JSON key of a service account, or GOOGLE_APPLICATION_CREDENTIALS with its path",
                ));
            }
        };
        let endpoint = self.endpoint_or("https://storage.googleapis.com");
        let builder = builder
            .with_http_connector(self.connector(&endpoint, None)?)
            .with_base_url(&endpoint)
            .with_bucket_name(self.name)
            .with_disable_bulk_delete(true)
            .with_retry(no_retries());
        let identity = IdentityService::behind(built(builder.clone().build())?.credentials());
        Ok(Arc::new(built(builder.with_credentials(identity).build())?))
    }

    fn azure(&self) -> Result<Arc<dyn ObjectStore>, OpenError> {
        let mut builder = if self.options.cloud_identity {
            MicrosoftAzureBuilder::from_env()
        } else {
            MicrosoftAzureBuilder::new()
        };
        let get = |names: &[&str]| self.credentials.get(names);
        let client =
            (get(&["AZURE_CLIENT_ID"]), get(&["AZURE_CLIENT_SECRET"]), get(&["AZURE_TENANT_ID"]));
        if let Some(key) = get(&["AZURE_STORAGE_ACCOUNT_KEY", "AZURE_STORAGE_KEY"]) {
            builder = builder.with_access_key(key);
        } else if let Some(token) = get(&["AZURE_STORAGE_SAS_TOKEN"]) {
            builder = builder.with_config(AzureConfigKey::SasKey, token);
        } else if let (Some(id), Some(secret), Some(tenant)) = client {
            builder = builder.with_client_secret_authorization(id, secret, tenant);
        } else if !self.options.cloud_identity {
            return Err(lacks(
                "AZURE_STORAGE_ACCOUNT_KEY, AZURE_STORAGE_SAS_TOKEN, or AZURE_CLIENT_ID, AZURE_CLIENT_SECRET and AZURE_TENANT_ID",
            ));
        }
        let account = azure_account(self.options, &self.credentials)?;
        let endpoint = self.endpoint_or(&format!("https://{account}.blob.core.windows.net"));
        let builder = builder
            .with_http_connector(self.connector(&endpoint, Some(AZURE_LOGIN))?)
            .with_endpoint(endpoint)
            .with_account(account)
            .with_container_name(self.name)
            .with_retry(no_retries());
        let identity = IdentityService::behind(built(builder.clone().build())?.credentials());
        Ok(Arc::new(built(builder.with_credentials(identity).build())?))
    }

    fn endpoint_or(&self, of_cloud: &str) -> String {
        self.endpoint.as_ref().map_or(of_cloud, Url::as_str).trim_end_matches('/').to_owned()
    }

    fn connector(&self, endpoint: &str, login: Option<&str>) -> Result<Connector, OpenError> {
        let trust = match &self.options.ca_file {
            Some(path) => Trust::read(path, None).map(Some),
            None if endpoint.starts_with("https:") => Trust::system().map(Some),
            None => Ok(Trust::system().ok()),
        };
        let trust = trust.map_err(|error| OpenError::new("ca_file", error.to_string()))?;
        let guard = if self.options.cloud_identity {
            AllowedHosts::Open
        } else {
            AllowedHosts::Only(
                login.into_iter().chain([endpoint]).filter_map(HttpOrigin::parse).collect(),
            )
        };
        let tls = trust.map(|trust| client_config(&trust, None));
        Ok(Connector::new(guard, tls, self.proxy(endpoint)?))
    }

    fn proxy(&self, endpoint: &str) -> Result<Option<Proxy>, OpenError> {
        let url = self.options.checked_proxy()?;
        let Some(address) = url.and_then(|url| HttpOrigin::parse(url.as_str())) else {
            return Ok(None);
        };
        let login = self.credentials.get(&["PROXY_AUTHORIZATION"]);
        let mut authorization = login.and_then(|value| HeaderValue::from_str(value).ok());
        if let Some(value) = &mut authorization {
            value.set_sensitive(true);
        }
        Ok(Some(Proxy { address, store: HttpOrigin::parse(endpoint), authorization }))
    }
}

/// `StoreClient` repeats requests, for all kinds of stores.
fn no_retries() -> RetryConfig {
    RetryConfig { max_retries: 0, ..RetryConfig::default() }
}

fn lacks(expected: &str) -> OpenError {
    OpenError::new(
        "credentials_file",
        format!("the credentials are incomplete: expected {expected}"),
    )
}

/// Leaves out the library's message, which may quote a key.
fn built<S>(store: object_store::Result<S>) -> Result<S, OpenError> {
    let problem = "a key is malformed, or its file cannot be read; copy the key again";
    store.map_err(|_| OpenError::new("credentials_file", problem))
}
