//! The program behind `thalweg export`.

fn main() {}
