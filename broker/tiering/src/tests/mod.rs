//! Tests across the layers of this package. Objects come from a real log on a simulated disk, and
//! reads are compared with it.

mod cache;
mod fixture;
mod format;
mod objects;
mod rewrites;
mod stores;
mod times;
