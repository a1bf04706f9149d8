//! The warnings about records that cannot be decoded.

use std::collections::HashSet;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use thalweg_client::ConsumedRecord;
use thalweg_command::console::Console;
use thalweg_command::registry::RegistryArgs;
use thalweg_command::stderr::note;
use thalweg_operations::failure::Failure;
use thalweg_operations::read::Encoding;
use thalweg_operations::values::printable;
use thalweg_registry_client::{DecodeError, DecodedParts, DecodedRecord, Decoder, SchemaKey};
use tokio::time::timeout;

/// The most warnings of one command. Binary values may seem to have any number of schemas.
const WARNINGS_MAX: usize = 10;

/// Later records are not checked for a [`KeptBytesNote`], so that a large copy keeps its speed.
const NOTE_CHECKS_MAX: usize = 10_000;

/// The longest wait for the registry that this note may cause.
const NOTE_WAIT_MAX: Duration = Duration::from_secs(5);

/// The encoding of `consume` and `find`. Without the option, only people get readable times.
pub(crate) fn printed_encoding(
    given: Option<Encoding>,
    is_json: bool,
    console: &Console,
) -> Encoding {
    let is_for_people = console.is_terminal() && !is_json;
    given.unwrap_or(if is_for_people { Encoding::Readable } else { Encoding::Text })
}

/// Tells a person once that a program gets the bytes of records that a terminal would show as JSON.
pub(crate) struct KeptBytesNote {
    decoder: Decoder,
    /// The words for the receiver of the bytes.
    receiver: &'static str,
    /// The number of further records that may cause the note.
    checks_left: AtomicUsize,
}

impl KeptBytesNote {
    pub(crate) fn new(decoder: Decoder, receiver: &'static str, console: &Console) -> Self {
        let checks = if console.errors_are_terminal() { NOTE_CHECKS_MAX } else { 0 };
        Self { decoder, receiver, checks_left: AtomicUsize::new(checks) }
    }

    /// The receiver needs no registry, so the checks end if the registry does not answer.
    pub(crate) async fn check(&self, record: &ConsumedRecord) {
        if self.checks_left.load(Ordering::Relaxed) == 0 {
            return;
        }
        let decoding = timeout(NOTE_WAIT_MAX, Encoding::Text.decode(&self.decoder, record));
        let decoded = Box::pin(decoding).await.ok();
        let has_schema =
            decoded.as_ref().is_some_and(|it| it.key_json().or(it.value_json()).is_some());
        if !has_schema && decoded.is_some_and(|it| it.error().is_none()) {
            let one_less = |left: usize| left.checked_sub(1);
            _ = self.checks_left.try_update(Ordering::Relaxed, Ordering::Relaxed, one_less);
            return;
        }
        let is_first = self.checks_left.swap(0, Ordering::Relaxed) > 0;
        if has_schema && is_first {
            note(&format!(
                "note: these records have a schema, but {} gets their bytes; `--schema-registry \
                 cluster` decodes them to JSON, and `--schema-registry off` omits this note",
                self.receiver
            ));
        }
    }
}

/// Decodes the records that a command prints, and warns once for each schema that fails, leaves a
/// field raw or allows two readings.
pub(crate) struct WarningDecoder {
    decoder: Decoder,
    /// For the parts that a pipe gets as bytes.
    kept_bytes: Option<KeptBytesNote>,
    encoding: Encoding,
    /// The schemas with a warning, and whether the part was decoded nevertheless.
    warned: HashSet<(SchemaKey, bool)>,
}

impl WarningDecoder {
    /// `parts` names the parts that the format shows decoded. Its argument says whether those that
    /// it prints as exact bytes get JSON instead. They do not for a program that has not asked for
    /// that, because the program may be copying records.
    pub(crate) fn for_printing(
        registry: &RegistryArgs,
        decoder: &Decoder,
        parts: impl Fn(bool) -> DecodedParts,
        encoding: Encoding,
        console: &Console,
    ) -> Self {
        let decoded =
            parts(registry.is_given() || encoding == Encoding::Readable || console.is_terminal());
        let on_terminal = parts(true);
        let kept = DecodedParts {
            key: on_terminal.key && !decoded.key,
            value: on_terminal.value && !decoded.value,
        };
        let kept_bytes =
            KeptBytesNote::new(decoder.clone().only(kept), "a pipe or a file", console);
        let is_surprising = (kept.key || kept.value) && encoding != Encoding::Base64;
        Self {
            decoder: decoder.clone().only(decoded),
            kept_bytes: is_surprising.then_some(kept_bytes),
            encoding,
            warned: HashSet::new(),
        }
    }

    /// Fails if the registry is unavailable: bytes in the place of all JSON would break a pipeline.
    pub(crate) async fn decode(
        &mut self,
        record: &ConsumedRecord,
    ) -> Result<DecodedRecord, Failure> {
        if let Some(kept_bytes) = &self.kept_bytes {
            kept_bytes.check(record).await;
        }
        let decoded = self.encoding.decode(&self.decoder, record).await;
        for (name, part) in [("key", &decoded.key), ("value", &decoded.value)] {
            let Some(part) = part else { continue };
            let problem = match (&part.json, part.annotations.raw_fields.first()) {
                (Ok(json), None) => {
                    let Some(other) = &part.annotations.other_reading else { continue };
                    format!(
                        "is printed as {json}, but means {other} if Apicurio's serializer has written it; later records \
                         of schema {} may have two readings too",
                        part.schema
                    )
                }
                (Err(error @ DecodeError::Unavailable { .. }), _) => {
                    let hint = "`--schema-registry off` prints the bytes";
                    let error = printable(&error.to_string());
                    return Err(Failure::failed(error.clone()).with_hint(hint));
                }
                (Err(error), _) => {
                    format!("is printed as bytes, and later records may be too: {error}")
                }
                (Ok(_), Some(path)) => format!(
                    "has a field that is printed raw, and later records may have too: {path} does not fit schema {}",
                    part.schema
                ),
            };
            if self.warned.len() < WARNINGS_MAX
                && self.warned.insert((part.schema, part.json.is_ok()))
            {
                let ConsumedRecord { topic, partition, offset, .. } = record;
                note(&format!(
                    "warning: the {name} at {topic}:{partition} offset {offset} {}",
                    printable(&problem)
                ));
            }
        }
        Ok(decoded)
    }
}
