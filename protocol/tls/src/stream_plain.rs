//! Takes the place of `stream.rs` without the feature `rustls`, with what the client needs.

use tokio::net::TcpStream;
pub use tokio::net::tcp::{ReadHalf, WriteHalf};

/// A plain TCP connection.
#[derive(Debug)]
pub struct Stream(TcpStream);

impl Stream {
    pub const fn plain(socket: TcpStream) -> Self {
        Self(socket)
    }

    pub const fn is_encrypted(&self) -> bool {
        false
    }

    pub const fn socket(&self) -> &TcpStream {
        &self.0
    }

    pub fn split(&mut self) -> (ReadHalf<'_>, WriteHalf<'_>) {
        self.0.split()
    }
}
