//! Tests of the pure verdicts.

mod codes;
mod random;
