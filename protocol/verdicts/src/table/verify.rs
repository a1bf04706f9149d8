//! The codes of `thalweg migrate verify`.

use crate::code::codes;

codes! {}
