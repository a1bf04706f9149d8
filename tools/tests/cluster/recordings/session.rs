//! Runs commands against the brokers of a recording.

use std::process::Command;

use serde::de::DeserializeOwned;
use thalweg_harness::{Ran, run, thalweg, until_blocking};

pub const ADMIN_PASSWORD: &str = "password-of-the-recorded-admin";

pub struct Session {
    addresses: String,
    /// The user and the password, if the brokers demand a login.
    login: Option<(String, String)>,
}

impl Session {
    /// Logs in as `admin`, if the brokers are secured.
    pub fn new(addresses: String, is_secured: bool) -> Self {
        let login = is_secured.then(|| ("admin".to_owned(), ADMIN_PASSWORD.to_owned()));
        Self { addresses, login }
    }

    pub fn as_user(&self, user: &str, password: &str) -> Self {
        let login = Some((user.to_owned(), password.to_owned()));
        Self { addresses: self.addresses.clone(), login }
    }

    pub const fn is_secured(&self) -> bool {
        self.login.is_some()
    }

    pub fn command(&self, args: &[&str]) -> Command {
        let mut command = thalweg();
        command.args(args).args(["--broker", &self.addresses, "--timeout", "1m"]);
        if let Some((user, password)) = &self.login {
            command.args(["--user", user]).env("THALWEG_PASSWORD", password);
        }
        command
    }

    pub fn run(&self, args: &[&str]) -> Ran {
        run(&mut self.command(args), b"")
    }

    /// Repeats a command until it succeeds. Its result must then be right at once.
    pub fn retry(&self, args: &[&str]) -> Ran {
        until_blocking(&format!("`thalweg {}` succeeds", args.join(" ")), || {
            let ran = self.run(args);
            if ran.code == 0 { Ok(ran) } else { Err(ran) }
        })
    }

    /// Like [`Self::retry`], for a command that prints one JSON document.
    pub fn json<T: DeserializeOwned>(&self, args: &[&str]) -> T {
        let ran = self.retry(&[args, &["--output", "json"]].concat());
        serde_json::from_str(&ran.stdout).unwrap_or_else(|error| panic!("{error}: {ran:?}"))
    }

    /// Publishes one record, in the form of `produce --format json`, to partition 0.
    pub fn publish(&self, topic: &str, record: &str) {
        let args = ["produce", topic, "--format", "json", "--partition", "0"];
        run(&mut self.command(&args), record.as_bytes()).good();
    }
}
