//! The options for TLS and the login, on the command line and in a context.
//!
//! They name only files: no secret appears in a process list or in the file of contexts.

use std::env;
use std::io::{self, IsTerminal};
use std::ops::Not;
use std::path::{Path, PathBuf};

use clap::builder::PossibleValue;
use clap::{Args, ValueEnum};
use serde::{Deserialize, Serialize};
use thalweg_client::{ClientBuilder, PasswordMechanism, Tls};
use thalweg_operations::failure::Failure;
use thalweg_tls::KeyFile;
use tokio::task::spawn_blocking;

use crate::shown_options::file_option;
use crate::stderr::note;

const HEADING: &str = "TLS and login";

const PASSWORD_VARIABLE: &str = "THALWEG_PASSWORD";

/// The options for TLS and the login.
#[derive(Clone, Debug, Default, PartialEq, Eq, Args, Serialize, Deserialize)]
pub struct CredentialOptions {
    /// Use TLS, and trust the system's CAs
    #[arg(long, help_heading = HEADING)]
    #[serde(default, skip_serializing_if = "Not::not")]
    pub tls: bool,

    /// Use TLS, and trust the CAs in this file
    #[arg(long, value_name = "FILE", help_heading = HEADING)]
    pub ca_file: Option<PathBuf>,

    /// Use TLS with this client certificate; the file may hold its key, too
    #[arg(long, value_name = "FILE", help_heading = HEADING)]
    pub cert_file: Option<PathBuf>,

    /// The private key of the client certificate
    #[arg(long, value_name = "FILE", requires = "cert_file", help_heading = HEADING)]
    pub key_file: Option<PathBuf>,

    /// A file with the password of an encrypted key or key store
    #[arg(long, value_name = "FILE", help_heading = HEADING)]
    pub key_password_file: Option<PathBuf>,

    /// Log in as this user
    #[arg(long, value_name = "NAME", help_heading = HEADING)]
    pub user: Option<String>,

    /// A file with the user's password (default: `THALWEG_PASSWORD`, or else a prompt)
    #[arg(long, value_name = "FILE", help_heading = HEADING)]
    pub password_file: Option<PathBuf>,

    /// The mechanism for the password (default: scram-sha-512)
    #[arg(long, value_name = "NAME", ignore_case = true, help_heading = HEADING)]
    pub mechanism: Option<Mechanism>,

    /// Log in with the bearer token in this file, which is read again before the token expires
    #[arg(long, value_name = "FILE", conflicts_with_all = ["user", "password_file", "mechanism"], help_heading = HEADING)]
    pub token_file: Option<PathBuf>,

    /// Send tokens and passwords to other machines even without TLS
    #[arg(long, help_heading = HEADING)]
    #[serde(default, skip_serializing_if = "Not::not")]
    pub allow_cleartext: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum, Serialize, Deserialize)]
pub enum Mechanism {
    #[value(name = "scram-sha-512")]
    #[serde(rename = "scram-sha-512")]
    ScramSha512,
    #[value(name = "scram-sha-256")]
    #[serde(rename = "scram-sha-256")]
    ScramSha256,
    #[serde(rename = "plain")]
    Plain,
}

/// Whether a missing password may be asked for on the terminal.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Prompt {
    IfTerminal,
    Never,
}

/// The secret with which a user logs in. It has no `Debug`, so that no message can show it.
#[derive(Clone)]
pub enum LoginSecret {
    Password { user: String, password: String },
    Token(TokenFile),
}

#[derive(Clone)]
pub enum TokenFile {
    /// Is read again for each login.
    File(PathBuf),
    /// The token from a pipe, as from `<(command)`, which can be read only once.
    Pipe(String),
}

impl CredentialOptions {
    pub const fn uses_tls(&self) -> bool {
        self.tls || self.ca_file.is_some() || self.cert_file.is_some()
    }

