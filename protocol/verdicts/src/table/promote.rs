//! The codes of `thalweg migrate promote`.

use crate::code::codes;

codes! {}
