//! The codes of `thalweg migrate rescue`.

use crate::code::codes;

codes! {}
