//! Takes the place of `loaded.rs` without the feature `tls`.

use std::io;

use thalweg_tls::{Stream, WriteHalf};
use tokio::net::TcpStream;

use super::options::Tls;
use crate::error::{CallError, ConfigError};

#[derive(Clone, Debug)]
pub(crate) enum LoadedTls {}

impl LoadedTls {
    pub(crate) fn load(_: Tls) -> Result<Self, ConfigError> {
        Err(ConfigError::MissingFeature { feature: "tls", needed_for: "TLS".to_owned() })
    }

    pub(crate) const fn has_certificate(&self) -> bool {
        match *self {}
    }

    pub(crate) async fn connect(&self, _: &str, _: TcpStream) -> Result<Stream, CallError> {
        match *self {}
    }

    pub(crate) async fn reload(&self) {
        match *self {}
    }
}

pub(crate) const fn needs_flush(_: &WriteHalf<'_>) -> bool {
    false
}

pub(crate) const fn failure_within(_: &str, _: &io::Error) -> Option<CallError> {
    None
}
