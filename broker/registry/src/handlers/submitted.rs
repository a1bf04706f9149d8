//! The schema in the body of a call, and the search for a version that has the same schema.
//!
//! A *contract* is the metadata and the rules that accompany a schema. Two texts of one schema have
//! the same [identity](thalweg_schema_formats::SchemaIdentity). Protobuf records name their message
//! by its *indexes*, its position in the text, which normalizing may change.
//!
//! A registration with only `metadata`, `ruleSet` or `version` takes the schema of the latest
//! version. A new version inherits metadata and rules; `{}` removes them. In a reference, the
//! version -1 is replaced by the newest.
//!
//! Within one subject, lookups and registrations find more than equal schemas:
//!
//! - A request without references finds a version with references if it has them written out, as a
//!   generated Avro class does.
//! - A request without metadata or rules finds a version without them, else a version with those of
//!   the latest version, else any version with its schema. If the latest version has rules, a
//!   version with those rules comes first.
//!
//! Java's serializer learns of the setting `normalize` only from the text in the response to a
//! registration. Where Protobuf's indexes would change, the setting therefore does not apply to
//! lookups, nor to clients that may ignore that text: old clients, and those with Java's
//! `User-Agent` but without the header `Confluent-Accept-Unknown-Properties`.

use std::cell::OnceCell;

use serde::Deserialize;
use serde::de::IgnoredAny;
use serde_json::value::RawValue;
use thalweg_protocol::access::Operation;
use thalweg_schema_formats::{Definition, IMPORTS_MAX, SchemaFormat, SchemaIdentity};
use uuid::Uuid;

use crate::call::WantedVersion;
use crate::contract::{self, MatchStrictness};
use crate::query::Visible;
use crate::request::Request;
use crate::response::{Code, Error, quoted, unsupported};
use crate::schema::{Reference, SchemaContent, SchemaFields, Version};
use crate::settings::{Config, Mode};
use crate::sources;
use crate::state::Registry;

/// The version that stands for the newest.
const LATEST: i32 = -1;

/// Enough for the largest schema with each byte escaped.
const BODY_BYTES_MAX: usize = 8 * 1024 * 1024;

/// The limit for the metadata, and for the rules. Parsed JSON can take a hundred times the memory
/// of its text.
const CONTRACT_BYTES_MAX: usize = 256 * 1024;

/// The members that are checked before they are parsed.
#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Unparsed<'a> {
    #[serde(borrow)]
    metadata: Option<&'a RawValue>,
    #[serde(borrow)]
    rule_set: Option<&'a RawValue>,
    schema_tags_to_add: Option<Vec<IgnoredAny>>,
    schema_tags_to_remove: Option<Vec<IgnoredAny>>,
    propagate_schema_tags: Option<bool>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum SubmissionPurpose {
    Lookup,
    Check,
    Registration,
    /// A registration with an id, in the mode `IMPORT`.
    Import(i32),
}

pub(crate) struct Submitted<'a> {
    request: &'a Request<'a>,
    pub(crate) purpose: SubmissionPurpose,
    /// The settings that apply to the subject.
    pub(crate) config: Config,
    pub(crate) content: SchemaContent,
    pub(crate) id: Option<i32>,
    pub(crate) number: Option<WantedVersion>,
    pub(crate) guid: Option<Uuid>,
    /// Whether the setting `normalize` was not applied, because the client's records would have
    /// been misread.
    pub(crate) is_left_unnormalized: bool,
    /// Whether the schema is that of the latest version, because the body has none.
    is_inherited: bool,
    definition: OnceCell<Result<Definition, Error>>,
    /// The forms besides the normalized one in which the subject may have the schema.
    other_forms: Vec<Definition>,
    /// The form among them that numbers a nested message differently than the client.
    renumbered: Option<SchemaIdentity>,
}

