//! The codes of `thalweg remote attach`.

use crate::code::codes;

codes! {}
