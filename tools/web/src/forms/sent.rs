//! The fields that all forms have in common, and a form as the browser has sent it.

use bytes::Bytes;
use maud::{Html, html};

use super::results::ResultAddress;
use crate::route::API_PREFIX;

/// `assets/forms.js` has this name, too.
const TOKEN_FIELD: &str = "form_token";

/// The field with the fingerprint of the preview that the user has seen.
pub(crate) const PREVIEWED_FIELD: &str = "previewed";

/// Adds the token to each form that posts to the console, so that no page can forget it. Texts and
/// values cannot look like a tag, because the markup escapes their angle brackets.
pub(crate) fn with_token(page: &Html, token: &str) -> Html {
    let field = html! { input type="hidden" name=(TOKEN_FIELD) value=(token); }.into_string();
    let api_action = format!(" action=\"{API_PREFIX}/");
    let mut marked = String::new();
    for part in page.clone().into_string().split_inclusive('>') {
        marked.push_str(part);
        let tag = part.rsplit_once('<').map_or("", |(_, tag)| tag);
        let is_posted = tag.starts_with("form ") && tag.contains(" method=\"post\"");
        if is_posted && !tag.contains(&api_action) {
            marked.push_str(&field);
        }
    }
    Html::from_already_escaped(marked)
}

/// A form that was posted to a page.
#[derive(Clone, Debug, Default)]
pub(crate) struct SentForm {
    /// The path, with its query.
    pub(crate) action: String,
    /// The encoded fields of the handler, without the token and the fingerprint.
    pub(super) body: Bytes,
    token: Option<String>,
    pub(crate) previewed: Option<String>,
}

impl SentForm {
    pub(super) fn parse(action: &str, body: &[u8]) -> Self {
        let mut form = Self { action: action.to_owned(), ..Self::default() };
        let mut kept = Vec::new();
        for pair in body.split(|byte| *byte == b'&') {
            match form_urlencoded::parse(pair).next() {
                Some((name, value)) if name == TOKEN_FIELD => form.token = Some(value.into()),
                Some((name, value)) if name == PREVIEWED_FIELD => {
                    form.previewed = Some(value.into());
                }
                _ => kept.push(pair),
            }
        }
        Self { body: kept.join(&b'&').into(), ..form }
    }

    /// Whether a page of the console has sent it.
    pub(crate) const fn has_token(&self) -> bool {
        self.token.is_some()
    }

    /// `None` without a token.
    pub(super) fn address(&self) -> Option<ResultAddress> {
        let token = self.token.as_ref()?.as_bytes();
        let previewed = self.previewed.as_deref().unwrap_or_default().as_bytes();
        Some(ResultAddress::of(&[token, self.action.as_bytes(), previewed, &self.body]))
    }

    /// Hidden inputs that send the handler's fields again.
    pub(crate) fn hidden_fields(&self) -> Html {
        html! {
            @for (name, value) in form_urlencoded::parse(&self.body) {
                input type="hidden" name=(name.as_ref()) value=(value.as_ref());
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_forms_that_post_to_a_page_get_the_token() {
        let page = html! {
            form #first method="post" action="/a" { "<form method=\"post\">" }
            form action="/b" {}
            form method="post" action="/v1/topics/t/find" {}
        };
        let marked = with_token(&page, "T").into_string();
        assert_eq!(marked.matches(TOKEN_FIELD).count(), 1, "{marked}");
        assert!(
            marked.contains(r#"action="/a"><input type="hidden" name="form_token" value="T">"#)
        );
    }

    #[test]
    fn handler_gets_its_fields_as_they_were_sent() {
        let form = SentForm::parse("/a", b"form_token=T&key=%FF+a&previewed=12&flag");
        assert_eq!(form.token.as_deref(), Some("T"));
        assert_eq!(form.previewed.as_deref(), Some("12"));
        assert_eq!(form.body, "key=%FF+a&flag");
    }
}
