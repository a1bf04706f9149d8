//! The codes of `thalweg queue redrive`.

use crate::code::codes;

codes! {}
