//! TLS for broker and client: key files, configurations and the stream.
