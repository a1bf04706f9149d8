//! One call with all that its handler may ask, and the checks that the handlers share.
//!
//! The registry's memory is limited. Each entry counts against the *share* of its *owners*: its
//! topic, and the user who has added it.

use serde::Deserialize;
use thalweg_protocol::access::Operation;
use thalweg_protocol::{ClusterId, LeaderEpoch, Offset, TopicId};
use thalweg_schema_formats::cause;

use crate::call::WantedVersion;
use crate::ids::{Mark, MarkOrigin, skip_target};
use crate::query::{Query, Visible};
use crate::record::RegistryRecord;
use crate::response::{Code, Error, Response, quoted};
use crate::rights::{Need, RegistryCaller, is_imported};
use crate::schema::Version;
use crate::settings::Mode;
use crate::state::Registry;
use crate::subject::{Subject, VersionKey};
use crate::usage::UsageOwner;

/// The part of the memory that is left to administrators when many users have taken their shares.
const RESERVED_PERCENT: usize = 10;

/// The facts about the log and the broker at the time of a call.
#[derive(Clone, Copy, Debug)]
pub struct Facts {
    pub cluster: ClusterId,
    pub topic: TopicId,
    pub log_end: Offset,
    pub leader_epoch: LeaderEpoch,
    /// The last epoch whose leader may have lacked committed records, or
    /// [`LeaderEpoch::UNCHECKED`].
    pub unclean_epoch: LeaderEpoch,
    /// Whether the topic is a copy of the `_schemas` of another cluster, which alone assigns ids.
    pub is_mirror: bool,
    pub batch_bytes_max: usize,
    /// The [memory](Registry::bytes) above which the registry takes nothing new.
    pub bytes_max: usize,
    /// The part of `bytes_max` that one topic, or one user, may take.
    pub share_percent_max: usize,
    /// Whether a client that does not accept unknown members gets only those that old clients know.
    pub has_old_clients: bool,
    /// How often the cluster has attached a store.
    pub attachments: u32,
}

impl Facts {
    /// The record of the highest ids that the next change writes; see `ids.rs`.
    pub(crate) fn next_mark(&self, registry: &Registry) -> Mark {
        let Self { cluster, topic, log_end, leader_epoch, unclean_epoch, attachments, .. } = *self;
        let origin =
            MarkOrigin { cluster: cluster.to_string(), topic: topic.to_string(), attachments };
        let skip = skip_target(cluster, topic, leader_epoch, attachments);
        registry.ids().next_mark(origin, unclean_epoch, log_end == Offset::ZERO, skip)
    }
}

pub(crate) struct Request<'a> {
    pub(crate) registry: &'a Registry,
    /// With its alias resolved.
    pub(crate) subject: Subject,
    pub(crate) query: &'a Query,
    pub(crate) body: &'a [u8],
    pub(crate) facts: &'a Facts,
    pub(crate) caller: &'a dyn RegistryCaller,
}

/// The result of a handler. Without records, the response is valid at once.
pub(crate) struct HandlerDecision {
    pub(crate) records: Vec<RegistryRecord>,
    /// The change in words, for the audit log.
    pub(crate) summary: String,
    pub(crate) response: Response,
}

impl From<Response> for HandlerDecision {
    fn from(response: Response) -> Self {
        Self { records: Vec::new(), summary: String::new(), response }
    }
}

