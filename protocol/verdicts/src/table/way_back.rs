//! The codes of the way back from a migration.

use crate::code::codes;

codes! {}
