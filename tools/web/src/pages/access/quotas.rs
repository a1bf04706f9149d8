//! The page `/quotas`: all quotas, and the forms that set and remove limits.

use axum::response::Response;
use maud::{Html, html};
use serde::Deserialize;
use thalweg_client::access::{Operation, Quota, QuotaKey, QuotaName, QuotaValue};
use thalweg_operations::access::{self, Limit, ShownQuota};
use thalweg_operations::topics::Quantity;
use thalweg_operations::{Failure, Warned, values};

use super::frame;
use crate::error::HttpError;
use crate::extract::{Form, Query};
use crate::pages::command_line::CommandLine;
use crate::pages::form::{self, ChangeNotice};
use crate::pages::ui::{self, Paging};
use crate::pages::viewer::Viewer;
use crate::rights::AclResource;
use crate::route::Route;

pub(super) fn routes() -> Vec<Route> {
    vec![
        Route::get("/quotas", show),
        Route::post("/quotas", set),
        Route::post("/quotas/command", command).changes_nothing(),
        Route::post("/quotas/remove", remove),
    ]
}

#[derive(Debug, Deserialize)]
struct Parameters {
    page: Option<usize>,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default)]
struct Limits {
    user: String,
    client_id: String,
    produce: String,
    consume: String,
    request_percentage: String,
    connections: String,
}

#[derive(Debug, Deserialize)]
struct Removal {
    user: String,
    client_id: String,
    limit: Limit,
}

async fn show(viewer: Viewer, Query(query): Query<Parameters>) -> Result<Response, HttpError> {
    page(&viewer, &Limits::default(), None, query.page).await
}

async fn command(viewer: Viewer, Form(limits): Form<Limits>) -> Html {
    form::command_fragment(&viewer, &limits.command())
}

async fn set(viewer: Viewer, Form(limits): Form<Limits>) -> Result<Response, HttpError> {
    let report = limits.set(&viewer).await;
    frame::with_report(&viewer, page(&viewer, &limits, Some(&report), None).await, &report)
}

async fn remove(viewer: Viewer, Form(removal): Form<Removal>) -> Result<Response, HttpError> {
    let entity = access::quota_entity(given(&removal.user), given(&removal.client_id));
    let removed = access::remove_quotas(&viewer.client.admin(), &entity, &[removal.limit]).await;
    let report = removed.map(|it| quota_report("Removed", it)).map_err(HttpError::from);
    let page = page(&viewer, &Limits::default(), Some(&report), None).await;
    frame::with_report(&viewer, page, &report)
}

async fn page(
    viewer: &Viewer,
    limits: &Limits,
    report: Option<&ChangeNotice>,
    page: Option<usize>,
) -> Result<Response, HttpError> {
    let body = viewer.client.admin().list_quotas().await.map_err(Failure::from).map(|quotas| {
        html! {
            div.stack { (form::report(report)) (table(viewer, &quotas, page)) }
            @if may_change_quotas(viewer) {
                (ui::section("Set limits", &html! { "Each broker applies them separately" }, &limits.form(viewer)))
            }
        }
    });
    frame::tab(viewer, "/quotas", body)
}

fn may_change_quotas(viewer: &Viewer) -> bool {
    viewer.may(Operation::AlterConfigs, AclResource::Access)
}