impl<'a> Request<'a> {
    /// Parses the body. `code` is for an object whose fields do not fit.
    pub(crate) fn parse_body<T: Deserialize<'a>>(
        &self,
        code: Code,
        bytes_max: usize,
    ) -> Result<T, Error> {
        let bytes = self.body.len();
        if bytes > bytes_max {
            let message = format!("the body has {bytes} bytes; the limit is {bytes_max}");
            return Err(Code::TooLarge.because(message));
        }
        // Serde would also fill the fields of a struct from an array.
        if !self.body.trim_ascii_start().starts_with(b"{") {
            return Err(Code::BadRequest.because("the body is not a JSON object"));
        }
        serde_json::from_slice(self.body).map_err(|error| {
            if error.is_data() {
                code.because(format!("the body does not fit this request: {}", cause(error)))
            } else {
                Code::BadRequest.because(format!("the body is not JSON: {}", cause(error)))
            }
        })
    }

    pub(crate) fn may_read(&self, subject: &Subject) -> bool {
        self.may_describe(subject) || self.imports(subject)
    }

    fn may_describe(&self, subject: &Subject) -> bool {
        Need::on(subject, Operation::Describe).is_none_or(|need| self.caller.allows(need))
    }

    fn imports(&self, subject: &Subject) -> bool {
        is_imported(self.registry, subject, |referrer| self.may_describe(referrer))
    }

    /// A denial has `description` in place of a topic that the caller may not describe.
    pub(crate) fn require_on(
        &self,
        subject: &Subject,
        operation: Operation,
        description: &str,
    ) -> Result<(), Error> {
        if operation == Operation::Describe && self.imports(subject) {
            return Ok(());
        }
        self.require(Need::on(subject, operation), description)
    }

    /// Checks a subject that the caller has named, so that a denial may name the missing right.
    pub(crate) fn require_reading(&self, subject: &Subject) -> Result<(), Error> {
        let topic = quoted(subject.topic().unwrap_or_else(|| subject.name()));
        self.require_on(subject, Operation::Describe, &format!("topic {topic}, for {subject}"))
    }

    fn require(&self, need: Option<Need<'_>>, description: &str) -> Result<(), Error> {
        let checked = need.map_or(Ok(()), |need| self.caller.require(need, description));
        checked.map_err(|denial| Code::Forbidden.because(denial))
    }

    pub(crate) fn require_on_registry(&self, operation: Operation) -> Result<(), Error> {
        self.require(Some(Need::on_registry(operation)), "the topic _schemas")
    }

    /// The mode of the subject, unless that refuses changes.
    pub(crate) fn writable_mode(&self) -> Result<Mode, Error> {
        match self.registry.mode(&self.subject) {
            mode @ (Mode::ReadOnly | Mode::ReadOnlyOverride) => Err(Code::NotPermitted.because(
                format!("{} is in the mode {mode}; PUT /mode changes that", self.subject),
            )),
            mode => Ok(mode),
        }
    }

    /// Whether the registry may choose a new version for the subject.
    pub(crate) fn takes_versions(&self) -> bool {
        !self.facts.is_mirror && self.registry.mode(&self.subject) == Mode::ReadWrite
    }

    /// Whether the response must leave out the JSON members that old clients do not know. The HTTP
    /// server sets the parameter if a call lacks the header `Confluent-Accept-Unknown-Properties`.
    pub(crate) fn is_of_old_client(&self) -> bool {
        self.facts.has_old_clients && self.query.text("acceptUnknownProperties") == Some("false")
    }

    /// Whether the client may take only the id from the response to a registration.
    pub(crate) fn may_read_only_id(&self) -> bool {
        self.is_of_old_client() || self.query.is_set("earlierJavaClient")
    }

    /// The user against whose share a new entry counts. Administrators of the registry have no
    /// share.
    pub(crate) fn user(&self) -> Option<String> {
        let is_administrator = self.caller.allows(Need::on_registry(Operation::AlterConfigs));
        (!is_administrator).then(|| self.caller.name().to_owned())
    }

    /// Refuses an entry of about this size if the registry is full, or the share of one of its
    /// owners.
    pub(crate) fn check_room(
        &self,
        owners: impl IntoIterator<Item = UsageOwner>,
        bytes: usize,
    ) -> Result<(), Error> {
        let owners: Vec<_> = owners.into_iter().collect();
        let part = |percent: usize| self.facts.bytes_max.saturating_mul(percent) / 100;
        let is_of_user = owners.iter().any(|owner| matches!(owner, UsageOwner::User(_)));
        let limit = part(if is_of_user { 100 - RESERVED_PERCENT } else { 100 });
        let used = self.registry.bytes();
        if used + bytes > limit {
            return Err(Code::TooLarge.because(format!(
                "the registry is full: it holds {used} bytes, and its limit is {limit}; delete versions permanently"
            )));
        }
        let share = part(self.facts.share_percent_max);
        for owner in owners {
            let used = self.registry.usage().of(&owner);
            if used + bytes > share {
                return Err(Code::TooLarge.because(format!(
                    "{owner} holds {used} bytes of the registry, and {bytes} more would exceed its share of {share}; delete \
                     versions permanently, or raise schema_registry.share_percent_max"
                )));
            }
        }
        Ok(())
    }

    pub(crate) fn next_mark(&self) -> Mark {
        self.facts.next_mark(self.registry)
    }

    /// Warns if `version` has a [rival](Registry::rival).
    pub(crate) fn warn_of_rival(&self, version: &Version, name: Option<&str>, remark: &str) {
        if let Some(rival) = self.registry.rival(version, name) {
            self.caller.warn(&format!(
                "the id is ambiguous: {} and {} have the id {}, but different texts or \
                 references; {remark}",
                version.key, rival.key, version.id
            ));
        }
    }

    /// These versions of the subject, the oldest first.
    pub(crate) fn versions(
        &self,
        visible: Visible,
    ) -> impl DoubleEndedIterator<Item = &'a Version> + use<'a> {
        self.registry
            .versions_of(&self.subject)
            .filter(move |version| visible.includes(version.is_deleted))
    }

    /// The newest of these versions. Without any, the subject does not exist.
    pub(crate) fn latest(&self, visible: Visible) -> Result<&'a Version, Error> {
        self.versions(visible).next_back().ok_or_else(|| self.no_subject())
    }

    pub(crate) fn version(
        &self,
        wanted: WantedVersion,
        visible: Visible,
    ) -> Result<&'a Version, Error> {
        let latest = self.latest(visible)?;
        let WantedVersion::Number(number) = wanted else { return Ok(latest) };
        let key = VersionKey::new(&self.subject, number);
        let found =
            self.registry.version(&key).filter(|version| visible.includes(version.is_deleted));
        found
            .ok_or_else(|| Code::NoVersion.because(format!("Version not found: there is no {key}")))
    }

    /// Some clients look for the first words of this message.
    pub(crate) fn no_subject(&self) -> Error {
        Code::NoSubject.because(format!("Subject not found: there is no {}", self.subject))
    }
}