impl<'a> Submitted<'a> {
    pub(crate) fn read(
        request: &'a Request<'a>,
        mut purpose: SubmissionPurpose,
    ) -> Result<Self, Error> {
        let invalid = |problem: String| Code::InvalidSchema.because(problem);
        check_unparsed(request, purpose)?;
        let mut fields: SchemaFields = request.parse_body(Code::InvalidSchema, BODY_BYTES_MAX)?;
        let config = request.registry.config(&request.subject);
        let number = match fields.version {
            Some(LATEST) => Some(WantedVersion::Latest),
            Some(number @ 1..) => Some(WantedVersion::Number(number)),
            _ => None,
        };
        // Clients send 0 or -1 for no id, but another registry may have a version with the id 0. So
        // 0 counts as an id only beside a positive version.
        let id_min = i32::from(fields.version.is_none_or(|number| number <= 0));
        if let Some(id) = fields.id.filter(|id| *id >= id_min)
            && purpose == SubmissionPurpose::Registration
            && request.registry.mode(&request.subject) == Mode::Import
        {
            request.require_on_registry(Operation::Write)?;
            purpose = SubmissionPurpose::Import(id);
        }
        let is_inherited = purpose == SubmissionPurpose::Registration
            && fields.lacks_schema()
            && (fields.has_contract() || number.is_some() || config.has_contract());
        if is_inherited && let Ok(latest) = request.latest(Visible::Live) {
            fields.take_schema_from(&latest.schema.content);
        }
        let mut content = fields.take_content().map_err(invalid)?;
        let count = content.references.len();
        if count > IMPORTS_MAX && !matches!(purpose, SubmissionPurpose::Import(_)) {
            let message = format!("the schema has {count} references; the limit is {IMPORTS_MAX}");
            return Err(Code::TooLarge.because(message));
        }
        for reference in &mut content.references {
            resolve(request, reference)?;
        }
        let guid = fields.guid.filter(|text| !text.is_empty()).map(|text| {
            Uuid::try_parse(&text)
                .map_err(|_| invalid(format!("the guid {} is no UUID", quoted(&text))))
        });
        let mut submitted = Self {
            request,
            purpose,
            config,
            content,
            id: fields.id.filter(|id| *id > 0),
            number,
            guid: guid.transpose()?,
            is_left_unnormalized: false,
            is_inherited,
            definition: OnceCell::new(),
            other_forms: Vec::new(),
            renumbered: None,
        };
        submitted.normalize()?;
        Ok(submitted)
    }

    /// Normalizes the schema, if the call or the settings ask for that. Protobuf's messages may get
    /// other indexes.
    fn normalize(&mut self) -> Result<(), Error> {
        let is_asked = self.request.query.is_set("normalize");
        let is_import = matches!(self.purpose, SubmissionPurpose::Import(_));
        // The records of an imported schema exist already.
        let is_set = self.config.normalize == Some(true) && !is_import;
        if !is_asked && !is_set {
            return Ok(());
        }
        // A text that does not parse can still be found as it is.
        let Ok(given) = self.definition() else { return Ok(()) };
        let normal = given.normalized().map_err(|problem| self.invalid(&problem))?;
        let keeps_indexes = given.has_indexes_of(&normal);
        // A serializer learns of the setting only from the text in the response to a registration.
        let uses_own_indexes =
            self.purpose == SubmissionPurpose::Lookup || self.request.may_read_only_id();
        if !keeps_indexes && !is_asked && uses_own_indexes {
            self.is_left_unnormalized = true;
            return Ok(());
        }
        let uncompiled = given.uncompiled();
        normal.text().clone_into(&mut self.content.text);
        let given = self.definition.take().and_then(Result::ok).filter(|_| keeps_indexes);
        if !is_import {
            let renumbered = uncompiled.as_ref().filter(|form| !form.has_indexes_of(&normal));
            self.renumbered = renumbered.map(Definition::identity);
            self.other_forms = given.into_iter().chain(uncompiled).collect();
        }
        self.definition = OnceCell::from(Ok(normal));
        Ok(())
    }

    pub(crate) fn definition(&self) -> Result<&Definition, Error> {
        let Request { registry, subject, .. } = self.request;
        let parse = || sources::parse(registry, subject.context(), &self.content);
        self.definition.get_or_init(parse).as_ref().map_err(Clone::clone)
    }

    fn invalid(&self, problem: &str) -> Error {
        Code::InvalidSchema.because(format!("Invalid {} schema: {problem}", self.content.format))
    }

