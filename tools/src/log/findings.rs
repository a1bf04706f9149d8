//! The results of a check: damage, notes, and totals per partition.

use std::path::Path;

use serde::Serialize;

#[derive(Debug, Default, Serialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub(crate) struct FileFindings {
    pub(super) files: u64,
    pub(super) bytes: u64,
    pub(super) partitions: Vec<Sum>,
    /// Damage: records or files that differ from what was written.
    pub(super) damages: Vec<FileFinding>,
    /// Problems that the next start of a broker repairs or ignores.
    pub(super) notes: Vec<FileFinding>,
}

/// A damaged or unusual place in a file.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub(super) struct FileFinding {
    pub(super) file: String,
    /// The affected range of bytes, if any.
    pub(super) bytes: Option<(u64, u64)>,
    /// The offsets that are lost there: the first, and one after the last.
    pub(super) offsets: Option<(i64, i64)>,
    pub(super) what: String,
}

/// Totals of one partition.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub(super) struct Sum {
    pub(super) folder: String,
    /// The topic's name at the time when the folder was created, if the folder has it.
    pub(super) topic: Option<String>,
    pub(super) partition: Option<i32>,
    pub(super) segments: u64,
    pub(super) batches: u64,
    pub(super) records: u64,
    pub(super) bytes: u64,
    /// The log start and the log end.
    pub(super) offsets: Option<(i64, i64)>,
}

impl FileFinding {
    /// A finding about a whole file.
    pub(super) fn of_file(file: &Path, what: impl Into<String>) -> Self {
        Self { file: file.display().to_string(), bytes: None, offsets: None, what: what.into() }
    }

    /// A finding about a range of a file.
    pub(super) fn of_bytes(file: &Path, from: u64, to: u64, what: impl Into<String>) -> Self {
        Self { bytes: Some((from, to)), ..Self::of_file(file, what) }
    }

    /// Adds the range of lost offsets.
    #[must_use]
    pub(super) fn with_offsets(self, from: i64, to: i64) -> Self {
        Self { offsets: Some((from, to)), ..self }
    }

    /// Formats the finding for people.
    pub(super) fn text(&self) -> String {
        let bytes = self.bytes.map_or_default(|(from, to)| format!(" bytes {from} to {to}"));
        let offsets = match self.offsets {
            Some((from, to)) if from < to => format!(" offsets {from} to {}", to - 1),
            _ => String::new(),
        };
        let colon = if bytes.is_empty() && offsets.is_empty() { "" } else { ":" };
        format!("{}{colon}{bytes}{offsets}: {}", self.file, self.what)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_finding_names_bytes_and_offsets() {
        let file = Path::new("x.log");
        let finding = FileFinding::of_bytes(file, 10, 90, "zeros").with_offsets(5, 9);
        assert_eq!(finding.text(), "x.log: bytes 10 to 90 offsets 5 to 8: zeros");
        assert_eq!(FileFinding::of_file(file, "gone").text(), "x.log: gone");
    }
}
