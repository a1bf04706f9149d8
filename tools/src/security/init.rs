//! `thalweg security init`: creates a CA, and a folder for each broker.

use std::fmt::Write;
use std::fs;
use std::io::ErrorKind;
use std::net::Ipv6Addr;
use std::path::PathBuf;

use clap::{Args, value_parser};
use serde::Serialize;
use thalweg_command::console::Console;
use thalweg_command::context::{self, Adoption};
use thalweg_config::Address;
use thalweg_operations::failure::Failure;
use thalweg_operations::values::shell_word;
use thalweg_sasl::generate_password;

use super::folder::{CERTIFICATE_DAYS, SecurityFolder};
use crate::client_settings::file_stem;
use crate::private_file;

const DEFAULT_PORT: u16 = 9092;
const DEFAULT_HTTP_PORT: usize = 9644;
const CONFIG_FILE: &str = "broker.toml";
const PREVIOUS_SECRET_FILE: &str = "previous.secret";

#[derive(Debug, Args)]
pub(crate) struct InitArgs {
    /// The folder to create
    folder: PathBuf,

    /// The brokers, by the names or addresses that clients use (default port: 9092)
    #[arg(long, required = true, value_name = "HOST[:PORT],…", value_delimiter = ',', value_parser = host)]
    hosts: Vec<Host>,

    /// The path that each broker's folder will have on its machine, such as /etc/thalweg (default:
    /// the path that it has here)
    #[arg(long, value_name = "FOLDER")]
    install_dir: Option<PathBuf>,

    /// How long the brokers' certificates are valid
    #[arg(long, value_name = "NUMBER", default_value_t = CERTIFICATE_DAYS, value_parser = value_parser!(u32).range(1..=3650))]
    days: u32,

    /// The name of the admin's context, which replaces a context of that name (default: the
    /// folder's name, if it is free)
    #[arg(long, value_name = "NAME")]
    context: Option<String>,

    /// For a running cluster: the brokers still accept clients and brokers without TLS and login
    #[arg(long)]
    migrate: bool,

    /// The cluster secret that the running brokers have, if they have a secret
    #[arg(long, value_name = "FILE", requires = "migrate")]
    previous_secret_file: Option<PathBuf>,
}

#[derive(Clone, Debug)]
struct Host {
    address: Address,
    /// With the port only if the user has given a port.
    name: String,
}

fn host(text: &str) -> Result<Host, String> {
    let text = text.trim().to_ascii_lowercase();
    let bare = text.trim_start_matches('[').trim_end_matches(']');
    let address = if let Ok(ip) = bare.parse::<Ipv6Addr>() {
        Ok(Address::new(ip.to_string(), DEFAULT_PORT))
    } else {
        text.parse::<Address>().or_else(|_| format!("{text}:{DEFAULT_PORT}").parse())
    };
    match address {
        Ok(address) if address.is_unspecified() || address.port == 0 => {
            Err("clients cannot connect to it; give the host and port that they use".into())
        }
        Ok(address) => Ok(Host { address, name: text }),
        Err(_) => Err("expected a host name or an IP address, with or without :PORT".into()),
    }
}

/// The result, for programs.
#[derive(Serialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub(crate) struct Created {
    ca_file: PathBuf,
    admin_password_file: PathBuf,
    brokers: Vec<CreatedBroker>,
    /// The admin's settings.
    files: Vec<PathBuf>,
    /// Null if no context could be stored.
    context: Option<String>,
}

#[derive(Serialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
struct CreatedBroker {
    address: String,
    folder: PathBuf,
}

