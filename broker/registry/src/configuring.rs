//! Reads and changes the levels and modes of subjects, contexts and the registry.

use serde::Deserialize;
use serde_json::{Value, json};
use thalweg_protocol::access::Operation;

use crate::call::Action;
use crate::record::Key;
use crate::request::{Decision, Request};
use crate::response::{Code, Error, Response, quoted, to_json};
use crate::schema::Object;
use crate::settings::{Config, Level, Mode, ModeValue, named};
use crate::subject::Subject;

const BODY_BYTES_MAX: usize = 64 * 1024;

/// Settings of Confluent's registry that would change which schemas are admitted or stored. Ignoring them would mislead.
const UNSUPPORTED: [&str; 8] = [
    "compatibilityGroup",
    "compatibilityPolicy",
    "defaultMetadata",
    "defaultRuleSet",
    "overrideMetadata",
    "overrideRuleSet",
    "validateFields",
    "validateRules",
];

#[derive(Deserialize)]
struct ConfigBody {
    compatibility: Option<String>,
    /// Some clients send back the name that they have read.
    #[serde(rename = "compatibilityLevel")]
    level: Option<String>,
    normalize: Option<bool>,
    alias: Option<String>,
    #[serde(flatten)]
    others: Object,
}

#[derive(Deserialize)]
struct ModeBody {
    mode: Option<String>,
}

pub(crate) fn config(request: &Request<'_>, action: Action) -> Result<Decision, Error> {
    let (registry, scope) = (request.registry, &request.subject);
    let own = registry.own_config(scope);
    let level = Some(registry.level(scope));
    let effective = Response::json(&Config { level, ..own.cloned().unwrap_or_default() });
    match action {
        Action::Set => set_config(request),
        Action::Get if own.is_some() || takes_default(request) => Ok(effective.into()),
        Action::Get => Err(Code::NoLevel.because(inherits(scope, "level"))),
        Action::Delete if own.is_none() && scope.is_whole_registry() => Ok(effective.into()),
        Action::Delete => {
            let own = own.ok_or_else(|| {
                Code::NoSubject.because(format!("{scope} has no level of its own"))
            })?;
            if own.alias.is_some() {
                request.require_on_registry(Operation::AlterConfigs)?;
            }
            request.writable_mode()?;
            let records = registry.tombstones(&Key::Config(scope.clone()));
            let summary = format!("reset the settings of {scope} (was {})", in_words(own));
            Ok(Decision { records, summary, response: effective })
        }
    }
}

/// Changes the settings that the body has, and keeps the others. An empty alias removes the alias.
fn set_config(request: &Request<'_>) -> Result<Decision, Error> {
    let scope = &request.subject;
    let body: ConfigBody = request.parse_body(Code::InvalidLevel, BODY_BYTES_MAX)?;
    if let Some(name) =
        UNSUPPORTED.iter().find(|name| body.others.get(**name).is_some_and(is_given))
    {
        return Err(Code::NotPermitted.because(format!("this registry has no setting {name}")));
    }
    let level = body.compatibility.or(body.level).map(|name| parse_level(&name)).transpose()?;
    let old = request.registry.own_config(scope).cloned().unwrap_or_default();
    let new = Config {
        level: level.or(old.level),
        normalize: body.normalize.or(old.normalize),
        alias: body.alias.or_else(|| old.alias.clone()).filter(|alias| !alias.is_empty()),
    };
    if new.alias != old.alias {
        request.require_on_registry(Operation::AlterConfigs)?;
        Subject::within(scope.context(), new.alias.as_deref().unwrap_or_default()).check()?;
    } else if level.is_none() && body.normalize.is_none() && new.alias.is_none() {
        return Err(
            Code::InvalidLevel.because("the body has none of compatibility, normalize and alias")
        );
    }
    let mut echo =
        json!({ "compatibility": level, "normalize": body.normalize, "alias": new.alias });
    echo.as_object_mut().into_iter().for_each(|fields| fields.retain(|_, it| !it.is_null()));
    let response = Response::json(&echo);
    if new == old {
        return Ok(response.into());
    }
    request.writable_mode()?;
    check_new_entry(request, request.registry.own_config(scope).is_none())?;
    let key = Key::Config(scope.clone());
    let is_empty = new == Config::default();
    let records = if is_empty { request.registry.tombstones(&key) } else { vec![key.record(&new)] };
    let summary =
        format!("set the settings of {scope} to {} (was {})", in_words(&new), in_words(&old));
    Ok(Decision { records, summary, response })
}

pub(crate) fn mode(request: &Request<'_>, action: Action) -> Result<Decision, Error> {
    let (registry, scope) = (request.registry, &request.subject);
    let own = registry.own_mode(scope);
    let effective = Response::json(&ModeValue { mode: registry.mode(scope) });
    match action {
        Action::Set => set_mode(request),
        Action::Get if own.is_some() || takes_default(request) => Ok(effective.into()),
        Action::Get => Err(Code::NoMode.because(inherits(scope, "mode"))),
        Action::Delete if own.is_none() && scope.is_whole_registry() => Ok(effective.into()),
        Action::Delete => {
            let own = own.ok_or_else(|| {
                Code::NoSubject.because(format!("{scope} has no mode of its own"))
            })?;
            let records = registry.tombstones(&Key::Mode(scope.clone()));
            let summary = format!("reset the mode of {scope} (was {own})");
            Ok(Decision { records, summary, response: effective })
        }
    }
}

fn set_mode(request: &Request<'_>) -> Result<Decision, Error> {
    let (registry, scope) = (request.registry, &request.subject);
    let name =
        request.parse_body::<ModeBody>(Code::InvalidMode, BODY_BYTES_MAX)?.mode.unwrap_or_default();
    let mode: Mode = named(&name).ok_or_else(|| {
        let name = quoted(&name);
        Code::InvalidMode
            .because(format!("the mode is {name}; expected READWRITE, READONLY or IMPORT"))
    })?;
    let (value, old) = (ModeValue { mode }, registry.mode(scope));
    if registry.own_mode(scope) == Some(mode) {
        return Ok(Response::json(&value).into());
    }
    let begins_import =
        mode == Mode::Import && old != Mode::Import && !request.query.is_set("force");
    if begins_import && registry.versions_in(scope).any(|version| !version.is_deleted) {
        let message = format!("{scope} has versions, so the mode IMPORT needs force=true");
        return Err(Code::NotPermitted.because(message));
    }
    check_new_entry(request, registry.own_mode(scope).is_none())?;
    Ok(Decision {
        records: vec![Key::Mode(scope.clone()).record(&value)],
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

/// Some clients send all settings, most of them empty.
fn is_given(value: &Value) -> bool {
    match value {
        Value::Null | Value::Bool(false) => false,
        Value::String(text) => !text.is_empty(),
        Value::Object(fields) => fields.values().any(is_given),
        _ => true,
    }
}

fn check_new_entry(request: &Request<'_>, is_new: bool) -> Result<(), Error> {
    if is_new {
        request.subject.check()?;
        request.check_room(request.subject.as_str().len())?;
    }
    Ok(())
}

fn takes_default(request: &Request<'_>) -> bool {
    request.subject.is_whole_registry() || request.query.is_set("defaultToGlobal")
}

fn inherits(scope: &Subject, setting: &str) -> String {
    format!(
        "{scope} has no {setting} of its own; defaultToGlobal=true shows the {setting} that applies"
    )
}

fn in_words(config: &Config) -> String {
    String::from_utf8_lossy(&to_json(config)).into_owned()
}
