//! Connects a client in this process to another broker.

use std::io;
use std::time::Duration;

use thalweg_protocol::BrokerId;
use thalweg_tls::{Cause, HandshakeError, Stream, server_name};
use tokio::net::TcpStream;
use tokio::time::Instant;

use super::links::PeerLinks;
use crate::config::TlsMode;

/// Shorter than the client's own limit, so that the client reports the cause.
const REACH_MAX: Duration = Duration::from_secs(3);

impl PeerLinks {
    /// Opens a stream to the address at which `broker` has proved its identity to this broker. Its
    /// address for clients may be unreachable from here, or lead to another broker, as in a
    /// container.
    ///
    /// In the mode `mutual`, the stream has this broker's certificate if `may_show_certificate` is
    /// true.
    pub(in crate::server) async fn open_for_client(
        &self,
        broker: BrokerId,
        may_show_certificate: bool,
    ) -> io::Result<Stream> {
        let link = self.broker(broker);
        let deadline = Instant::now() + REACH_MAX;
        let peer = link.connection(self.credentials(), || self.known(broker), deadline).await;
        let peer = peer.map_err(io::Error::other)?;
        let socket = TcpStream::connect(peer.address()).await?;
        let Some(tls) = &self.options.security.tls else { return Ok(Stream::plain(socket)) };
        let with_certificate = may_show_certificate && tls.mode() == TlsMode::Mutual;
        let config = tls.config(with_certificate).map_err(io::Error::other)?;
        let name = server_name(peer.host()).map_err(io::Error::other)?;
        match Stream::connect(socket, config, name).await.map_err(HandshakeError::from) {
            Err(error) if tls.mode() == TlsMode::Optional && error.cause() == Cause::NotTls => {
                Ok(Stream::plain(TcpStream::connect(peer.address()).await?))
            }
            connected => connected.map_err(io::Error::other),
        }
    }
}
