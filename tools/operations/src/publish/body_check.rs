//! Checks every record of a body, so that a bad line stores nothing.

use thalweg_protocol::batch::HEADER_BYTES;

use super::body::Body;
use super::check::{TopicRules, YieldPace, batch_bytes, too_large};
use super::schema_check::SchemaCheck;
use super::shape::LineFormat;
use crate::{Failure, FailureKind, Warned, values};

/// The most lines in a body, which bounds the list of failed lines.
const LINES_MAX: u32 = 1_000_000;

/// The most bytes in all records of a body. A key or header for every line makes them larger than
/// the body.
const RECORDS_BYTES_MAX: usize = 128 * 1024 * 1024;

/// The sizes of a body's records.
#[derive(Clone, Copy, Debug)]
pub(super) struct CheckedBody {
    /// Of the largest record, as [`TopicRules::check`] returns it.
    pub(super) largest_bytes: usize,
    /// The exact size of the body's batch, if the body is one record with a value.
    pub(super) single_bytes: Option<usize>,
}

pub(super) async fn check_body(
    body: &Body,
    shape: &LineFormat,
    rules: TopicRules,
    mut schemas: SchemaCheck,
) -> Result<Warned<CheckedBody>, Failure> {
    let mut largest = 0;
    let mut single_bytes = None;
    let mut total = 0;
    let mut warnings = Vec::new();
    let mut pace = YieldPace::default();
    let mut parts = body.parts(shape)?;
    while let Some((line, part)) = parts.read()? {
        let locate = |text| format!("{}: {text}; nothing was stored", body.name(line));
        let draft = body
            .checked(shape, &part)
            .map_err(|problem| Failure::new(FailureKind::Invalid, locate(problem)))?;
        if let Some(draft) = draft {
            let bytes = rules.check(shape, &draft).map_err(|it| it.map_text(locate))?;
            rules.kept_partition(shape, &part).map_err(|it| it.map_text(locate))?;
            for warning in schemas.check(shape, &draft).await.map_err(|it| it.map_text(locate))? {
                warnings.push(format!("{}: {warning}", body.name(line)));
            }
            single_bytes =
                (total == 0 && draft.value.is_some()).then(|| batch_bytes(shape, &draft));
            largest = largest.max(bytes);
            total += bytes - HEADER_BYTES;
        }
        if line > LINES_MAX || total > RECORDS_BYTES_MAX {
            return Err(too_large(locate(format!(
                "a body may have {} lines, and its records {} with their keys and headers: send several requests",
                values::grouped(LINES_MAX),
                values::size(RECORDS_BYTES_MAX as u64),
            ))));
        }
        if pace.is_due(part.len()) {
            tokio::task::yield_now().await;
        }
    }
    Ok(Warned { result: CheckedBody { largest_bytes: largest, single_bytes }, warnings })
}