    /// Makes the checks that only a new version must pass, and adds the metadata and rules that it
    /// inherits.
    pub(crate) fn prepare_as_new(&mut self) -> Result<(), Error> {
        self.check_references()?;
        contract::check_rules(self.content.rules.as_ref())?;
        let definition = self.definition()?;
        definition.check_new().map_err(|problem| self.invalid(&problem))?;
        if self.config.validate_new_schemas == Some(true) {
            definition.validate().map_err(|problem| self.invalid(&problem))?;
        }
        if self.config.validate_fields == Some(true)
            && self.content.format == SchemaFormat::Json
            && let Some(name) = definition.field_names().iter().find(|it| it.starts_with("$$"))
        {
            let name = quoted(name);
            return Err(self.invalid(&format!("validateFields forbids the $$ in the name {name}")));
        }
        self.content = self.completed();
        Ok(())
    }

    /// Refuses references to soft-deleted versions, which may vanish.
    fn check_references(&self) -> Result<(), Error> {
        let Request { registry, subject, .. } = self.request;
        for reference in &self.content.references {
            let target = reference.target(subject.context());
            if registry.version(&target).is_some_and(|version| version.is_deleted) {
                let name = quoted(&reference.name);
                let message = format!("the reference {name} names {target}, which is deleted");
                return Err(Code::InvalidSchema.because(message));
            }
        }
        Ok(())
    }

    /// The content with the contract of a new version.
    fn completed(&self) -> SchemaContent {
        let mut content = self.content.clone();
        let latest = self.request.versions(Visible::Live).next_back();
        contract::complete(&mut content, latest, &self.config);
        content
    }

    /// The first of `versions` with the same schema and the closest contract. A request without
    /// references also finds a version with references.
    pub(crate) fn find_closest<'v>(
        &self,
        versions: &[&'v Version],
    ) -> Result<Option<&'v Version>, Error> {
        let mut completed = self.completed();
        if !contract::has_number(&self.content) {
            contract::remove_number(&mut completed);
        }
        let as_new = (&completed, MatchStrictness::BesidesNumber);
        let gets_contract = self.purpose == SubmissionPurpose::Registration
            && (self.is_inherited || self.config.has_contract())
            && self.request.takes_versions();
        let contracts: &[_] = if gets_contract {
            &[as_new]
        } else {
            &[
                (&self.content, MatchStrictness::Equal),
                (&self.content, MatchStrictness::BesidesNumber),
                as_new,
                (&self.content, MatchStrictness::AsFarAsGiven),
            ]
        };
        // An earlier version without rules would let a producer skip those of the latest, such as
        // encryption.
        let inherits_rules = self.content.rules.is_none() && completed.rules.is_some();
        for &(content, strictness) in inherits_rules.then_some(&as_new).into_iter().chain(contracts)
        {
            let matches = contract::matcher(content, strictness);
            let similar = || versions.iter().copied().filter(|version| matches(version));
            let found = self.find_linked(similar()).or_else(|| self.find_resolved(similar()));
            if let Some(version) = found {
                self.warn_if_renumbered(version);
                return Ok(found);
            }
        }
        // Without a match, a schema that does not parse is an error.
        self.definition().map(|_| None)
    }

    /// A refusal would also stop the many producers that write only the outer message.
    fn warn_if_renumbered(&self, found: &Version) {
        let Request { registry, caller, .. } = self.request;
        if self.renumbered.is_some() && self.renumbered == sources::identity(registry, found) {
            let Version { key, id, .. } = found;
            caller.warn(&format!(
                "{key} with the id {id} numbers a nested message differently than the client; if \
                 the client writes that message as whole records, Confluent's deserializers cannot \
                 find their type, so let it register without normalize"
            ));
        }
    }

    /// The first of `versions` with which the schema may share an id.
    pub(crate) fn find_equal<'v>(
        &self,
        versions: impl IntoIterator<Item = &'v Version>,
    ) -> Option<&'v Version> {
        let matches = contract::matcher(&self.content, MatchStrictness::Equal);
        self.find_linked(versions.into_iter().filter(|version| matches(version)))
    }

    /// A version of any subject in the context whose id the schema can take.
    pub(crate) fn find_in_context(
        &self,
        is_allowed: impl Fn(&Version) -> bool,
    ) -> Result<Option<&'a Version>, Error> {
        let Request { registry, subject, .. } = self.request;
        let identity = self.definition()?.identity();
        let same = sources::with_identity(registry, subject.context(), &self.content, identity);
        let usable = same
            .into_iter()
            .filter(|version| !registry.has_unreliable_id(version) && is_allowed(version));
        Ok(self.find_equal(usable))
    }

    /// Searches the versions with the same references.
    fn find_linked<'v>(&self, versions: impl Iterator<Item = &'v Version>) -> Option<&'v Version> {
        let context = self.request.subject.context();
        let links = self.content.links(context);
        let linked = versions.filter(|version| version.schema.content.links(context) == links);
        self.find_text(linked, sources::identity)
    }

    /// Searches the versions with references, if the request has none, as the schema of a generated
    /// class.
    fn find_resolved<'v>(
        &self,
        versions: impl Iterator<Item = &'v Version>,
    ) -> Option<&'v Version> {
        if !self.content.references.is_empty() {
            return None;
        }
        let referring = versions.filter(|version| !version.schema.content.references.is_empty());
        self.find_text(referring, sources::resolved_identity)
    }

    /// The exact text wins. It needs no parser, so it also finds a schema that only another
    /// registry could parse.
    fn find_text<'v>(
        &self,
        versions: impl Iterator<Item = &'v Version>,
        identity: fn(&Registry, &Version) -> Option<SchemaIdentity>,
    ) -> Option<&'v Version> {
        let versions: Vec<_> = versions
            .filter(|version| version.schema.content.format == self.content.format)
            .collect();
        let with_text = |text: &str| versions.iter().find(|it| it.schema.content.text == text);
        let exact = with_text(&self.content.text);
        if exact.is_some() || versions.is_empty() {
            return exact.copied();
        }
        let with_identity = |wanted: SchemaIdentity| {
            versions.iter().find(|version| identity(self.request.registry, version) == Some(wanted))
        };
        let mut forms = self.definition().into_iter().chain(&self.other_forms);
        let found = forms
            .find_map(|form| with_text(form.text()).or_else(|| with_identity(form.identity())));
        found.copied()
    }

    /// The content of a new schema.
    pub(crate) fn to_stored(&self) -> Result<SchemaContent, Error> {
        let SchemaContent { format, references, metadata, rules, text } = &self.content;
        let text = match (self.purpose, format) {
            // The definition has another text only for a descriptor.
            (SubmissionPurpose::Import(_), SchemaFormat::Protobuf) => {
                self.definition().map_or(text.as_str(), Definition::text)
            }
            (SubmissionPurpose::Import(_), _) => text,
            _ => self.definition()?.text(),
        };
        Ok(SchemaContent {
            format: *format,
            references: references.clone(),
            metadata: metadata.clone().filter(|it| !it.is_empty()),
            rules: rules.clone().filter(|it| !it.is_empty()),
            text: text.to_owned(),
        })
    }
}

