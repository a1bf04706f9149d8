//! The extractor with which the handler of a page begins.

use std::sync::Arc;

use axum::extract::FromRequestParts;
use axum::http::request::Parts;
use axum::response::{IntoResponse, Response};
use maud::{Html, html};
use thalweg_client::Client;
use thalweg_client::access::Operation;
use thalweg_operations::clock::wall_clock;
use thalweg_operations::monitor::{Metric, Series};
use thalweg_registry_client::{Decoder, Registry};

use super::consoles;
use super::sampler::Sampler;
use super::snapshot::Snapshot;
use super::ui::{self, PageHead, PageSource, Section, Sidebar, Tone, Updates};
use crate::caller::Caller;
use crate::credentials::random_token;
use crate::error::HttpError;
use crate::forms::{ResultFooter, SentForm, with_token};
use crate::options::CommandOptions;
use crate::rights::AclResource;
use crate::web::Web;

/// The caller of a page, with the cluster as this caller may see it.
pub(crate) struct Viewer {
    pub(crate) web: Web,
    pub(crate) client: Client,
    pub(crate) decoder: Decoder,
    pub(crate) snapshot: Arc<Snapshot>,
    pub(crate) may_change: bool,
    /// Whether this is the periodic request with which the browser's script refreshes an open page.
    /// The script takes only the elements with `data-live`, so a handler may leave out all others.
    pub(crate) is_refresh: bool,
    /// The form to which the page responds.
    pub(super) form: Option<SentForm>,
    footer: Option<ResultFooter>,
    /// The token of the forms on this page.
    token: String,
    caller: Caller,
    sampler: Arc<Sampler>,
}

impl Viewer {
    /// The whole document.
    pub(crate) fn page(&self, page: PageHead, body: &Html) -> Response {
        let body = html! { (with_token(body, &self.token)) (self.footer()) };
        let updates = if self.form.is_some() { Updates::HeadOnly } else { Updates::All };
        page.render(&self.sidebar(), updates, &body).into_response()
    }

    /// Whether to offer a change that needs this right: the user has the right, and the console is
    /// not read-only.
    pub(crate) fn may(&self, operation: Operation, resource: AclResource<'_>) -> bool {
        self.may_change && self.caller.has_right(operation, resource)
    }

    /// Whether to offer a search, which a read-only console allows, too.
    pub(super) fn may_read(&self, topic: &str) -> bool {
        self.caller.has_right(Operation::Read, AclResource::Topic(topic))
    }

    /// The options with which a command reaches the same cluster, as the same user.
    pub(super) fn command_options(&self) -> CommandOptions {
        let mut options = self.web.options().commands.clone();
        options.security.extend_from_slice(self.caller.login_options());
        options
    }

    /// The cluster's registry, with this viewer's rights.
    pub(crate) fn registry(&self) -> Registry {
        Registry::of_cluster(self.client.admin())
    }

    pub(crate) fn series(&self, metric: &Metric) -> Series {
        self.sampler.series(metric, &self.snapshot)
    }

    /// Waits briefly for a new sample, so that the next page shows a change.
    pub(crate) async fn resample(&self) {
        self.sampler.resample().await;
    }

    /// The time of the page, which holds for all parts that do not update themselves.
    fn footer(&self) -> Html {
        self.footer.as_ref().map_or_else(
            || html! { p #page-time .dim { "Loaded at " (ui::time(wall_clock())) "." } },
            ui::result_footer,
        )
    }

    fn sidebar(&self) -> Sidebar<'_> {
        let figures = &self.snapshot.figures;
        let tone = self.snapshot.verdict().0;
        let word = match tone {
            Tone::Good => "Healthy",
            Tone::Warn => "Degraded",
            Tone::Bad => "Failing",
            Tone::Plain | Tone::Unknown => "Unknown",
        };
        let address = self.web.options().broker_address.as_ref();
        let own = figures.brokers.iter().find(|it| Some(&it.address) == address);
        let broker = own.map(|it| it.broker);
        Sidebar {
            counts: vec![
                (Section::Topics, figures.topics.iter().filter(|it| !it.internal).count()),
                (Section::Groups, figures.groups_in_use().count()),
                (Section::Queues, figures.groups.iter().filter(|it| it.queue.is_some()).count()),
                (Section::Brokers, self.snapshot.brokers().count()),
                (Section::Moves, figures.moves.as_ref().map_or(0, |it| it.moves.len())),
            ],
            health: self.snapshot.refusal.is_none().then_some((tone, word)),
            user: self.caller.user(),
            hides_cluster: self.snapshot.refusal.is_some(),
            is_read_only: !self.may_change,
            source: PageSource {
                broker,
                other_consoles: consoles::of_others(&self.caller, &self.snapshot, broker),
                old_figures: self.snapshot.silence.as_ref().and(self.snapshot.answered_at),
            },
        }
    }
}

impl FromRequestParts<Web> for Viewer {
    type Rejection = HttpError;

    async fn from_request_parts(parts: &mut Parts, web: &Web) -> Result<Self, HttpError> {
        let caller = Caller::from_request_parts(parts, web).await?;
        let sampler = Sampler::visit(&caller, web).await;
        Ok(Self {
            web: web.clone(),
            client: caller.client().clone(),
            decoder: web.decoder(&caller),
            snapshot: sampler.snapshot(),
            may_change: web.allows_changes(),
            is_refresh: parts.headers.contains_key("thalweg-refresh"),
            form: parts.extensions.get().cloned(),
            footer: parts.extensions.get().cloned(),
            token: random_token()?,
            caller,
            sampler,
        })
    }
}
