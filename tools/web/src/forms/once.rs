//! The layer that runs the handler of a form once, and the page that shows its result again.

use axum::extract::{FromRequest, FromRequestParts, RawPathParams, Request, State};
use axum::http::request::Parts;
use axum::middleware::Next;
use axum::response::{IntoResponse, Response};
use futures_util::FutureExt;
use thalweg_operations::clock::wall_clock;

use super::results::{FormResult, ResultAddress};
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

/// Gives the handler its [`SentForm`], and the `ResultFooter` of its response.
pub(crate) async fn act_once(
    State(web): State<Web>,
    request: Request,
    next: Next,
) -> Result<Response, HttpError> {
    let (mut parts, body) = request.into_parts();
    let caller = Caller::from_request_parts(&mut parts, &web).await;
    let body = RawBody::from_request(Request::from_parts(parts.clone(), body), &web).await;
    let body = body.map_err(|error| caller.clone().err().unwrap_or(error))?;
    let action = parts.uri.path_and_query().map_or("/", |action| action.as_str());
    let form = SentForm::parse(action, &body.bytes);
    let address = form.address();
    let now = clock::now();
    let caller = match (caller, &address) {
        (Ok(caller), _) => caller,
        (Err(refusal), None) => return Err(refusal),
        (Err(refusal), Some(address)) => {
            let result = find_without_login(&parts, &web, address).await.ok_or(refusal)?;
            return Ok(result.respond_to_form(address, now));
        }
    };
    let sender = sender(&parts, &web, &caller)?;
    let is_about_sender = names_user(&mut parts, &caller).await;
    let mut request = Request::from_parts(parts, form.body.clone().into());
    request.extensions_mut().insert(form);
    let Some(address) = address else { return Ok(next.run(request).await) };
    let footer = address.footer(wall_clock());
    request.extensions_mut().insert(footer.clone());
    let handler = async move {
        let (mut head, page) = next.run(request).await.into_parts();
        // Until here, the handler's copy of the body has counted against the memory for bodies.
        drop(body);
        head.extensions.insert(footer);
        // A page is never a stream, so it is in memory already.
        let body = axum::body::to_bytes(page, usize::MAX).await.unwrap_or_default();
        FormResult { head, body, made: clock::now(), is_about_sender }
    };
    let result = web.form_results().find_or_run(sender, address.clone(), now, handler.boxed());
    Ok(result.await.respond_to_form(&address, now))
}

async fn show_result(
    web: Web,
    Path(id): Path<String>,
    mut parts: Parts,
) -> Result<Response, HttpError> {
    let address = ResultAddress::of_id(&id);
    let caller = match Caller::from_request_parts(&mut parts, &web).await {
        Ok(caller) => caller,
        Err(refusal) => {
            let result = find_without_login(&parts, &web, &address).await.ok_or(refusal)?;
            return Ok(result.into_response());
        }
    };
    let sender = sender(&parts, &web, &caller)?;
    let result = web.form_results().find(sender, &address).ok_or_else(|| {
        HttpError::not_found(
            "This result is not available. The console keeps it for the login that sent the form, \
             for at most 12 hours. A restart of the broker drops it.",
        )
    })?;
    Ok(result.await.into_response())
}

/// The result of a form that may have ended its sender's login, as a new password does.
async fn find_without_login(
    parts: &Parts,
    web: &Web,
    address: &ResultAddress,
) -> Option<FormResult> {
    let session = Visitor::of(parts, web).ok()?.session_id()?;
    let result = web.form_results().find(session, address)?.await;
    result.outlasts_login(clock::now()).then_some(result)
}

/// Whether the path has the caller's own name, as `/users/{user}/password` may.
async fn names_user(parts: &mut Parts, caller: &Caller) -> bool {
    let Some(user) = caller.user() else { return false };
    let parameters = RawPathParams::from_request_parts(parts, &()).await;
    parameters.is_ok_and(|parameters| parameters.iter().any(|pair| pair == ("user", user)))
}

/// Identifies the session of a request, or else its credentials.
fn sender(parts: &Parts, web: &Web, caller: &Caller) -> Result<CallerId, HttpError> {
    Ok(Visitor::of(parts, web)?.session_id().unwrap_or_else(|| caller.id()))
}
