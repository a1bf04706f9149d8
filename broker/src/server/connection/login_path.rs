//! The path of a frame that the login holds back: a request of the login itself, the first request
//! of a session, or a request without a valid session.

use std::sync::Arc;

use bytes::Bytes;

use super::Connection;
use super::login::{Login, Screened};
use super::throttling::Throttling;
use crate::server::closed::Closed;

impl Connection {
    /// Waits while a password or token is checked. The connection does nothing else meanwhile, so
    /// no later request can begin with the wrong rights.
    pub(super) async fn screen(&mut self, frame: Bytes) -> Result<(), Closed> {
        let Some(login) = &mut self.login else { return self.begin(frame) };
        let bytes = frame.len();
        let screened = login.screen(frame).await;
        self.frames.set_bytes_max(login.frame_bytes_max().unwrap_or(self.limits.frame_bytes_max));
        if let Some(rights) = login.rights()
            && rights.identity() != self.rights.identity()
        {
            self.throttling = Throttling::new(&self.service, rights.identity());
            self.rights = Arc::new(rights);
        }
        match screened {
            Screened::Passed(frame) => self.begin(frame),
            Screened::Answered(incoming) => self.begin_decoded(*incoming, bytes),
            Screened::Dropped => Ok(()),
        }
    }

    /// The next frame cannot be received.
    pub(super) fn refuse_frame(&self, error: impl std::fmt::Display) -> Closed {
        let awaits_login = self.login.as_deref().and_then(Login::frame_bytes_max).is_some();
        let hint = if awaits_login { " before a login, which this broker requires" } else { "" };
        self.violated(format!("{error}{hint}"))
    }
}

/// See [`Login::watch`]. Never ends without a login.
pub(super) async fn watch_login(login: Option<&mut Login>) -> Result<(), Closed> {
    match login {
        Some(login) => login.watch().await,
        None => std::future::pending().await,
    }
}
