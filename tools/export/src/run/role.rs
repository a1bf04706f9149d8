//! Decides which of several exporters writes to a table. Pure.
//!
//! The roles only save work: the condition of each commit keeps the table right in any case.
//!
//! ```text
//!     Active  -> Standby: another exporter has moved the positions
//!     Standby -> Active:  the table has been behind and unchanged for three intervals
//! ```

const STALLED_INTERVALS_MAX: u8 = 3;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum ExporterRole {
    Active,
    Standby {
        /// The number of consecutive rounds that have found the table behind and unchanged.
        stalled_rounds: u8,
    },
}

impl ExporterRole {
    /// The role after another exporter's commit.
    pub(super) const OVERTAKEN: Self = Self::Standby { stalled_rounds: 0 };

    /// The role in a round that finds the table behind its topic, or not.
    pub(super) const fn in_round(self, is_behind: bool) -> Self {
        match self {
            Self::Standby { .. } if !is_behind => Self::OVERTAKEN,
            Self::Standby { stalled_rounds } if stalled_rounds < STALLED_INTERVALS_MAX => {
                Self::Standby { stalled_rounds: stalled_rounds + 1 }
            }
            _ => Self::Active,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn standby_takes_over_after_three_stalled_intervals() {
        let after = |rounds: &[bool]| {
            rounds.iter().copied().fold(ExporterRole::OVERTAKEN, ExporterRole::in_round)
        };
        assert_ne!(after(&[true, true, true, false, true, true, true]), ExporterRole::Active);
        assert_eq!(after(&[true, true, true, true]), ExporterRole::Active);
        assert_eq!(after(&[true, true, true, true, false]), ExporterRole::Active);
    }
}
