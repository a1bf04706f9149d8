//! Moves the records of TLS between a socket and rustls, with few system calls.
//!
//! Left to itself, rustls reads 4 KiB at a time. Here one read takes about as much as the caller
//! has room for, and one write sends many records. Both buffers exist only while they have content.

use std::fmt;
use std::io::{self, BufRead, Cursor, IoSlice, Write};
use std::pin::pin;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::task::{Context, Poll, ready};

use rustls::Connection;
use tokio::io::{AsyncReadExt, ReadBuf};
use tokio::net::TcpStream;
use tokio::net::tcp::OwnedReadHalf;

/// The most plaintext that one write encrypts, and so about the most that waits for a slow reader.
/// The plaintext and its records fit into the processor's cache together.
pub const WRITE_BYTES_MAX: usize = 128 * 1024;

/// The least room for one read from the socket: a whole record.
const READ_BYTES_MIN: usize = 17 * 1024;

/// The most room for one read from the socket.
const READ_BYTES_MAX: usize = 128 * 1024;

/// The most ciphertext that a client may send for its handshake, and later without any plaintext.
/// rustls would keep several messages of 64 KiB for a client that has not logged in. With this
/// limit, its receive buffer stays at the 32 KiB to which a whole record makes it grow.
const OVERHEAD_BYTES_MAX: usize = 24 * 1024;

/// The state of TLS on one connection.
pub(super) struct Records {
    connection: Connection,
    /// Ciphertext that rustls has not taken yet. Empty once all of it is taken.
    received: Cursor<Vec<u8>>,
    /// Ciphertext that rustls has taken since the last plaintext, or since the end of the
    /// handshake.
    overhead_bytes: usize,
}

impl Records {
    pub(super) fn new(mut connection: Connection) -> Box<Mutex<Self>> {
        connection.set_buffer_limit(Some(WRITE_BYTES_MAX));
        Box::new(Mutex::new(Self { connection, received: Cursor::default(), overhead_bytes: 0 }))
    }

    pub(super) const fn connection(&self) -> &Connection {
        &self.connection
    }

    /// Sends and receives until the handshake is complete.
    pub(super) fn poll_handshake(
        &mut self,
        socket: &mut OwnedReadHalf,
        context: &mut Context<'_>,
    ) -> Poll<io::Result<()>> {
        loop {
            ready!(self.poll_flush(socket.as_ref(), context))?;
            if !self.connection.is_handshaking() {
                self.overhead_bytes = 0;
                return Poll::Ready(Ok(()));
            }
            let has_input = self.has_ciphertext()
                || ready!(self.poll_receive(socket, READ_BYTES_MIN, context))? > 0;
            if !has_input || self.decrypt(socket.as_ref())? == 0 {
                return Poll::Ready(Err(io::ErrorKind::UnexpectedEof.into()));
            }
        }
    }

    /// Whether a read may succeed although the socket is not readable.
    pub(super) fn has_input(&self) -> bool {
        self.has_ciphertext() || !self.connection.wants_read()
    }

    fn has_ciphertext(&self) -> bool {
        !self.received.get_ref().is_empty()
    }

    /// Fills `buffer` with all plaintext that is at hand. Reads the socket only while there is
    /// none.
    pub(super) fn poll_read(
        &mut self,
        socket: &mut OwnedReadHalf,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let room = buffer.remaining();
        while buffer.remaining() > 0 {
            let mut plaintext = self.connection.reader();
            match plaintext.fill_buf() {
                Ok([]) => break,
                Ok(bytes) => {
                    let count = bytes.len().min(buffer.remaining());
                    buffer.put_slice(&bytes[..count]);
                    plaintext.consume(count);
                }
                Err(error) if error.kind() != io::ErrorKind::WouldBlock => {
                    return Poll::Ready(Err(error));
                }
                Err(_) => {
                    let has_input = self.has_ciphertext()
                        || (buffer.remaining() == room
                            && ready!(self.poll_receive(socket, room, context))? > 0);
                    if !has_input {
                        break;
                    }
                    self.decrypt(socket.as_ref())?;
                }
            }
        }
        Poll::Ready(Ok(()))
    }

