//! The results of the forms that were sent lately. They may show passwords, so they are kept only
//! in memory, and only for their sender.

use std::collections::VecDeque;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use axum::http::StatusCode;
use axum::http::header::LOCATION;
use axum::http::response::Parts;
use axum::response::{IntoResponse, Redirect, Response};
use base64::Engine;
use base64::prelude::BASE64_URL_SAFE_NO_PAD;
use bytes::Bytes;
use futures_util::future::{BoxFuture, FutureExt, Shared};
use sha2::{Digest, Sha256};
use thalweg_protocol::TimestampMs;
use tokio::time::Instant;

use crate::caller::CallerId;

/// Beyond either limit, the oldest results are dropped.
const RESULTS_MAX: usize = 4096;
const BYTES_MAX: usize = 32 * 1024 * 1024;

/// As long as a session can last.
const AGE_MAX: Duration = Duration::from_hours(12);

/// The time for copying a password that has ended the sender's own login.
const AGE_WITHOUT_LOGIN_MAX: Duration = Duration::from_mins(5);

/// A repetition within this time after the result is a double click, and needs no explanation.
const DOUBLE_CLICK_MAX: Duration = Duration::from_secs(3);

/// The path at which a result can be opened again.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct ResultAddress(String);

impl ResultAddress {
    /// Equal for submissions with equal parts.
    pub(super) fn of(parts: &[&[u8]]) -> Self {
        let add = |hash: Sha256, part: &&[u8]| hash.chain_update(Sha256::digest(part));
        Self::of_id(
            &BASE64_URL_SAFE_NO_PAD.encode(parts.iter().fold(Sha256::new(), add).finalize()),
        )
    }

    pub(super) fn of_id(id: &str) -> Self {
        Self(format!("/results/{id}"))
    }

    pub(super) fn footer(&self, sent: TimestampMs) -> ResultFooter {
        ResultFooter { address: self.0.clone(), sent }
    }
}

/// The content of the last line of a result's page.
#[derive(Clone, Debug)]
pub(crate) struct ResultFooter {
    pub(crate) address: String,
    pub(crate) sent: TimestampMs,
}

/// The response of a form's handler.
#[derive(Clone)]
pub(super) struct FormResult {
    pub(super) head: Parts,
    pub(super) body: Bytes,
    pub(super) made: Instant,
    /// Whether the form changes the sender's own user, so that it can end the sender's login.
    pub(super) is_about_sender: bool,
}

impl FormResult {
    /// The response to a form that was `sent` at this time. A late repetition leads to the first
    /// result, with the fragment that makes each page say that nothing was done again.
    pub(super) fn respond_to_form(self, address: &ResultAddress, sent: Instant) -> Response {
        if sent < self.made + DOUBLE_CLICK_MAX {
            return self.into_response();
        }
        let location = self.head.headers.get(LOCATION).and_then(|it| it.to_str().ok());
        let page = location.and_then(|it| it.split('#').next()).unwrap_or(&address.0);
        Redirect::to(&format!("{page}#repeated")).into_response()
    }

    /// Whether the sender gets this result although its login is no longer valid.
    pub(super) fn outlasts_login(&self, now: Instant) -> bool {
        self.is_about_sender && now < self.made + AGE_WITHOUT_LOGIN_MAX
    }

    /// Whether the form was refused without an effect, so that it may be tried again.
    fn is_refusal(&self) -> bool {
        let status = self.head.status;
        status.is_client_error()
            || matches!(status, StatusCode::SERVICE_UNAVAILABLE | StatusCode::INSUFFICIENT_STORAGE)
    }
}

impl IntoResponse for FormResult {
    fn into_response(self) -> Response {
        Response::from_parts(self.head, self.body.into())
    }
}

pub(super) type PendingResult = Shared<BoxFuture<'static, FormResult>>;

/// Oldest first.
#[derive(Default)]
pub(crate) struct FormResults(Mutex<VecDeque<Submission>>);

struct Submission {
    sender: CallerId,
    address: ResultAddress,
    sent: Instant,
    result: PendingResult,
}

impl Submission {
    fn is(&self, sender: CallerId, address: &ResultAddress) -> bool {
        self.sender == sender && self.address == *address
    }

    fn bytes(&self) -> usize {
        self.result.peek().map_or(0, |result| result.body.len())
    }
}

impl FormResults {
    pub(super) fn find(&self, sender: CallerId, address: &ResultAddress) -> Option<PendingResult> {
        let submissions = self.submissions();
        submissions.iter().find(|it| it.is(sender, address)).map(|it| it.result.clone())
    }

