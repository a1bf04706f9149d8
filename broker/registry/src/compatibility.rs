//! Holds a schema against the versions of its subject, as the level demands.

use serde_json::json;
use thalweg_schema_formats::{Definition, Finding};

use crate::call::Wanted;
use crate::query::Visible;
use crate::request::Request;
use crate::response::{Code, Error, Response};
use crate::schema::Version;
use crate::settings::Level;
use crate::sources;
use crate::submitted::Submitted;

/// The most text that a transitive check parses. All other registrations wait for it.
const EARLIER_BYTES_MAX: usize = 64 * 1024 * 1024;

/// Tells whether a schema is compatible with one version, or with all that count.
pub(crate) fn check(request: &Request<'_>, wanted: Option<Wanted>) -> Result<Response, Error> {
    let submitted = Submitted::read(request)?;
    submitted.check_references()?;
    let (new, level) = (submitted.definition()?, request.registry.level(&request.subject));
    let problems = match wanted {
        None => problems(request, new, level),
        Some(Wanted::Latest) if request.versions(Visible::Live).next().is_none() => Vec::new(),
        Some(wanted) => problems_with(request, new, level, request.version(wanted, Visible::Live)?),
    };
    let mut body = json!({ "is_compatible": problems.is_empty() });
    if request.query.is_set("verbose") {
        body["messages"] = problems.into();
    }
    Ok(Response::json(&body))
}

/// Refuses a new version that is incompatible, or whose compatibility cannot be decided.
pub(crate) fn require_compatible(request: &Request<'_>, new: &Definition) -> Result<(), Error> {
    let level = request.registry.level(&request.subject);
    let problems = problems(request, new, level);
    if problems.is_empty() {
        return Ok(());
    }
    Err(Code::Incompatible.because(format!(
        "Schema being registered is incompatible with an earlier schema of {}, whose level is {level}: {}",
        request.subject,
        problems.join("; ")
    )))
}

/// The problems with the newest version that has any.
fn problems(request: &Request<'_>, new: &Definition, level: Level) -> Vec<String> {
    let earlier = || request.versions(Visible::Live).rev().take(level.versions());
    let mut sizes = earlier().map(|version| sources::bytes(request.registry, version));
    if sizes.try_fold(EARLIER_BYTES_MAX, usize::checked_sub).is_none() {
        let reason = format!(
            "the earlier versions with their references have more than {EARLIER_BYTES_MAX} bytes, so delete some, or choose a \
             level that is not transitive"
        );
        return vec![Finding::undecided(".", reason).to_string()];
    }
    let mut each = earlier().map(|version| problems_with(request, new, level, version));
    each.find(|problems| !problems.is_empty()).unwrap_or_default()
}

fn problems_with(
    request: &Request<'_>,
    new: &Definition,
    level: Level,
    earlier: &Version,
) -> Vec<String> {
    if level == Level::None {
        return Vec::new();
    }
    let number = earlier.key.number;
    let old = match sources::parse(request.registry, earlier.context(), &earlier.schema.content) {
        Ok(old) => old,
        Err(Error { message, .. }) => {
            let reason = format!("version {number} does not parse ({message})");
            return vec![Finding::undecided(".", reason).to_string()];
        }
    };
    let mut problems = Vec::new();
    if level.is_backward() {
        let findings = new.check_reading(&old).into_iter();
        problems.extend(
            findings.map(|it| format!("reading version {number} with the new schema: {it}")),
        );
    }
    if level.is_forward() {
        let findings = old.check_reading(new).into_iter();
        problems.extend(
            findings.map(|it| format!("reading the new schema with version {number}: {it}")),
        );
    }
    problems
}