impl InitArgs {
    pub(super) fn run(self, console: &mut Console) -> Result<(), Failure> {
        let folder = SecurityFolder::at(&self.folder)?;
        self.check(&folder)?;
        let previous_secret = self.previous_secret()?;
        let addresses = self.addresses();

        let issuer = folder.create_authority()?;
        let secret = generate_password();
        let password = generate_password();
        let mut brokers = Vec::new();
        for (index, host) in self.hosts.iter().enumerate() {
            let own = folder.of_broker(&host.name);
            let names = std::slice::from_ref(&host.address.host);
            private_file::replace(&own.certificate(), issuer.broker(names, self.days)?)?;
            private_file::replace(&own.ca(), issuer.certificate())?;
            private_file::replace(&own.secret(), format!("{secret}\n"))?;
            private_file::replace(&own.admin_password(), format!("{password}\n"))?;
            if let Some(previous) = &previous_secret {
                private_file::replace(&own.path().join(PREVIOUS_SECRET_FILE), previous)?;
            }
            let config = self.config(index, &self.installed(&own)?);
            private_file::replace(&own.path().join(CONFIG_FILE), config)?;
            brokers.push(CreatedBroker {
                address: host.address.to_string(),
                folder: own.path().into(),
            });
        }
        let files = folder.write_admin_settings(&addresses, &password)?;

        let name = folder.path().file_name().unwrap_or_default().to_string_lossy();
        let name = self.context.clone().unwrap_or_else(|| file_stem(&name));
        let adoption = Adoption { replaces: self.context.is_some(), may_be_default: !self.migrate };
        let adopted = context::adopt(&name, &folder.admin_context(&addresses), adoption);
        let created = Created {
            ca_file: folder.ca(),
            admin_password_file: folder.admin_password(),
            brokers,
            files,
            context: adopted.is_ok().then_some(name),
        };
        let context = adopted.unwrap_or_else(|failure| format!("none: {}", failure.into_text()));
        if console.is_json() {
            return console.json(&created);
        }
        Ok(console.bytes(self.summary(&folder, &created, &context)?.as_bytes())?)
    }

    /// Finds all mistakes before the first file is written.
    fn check(&self, folder: &SecurityFolder) -> Result<(), Failure> {
        for (index, Host { address, .. }) in self.hosts.iter().enumerate() {
            if self.hosts[..index].iter().any(|earlier| earlier.address == *address) {
                return Err(Failure::usage(format!("--hosts names {address} twice")));
            }
            thalweg_tls::server_name(&address.host)
                .map_err(|error| Failure::usage(format!("--hosts: {error}")))?;
        }
        if self.install_dir.as_ref().is_some_and(|path| path.is_relative()) {
            return Err(Failure::usage(
                "--install-dir needs an absolute path, such as /etc/thalweg",
            ));
        }
        self.installed(folder)?;
        let shown = self.folder.display();
        match fs::read_dir(folder.path()).map(|mut entries| entries.next()) {
            Ok(Some(_)) => Err(Failure::failed(format!(
                "{shown} is not empty, and its keys are never overwritten"
            ))
            .with_hint("name a new folder; `thalweg security cert` issues further certificates")),
            Err(error) if error.kind() != ErrorKind::NotFound => {
                Err(Failure::failed(format!("cannot use {shown}: {error}")))
            }
            _ => Ok(()),
        }
    }

    /// The content of `previous.secret`; `None` without `--migrate`. It is empty if the running
    /// brokers have no secret.
    fn previous_secret(&self) -> Result<Option<Vec<u8>>, Failure> {
        let spans_machines =
            self.hosts.len() > 1 && !self.hosts.iter().all(|it| it.address.is_loopback());
        match &self.previous_secret_file {
            Some(path) => fs::read(path).map(Some).map_err(|error| {
                Failure::usage(format!("cannot read {}: {error}", path.display()))
            }),
            None if self.migrate && spans_machines => Err(Failure::usage(
                "running brokers on several machines have a cluster secret: name its file with \
                 --previous-secret-file",
            )),
            None => Ok(self.migrate.then(Vec::new)),
        }
    }

    fn addresses(&self) -> Vec<String> {
        self.hosts.iter().map(|host| host.address.to_string()).collect()
    }

    /// The path that the folder `own` will have on its broker's machine.
    fn installed(&self, own: &SecurityFolder) -> Result<SecurityFolder, Failure> {
        SecurityFolder::at(self.install_dir.as_deref().unwrap_or(own.path()))
    }

