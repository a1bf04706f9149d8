//! The atomics through which appends and the flusher communicate. In the test `interleavings`,
//! which compiles the same source file, they are loom's.

pub(crate) use std::sync::atomic::{AtomicU8, Ordering};
