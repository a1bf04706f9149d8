//! The two directions of a stream.

use std::future::poll_fn;
use std::io::{self, IoSlice};
use std::net::Shutdown;
use std::pin::Pin;
use std::sync::Mutex;
use std::task::{Context, Poll, ready};

use socket2::SockRef;
use tokio::io::{AsyncRead, AsyncWrite, Interest, ReadBuf};
use tokio::net::TcpStream;
use tokio::net::tcp::OwnedReadHalf;

use super::records::{Records, locked, poll_write_with};

/// Reads from a [`Stream`](crate::Stream).
#[derive(Debug)]
pub struct ReadHalf<'a> {
    pub(super) socket: &'a mut OwnedReadHalf,
    pub(super) records: Option<&'a Mutex<Records>>,
}

/// Writes to a [`Stream`](crate::Stream).
#[derive(Debug)]
pub struct WriteHalf<'a> {
    pub(super) socket: &'a TcpStream,
    pub(super) records: Option<&'a Mutex<Records>>,
}

impl ReadHalf<'_> {
    /// Waits until a read may succeed, so that the caller needs no buffer until then.
    pub async fn readable(&self) -> io::Result<()> {
        if self.records.is_some_and(|records| locked(records).has_input()) {
            return Ok(());
        }
        // The socket has a single reader, so its slot for a waker will do. `readable` of Tokio
        // would enter and leave a list of waiters each time.
        let socket: &TcpStream = (*self.socket).as_ref();
        poll_fn(|context| socket.poll_read_ready(context)).await
    }
}

impl WriteHalf<'_> {
    /// Whether the stream has TLS, so that a write reads its bytes in user space.
    pub const fn is_encrypted(&self) -> bool {
        self.records.is_some()
    }

    /// Whether written bytes still wait in the stream. Never true without TLS.
    pub fn needs_flush(&self) -> bool {
        self.records.is_some_and(|records| locked(records).connection().wants_write())
    }

    /// Writes by a system call of the caller's choice, which fails with `WouldBlock` while the
    /// socket is full.
    ///
    /// # Panics
    /// If the stream has TLS.
    pub fn poll_write_plain(
        &self,
        context: &mut Context<'_>,
        write: impl Fn(&TcpStream) -> io::Result<usize>,
    ) -> Poll<io::Result<usize>> {
        assert!(!self.is_encrypted(), "the bytes would bypass TLS");
        let socket = self.socket;
        poll_write_with(socket, context, || socket.try_io(Interest::WRITABLE, || write(socket)))
    }
}

impl AsyncRead for ReadHalf<'_> {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let Self { socket, records } = &mut *self;
        match records {
            None => Pin::new(socket).poll_read(context, buffer),
            Some(records) => locked(records).poll_read(socket, context, buffer),
        }
    }
}

impl AsyncWrite for WriteHalf<'_> {
    fn poll_write(
        self: Pin<&mut Self>,
        context: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        let socket = self.socket;
        match self.records {
            None => poll_write_with(socket, context, || socket.try_write(bytes)),
            Some(records) => locked(records).poll_write(socket, context, &[IoSlice::new(bytes)]),
        }
    }

    fn poll_write_vectored(
        self: Pin<&mut Self>,
        context: &mut Context<'_>,
        slices: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        let socket = self.socket;
        match self.records {
            None => poll_write_with(socket, context, || socket.try_write_vectored(slices)),
            Some(records) => locked(records).poll_write(socket, context, slices),
        }
    }

    fn is_write_vectored(&self) -> bool {
        true
    }

    fn poll_flush(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        match self.records {
            None => Poll::Ready(Ok(())),
            Some(records) => locked(records).poll_flush(self.socket, context),
        }
    }

    fn poll_shutdown(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        if let Some(records) = self.records {
            let mut records = locked(records);
            records.try_close(self.socket);
            ready!(records.poll_flush(self.socket, context))?;
        }
        Poll::Ready(SockRef::from(self.socket).shutdown(Shutdown::Write))
    }
}
