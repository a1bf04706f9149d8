//! The layer that runs the handler of a form once, and the page that shows its result again.

use axum::extract::{FromRequest, FromRequestParts, Request, State};
use axum::http::request::Parts;
use axum::middleware::Next;
use axum::response::{IntoResponse, Response};
use futures_util::FutureExt;
use thalweg_operations::clock::wall_clock;

use super::results::{FormResult, ResultAddress, ResultFooter};
use super::sent::SentForm;
use crate::caller::{Caller, CallerId, Visitor};
use crate::clock;
use crate::error::HttpError;
use crate::extract::{Path, RawBody};
use crate::route::Route;
use crate::web::Web;

pub(crate) fn result_route() -> Route {
    Route::get("/results/{id}", show_result)
}

/// Gives the handler its [`SentForm`], and the [`ResultFooter`] of its response.
pub(crate) async fn act_once(
    State(web): State<Web>,
    request: Request,
    next: Next,
) -> Result<Response, HttpError> {
    let (mut parts, body) = request.into_parts();
    let refusal = Caller::from_request_parts(&mut parts, &web).await.err();
    let body = RawBody::from_request(Request::from_parts(parts.clone(), body), &web).await;
    let body = body.map_err(|error| refusal.clone().unwrap_or(error))?;
    let action = parts.uri.path_and_query().map_or("/", |action| action.as_str());
    let form = SentForm::parse(action, &body.bytes);
    let address = form.address();
    if let Some(refusal) = refusal {
        // The first submission may have ended the sender's own login, as a new password does.
        let sent = Visitor::of(&parts, &web)?.session_id().zip(address);
        let earlier = sent.and_then(|(sender, address)| web.form_results().find(sender, &address));
        return Ok(earlier.ok_or(refusal)?.await.into_response());
    }
    let sender = sender(&mut parts, &web).await?;
    let mut request = Request::from_parts(parts, form.body.clone().into());
    request.extensions_mut().insert(form);
    let Some(address) = address else { return Ok(next.run(request).await) };
    let footer = address.footer(wall_clock());
    request.extensions_mut().insert(footer.clone());
    let handler = run(next, request, footer, body).boxed();
    Ok(web.form_results().find_or_run(sender, address, clock::now(), handler).await.into_response())
}

/// `_body` counts against the memory for bodies while the handler has its copy.
async fn run(next: Next, request: Request, footer: ResultFooter, _body: RawBody) -> FormResult {
    let (mut head, body) = next.run(request).await.into_parts();
    head.extensions.insert(footer);
    // A page is never a stream, so it is in memory already.
    FormResult { head, body: axum::body::to_bytes(body, usize::MAX).await.unwrap_or_default() }
}

async fn show_result(
    web: Web,
    Path(id): Path<String>,
    mut parts: Parts,
) -> Result<Response, HttpError> {
    let sender = sender(&mut parts, &web).await?;
    let result = web.form_results().find(sender, &ResultAddress::of_id(&id)).ok_or_else(|| {
        HttpError::not_found(
            "this result is not available; only the browser that has sent a form can open its \
             result, at the same broker, for 12 hours or until the logout",
        )
    })?;
    Ok(result.await.into_response())
}

/// Identifies the session of a request, or else its credentials. The cookie is enough even if its
/// login has ended, because it gives access only to the results of its own forms.
async fn sender(parts: &mut Parts, web: &Web) -> Result<CallerId, HttpError> {
    match Visitor::of(parts, web)?.session_id() {
        Some(session) => Ok(session),
        None => Ok(Caller::from_request_parts(parts, web).await?.id()),
    }
}
