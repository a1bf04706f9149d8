//! The parts that several themes of these tests share.

pub mod copier;
pub mod metadata;
pub mod schemas;
pub mod sendfile;
pub mod trash;
