//! The operations and JSON types that the command line, the HTTP API and the console share.
