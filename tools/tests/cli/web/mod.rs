//! The HTTP API and the console of broker processes, over real sockets.

mod http;