fn check_unparsed(request: &Request<'_>, purpose: SubmissionPurpose) -> Result<(), Error> {
    let body: Unparsed<'_> = request.parse_body(Code::InvalidSchema, BODY_BYTES_MAX)?;
    for (field, is_given) in [
        ("schemaTagsToAdd", body.schema_tags_to_add.is_some_and(|tags| !tags.is_empty())),
        ("schemaTagsToRemove", body.schema_tags_to_remove.is_some_and(|tags| !tags.is_empty())),
        ("propagateSchemaTags", body.propagate_schema_tags == Some(true)),
    ] {
        if is_given && purpose == SubmissionPurpose::Registration {
            return Err(unsupported("field", field));
        }
    }
    for (field, text) in [("metadata", body.metadata), ("ruleSet", body.rule_set)] {
        let bytes = text.map_or(0, |it| it.get().len());
        if bytes > CONTRACT_BYTES_MAX {
            let message =
                format!("the field {field} has {bytes} bytes; the limit is {CONTRACT_BYTES_MAX}");
            return Err(Code::TooLarge.because(message));
        }
    }
    Ok(())
}

/// Checks the right to read the target, and fixes the number of the latest version.
fn resolve(request: &Request<'_>, reference: &mut Reference) -> Result<(), Error> {
    let target = reference.target(request.subject.context()).subject;
    request.require_reading(&target)?;
    if reference.version == LATEST
        && let Some(latest) = request.registry.versions_of(&target).rfind(|it| !it.is_deleted)
    {
        reference.version = latest.key.number;
    }
    Ok(())
}