    /// These options, completed by those of a context. Another user, token or certificate replaces
    /// the stored login with all that belongs to it: at the broker, a stored password would take
    /// precedence over the certificate.
    pub(super) fn over(self, stored: Self) -> Self {
        let has_login =
            self.user.is_some() || self.token_file.is_some() || self.cert_file.is_some();
        let login = if has_login { Self::default() } else { stored.clone() };
        let certificate = if self.cert_file.is_some() { &self } else { &stored };
        Self {
            cert_file: certificate.cert_file.clone(),
            key_file: certificate.key_file.clone(),
            tls: self.tls || stored.tls,
            ca_file: self.ca_file.or(stored.ca_file),
            key_password_file: self.key_password_file.or(stored.key_password_file),
            user: self.user.or(login.user),
            password_file: self.password_file.or(login.password_file),
            mechanism: self.mechanism.or(login.mechanism),
            token_file: self.token_file.or(login.token_file),
            allow_cleartext: self.allow_cleartext || stored.allow_cleartext,
        }
    }

    /// The words that stand for these options on a command line.
    pub fn words(&self) -> Vec<String> {
        let flags = [("--tls", self.tls), ("--allow-cleartext", self.allow_cleartext)];
        let flags = flags.into_iter().filter(|(_, is_set)| *is_set);
        let mechanism = self.mechanism.and_then(|it| it.to_possible_value());
        let names = [
            ("--user", self.user.as_deref()),
            ("--mechanism", mechanism.as_ref().map(PossibleValue::get_name)),
        ];
        let names = names.into_iter().filter_map(|(option, name)| Some([option, name?])).flatten();
        let files = [
            ("--password-file", &self.password_file),
            ("--token-file", &self.token_file),
            ("--ca-file", &self.ca_file),
            ("--cert-file", &self.cert_file),
            ("--key-file", &self.key_file),
            ("--key-password-file", &self.key_password_file),
        ];
        let files =
            files.into_iter().flat_map(|(option, file)| file_option(option, file.as_deref()));
        flags.map(|(flag, _)| flag).chain(names).map(str::to_owned).chain(files).collect()
    }

    /// Makes all paths absolute, so that a context works in every folder.
    pub(super) fn make_absolute(&mut self) -> io::Result<()> {
        let files = [
            &mut self.ca_file,
            &mut self.cert_file,
            &mut self.key_file,
            &mut self.key_password_file,
            &mut self.password_file,
            &mut self.token_file,
        ];
        for path in files.into_iter().flatten() {
            *path = std::path::absolute(&*path)?;
        }
        Ok(())
    }

    /// Adds TLS and the login to a client. Reads the password or token.
    pub fn apply(&self, builder: ClientBuilder, prompt: Prompt) -> Result<ClientBuilder, Failure> {
        Ok(self.apply_with(builder, self.login(prompt)?))
    }

    /// Reads the password or token. A prompt or a pipe gives it only once.
    pub fn login(&self, prompt: Prompt) -> Result<Option<LoginSecret>, Failure> {
        match (&self.user, &self.token_file) {
            (Some(_), Some(_)) => {
                Err(Failure::usage("a context has a user or a token file, not both"))
            }
            (Some(user), None) => {
                let password = self.password(user, prompt)?;
                Ok(Some(LoginSecret::Password { user: user.clone(), password }))
            }
            (None, _) if self.password_file.is_some() || self.mechanism.is_some() => {
                Err(Failure::usage("--password-file and --mechanism need --user NAME"))
            }
            (None, Some(path)) => Ok(Some(LoginSecret::Token(TokenFile::open(path)?))),
            (None, None) => Ok(None),
        }
    }

    /// Like [`apply`](Self::apply), with the result of [`login`](Self::login).
    pub fn apply_with(&self, builder: ClientBuilder, login: Option<LoginSecret>) -> ClientBuilder {
        let builder = self.with_tls(builder).allow_cleartext(self.allow_cleartext);
        match login {
            Some(LoginSecret::Password { user, password }) => {
                builder.password(user, password).mechanism(match self.mechanism {
                    None | Some(Mechanism::ScramSha512) => PasswordMechanism::ScramSha512,
                    Some(Mechanism::ScramSha256) => PasswordMechanism::ScramSha256,
                    Some(Mechanism::Plain) => PasswordMechanism::Plain,
                })
            }
            Some(LoginSecret::Token(file)) => {
                builder.token_provider(move || file.clone().current())
            }
            None => builder,
        }
    }

    /// Checks the options and their files. A password that has no file is not needed yet.
    pub fn check(&self, builder: ClientBuilder) -> Result<(), Failure> {
        let builder = if self.user.is_some() && self.password_file.is_none() {
            self.with_tls(builder)
        } else {
            self.apply(builder, Prompt::Never)?
        };
        Ok(builder.build().map(drop)?)
    }

