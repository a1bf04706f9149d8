//! The codes of the update of a backup.

use crate::code::codes;

codes! {}