    /// The text of a broker's configuration. It has no TOML table, so that it can be pasted at the
    /// top of an existing configuration.
    fn config(&self, index: usize, files: &SecurityFolder) -> String {
        let (comment, tls, access) = if self.migrate {
            (MIGRATION, "optional", "report")
        } else {
            ("# config/broker.toml explains every setting.\n", "required", "enforce")
        };
        let mut settings = if self.migrate {
            let previous = files.path().join(PREVIOUS_SECRET_FILE).display().to_string();
            vec![("cluster_secret_previous_file", previous.into())]
        } else {
            self.placement(index)
        };
        settings.extend([("tls.mode", tls.into()), ("access.mode", access.into())]);
        settings.extend(files.settings().map(|(key, path)| (key, path.into())));
        let mut text = comment.to_owned();
        for (key, value) in settings {
            let _ = writeln!(text, "{key} = {value}");
        }
        text
    }

    /// The addresses of a new broker. Several brokers on one host get their own ports and folders.
    fn placement(&self, index: usize) -> Vec<(&'static str, toml::Value)> {
        let address = &self.hosts[index].address;
        let everywhere = if address.host.contains(':') { "[::]" } else { "0.0.0.0" };
        let listener = if address.is_loopback() {
            address.to_string()
        } else {
            format!("{everywhere}:{}?advertised={address}", address.port)
        };
        let mut settings = vec![("listeners", vec![listener].into())];
        if self.hosts.len() > 1 {
            settings.push(("join", self.addresses().into()));
        }
        let shares_machine = |other: &&Host| {
            other.address.host == address.host
                || other.address.is_loopback() && address.is_loopback()
        };
        let earlier = self.hosts[..index].iter().filter(shares_machine).count();
        if earlier > 0 {
            let http = format!("127.0.0.1:{}", DEFAULT_HTTP_PORT + earlier);
            settings.push(("http_address", http.into()));
            settings.push(("data_dirs", vec![format!("./thalweg-data-{}", earlier + 1)].into()));
        }
        settings
    }

    fn summary(
        &self,
        folder: &SecurityFolder,
        created: &Created,
        context: &str,
    ) -> Result<String, Failure> {
        let mut text = format!(
            "created {}\n  CA        {}, for clients\n  CA's key  {}: keep it away from the brokers\n  \
             admin     {}, with ready settings beside it\n  context   {context}\n\n",
            folder.path().display(),
            created.ca_file.display(),
            folder.ca_key().display(),
            created.admin_password_file.display(),
        );
        let place = self.install_dir.as_ref().map(|path| path.display().to_string());
        let place = place.unwrap_or_else(|| "the same path".to_owned());
        let step = if self.migrate { "follow the comment in its broker.toml" } else { "start it" };
        let _ = writeln!(
            text,
            "Copy each folder to {place} on its broker, for the broker's user, and {step}:"
        );
        for broker in &created.brokers {
            let _ = writeln!(text, "  {}", broker.folder.display());
            if !self.migrate {
                let config =
                    self.installed(&SecurityFolder::at(&broker.folder)?)?.path().join(CONFIG_FILE);
                let _ = writeln!(
                    text,
                    "    thalweg serve --config {file}",
                    file = shell_word(&config.to_string_lossy())
                );
            }
        }
        let addresses = self.addresses();
        let _ = write!(
            text,
            "\n{}",
            SecurityFolder::admin_settings(&addresses, &created.ca_file).text()
        );
        Ok(text)
    }
}

const MIGRATION: &str = "\
# 1. Put these lines at the top of the broker's configuration, in place of its cluster_secret_file.
#    Restart the brokers one by one.
# 2. Run `thalweg cluster upgrade`, add users, and move the clients until `thalweg security status` lists none.
# 3. Set the modes to \"required\" and \"enforce\", and remove the previous secret. Restart the brokers one by one.
";
