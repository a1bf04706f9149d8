//! The raw connection of tests without a runtime, with a timeout for every operation.

use std::io::{self, Read, Write};
use std::net::{Shutdown, TcpStream};
use std::time::Duration;

use bytes::Bytes;
use thalweg_protocol::frame::{FrameReader, decode_response_header};
use thalweg_protocol::native::ResponseHeader;

use super::frames::greeting;
use crate::testing::wait::DEADLINE;

/// Larger than any response.
const ANSWER_BYTES_MAX: usize = 256 * 1024 * 1024;

pub struct BlockingConnection {
    stream: TcpStream,
    frames: FrameReader,
}

impl BlockingConnection {
    pub fn connect(address: &str) -> io::Result<Self> {
        let stream = TcpStream::connect(address)?;
        stream.set_nodelay(true)?;
        stream.set_read_timeout(Some(DEADLINE))?;
        stream.set_write_timeout(Some(DEADLINE))?;
        Ok(Self { stream, frames: FrameReader::new(ANSWER_BYTES_MAX) })
    }

    /// Opens a connection and completes the handshake.
    pub fn greeted(address: &str) -> io::Result<Self> {
        let mut raw = Self::connect(address)?;
        raw.send(&greeting())?;
        match raw.answer()? {
            Some(header) if header.error.is_none() => Ok(raw),
            other => Err(io::Error::other(format!("the handshake was answered by {other:?}"))),
        }
    }

    /// Lets each read wait for at most this time.
    pub fn wait_at_most(&self, time: Duration) -> io::Result<()> {
        self.stream.set_read_timeout(Some(time))
    }

    pub fn send(&mut self, bytes: &[u8]) -> io::Result<()> {
        self.stream.write_all(bytes)
    }

    /// Sends a request, and returns the next frame. Panics if there is none.
    pub fn exchange(&mut self, request: &[u8]) -> Bytes {
        self.send(request).unwrap();
        self.frame().unwrap().expect("the broker has closed the connection")
    }

    /// Sends as much as the socket accepts without blocking.
    pub fn send_some(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.stream.set_nonblocking(true)?;
        let sent = self.stream.write(bytes);
        self.stream.set_nonblocking(false)?;
        sent
    }

    /// The header of the next response. `None` if the broker has closed the connection.
    pub fn answer(&mut self) -> io::Result<Option<ResponseHeader>> {
        let Some(frame) = self.frame()? else { return Ok(None) };
        let (header, _) = decode_response_header(frame).map_err(io::Error::other)?;
        Ok(Some(header))
    }

    /// The next frame without its length. `None` if the broker has closed the connection.
    pub fn frame(&mut self) -> io::Result<Option<Bytes>> {
        loop {
            // A client that speaks TLS gets an alert before the connection is closed.
            if self.frames.peek() == thalweg_tls::REFUSAL {
                self.frames.skip(thalweg_tls::REFUSAL.len());
            }
            if let Some(frame) = self.frames.next_frame().map_err(io::Error::other)? {
                return Ok(Some(frame));
            }
            let mut piece = [0; 16 * 1024];
            match self.stream.read(&mut piece) {
                Ok(0) => return Ok(None),
                Ok(count) => self.frames.buffer().extend_from_slice(&piece[..count]),
                // A reset also closes the connection.
                Err(error) if error.kind() == io::ErrorKind::ConnectionReset => return Ok(None),
                Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
                Err(error) => return Err(error),
            }
        }
    }

    /// Waits until the broker has closed the connection.
    pub fn closed(&mut self) -> io::Result<()> {
        while self.frame()?.is_some() {}
        Ok(())
    }

    /// Closes the sending side.
    pub fn finish(&self) {
        // Ignore the error if the connection is already closed.
        drop(self.stream.shutdown(Shutdown::Write));
    }
}
