//! The routes of the REST API: from a method and a path to a call, and the right that it needs.

use percent_encoding::percent_decode_str;
use thalweg_protocol::access::Operation;
use uuid::Uuid;

use crate::query::Query;
use crate::response::{Code, Error, quoted, unsupported};
use crate::rights::Need;
use crate::subject::{DEFAULT_CONTEXT, Subject};

/// A request without its body.
#[derive(Clone, Debug)]
pub struct Call {
    pub(crate) route: Route,
    /// The subject in the path. Without one, it has only the context of the call.
    pub(crate) subject: Subject,
    pub(crate) query: Query,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Route {
    Root,
    ClusterId,
    Release,
    Deployment,
    Faults,
    Formats,
    Associations,
    Contexts,
    Subjects,
    Schemas,
    Id(i32, IdPart),
    Guid(Uuid),
    IdsOfGuid(Uuid),
    Versions,
    Version(Wanted, VersionPart),
    LatestWithMetadata,
    Lookup,
    Check(Option<Wanted>),
    Register,
    DeleteContext,
    DeleteSubject,
    DeleteVersion(Wanted),
    Config(Action),
    Mode(Action),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum IdPart {
    Whole,
    Text,
    Subjects,
    Versions,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum VersionPart {
    Whole,
    Text,
    Referrers,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Wanted {
    Latest,
    Number(i32),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Action {
    Get,
    Set,
    Delete,
}

/// The work for a call, by which the driver chooses a thread.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Cost {
    /// The call looks up one entry.
    Brief,
    /// The call may visit all versions.
    Scanning,
    /// The call may parse a schema, which needs a large stack.
    Parsing,
}

const METHODS: [&str; 4] = ["GET", "POST", "PUT", "DELETE"];

impl Call {
    /// `target` is the path with its query.
    pub fn parse(method: &str, target: &str) -> Result<Self, Error> {
        let (path, query) = target.split_once('?').unwrap_or((target, ""));
        let segments: Vec<_> = path.split('/').filter(|segment| !segment.is_empty()).collect();
        let (context, segments) = match segments.as_slice() {
            ["contexts", context, rest @ ..] if !rest.is_empty() => {
                (Some(parse_context(context)?), rest)
            }
            all => (None, all),
        };
        let Some((route, subject)) = find_route(method, segments)? else {
            return Err(no_route(method, path, segments));
        };
        let mut query = Query::parse(query);
        if context.is_some() {
            // An empty prefix confines a list to the context of the call.
            query.set_default("subjectPrefix", "");
        }
        if route != Route::Associations {
            query.check_supported()?;
        }
        let subject = match route {
            Route::DeleteContext => format!(":{}:", parse_context(subject)?),
            Route::Id(..) => query.text("subject").unwrap_or_default().to_owned(),
            _ => decode(subject)?,
        };
        let subject = Subject::within(context.as_deref().unwrap_or(DEFAULT_CONTEXT), &subject);
        if route.follows_alias() && subject.name().is_empty() {
            let message = format!("the path {} names a context, but no subject", quoted(path));
            return Err(Code::InvalidSubject.because(message));
        }
        Ok(Self { route, subject, query })
    }

    /// The right that follows from the path; `None` if every caller has it.
    pub fn need(&self) -> Option<Need<'_>> {
        match self.route {
            // Any subject of the id suffices.
            Route::Id(..) => None,
            Route::Mode(Action::Set | Action::Delete) => Some(Need::on_registry(self.operation())),
            _ => Need::on(&self.subject, self.operation()),
        }
    }

    pub const fn operation(&self) -> Operation {
        match self.route {
            Route::Register => Operation::Write,
            Route::DeleteContext | Route::DeleteSubject | Route::DeleteVersion(_) => {
                Operation::Delete
            }
            Route::Config(Action::Set | Action::Delete)
            | Route::Mode(Action::Set | Action::Delete) => Operation::AlterConfigs,
            _ => Operation::Describe,
        }
    }

    pub fn cost(&self) -> Cost {
        match self.route {
            Route::Lookup | Route::Check(_) | Route::Register => Cost::Parsing,
            _ if self.query.format().is_some() => Cost::Parsing,
            Route::Root
            | Route::Associations
            | Route::Id(_, IdPart::Whole | IdPart::Text)
            | Route::Guid(_)
            | Route::Version(_, VersionPart::Whole | VersionPart::Text)
            | Route::Config(Action::Get)
            | Route::Mode(Action::Get) => Cost::Brief,
            _ => Cost::Scanning,
        }
    }
}

impl Route {
    /// Whether it concerns the versions of one subject, for which an alias may stand.
    pub(crate) const fn follows_alias(self) -> bool {
        matches!(
            self,
            Self::Versions
                | Self::Version(..)
                | Self::LatestWithMetadata
                | Self::Lookup
                | Self::Check(_)
                | Self::Register
                | Self::DeleteSubject
                | Self::DeleteVersion(_)
        )
    }
}

/// The route with the segment of its subject, which may be empty.
fn find_route<'a>(method: &str, segments: &[&'a str]) -> Result<Option<(Route, &'a str)>, Error> {
    let action = match method {
        "GET" => Some(Action::Get),
        "PUT" => Some(Action::Set),
        "DELETE" => Some(Action::Delete),
        _ => None,
    };
    let (route, subject) = match (method, segments) {
        (_, ["config"]) => (action.map(Route::Config), ""),
        (_, ["config", scope]) => (action.map(Route::Config), *scope),
        (_, ["mode"]) => (action.map(Route::Mode), ""),
        (_, ["mode", scope]) => (action.map(Route::Mode), *scope),
        (_, ["subjects", subject, rest @ ..]) => (route_of_subject(method, rest)?, *subject),
        ("POST", ["compatibility", "subjects", subject, "versions"]) => {
            (Some(Route::Check(None)), *subject)
        }
        ("POST", ["compatibility", "subjects", subject, "versions", version]) => {
            (Some(Route::Check(Some(parse_version(version)?))), *subject)
        }
        ("DELETE", ["contexts", context]) => (Some(Route::DeleteContext), *context),
        ("GET", _) => (route_without_subject(segments)?, ""),
        _ => (None, ""),
    };
    Ok(route.map(|route| (route, subject)))
}

fn route_of_subject(method: &str, rest: &[&str]) -> Result<Option<Route>, Error> {
    let version = |text: &str, part| parse_version(text).map(|it| Route::Version(it, part));
    Ok(Some(match (method, rest) {
        ("POST", []) => Route::Lookup,
        ("DELETE", []) => Route::DeleteSubject,
        ("GET", ["metadata"]) => Route::LatestWithMetadata,
        ("GET", ["versions"]) => Route::Versions,
        ("POST", ["versions"]) => Route::Register,
        ("GET", ["versions", wanted]) => version(wanted, VersionPart::Whole)?,
        ("GET", ["versions", wanted, "schema"]) => version(wanted, VersionPart::Text)?,
        ("GET", ["versions", wanted, "referencedby"]) => version(wanted, VersionPart::Referrers)?,
        ("POST", ["versions", _, "tags"]) => return Err(unsupported("route", "/tags")),
        ("DELETE", ["versions", wanted]) => Route::DeleteVersion(parse_version(wanted)?),
        _ => return Ok(None),
    }))
}

fn route_without_subject(segments: &[&str]) -> Result<Option<Route>, Error> {
    let unknown = |kind: &str, text: &str| {
        Code::NoSchema.because(format!("Schema not found: {} is no {kind}", quoted(text)))
    };
    let id = |text: &str, part| {
        text.parse().map(|id| Route::Id(id, part)).map_err(|_| unknown("id", text))
    };
    let guid = |text: &str| Uuid::try_parse(text).map_err(|_| unknown("guid", text));
    Ok(Some(match segments {
        [] => Route::Root,
        ["v1", "metadata", "id"] => Route::ClusterId,
        ["v1", "metadata", "version"] => Route::Release,
        ["v1", "metadata", "deployment"] => Route::Deployment,
        ["faults"] => Route::Faults,
        ["associations", ..] => Route::Associations,
        ["contexts"] => Route::Contexts,
        ["subjects"] => Route::Subjects,
        ["schemas"] => Route::Schemas,
        ["schemas", "types"] => Route::Formats,
        ["schemas", "ids", text] => id(text, IdPart::Whole)?,
        ["schemas", "ids", text, "schema"] => id(text, IdPart::Text)?,
        ["schemas", "ids", text, "subjects"] => id(text, IdPart::Subjects)?,
        ["schemas", "ids", text, "versions"] => id(text, IdPart::Versions)?,
        ["schemas", "guids", text] => Route::Guid(guid(text)?),
        ["schemas", "guids", text, "ids"] => Route::IdsOfGuid(guid(text)?),
        _ => return Ok(None),
    }))
}

fn no_route(method: &str, path: &str, segments: &[&str]) -> Error {
    let has_route = |method: &&str| !matches!(find_route(method, segments), Ok(None));
    let methods: Vec<_> = METHODS.into_iter().filter(has_route).collect();
    let method = quoted(method);
    let path = quoted(path);
    if methods.is_empty() {
        let advice = if segments.first() == Some(&"apis") {
            "that path belongs to Apicurio's API, and this registry has Confluent's: use Confluent's \
             serializers, and in Connect its converters, such as io.confluent.connect.avro.AvroConverter"
        } else {
            "write a slash in a subject as %2F"
        };
        return Code::UnknownPath.because(format!("the registry has no path {path}; {advice}"));
    }
    Code::WrongMethod
        .because(format!("the path {path} takes {}, not {method}", methods.join(" or ")))
}

fn parse_version(text: &str) -> Result<Wanted, Error> {
    match text.parse() {
        Ok(number @ 1..) => Ok(Wanted::Number(number)),
        Ok(-1) => Ok(Wanted::Latest),
        _ if text.eq_ignore_ascii_case("latest") => Ok(Wanted::Latest),
        _ => Err(Code::InvalidVersion.because(format!(
            "the version is {}; expected a number from 1 to {}, or latest",
            quoted(text),
            i32::MAX
        ))),
    }
}

/// Accepts `.C`, `C` and `:.C:`.
fn parse_context(segment: &str) -> Result<String, Error> {
    let text = decode(segment)?;
    let name = text.trim_matches(':');
    if name.contains(':') {
        return Err(
            Code::InvalidSubject.because(format!("the context {} has a colon", quoted(name)))
        );
    }
    Ok(format!(".{}", name.strip_prefix('.').unwrap_or(name)))
}

fn decode(segment: &str) -> Result<String, Error> {
    percent_decode_str(segment).decode_utf8().map(String::from).map_err(|_| {
        Code::InvalidSubject.because(format!("{} in the path is not UTF-8", quoted(segment)))
    })
}
