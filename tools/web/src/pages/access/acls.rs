//! The page `/acls`: all ACLs, and the forms that add and remove a single ACL.

use std::net::IpAddr;

use axum::response::Response;
use maud::{Html, html};
use serde::Deserialize;
use thalweg_client::access::{
    Acl, Operation, Pattern, PatternKind, Permission, ResourceKind, WILDCARD,
};
use thalweg_operations::access::{self, Restriction, ShownAcl};

use super::frame;
use crate::error::HttpError;
use crate::extract::{Form, Query};
use crate::pages::command_line::CommandLine;
use crate::pages::form::{self, ChangeNotice};
use crate::pages::ui::{self, Icon, Paging, Tone, links};
use crate::pages::viewer::Viewer;
use crate::route::Route;

/// The choices of the form.
const RESOURCES: [ResourceKind; 4] = [
    ResourceKind::Topic,
    ResourceKind::Group,
    ResourceKind::TransactionalId,
    ResourceKind::Cluster,
];

pub(super) fn routes() -> Vec<Route> {
    vec![
        Route::get("/acls", show),
        Route::post("/acls", add),
        Route::post("/acls/command", command).changes_nothing(),
        Route::post("/acls/remove", remove),
    ]
}

#[derive(Debug, Deserialize)]
struct Parameters {
    page: Option<usize>,
}

/// An ACL as people type it.
#[derive(Debug, Default, Deserialize)]
#[serde(default)]
struct TypedAcl {
    user: String,
    permission: String,
    operation: String,
    resource: String,
    name: String,
    host: String,
}

/// The fields of a [`ShownAcl`]. Kafka's tools can store ACLs that no typed name stands for.
#[derive(Debug, Deserialize)]
struct StoredAcl {
    user: String,
    permission: String,
    operation: String,
    resource: String,
    pattern: String,
    name: String,
    host: String,
}

async fn show(viewer: Viewer, Query(query): Query<Parameters>) -> Result<Response, HttpError> {
    page(&viewer, &TypedAcl::default(), None, query.page).await
}

async fn command(viewer: Viewer, Form(typed): Form<TypedAcl>) -> Html {
    form::command_fragment(&viewer, &typed.command())
}

async fn add(viewer: Viewer, Form(typed): Form<TypedAcl>) -> Result<Response, HttpError> {
    match add_if_confirmed(&viewer, &typed).await {
        Err(error) => reported(&viewer, &typed, Err(error)).await,
        page => page,
    }
}

async fn add_if_confirmed(viewer: &Viewer, typed: &TypedAcl) -> Result<Response, HttpError> {
    let acls = [typed.acl()?];
    if let Some(page) = frame::question(viewer, &acls[0].user, Restriction::AddAcls(&acls)).await? {
        return Ok(page);
    }
    let added = access::add_acls(&viewer.client.admin(), acls.into()).await?;
    reported(viewer, typed, Ok(frame::acl_report("Added", added))).await
}

async fn remove(viewer: Viewer, Form(stored): Form<StoredAcl>) -> Result<Response, HttpError> {
    match remove_if_confirmed(&viewer, stored).await {
        Err(error) => reported(&viewer, &TypedAcl::default(), Err(error)).await,
        page => page,
    }
}

async fn remove_if_confirmed(viewer: &Viewer, stored: StoredAcl) -> Result<Response, HttpError> {
    let acls = [stored.into_acl()?];
    let user = &acls[0].user;
    if let Some(page) = frame::question(viewer, user, Restriction::RemoveAcls(&acls)).await? {
        return Ok(page);
    }
    let removed = access::remove_acls(&viewer.client.admin(), user, &acls).await?;
    reported(viewer, &TypedAcl::default(), Ok(frame::acl_report("Removed", removed))).await
}

async fn reported(
    viewer: &Viewer,
    typed: &TypedAcl,
    report: ChangeNotice,
) -> Result<Response, HttpError> {
    frame::with_report(viewer, page(viewer, typed, Some(&report), None).await, &report)
}

async fn page(
    viewer: &Viewer,
    typed: &TypedAcl,
    report: Option<&ChangeNotice>,
    page: Option<usize>,
) -> Result<Response, HttpError> {
    let body = access::users(&viewer.client.admin()).await.map(|users| {
        let acls: Vec<_> = users.iter().flat_map(|user| &user.acls).collect();
        html! {
            div.stack { (form::report(report)) (table(viewer, &acls, "/acls", page)) }
            @if frame::may_change_users(viewer) { (ui::section("Add an ACL", &html! { "A denial wins" }, &typed.form(viewer))) }
        }
    });
    frame::tab(viewer, "/acls", body)
}

/// Parses the value of a list of choices.
fn choice<T>(label: &str, text: &str, from_name: fn(&str) -> Option<T>) -> Result<T, HttpError> {
    form::required(label, text, |text| from_name(text).ok_or("expected one of the form's choices"))
}

fn select<'a>(label: &str, chosen: &str, choices: impl IntoIterator<Item = &'a str>) -> Html {
    let name = label.to_lowercase();
    html! {
        label.field {
            span { (label) }
            select id={ "acl-" (name) } name=(name) {
                @for choice in choices { option selected[choice == chosen] { (choice) } }
            }
        }
    }
}