/// The part of a user's page with its own quotas, and those that do not name another user.
pub(super) async fn of_user(viewer: &Viewer, user: &str) -> Html {
    let body = match viewer.client.admin().list_quotas().await {
        Ok(mut quotas) => {
            quotas.retain(
                |quota| !matches!(&quota.entity.user, Some(QuotaName::Named(name)) if name != user),
            );
            table(viewer, &quotas, None)
        }
        Err(error) => html! { p #quotas .dim { (ui::prose(&HttpError::from(error).message)) } },
    };
    ui::section("Quotas", &html! { "The most specific quota counts" }, &body)
}

fn given(name: &str) -> Option<String> {
    (!name.is_empty()).then(|| name.to_owned())
}

fn quota_report(done: &str, changed: Warned<Vec<Quota>>) -> Warned<String> {
    let line =
        |quota: &Quota| format!("{done} for {}: {}", quota.entity, access::quota_in_words(quota));
    form::reported(changed, |quotas| quotas.iter().map(line).collect::<Vec<_>>().join("\n"))
}

/// Unlike a command, the form needs the unit.
fn byte_rate(text: &str) -> Result<QuotaValue, String> {
    Quantity::Size.parse(text.strip_suffix("/s").unwrap_or(text)).map(QuotaValue::from_whole)
}

impl Limits {
    async fn set(&self, viewer: &Viewer) -> ChangeNotice {
        let user = form::optional("user", &self.user, access::user_name)?;
        let entity = access::quota_entity(user, given(self.client_id.trim()));
        let percentage = form::optional("request percentage", &self.request_percentage, |text| {
            text.parse().map_err(|_| "expected a number, such as 50")
        })?;
        let connections = form::optional("connections", &self.connections, values::whole)?;
        let limits = [
            (QuotaKey::ProducerByteRate, form::optional("produce", &self.produce, byte_rate)?),
            (QuotaKey::ConsumerByteRate, form::optional("consume", &self.consume, byte_rate)?),
            (QuotaKey::RequestPercentage, percentage.map(QuotaValue::new)),
            (QuotaKey::ConnectionsMax, connections.map(QuotaValue::from_whole)),
        ];
        Ok(quota_report("Set", access::set_quotas(&viewer.client.admin(), &entity, &limits).await?))
    }

    fn command(&self) -> CommandLine<'_> {
        let command = match (self.user.trim(), self.client_id.trim()) {
            ("", "") => CommandLine::new("quota set", "USER"),
            ("", _) => CommandLine::without_name("quota set"),
            (user, _) => CommandLine::new("quota set", user),
        };
        command
            .option("--client-id", self.client_id.trim())
            .option("--produce", self.produce.trim())
            .option("--consume", self.consume.trim())
            .option("--request-percentage", self.request_percentage.trim())
            .option("--connections", self.connections.trim())
    }

    fn form(&self, viewer: &Viewer) -> Html {
        let field = |name: &str, label: &str, value: &str, help: &str| {
            html! {
                label.field {
                    span { (label) }
                    input.mono id={ "quota-" (name) } name=(name) value=(value) autocomplete="off";
                    small { (help) }
                }
            }
        };
        html! {
            form #quota-form .form method="post" action="/quotas" data-command="/quotas/command" {
                div.fields {
                    (field("user", "User", &self.user, "* stands for each user without a quota"))
                    (field("client_id", "Client id", &self.client_id, "Instead of the user, or together with it"))
                }
                div.fields {
                    (field("produce", "Produce", &self.produce, "With its unit, such as 10MiB/s"))
                    (field("consume", "Consume", &self.consume, "With its unit, such as 20MiB/s"))
                }
                div.fields {
                    (field("request_percentage", "Request percentage", &self.request_percentage, "In percent of one thread"))
                    (field("connections", "Connections", &self.connections, "An empty field leaves its limit as it is"))
                }
                div.buttons { button #quota-submit { "Set the limits" } }
                (self.command().markup(viewer))
            }
        }
    }
}

fn table(viewer: &Viewer, quotas: &[Quota], page: Option<usize>) -> Html {
    if quotas.is_empty() {
        return html! { p #quotas .dim { "There are no quotas." } };
    }
    let paging = Paging::new(page, quotas.len());
    html! {
        div.scroll { table #quotas {
            thead { tr { th { "User" } th { "Client id" } th.grow { "Limit" } td {} } }
            tbody { @for quota in paging.slice(quotas) {
                @let shown = ShownQuota::from(quota);
                @let (user, client_id) = (shown.user.unwrap_or_default(), shown.client_id.unwrap_or_default());
                @let fields = [("user", user), ("client_id", client_id), ("limit", Limit::of(quota.key).name())];
                tr {
                    td.mono.wraps { (ui::name(user)) }
                    td.mono.wraps { (ui::name(client_id)) }
                    td { (access::quota_in_words(quota)) }
                    td { @if may_change_quotas(viewer) { (frame::removal("/quotas/remove", &fields)) } }
                }
            } }
        } }
        (paging.links(|page| format!("/quotas?page={page}")))
    }
}
