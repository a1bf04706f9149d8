//! Reads and changes the settings and modes of [scopes](crate): subjects, contexts and the
//! registry.
//!
//! An *old client* accepts no unknown members in a response.

use serde_json::{Value, json};
use thalweg_protocol::access::Operation;
use thalweg_schema_formats::cause;

use crate::call::Action;
use crate::contract::{check_rules, is_given};
use crate::record::RegistryKey;
use crate::request::{HandlerDecision, Request};
use crate::response::{Code, Error, Response, quoted, unsupported};
use crate::schema::Object;
use crate::settings::{Config, Level, Mode, ModeValue, PolicyName, named};
use crate::subject::Subject;
use crate::usage::UsageOwner;

const BODY_BYTES_MAX: usize = 64 * 1024;

/// The name of the level in a `PUT` and its response. Everywhere else it is `LEVEL`.
const LEVEL_IN_CHANGE: &str = "compatibility";
const LEVEL: &str = "compatibilityLevel";

const POLICY: &str = "compatibilityPolicy";

const SETTINGS: [&str; 13] = [
    LEVEL,
    POLICY,
    "alias",
    "aliasForDeks",
    "compatibilityGroup",
    "defaultMetadata",
    "defaultRuleSet",
    "normalize",
    "overrideMetadata",
    "overrideRuleSet",
    "validateFields",
    "validateNewSchemas",
    "validateRules",
];

pub(crate) fn config(request: &Request<'_>, action: Action) -> Result<HandlerDecision, Error> {
    let Request { registry, subject: scope, .. } = request;
    let own = registry.own_config(scope);
    let mut shown = registry.config(scope);
    if request.is_of_old_client() {
        shown = Config { level: shown.level, ..Config::default() };
    } else if !request.query.is_set("defaultToGlobal") {
        shown = Config { level: shown.level, user: None, ..own.cloned().unwrap_or_default() };
    }
    let effective = Response::json(&shown);
    match action {
        Action::Set => set_config(request),
        Action::Get if own.is_some() || takes_default(request) => Ok(effective.into()),
        Action::Get => Err(Code::NoLevel.because(inherits(scope, "level"))),
        Action::Delete if own.is_none() && scope.is_global() => Ok(effective.into()),
        Action::Delete => {
            let own = own.ok_or_else(|| {
                Code::NoSubject.because(format!("{scope} has no level of its own"))
            })?;
            if own.alias.is_some() {
                request.require_on_registry(Operation::AlterConfigs)?;
            }
            request.writable_mode()?;
            let records = registry.tombstones(&RegistryKey::Config(scope.clone()));
            let summary = format!("reset the settings of {scope} (was {})", in_words(own));
            Ok(HandlerDecision { records, summary, response: effective })
        }
    }
}

/// Changes the settings that the body has, and keeps the others.
fn set_config(request: &Request<'_>) -> Result<HandlerDecision, Error> {
    let Request { registry, subject: scope, .. } = request;
    let changes = read_changes(request)?;
    let stored = registry.own_config(scope);
    let old = Config { user: None, ..stored.cloned().unwrap_or_default() };
    let mut new = from_members(members(&old).into_iter().chain(changes.clone()).collect())?;
    if new.alias != old.alias {
        request.require_on_registry(Operation::AlterConfigs)?;
        Subject::within(scope.context(), new.alias.as_deref().unwrap_or_default()).check()?;
    }
    let mut echo = members(&new);
    echo.retain(|name, _| !request.is_of_old_client() || changes.contains_key(name));
    if let Some(level) = echo.remove(LEVEL) {
        echo.insert(LEVEL_IN_CHANGE.to_owned(), level);
    }
    let response = Response::json(&echo);
    if new == old {
        return Ok(response.into());
    }
    request.writable_mode()?;
    let key = RegistryKey::Config(scope.clone());
    let summary =
        format!("set the settings of {scope} to {} (was {})", in_words(&new), in_words(&old));
    if new == Config::default() {
        return Ok(HandlerDecision { records: registry.tombstones(&key), summary, response });
    }
    if stored.is_none() {
        scope.check()?;
    }
    let grows = stored.is_none() || new.bytes(scope) > old.bytes(scope);
    if grows {
        new.user = request.user();
        request.check_room(UsageOwner::user(new.user.as_deref()), new.bytes(scope))?;
    } else {
        new.user = stored.and_then(|config| config.user.clone());
    }
    Ok(HandlerDecision { records: vec![key.record(&new)], summary, response })
}

/// The settings in the body, as a record spells them. `null` removes a setting, and so does an
/// empty value.
fn read_changes(request: &Request<'_>) -> Result<Object, Error> {
    let mut changes: Object = request.parse_body(Code::InvalidLevel, BODY_BYTES_MAX)?;
    // Some clients send back the name that they have read.
    if let Some(level) = changes.remove(LEVEL_IN_CHANGE)
        && !(level.is_null() && changes.contains_key(LEVEL))
    {
        changes.insert(LEVEL.to_owned(), level);
    }
    changes.retain(|name, _| SETTINGS.contains(&name.as_str()));
    if changes.is_empty() {
        return Err(Code::InvalidLevel.because("the body has no setting, such as compatibility"));
    }
    for (name, value) in &mut changes {
        *value = match (name.as_str(), value.take()) {
            (LEVEL, Value::String(level)) => json!(parse_level(&level)?),
            (_, empty) if !empty.is_boolean() && !is_given(&empty) => Value::Null,
            (POLICY, Value::String(policy)) => json!(parse_policy(&policy)?),
            (_, other) => other,
        };
        let alone = from_members(Object::from_iter([(name.clone(), value.clone())]))
            .map_err(|error| error.code.because(format!("{name}: {}", error.message)))?;
        if let Some(name) = alone.unsupported() {
            return Err(unsupported("setting", name));
        }
        check_rules(alone.default_rule_set.or(alone.override_rule_set).as_ref())?;
    }
    Ok(changes)
}

