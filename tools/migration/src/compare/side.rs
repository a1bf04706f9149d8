//! The two logs of a comparison.

/// One cluster of a migration. As a number, it is an index into a pair of values.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Side {
    Source,
    /// The target, also after the mirror's promotion.
    Mirror,
}