    /// The result of the same submission, or else of `handler`. The handler runs in a task of its
    /// own, because a second click closes the connection of the first.
    pub(super) fn find_or_run(
        &self,
        sender: CallerId,
        address: ResultAddress,
        now: Instant,
        handler: BoxFuture<'static, FormResult>,
    ) -> PendingResult {
        let mut submissions = self.submissions();
        submissions.retain(|earlier| {
            !earlier.is(sender, &address)
                || !earlier.result.peek().is_some_and(FormResult::is_refusal)
        });
        if let Some(earlier) = submissions.iter().find(|it| it.is(sender, &address)) {
            return earlier.result.clone();
        }
        let mut bytes: usize = submissions.iter().map(Submission::bytes).sum();
        while (submissions.len() >= RESULTS_MAX || bytes > BYTES_MAX)
            && let Some(oldest) = submissions.pop_front()
        {
            bytes = bytes.saturating_sub(oldest.bytes());
        }
        let result = handler.shared();
        tokio::spawn(result.clone());
        submissions.push_back(Submission { sender, address, sent: now, result: result.clone() });
        result
    }

    /// Drops the results of a sender who has logged out.
    pub(crate) fn remove(&self, sender: CallerId) {
        self.submissions().retain(|submission| submission.sender != sender);
    }

    pub(crate) fn expire(&self, now: Instant) {
        self.submissions().retain(|submission| now < submission.sent + AGE_MAX);
    }

    fn submissions(&self) -> MutexGuard<'_, VecDeque<Submission>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::clock::now;

    fn result_of(response: impl IntoResponse) -> FormResult {
        let head = response.into_response().into_parts().0;
        FormResult { head, body: Bytes::new(), made: now(), is_about_sender: false }
    }

    /// Sends a form whose handler would respond with `status`. Returns the result's status.
    async fn send(results: &FormResults, sender: &str, id: &str, status: u16) -> u16 {
        let result = result_of(StatusCode::from_u16(status).unwrap());
        let handler = std::future::ready(result).boxed();
        let address = ResultAddress::of_id(id);
        let pending = results.find_or_run(CallerId::of(&[sender]), address, now(), handler);
        pending.await.head.status.as_u16()
    }

    #[tokio::test]
    async fn only_a_refusal_without_an_effect_is_tried_again() {
        for (first, second) in [(200, 200), (303, 303), (504, 504), (409, 201), (503, 201)] {
            let results = FormResults::default();
            assert_eq!(send(&results, "a", "1", first).await, first);
            assert_eq!(send(&results, "a", "1", 201).await, second);
        }
    }

    #[tokio::test]
    async fn result_belongs_to_its_sender_until_the_logout() {
        let results = FormResults::default();
        send(&results, "a", "1", 200).await;
        assert_eq!(send(&results, "b", "1", 201).await, 201);
        results.remove(CallerId::of(&["a"]));
        let find = |sender| results.find(CallerId::of(&[sender]), &ResultAddress::of_id("1"));
        assert!(find("a").is_none() && find("b").is_some());
    }

    #[test]
    fn late_repetition_leads_to_the_result_with_a_notice() {
        let address = ResultAddress::of_id("1");
        let cases = [
            (result_of(StatusCode::OK), "/results/1#repeated"),
            (result_of(Redirect::to("/topics/a#end")), "/topics/a#repeated"),
        ];
        for (result, location) in cases {
            let at_once = result.clone().respond_to_form(&address, result.made);
            assert_eq!(at_once.headers(), &result.head.headers);
            let late = result.made + DOUBLE_CLICK_MAX;
            assert_eq!(result.respond_to_form(&address, late).headers()[LOCATION], location);
        }
    }

    #[test]
    fn only_a_new_result_about_the_sender_outlasts_its_login() {
        let other = result_of(StatusCode::OK);
        assert!(!other.outlasts_login(other.made));
        let own = FormResult { is_about_sender: true, ..other };
        assert!(own.outlasts_login(own.made));
        assert!(!own.outlasts_login(own.made + AGE_WITHOUT_LOGIN_MAX));
    }

    #[tokio::test]
    async fn results_are_bounded_in_number_and_age() {
        let results = FormResults::default();
        for id in 0..=RESULTS_MAX {
            send(&results, "a", &id.to_string(), 200).await;
        }
        assert_eq!(results.submissions().len(), RESULTS_MAX);
        results.expire(now() + AGE_MAX);
        assert!(results.submissions().is_empty());
    }
}