fn members(config: &Config) -> Object {
    let Value::Object(members) = json!(config) else { return Object::new() };
    members
}

fn from_members(members: Object) -> Result<Config, Error> {
    serde_json::from_value(members.into()).map_err(|error| Code::InvalidLevel.because(cause(error)))
}

pub(crate) fn mode(request: &Request<'_>, action: Action) -> Result<HandlerDecision, Error> {
    let Request { registry, subject: scope, .. } = request;
    let has_own = registry.own_mode(scope).is_some();
    let is_recursive = request.query.is_set("recursive");
    let effective = Response::json(&ModeValue { mode: registry.mode(scope) });
    match action {
        Action::Set => set_mode(request),
        Action::Get if has_own || takes_default(request) => Ok(effective.into()),
        Action::Get => Err(Code::NoMode.because(inherits(scope, "mode"))),
        Action::Delete if has_own || is_recursive || scope.is_global() => {
            let deleted =
                if has_own || scope.is_global() { effective } else { Response::raw("{}") };
            Ok(reset_mode(request, is_recursive && scope.name().is_empty(), deleted))
        }
        Action::Delete => Err(Code::NoSubject.because(format!("{scope} has no mode of its own"))),
    }
}

fn reset_mode(request: &Request<'_>, with_subjects: bool, response: Response) -> HandlerDecision {
    let Request { registry, subject: scope, .. } = request;
    let scopes = registry.all_modes().map(|(other, _)| other);
    let scopes = scopes
        .filter(|other| *other == scope || (with_subjects && other.context() == scope.context()));
    let records =
        scopes.flat_map(|scope| registry.tombstones(&RegistryKey::Mode(scope.clone()))).collect();
    let old = registry.own_mode(scope).unwrap_or_else(|| registry.mode(scope));
    let others = if with_subjects { " and of its subjects" } else { "" };
    HandlerDecision {
        records,
        summary: format!("reset the mode of {scope} (was {old}){others}"),
        response,
    }
}

fn set_mode(request: &Request<'_>) -> Result<HandlerDecision, Error> {
    let Request { registry, subject: scope, .. } = request;
    let mut body: Object = request.parse_body(Code::InvalidMode, BODY_BYTES_MAX)?;
    let name = match body.remove("mode") {
        Some(Value::Null) => return Ok(reset_mode(request, false, Response::raw("{}"))),
        Some(Value::String(name)) => name,
        other => other.map_or_default(|value| value.to_string()),
    };
    let mode: Mode = named(&name).ok_or_else(|| {
        let name = quoted(&name);
        Code::InvalidMode
            .because(format!("the mode is {name}; expected READWRITE, READONLY or IMPORT"))
    })?;
    let value = ModeValue { mode };
    let old = registry.mode(scope);
    if registry.own_mode(scope) == Some(mode) {
        return Ok(Response::json(&value).into());
    }
    let begins_import =
        mode == Mode::Import && old != Mode::Import && !request.query.is_set("force");
    let covered = if scope.is_global() { Subject::default() } else { scope.clone() };
    if begins_import && registry.versions_in(&covered).any(|version| !version.is_deleted) {
        let message = format!("{scope} has versions, so the mode IMPORT needs force=true");
        return Err(Code::NotPermitted.because(message));
    }
    if registry.own_mode(scope).is_none() {
        scope.check()?;
        request.check_room([], scope.as_str().len())?;
    }
    Ok(HandlerDecision {
        records: vec![RegistryKey::Mode(scope.clone()).record(&value)],
        summary: format!("set the mode of {scope} to {mode} (was {old})"),
        response: Response::json(&value),
    })
}

fn parse_level(name: &str) -> Result<Level, Error> {
    named(name).ok_or_else(|| {
        Code::InvalidLevel.because(format!(
            "the level is {}; expected NONE, BACKWARD, FORWARD or FULL, the last three also with _TRANSITIVE",
            quoted(name)
        ))
    })
}

fn parse_policy(name: &str) -> Result<PolicyName, Error> {
    named(name).ok_or_else(|| {
        Code::InvalidLevel
            .because(format!("{POLICY} is {}; expected STRICT or LENIENT", quoted(name)))
    })
}

fn takes_default(request: &Request<'_>) -> bool {
    request.subject.is_global() || request.query.is_set("defaultToGlobal")
}

fn inherits(scope: &Subject, setting: &str) -> String {
    format!(
        "{scope} has no {setting} of its own; defaultToGlobal=true shows the {setting} that applies"
    )
}

/// Leaves out the contents of contracts, which may be long or secret.
fn in_words(config: &Config) -> String {
    let mut members = members(&Config { user: None, ..config.clone() });
    for contract in members.values_mut().filter(|value| value.is_object()) {
        *contract = "…".into();
    }
    Value::from(members).to_string()
}
