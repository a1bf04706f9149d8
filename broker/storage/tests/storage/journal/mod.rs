//! Proves the rules of the journal one by one, and pins its format. `crash/` and `compaction/` run
//! it through random crashes.

mod bench;
mod damage;
mod erasure;
mod golden;
mod losses;
mod rules;
