//! Checks a schema against the earlier versions of its subject. The compatibility level says which
//! versions count, and which schema must read the other's records.

use std::collections::BTreeSet;

use serde_json::json;
use thalweg_schema_formats::{Definition, Incompatibility, Policy, SchemaFormat};

use super::submitted::{SubmissionPurpose, Submitted};
use crate::call::WantedVersion;
use crate::contract::property;
use crate::query::Visible;
use crate::request::Request;
use crate::response::{Code, Error, Response, quoted};
use crate::schema::{SchemaContent, Version};
use crate::settings::Config;
use crate::sources::{self, PARSED_BYTES_MAX};

/// The property that lists the names which no field may have.
const RESERVED: &str = "confluent:reserved";

/// The most reserved names that a response reports.
const REPORTED_MAX: usize = 10;

/// Compares the schema of a reader with the schema of a writer.
type Compare = fn(&Definition, &Definition, Policy) -> Vec<Incompatibility>;

struct Assessment {
    /// The reasons why a schema is incompatible.
    problems: Vec<String>,
    /// The reasons why a reader may refuse records although the schema is compatible.
    warnings: Vec<String>,
}

/// Tells whether a schema is compatible with one version, or with all that count.
pub(crate) fn check(
    request: &Request<'_>,
    wanted: Option<WantedVersion>,
) -> Result<Response, Error> {
    let mut submitted = Submitted::read(request, SubmissionPurpose::Check)?;
    submitted.prepare_as_new()?;
    let live = request.versions(Visible::Live).rev();
    let earlier = match wanted {
        None => live.collect(),
        Some(WantedVersion::Latest) => live.take(1).collect(),
        Some(wanted) => {
            // Clients expect this code for a missing subject, too.
            let found = request.version(wanted, Visible::Live);
            vec![found.map_err(|error| Code::NoVersion.because(error.message))?]
        }
    };
    let Assessment { problems, warnings } = assess(request, &submitted, earlier)?;
    let mut body = json!({ "is_compatible": problems.is_empty() });
    if request.query.is_set("verbose") {
        body["messages"] = problems.into();
    }
    // Java's clients take any message for a refusal, and old clients fail on unknown members.
    if request.query.is_set("warnings") {
        body["warnings"] = warnings.into();
    }
    Ok(Response::json(&body))
}

/// Refuses a new version that is incompatible, or whose compatibility cannot be decided.
pub(crate) fn require_compatible(request: &Request<'_>, new: &Submitted<'_>) -> Result<(), Error> {
    let Assessment { problems, warnings } =
        assess(request, new, request.versions(Visible::Live).rev().collect())?;
    if problems.is_empty() {
        if !warnings.is_empty() {
            request.caller.warn(&format!("{}: {}", request.subject, warnings.join("; ")));
        }
        return Ok(());
    }
    Err(Code::Incompatible.because(format!(
        "Schema being registered is incompatible with an earlier schema of {}, whose level is {}: {}",
        request.subject,
        new.config.level.unwrap_or_default(),
        problems.join("; ")
    )))
}

/// `earlier` begins with the newest version.
fn assess(
    request: &Request<'_>,
    new: &Submitted<'_>,
    mut earlier: Vec<&Version>,
) -> Result<Assessment, Error> {
    let Submitted { config, content, .. } = new;
    let definition = new.definition()?;
    let mut problems = Vec::new();
    if config.validate_fields == Some(true) {
        problems = reservation_problems(content, definition, earlier.first().copied());
    }
    if let Some(group) = &config.compatibility_group {
        earlier.retain(|old| property(&old.schema.content, group) == property(content, group));
    }
    earlier.truncate(config.level.unwrap_or_default().versions());
    problems.extend(reading_problems(
        request,
        definition,
        config,
        &earlier,
        Definition::check_reading,
    ));
    let mut warnings = Vec::new();
    if problems.is_empty() && content.format == SchemaFormat::Json {
        let risks =
            reading_problems(request, definition, config, &earlier, Definition::reading_risks);
        warnings
            .extend(risks.iter().map(|risk| format!("a consumer may refuse records when {risk}")));
    }
    Ok(Assessment { problems, warnings })
}

fn reservation_problems(
    content: &SchemaContent,
    definition: &Definition,
    previous: Option<&Version>,
) -> Vec<String> {
    let reserved = reserved_names(content);
    let before = previous.map_or_default(|version| reserved_names(&version.schema.content));
    let freed = before.difference(&reserved);
    let freed = freed.map(|name| format!("the property {RESERVED} no longer has {}", quoted(name)));
    let used = definition.field_names().into_iter().filter(|it| reserved.contains(it.as_str()));
    let used = used.map(|name| format!("the field {} is listed in {RESERVED}", quoted(&name)));
    freed.chain(used).take(REPORTED_MAX).collect()
}

fn reserved_names(content: &SchemaContent) -> BTreeSet<&str> {
    let names = property(content, RESERVED).unwrap_or_default().split(',');
    names.map(str::trim).filter(|name| !name.is_empty()).collect()
}

/// The problems with the newest version that has any.
fn reading_problems(
    request: &Request<'_>,
    new: &Definition,
    config: &Config,
    earlier: &[&Version],
    compare: Compare,
) -> Vec<String> {
    let mut sizes = earlier.iter().map(|version| sources::bytes(request.registry, version));
    if sizes.try_fold(PARSED_BYTES_MAX, usize::checked_sub).is_none() {
        let reason = format!(
            "the earlier versions with their references have more than {PARSED_BYTES_MAX} bytes, so delete some, or choose a \
             level that is not transitive"
        );
        return vec![Incompatibility::undecided(".", reason).to_string()];
    }
    let mut each =
        earlier.iter().map(|version| problems_with(request, new, config, version, compare));
    each.find(|problems| !problems.is_empty()).unwrap_or_default()
}

fn problems_with(
    request: &Request<'_>,
    new: &Definition,
    config: &Config,
    earlier: &Version,
    compare: Compare,
) -> Vec<String> {
    let level = config.level.unwrap_or_default();
    let number = earlier.key.number;
    let old = match sources::parse_version(request.registry, earlier) {
        Ok(old) => old,
        Err(Error { message, .. }) => {
            let reason = format!("version {number} does not parse ({message})");
            return vec![Incompatibility::undecided(".", reason).to_string()];
        }
    };
    let mut problems = Vec::new();
    if level.is_backward() {
        let findings = compare(new, &old, config.policy()).into_iter();
        problems.extend(
            findings
                .map(|finding| format!("reading version {number} with the new schema: {finding}")),
        );
    }
    if level.is_forward() {
        let findings = compare(&old, new, config.policy()).into_iter();
        problems.extend(
            findings
                .map(|finding| format!("reading the new schema with version {number}: {finding}")),
        );
    }
    problems
}
