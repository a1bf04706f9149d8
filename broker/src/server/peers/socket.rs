//! Sends and receives the frames of a handshake between brokers.

use std::io;

use bytes::Bytes;
use thalweg_protocol::codec::Chunks;
use thalweg_protocol::frame::FrameReader;
use thalweg_tls::Stream;
use tokio::io::{AsyncReadExt, AsyncWriteExt};

/// A socket and the bytes that have arrived on it.
pub(super) struct FrameSocket<'a> {
    pub(super) stream: &'a mut Stream,
    pub(super) frames: &'a mut FrameReader,
}

impl FrameSocket<'_> {
    /// Receives the next frame. The reader limits its size.
    pub(super) async fn receive(&mut self) -> io::Result<Bytes> {
        loop {
            let frame = self.frames.next_frame();
            let invalid = |error| io::Error::new(io::ErrorKind::InvalidData, error);
            if let Some(frame) = frame.map_err(invalid)? {
                return Ok(frame);
            }
            if self.stream.read_buf(self.frames.buffer()).await? == 0 {
                return Err(io::ErrorKind::UnexpectedEof.into());
            }
        }
    }

    pub(super) async fn send(&mut self, frame: Chunks) -> io::Result<()> {
        for chunk in frame {
            self.stream.write_all(&chunk).await?;
        }
        self.stream.flush().await
    }
}