    /// Reads about `room` bytes of ciphertext, and returns their number: 0 at the end.
    fn poll_receive(
        &mut self,
        socket: &mut OwnedReadHalf,
        room: usize,
        context: &mut Context<'_>,
    ) -> Poll<io::Result<usize>> {
        let mut received = Vec::with_capacity(room.clamp(READ_BYTES_MIN, READ_BYTES_MAX));
        let count = ready!(pin!(socket.read_buf(&mut received)).poll(context))?;
        if count > 0 {
            self.received = Cursor::new(received);
        }
        Poll::Ready(Ok(count))
    }

    /// Passes some ciphertext to rustls, and returns the number of bytes that it has taken.
    fn decrypt(&mut self, socket: &TcpStream) -> io::Result<usize> {
        let count = self.connection.read_tls(&mut self.received)?;
        if self.received.fill_buf()?.is_empty() {
            self.received = Cursor::default();
        }
        let state = self.connection.process_new_packets().map_err(|error| {
            // An alert tells the other side why.
            drop(self.connection.write_tls(&mut Nonblocking(socket)));
            invalid(error)
        })?;
        let has_plaintext = state.plaintext_bytes_to_read() > 0;
        self.overhead_bytes = if has_plaintext { 0 } else { self.overhead_bytes + count };
        if self.overhead_bytes > OVERHEAD_BYTES_MAX
            && matches!(self.connection, Connection::Server(_))
        {
            return Err(invalid(rustls::Error::General(format!(
                "the client's TLS handshake exceeds {OVERHEAD_BYTES_MAX} bytes; it must send fewer certificates"
            ))));
        }
        Ok(count)
    }

    /// Encrypts the start of `slices` once the socket has taken all earlier records.
    pub(super) fn poll_write(
        &mut self,
        socket: &TcpStream,
        context: &mut Context<'_>,
        slices: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        ready!(self.poll_flush(socket, context))?;
        let count = self.connection.writer().write_vectored(slices)?;
        // The plaintext counts as written even if the socket is full now.
        let _ = self.poll_flush(socket, context)?;
        Poll::Ready(Ok(count))
    }

    pub(super) fn poll_flush(
        &mut self,
        socket: &TcpStream,
        context: &mut Context<'_>,
    ) -> Poll<io::Result<()>> {
        while self.connection.wants_write() {
            let write = || self.connection.write_tls(&mut Nonblocking(socket));
            if ready!(poll_write_with(socket, context, write))? == 0 {
                return Poll::Ready(Err(io::ErrorKind::WriteZero.into()));
            }
        }
        Poll::Ready(Ok(()))
    }

    /// Queues `close_notify`, and sends as much as the socket takes at once.
    pub(super) fn try_close(&mut self, socket: &TcpStream) {
        self.connection.send_close_notify();
        drop(self.connection.write_tls(&mut Nonblocking(socket)));
    }
}

impl fmt::Debug for Records {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let version = self.connection.protocol_version();
        f.debug_struct("Records").field("version", &version).finish_non_exhaustive()
    }
}

/// Repeats `write` whenever the socket becomes writable, until it does not fail with `WouldBlock`.
pub(super) fn poll_write_with(
    socket: &TcpStream,
    context: &mut Context<'_>,
    mut write: impl FnMut() -> io::Result<usize>,
) -> Poll<io::Result<usize>> {
    loop {
        match write() {
            Err(error) if error.kind() == io::ErrorKind::WouldBlock => {
                ready!(socket.poll_write_ready(context))?;
            }
            result => return Poll::Ready(result),
        }
    }
}

/// Ignores poison: a panic ends the one task that uses the stream.
pub(super) fn locked(records: &Mutex<Records>) -> MutexGuard<'_, Records> {
    records.lock().unwrap_or_else(PoisonError::into_inner)
}

pub(super) fn invalid(error: rustls::Error) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, error)
}

/// A socket for rustls to write to. Fails with `WouldBlock` when it is full.
struct Nonblocking<'a>(&'a TcpStream);

impl Write for Nonblocking<'_> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.0.try_write(bytes)
    }

    fn write_vectored(&mut self, slices: &[IoSlice<'_>]) -> io::Result<usize> {
        self.0.try_write_vectored(slices)
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}
