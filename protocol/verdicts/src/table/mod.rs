//! The table of all codes, with a file for each command. `docs/reference/verdicts.md` is generated
//! from it, and `tidy` demands a test for each code.

pub mod attach;
pub mod backup;
mod commands;
pub mod copy;
pub mod erase;
pub mod export;
pub mod merge;
pub mod promote;
pub mod redrive;
pub mod rescue;
pub mod verify;
pub mod way_back;

pub use commands::{COMMANDS, CommandCodes};
