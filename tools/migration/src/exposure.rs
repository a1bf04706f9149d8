//! Finds out whether a copy would bring protected records into a cluster where anybody can read
//! them.

use thalweg_client::{Admin, CallError, ErrorCode};
use thalweg_operations::{Failure, FailureKind};
use thalweg_verdicts::table::{copy, rescue, way_back};
use thalweg_verdicts::{Finding, Subject, Verdict};

use crate::inventory::of_source;
use crate::source::{Protection, Source};

/// The guards of both clusters.
#[derive(Debug, Default)]
pub(crate) struct Exposure {
    source: Protection,
    is_target_open: bool,
}

impl Exposure {
    pub(crate) async fn read(admin: &Admin, source: &Source) -> Result<Self, Failure> {
        let source = source.protection().await.map_err(|error| of_source(&error))?;
        Ok(Self { source, is_target_open: Box::pin(is_open(admin)).await? })
    }

    const fn opens_in_target(&self) -> bool {
        self.source.is_protected && self.is_target_open
    }

    /// `copies_acls` tells whether the copier adds the source's ACLs to the target.
    pub(crate) fn of_copier(&self, copies_acls: bool) -> Verdict {
        if self.opens_in_target() {
            return Verdict::from_iter([Finding::new(copy::TARGET_OPEN, Subject::Everything)]);
        }
        let omissions = self.source.denials_left_out.iter().filter(|_| copies_acls);
        let finding = || Finding::new(copy::DENIAL_LEFT_OUT, Subject::Everything);
        omissions.map(|omission| finding().with("omission", omission)).collect()
    }

    pub(crate) fn of_rescue(&self) -> Option<Finding> {
        self.opens_in_target().then(|| Finding::new(rescue::TARGET_OPEN, Subject::Everything))
    }

    pub(crate) fn of_way_back(&self) -> Option<Finding> {
        (!self.source.is_protected && !self.is_target_open)
            .then(|| Finding::new(way_back::SOURCE_OPEN, Subject::Everything))
    }
}

/// Whether any broker of the target serves clients without checking their rights.
async fn is_open(admin: &Admin) -> Result<bool, Failure> {
    let mut answers = Vec::new();
    let mut silence = String::new();
    for broker in admin.security_status().await? {
        match broker.status {
            Ok(status) => answers.push(status.access_mode != "enforce"),
            // A description of the cluster needs the same right. If only this request is denied,
            // the broker has the mode `report`, or serves clients without a login.
            Err(CallError::Refused { error, .. }) if error.code == ErrorCode::NotAuthorized => {
                answers.push(match admin.describe_cluster().await {
                    Err(error) if error.code() == Some(ErrorCode::NotAuthorized) => false,
                    described => described.map(|_| true)?,
                });
            }
            Err(error) => silence = error.to_string(),
        }
    }
    if answers.is_empty() {
        let text = format!("no broker of the target tells its access.mode: {silence}");
        return Err(Failure::new(FailureKind::Unavailable, text));
    }
    Ok(answers.contains(&true))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::tests::assert_codes;

    fn exposure(is_protected: bool, is_target_open: bool) -> Exposure {
        Exposure { source: Protection { is_protected, ..Protection::default() }, is_target_open }
    }

    #[test]
    fn only_a_copy_into_the_open_cluster_is_a_finding() {
        for alike in [exposure(true, false), exposure(false, true)] {
            assert_codes(alike.of_copier(true), &[]);
            assert_codes(alike.of_rescue().into_iter().chain(alike.of_way_back()), &[]);
        }
        let open_target = exposure(true, true);
        assert_codes(open_target.of_copier(false), &[copy::TARGET_OPEN]);
        assert_codes(open_target.of_rescue(), &[rescue::TARGET_OPEN]);
        assert_codes(open_target.of_way_back(), &[]);
        let open_source = exposure(false, false);
        assert_codes(open_source.of_copier(true), &[]);
        assert_codes(open_source.of_way_back(), &[way_back::SOURCE_OPEN]);
    }

    #[test]
    fn denial_is_missed_only_if_other_acls_are_copied() {
        let mut exposure = exposure(true, false);
        exposure.source.denials_left_out.push("it names no user".to_owned());
        assert_codes(exposure.of_copier(true), &[copy::DENIAL_LEFT_OUT]);
        assert_codes(exposure.of_copier(false), &[]);
    }
}
