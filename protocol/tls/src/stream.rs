//! A TCP connection, plain or with TLS.
//!
//! Owns the socket and the buffers of TLS. Never waits with a deadline, except when it closes. A
//! plain stream adds no lock, copy or system call to the reads and writes of its socket.
//!
//! With TLS, bytes can wait in the stream in both directions, where the socket's readiness does not
//! show them: see [`ReadHalf::readable`] and [`WriteHalf::needs_flush`].

mod halves;
mod pacing;
mod records;
#[cfg(test)]
mod tests;

use std::future::poll_fn;
use std::io::{self, IoSlice};
use std::pin::Pin;
use std::sync::{Arc, Mutex};
use std::task::{Context, Poll};
use std::time::Duration;

use rustls::pki_types::{CertificateDer, ServerName};
use rustls::{ClientConfig, ClientConnection, Connection, ServerConfig, ServerConnection};
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt, ReadBuf};
use tokio::net::TcpStream;
use tokio::net::tcp::{OwnedReadHalf, OwnedWriteHalf};

pub use self::halves::{ReadHalf, WriteHalf};
use self::pacing::avoid_local_pacing;
pub use self::records::WRITE_BYTES_MAX;
use self::records::{Records, invalid, locked};

/// How long [`Stream::linger`] waits for the other side to close.
const LINGER_MAX: Duration = Duration::from_millis(500);

/// How many bytes [`Stream::linger`] discards meanwhile.
const LINGER_BYTES_MAX: u64 = 64 * 1024;

/// The label of the channel binding `tls-exporter` (RFC 9266).
const BINDING_LABEL: &[u8] = b"EXPORTER-Channel-Binding";

/// A TCP connection, plain or with TLS. Flush it after writing.
///
/// An end without `close_notify` reads as a normal end: in all our protocols, messages have
/// lengths.
#[derive(Debug)]
pub struct Stream {
    reader: OwnedReadHalf,
    writer: Arc<OwnedWriteHalf>,
    /// Both halves use the state of TLS, but in one task: nothing waits for the lock.
    records: Option<Box<Mutex<Records>>>,
}

/// A stream on its way to another runtime.
#[derive(Debug)]
pub struct Detached {
    socket: std::net::TcpStream,
    records: Option<Box<Mutex<Records>>>,
}

impl Stream {
    /// A stream without TLS.
    pub fn plain(socket: TcpStream) -> Self {
        // A system that refuses the option only loses the gain in speed.
        drop(avoid_local_pacing(&socket));
        let (reader, writer) = socket.into_split();
        Self { reader, writer: Arc::new(writer), records: None }
    }

    /// Performs the server's side of a handshake. If TLS fails, the error has the kind
    /// `InvalidData` and contains a [`rustls::Error`].
    pub async fn accept(socket: TcpStream, config: Arc<ServerConfig>) -> io::Result<Self> {
        let records = Records::new(ServerConnection::new(config).map_err(invalid)?.into());
        let mut stream = Self::plain(socket);
        if let Err(error) = stream.handshake(records).await {
            // In TLS 1.3 the client is already sending requests when its certificate is refused.
            stream.linger().await;
            return Err(error);
        }
        Ok(stream)
    }

    /// Performs the client's side of a handshake, with errors as in [`Self::accept`]. In TLS 1.3,
    /// the first read fails if the server refuses the client's certificate.
    pub async fn connect(
        socket: TcpStream,
        config: Arc<ClientConfig>,
        name: ServerName<'static>,
    ) -> io::Result<Self> {
        let records = Records::new(ClientConnection::new(config, name).map_err(invalid)?.into());
        let mut stream = Self::plain(socket);
        stream.handshake(records).await?;
        Ok(stream)
    }

    async fn handshake(&mut self, records: Box<Mutex<Records>>) -> io::Result<()> {
        poll_fn(|context| locked(&records).poll_handshake(&mut self.reader, context)).await?;
        self.records = Some(records);
        Ok(())
    }

    /// Whether the stream has TLS.
    pub const fn is_encrypted(&self) -> bool {
        self.records.is_some()
    }

    /// The verified certificates of the other side, its own first. Empty if it has shown none.
    pub fn peer_certificates(&self) -> Vec<CertificateDer<'static>> {
        self.with_tls(|tls| tls.peer_certificates().map(<[_]>::to_vec)).unwrap_or_default()
    }

    /// A value that only the two ends of this TLS connection share; `None` without TLS.
    pub fn channel_binding(&self) -> Option<[u8; 32]> {
        self.with_tls(|tls| {
            let binding = tls.export_keying_material([0; 32], BINDING_LABEL, Some(&[]));
            Some(binding.expect("a stream has completed its handshake"))
        })
    }

    fn with_tls<T>(&self, read: impl FnOnce(&Connection) -> Option<T>) -> Option<T> {
        read(locked(self.records.as_deref()?).connection())
    }

    /// The socket, for its options and addresses.
    pub fn socket(&self) -> &TcpStream {
        self.reader.as_ref()
    }

    /// The socket, for another thread that may have to shut it down.
    pub fn shared_socket(&self) -> Arc<OwnedWriteHalf> {
        Arc::clone(&self.writer)
    }

    /// The two directions, to wait for both at once.
    pub fn split(&mut self) -> (ReadHalf<'_>, WriteHalf<'_>) {
        let records = self.records.as_deref();
        let socket = (*self.writer).as_ref();
        (ReadHalf { socket: &mut self.reader, records }, WriteHalf { socket, records })
    }

    /// Removes the socket from its runtime. Fails while the socket is shared.
    pub fn detach(self) -> io::Result<Detached> {
        let writer = Arc::into_inner(self.writer);
        let writer = writer.ok_or_else(|| io::Error::other("the socket is shared"))?;
        let socket = self.reader.reunite(writer).map_err(io::Error::other)?.into_std()?;
        Ok(Detached { socket, records: self.records })
    }

    /// Closes the stream without waiting. Sends `close_notify` if the socket takes it: without
    /// that, clients with OpenSSL report an error.
    pub fn close(self) {
        if let Some(records) = &self.records {
            locked(records).try_close(self.socket());
        }
    }

    /// Closes the stream after a last message. Briefly discards what still arrives, because
    /// unread bytes would reset the connection before the other side has read the message.
    pub async fn linger(&mut self) {
        let drain = async {
            self.shutdown().await?;
            // On the heap, so that the tasks of all connections stay small.
            let mut discarded = vec![0; 1024];
            let mut rest = (&mut self.reader).take(LINGER_BYTES_MAX);
            while rest.read(&mut discarded).await? > 0 {}
            io::Result::Ok(())
        };
        drop(tokio::time::timeout(LINGER_MAX, drain).await);
    }
}

impl Detached {
    /// Registers the socket with the current runtime.
    pub fn attach(self) -> io::Result<Stream> {
        Ok(Stream { records: self.records, ..Stream::plain(TcpStream::from_std(self.socket)?) })
    }
}

impl AsyncRead for Stream {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        Pin::new(&mut self.split().0).poll_read(context, buffer)
    }
}

impl AsyncWrite for Stream {
    fn poll_write(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.split().1).poll_write(context, bytes)
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        slices: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.split().1).poll_write_vectored(context, slices)
    }

    fn is_write_vectored(&self) -> bool {
        true
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.split().1).poll_flush(context)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.split().1).poll_shutdown(context)
    }
}
