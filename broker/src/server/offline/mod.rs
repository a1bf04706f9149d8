//! Work on the data folder of a broker that is not running.

pub(super) mod recover;
pub(super) mod restore;