    fn with_tls(&self, builder: ClientBuilder) -> ClientBuilder {
        if !self.uses_tls() {
            return builder;
        }
        let mut tls = Tls::new();
        if let Some(path) = &self.ca_file {
            tls = tls.ca_file(path);
        }
        if let Some(path) = &self.cert_file {
            tls = tls.cert_file(path);
        }
        if let Some(path) = &self.key_file {
            tls = tls.key_file(path);
        }
        // The environment may name a password file also for clusters that need no file.
        let has_file = self.ca_file.is_some() || self.cert_file.is_some();
        if let Some(path) = self.key_password_file.as_ref().filter(|_| has_file) {
            tls = tls.key_password_file(path);
        }
        builder.tls(tls)
    }

    fn password(&self, user: &str, prompt: Prompt) -> Result<String, Failure> {
        if let Some(path) = &self.password_file {
            // The completion of words must print nothing.
            return if prompt == Prompt::Never { read_secret(path) } else { read_password(path) };
        }
        if let Some(password) = env::var_os(PASSWORD_VARIABLE).filter(|it| !it.is_empty()) {
            let not_text = |_| Failure::usage(format!("{PASSWORD_VARIABLE} is not UTF-8"));
            return password.into_string().map_err(not_text);
        }
        let missing = format!(
            "user {user:?} needs a password: name its file with --password-file, or set {PASSWORD_VARIABLE}"
        );
        // The prompt uses the terminal itself, so standard input may be a pipe with records.
        if prompt == Prompt::Never || !io::stderr().is_terminal() {
            return Err(Failure::usage(missing));
        }
        rpassword::prompt_password(format!("Password of {}: ", user.escape_debug()))
            .map_err(|error| Failure::usage(format!("{missing} (cannot ask for it: {error})")))
    }
}

impl TokenFile {
    fn open(path: &Path) -> Result<Self, Failure> {
        let first = read_token(path)?;
        Ok(if path.is_file() { Self::File(path.to_owned()) } else { Self::Pipe(first) })
    }

    pub async fn current(self) -> Result<String, String> {
        match self {
            Self::Pipe(token) => Ok(token),
            Self::File(path) => {
                let read = spawn_blocking(move || read_token(&path).map_err(Failure::into_text));
                read.await.map_err(|error| error.to_string())?
            }
        }
    }
}

/// Reads a password, and warns of white space around it: that is valid, but mostly a mistake that
/// nobody sees.
pub fn read_password(path: &Path) -> Result<String, Failure> {
    let password = read_secret(path)?;
    if password.trim() != password {
        note(&format!(
            "warning: the password in {} begins or ends with white space, which counts as part of it; kcat may drop it from a file of settings",
            path.display()
        ));
    }
    Ok(password)
}

/// A token never contains white space.
pub fn read_token(path: &Path) -> Result<String, Failure> {
    Ok(read_secret(path)?.trim().to_owned())
}

/// Reads the one line of a file with a password or token.
fn read_secret(path: &Path) -> Result<String, Failure> {
    match KeyFile::read(path).and_then(|file| file.password()) {
        Ok(secret) if secret.is_empty() => {
            Err(Failure::usage(format!("cannot use {}: it is empty", path.display())))
        }
        read => read.map_err(|error| Failure::usage(error.to_string())),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn stored() -> CredentialOptions {
        CredentialOptions {
            ca_file: Some("ca.pem".into()),
            user: Some("admin".to_owned()),
            password_file: Some("admin.password".into()),
            ..CredentialOptions::default()
        }
    }

    #[test]
    fn another_login_does_not_get_the_stored_password() {
        let ca_file = stored().ca_file;
        let user =
            CredentialOptions { user: Some("billing".to_owned()), ..CredentialOptions::default() };
        let token =
            CredentialOptions { token_file: Some("token".into()), ..CredentialOptions::default() };
        let certificate =
            CredentialOptions { cert_file: Some("a.pem".into()), ..CredentialOptions::default() };
        for given in [user, token, certificate] {
            assert_eq!(
                given.clone().over(stored()),
                CredentialOptions { ca_file: ca_file.clone(), ..given }
            );
        }
        assert_eq!(CredentialOptions::default().over(stored()), stored());
    }
}
