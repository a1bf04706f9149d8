//! TLS for broker and client: key files, configurations and the stream.

mod stream;

pub use stream::{Detached, ReadHalf, Stream, WRITE_BYTES_MAX, WriteHalf};