impl TypedAcl {
    fn acl(&self) -> Result<Acl, HttpError> {
        let name = self.name.trim();
        let pattern = match choice("resource", &self.resource, ResourceKind::from_name)? {
            ResourceKind::Cluster => Pattern::cluster(),
            topic @ ResourceKind::Topic => {
                access::pattern(topic, &form::required("name", name, access::topic_pattern)?)
            }
            _ if name.is_empty() => {
                return Err(HttpError::invalid("fill in the name, or * for all"));
            }
            resource => access::pattern(resource, name),
        };
        let host = form::optional("host", &self.host, |text| {
            text.parse::<IpAddr>().map_err(|_| "expected one IP address, such as 10.0.0.7")
        })?;
        Ok(Acl {
            user: form::required("user", self.user.trim(), access::user_name)?,
            host: host.map_or_else(|| WILDCARD.to_owned(), |host| host.to_string()),
            pattern,
            operation: form::required("operation", &self.operation, access::operation)?,
            permission: choice("permission", &self.permission, Permission::from_name)?,
        })
    }

    fn command(&self) -> CommandLine<'_> {
        let command = CommandLine::new("acl add", filled(&self.user, "USER"))
            .argument(filled(&self.operation, Operation::Read.name()));
        let command = match ResourceKind::from_name(&self.resource).unwrap_or(ResourceKind::Topic) {
            ResourceKind::Cluster => command.flag("--cluster"),
            resource => command.option(&format!("--{resource}"), filled(&self.name, "NAME")),
        };
        let command = command.option("--host", self.host.trim());
        if self.permission == Permission::Deny.name() { command.flag("--deny") } else { command }
    }

    fn form(&self, viewer: &Viewer) -> Html {
        let is_offered = |operation: &&Operation| {
            **operation == Operation::All
                || RESOURCES.iter().any(|resource| resource.operations().contains(operation))
        };
        let operations = Operation::ALL.iter().filter(is_offered).map(|it| it.name());
        html! {
            form #acl-form .form method="post" action="/acls" data-command="/acls/command" {
                div.fields {
                    label.field {
                        span { "User" }
                        input #acl-user .mono name="user" value=(self.user) required autocomplete="off";
                        small { "* stands for every user" }
                    }
                    (select("Permission", &self.permission, [Permission::Allow.name(), Permission::Deny.name()]))
                    (select("Operation", filled(&self.operation, Operation::Read.name()), operations))
                    (select("Resource", &self.resource, RESOURCES.map(ResourceKind::name)))
                    label.field {
                        span { "Name" }
                        input #acl-name .mono name="name" value=(self.name) autocomplete="off";
                        small { "orders, payments.* or *; none for the cluster" }
                    }
                    label.field {
                        span { "Host" }
                        input #acl-host .mono name="host" value=(self.host) placeholder="every host" autocomplete="off";
                        small { "The IP address of the client" }
                    }
                }
                div.buttons { button #acl-submit { (ui::icon(Icon::Plus)) "Add the ACL" } }
                (self.command().markup(viewer))
            }
        }
    }
}

fn filled<'a>(text: &'a str, placeholder: &'a str) -> &'a str {
    Some(text.trim()).filter(|text| !text.is_empty()).unwrap_or(placeholder)
}

impl StoredAcl {
    fn into_acl(self) -> Result<Acl, HttpError> {
        let pattern = Pattern {
            resource: choice("resource", &self.resource, ResourceKind::from_name)?,
            kind: choice("pattern", &self.pattern, PatternKind::from_name)?,
            name: self.name,
        };
        Ok(Acl {
            user: self.user,
            host: self.host,
            pattern,
            operation: choice("operation", &self.operation, Operation::from_name)?,
            permission: choice("permission", &self.permission, Permission::from_name)?,
        })
    }
}

/// One page of these ACLs, on the page at `path`.
pub(super) fn table(viewer: &Viewer, acls: &[&ShownAcl], path: &str, page: Option<usize>) -> Html {
    if acls.is_empty() {
        return html! { p #acls .dim { "There are no ACLs. Roles add the ACLs that clients usually need." } };
    }
    let paging = Paging::new(page, acls.len());
    let has_several_users = path == "/acls";
    html! {
        div.scroll { table #acls {
            thead { tr {
                @if has_several_users { th { "User" } }
                th { "Permission" } th { "Operation" } th { "Resource" }
                th.grow { "Name" } th { "Host" } td {}
            } }
            tbody { @for acl in paging.slice(acls) {
                @let is_denial = acl.permission == Permission::Deny.name();
                tr {
                    @if has_several_users { td.mono.wraps { (ui::link(&links::user(&acl.user), &acl.user)) } }
                    td { (ui::badge(if is_denial { Tone::Warn } else { Tone::Plain }, acl.permission)) }
                    td { (acl.operation) }
                    td { (acl.resource) }
                    td.mono.grow { (ui::name(&acl.typed_name())) }
                    td.mono.wide[acl.host == WILDCARD] { (ui::name(&acl.host)) }
                    td { @if frame::may_change_users(viewer) { (removal(acl)) } }
                }
            } }
        } }
        (paging.links(|page| format!("{path}?page={page}")))
    }
}

fn removal(acl: &ShownAcl) -> Html {
    let fields = [
        ("user", acl.user.as_str()),
        ("permission", acl.permission),
        ("operation", acl.operation),
        ("resource", acl.resource),
        ("pattern", acl.pattern),
        ("name", acl.name.as_str()),
        ("host", acl.host.as_str()),
    ];
    frame::removal("/acls/remove", &fields)
}
