//! Logins and denials of the fake broker.

use std::collections::BTreeSet;

use bytes::Bytes;
use thalweg_protocol::ErrorCode;
use thalweg_protocol::frame::{error_frame, response_frame};
use thalweg_protocol::native::{
    ApiError, AuthenticateRequest, AuthenticateResponse, LoggedIn, ResponseHeader,
};

/// The rules of all brokers, and what they have seen.
#[derive(Default)]
pub struct Access {
    /// Requires a login, and ends it at once if the first message contains this text.
    pub secret: Option<&'static str>,
    /// The number of next logins that are refused anyway.
    pub refusals: usize,
    pub lifetime_ms: Option<u64>,
    /// The first message of each login.
    pub logins: Vec<String>,
    /// Topics that nobody may describe.
    pub denied: BTreeSet<&'static str>,
}

impl Access {
    /// The response to a login.
    pub fn log_in(&mut self, correlation: u32, request: &AuthenticateRequest) -> Vec<Bytes> {
        let message = String::from_utf8_lossy(&request.token).into_owned();
        let is_accepted = self.refusals == 0 && message.contains(self.secret.unwrap());
        self.refusals = self.refusals.saturating_sub(1);
        self.logins.push(message);
        if !is_accepted {
            let error = ApiError::new(ErrorCode::AuthenticationFailed, "wrong secret");
            return error_frame(&ResponseHeader::failed(correlation, error));
        }
        let login = LoggedIn { user: "ada".to_owned(), lifetime_ms: self.lifetime_ms };
        let response = AuthenticateResponse { done: true, token: Bytes::new() };
        response_frame(&ResponseHeader::logged_in(correlation, login), Some(&response))
    }
}
