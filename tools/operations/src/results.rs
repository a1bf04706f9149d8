//! Results that come with a caveat.

use schemars::JsonSchema;
use serde::Serialize;
use thalweg_client::admin::MissingShard;

use crate::failure::Failure;
use crate::failure_kind::FailureKind;

/// The result of an operation that has succeeded, but perhaps not as its user meant it.
#[derive(Clone, Debug, Serialize, JsonSchema)]
#[schemars(rename = "{T}WithWarnings")]
pub struct Warned<T> {
    #[serde(flatten)]
    pub result: T,
    /// Texts for people, which the command line prints on standard error.
    pub warnings: Vec<String>,
}

/// A list that is collected from the shards of all coordinators.
#[derive(Clone, Debug)]
pub struct Listing<T> {
    pub items: Vec<T>,
    /// The reason why items are missing.
    pub gap: Option<String>,
}

impl<T> Listing<T> {
    /// `noun` names the items, in the plural.
    pub(crate) fn new(items: Vec<T>, noun: &str, missing: &[MissingShard]) -> Self {
        let why: Vec<&str> = missing.iter().map(|it| it.error.message.as_str()).collect();
        let gap = (!why.is_empty())
            .then(|| format!("{noun} are missing from the list: {}", why.join("; ")));
        Self { items, gap }
    }

    /// Fails if items are missing, so that programs do not take the list for complete.
    pub fn check(&self) -> Result<(), Failure> {
        self.gap.as_ref().map_or(Ok(()), |gap| Err(Failure::new(FailureKind::Unavailable, gap)))
    }
}

#[cfg(test)]
mod tests {
    use thalweg_client::{ApiError, ErrorCode, PartitionIndex};

    use super::*;

    #[test]
    fn incomplete_list_is_a_failure_with_its_reasons() {
        Listing::<()>::new(Vec::new(), "groups", &[]).check().unwrap();
        let shard = |number, why: &str| MissingShard {
            shard: PartitionIndex::new(number),
            error: ApiError::new(ErrorCode::Internal, why),
        };
        let missing = [shard(3, "shard 3: given up"), shard(7, "shard 7: loading")];
        assert_eq!(
            Listing::<()>::new(Vec::new(), "groups", &missing).check().unwrap_err().into_text(),
            "groups are missing from the list: shard 3: given up; shard 7: loading"
        );
    }
}
