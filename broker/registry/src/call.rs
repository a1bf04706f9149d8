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
pub struct RouteCall {
    pub(crate) route: RegistryRoute,
    /// The subject in the path. Without one, it has only the context of the call.
    pub(crate) subject: Subject,
    pub(crate) query: Query,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum RegistryRoute {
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
    Version(WantedVersion, VersionPart),
    LatestWithMetadata,
    Lookup,
    Check(Option<WantedVersion>),
    Register,
    DeleteContext,
    DeleteSubject,
    DeleteVersion(WantedVersion),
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
pub(crate) enum WantedVersion {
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

impl RouteCall {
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
        if route != RegistryRoute::Associations {
            query.check_supported()?;
        }
        let subject = match route {
            RegistryRoute::DeleteContext => format!(":{}:", parse_context(subject)?),
            RegistryRoute::Id(..) => query.text("subject").unwrap_or_default().to_owned(),
            _ => decode(subject)?,
        };
        let subject = Subject::within(context.as_deref().unwrap_or(DEFAULT_CONTEXT), &subject);
        if route.follows_alias() && subject.name().is_empty() {
            let message = format!("the path {} names a context, but no subject", quoted(path));
            return Err(Code::InvalidSubject.because(message));
        }
        Ok(Self { route, subject, query })
    }

    /// The right that follows from the path; `None` if there is none, or if the state decides.
    pub fn need(&self) -> Option<Need<'_>> {
        match self.route {
            // Any subject of the id suffices.
            RegistryRoute::Id(..) => None,
            RegistryRoute::Mode(Action::Set | Action::Delete) => {
                Some(Need::on_registry(self.operation()))
            }
            _ if self.reads_importable() => None,
            _ => Need::on(&self.subject, self.operation()),
        }
    }

    /// Whether the call reads a subject that a reference may open to the caller.
    pub(crate) fn reads_importable(&self) -> bool {
        self.operation() == Operation::Describe
            && !matches!(self.route, RegistryRoute::Id(..))
            && !self.subject.name().is_empty()
            && !self.subject.is_key_or_value()
    }

    pub const fn operation(&self) -> Operation {
        match self.route {
            RegistryRoute::Register => Operation::Write,
            RegistryRoute::DeleteContext
            | RegistryRoute::DeleteSubject
            | RegistryRoute::DeleteVersion(_) => Operation::Delete,
            RegistryRoute::Config(Action::Set | Action::Delete)
            | RegistryRoute::Mode(Action::Set | Action::Delete) => Operation::AlterConfigs,
            _ => Operation::Describe,
        }
    }

    pub fn cost(&self) -> Cost {
        match self.route {
            RegistryRoute::Lookup | RegistryRoute::Check(_) | RegistryRoute::Register => {
                Cost::Parsing
            }
            _ if self.query.format().is_some() => Cost::Parsing,
            RegistryRoute::Root
            | RegistryRoute::Associations
            | RegistryRoute::Id(_, IdPart::Whole | IdPart::Text)
            | RegistryRoute::Guid(_)
            | RegistryRoute::Version(_, VersionPart::Whole | VersionPart::Text)
            | RegistryRoute::Config(Action::Get)
            | RegistryRoute::Mode(Action::Get) => Cost::Brief,
            _ => Cost::Scanning,
        }
    }
}

impl RegistryRoute {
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
fn find_route<'a>(
    method: &str,
    segments: &[&'a str],
) -> Result<Option<(RegistryRoute, &'a str)>, Error> {
    let action = match method {
        "GET" => Some(Action::Get),
        "PUT" => Some(Action::Set),
        "DELETE" => Some(Action::Delete),
        _ => None,
    };
    let (route, subject) = match (method, segments) {
        (_, ["config"]) => (action.map(RegistryRoute::Config), ""),
        (_, ["config", scope]) => (action.map(RegistryRoute::Config), *scope),
        (_, ["mode"]) => (action.map(RegistryRoute::Mode), ""),
        (_, ["mode", scope]) => (action.map(RegistryRoute::Mode), *scope),
        (_, ["subjects", subject, rest @ ..]) => (route_of_subject(method, rest)?, *subject),
        ("POST", ["compatibility", "subjects", subject, "versions"]) => {
            (Some(RegistryRoute::Check(None)), *subject)
        }
        ("POST", ["compatibility", "subjects", subject, "versions", version]) => {
            (Some(RegistryRoute::Check(Some(parse_version(version)?))), *subject)
        }
        ("DELETE", ["contexts", context]) => (Some(RegistryRoute::DeleteContext), *context),
        ("GET", _) => (route_without_subject(segments)?, ""),
        _ => (None, ""),
    };
    Ok(route.map(|route| (route, subject)))
}

fn route_of_subject(method: &str, rest: &[&str]) -> Result<Option<RegistryRoute>, Error> {
    let version = |text: &str, part| parse_version(text).map(|it| RegistryRoute::Version(it, part));
    Ok(Some(match (method, rest) {
        ("POST", []) => RegistryRoute::Lookup,
        ("DELETE", []) => RegistryRoute::DeleteSubject,
        ("GET", ["metadata"]) => RegistryRoute::LatestWithMetadata,
        ("GET", ["versions"]) => RegistryRoute::Versions,
        ("POST", ["versions"]) => RegistryRoute::Register,
        ("GET", ["versions", wanted]) => version(wanted, VersionPart::Whole)?,
        ("GET", ["versions", wanted, "schema"]) => version(wanted, VersionPart::Text)?,
        ("GET", ["versions", wanted, "referencedby"]) => version(wanted, VersionPart::Referrers)?,
        ("POST", ["versions", _, "tags"]) => return Err(unsupported("route", "/tags")),
        ("DELETE", ["versions", wanted]) => RegistryRoute::DeleteVersion(parse_version(wanted)?),
        _ => return Ok(None),
    }))
}

fn route_without_subject(segments: &[&str]) -> Result<Option<RegistryRoute>, Error> {
    let unknown = |kind: &str, text: &str| {
        Code::NoSchema.because(format!("Schema not found: {} is no {kind}", quoted(text)))
    };
    let id = |text: &str, part| {
        text.parse().map(|id| RegistryRoute::Id(id, part)).map_err(|_| unknown("id", text))
    };
    let guid = |text: &str| Uuid::try_parse(text).map_err(|_| unknown("guid", text));
    Ok(Some(match segments {
        [] => RegistryRoute::Root,
        ["v1", "metadata", "id"] => RegistryRoute::ClusterId,
        ["v1", "metadata", "version"] => RegistryRoute::Release,
        ["v1", "metadata", "deployment"] => RegistryRoute::Deployment,
        ["faults"] => RegistryRoute::Faults,
        ["associations", ..] => RegistryRoute::Associations,
        ["contexts"] => RegistryRoute::Contexts,
        ["subjects"] => RegistryRoute::Subjects,
        ["schemas"] => RegistryRoute::Schemas,
        ["schemas", "types"] => RegistryRoute::Formats,
        ["schemas", "ids", text] => id(text, IdPart::Whole)?,
        ["schemas", "ids", text, "schema"] => id(text, IdPart::Text)?,
        ["schemas", "ids", text, "subjects"] => id(text, IdPart::Subjects)?,
        ["schemas", "ids", text, "versions"] => id(text, IdPart::Versions)?,
        ["schemas", "guids", text] => RegistryRoute::Guid(guid(text)?),
        ["schemas", "guids", text, "ids"] => RegistryRoute::IdsOfGuid(guid(text)?),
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

fn parse_version(text: &str) -> Result<WantedVersion, Error> {
    match text.parse() {
        Ok(number @ 1..) => Ok(WantedVersion::Number(number)),
        Ok(-1) => Ok(WantedVersion::Latest),
        _ if text.eq_ignore_ascii_case("latest") => Ok(WantedVersion::Latest),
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
