//! Vectored writes of chunks to one socket.

use std::collections::VecDeque;
use std::io::{self, IoSlice};

use bytes::{Buf, Bytes};
use tokio::net::TcpStream;

/// The most chunks in one write. The kernel takes 1,024, but more than 64 gain nothing.
const CHUNKS_MAX: usize = 64;

/// Writes as much as the socket takes now and returns the number of bytes; waits while it takes nothing. Written bytes
/// leave `chunks`. Dropping the future loses nothing, because it ends as soon as bytes were written.
pub(super) async fn write_some(
    stream: &TcpStream,
    chunks: &mut VecDeque<Bytes>,
) -> io::Result<usize> {
    loop {
        match try_write(stream, chunks) {
            Err(error) if error.kind() == io::ErrorKind::WouldBlock => stream.writable().await?,
            result => return result,
        }
    }
}

fn try_write(stream: &TcpStream, chunks: &mut VecDeque<Bytes>) -> io::Result<usize> {
    let mut slices = [IoSlice::new(&[]); CHUNKS_MAX];
    let mut count = 0;
    for (slice, chunk) in slices.iter_mut().zip(&*chunks) {
        *slice = IoSlice::new(chunk);
        count += 1;
    }
    let written = stream.try_write_vectored(slices.get(..count).unwrap_or_default())?;
    if written == 0 && !chunks.is_empty() {
        return Err(io::ErrorKind::WriteZero.into());
    }
    advance(chunks, written);
    Ok(written)
}

fn advance(chunks: &mut VecDeque<Bytes>, mut written: usize) {
    while let Some(chunk) = chunks.front_mut() {
        if written < chunk.len() {
            chunk.advance(written);
            break;
        }
        written -= chunk.len();
        chunks.pop_front();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn advance_across_chunks() {
        let mut chunks = VecDeque::from([&b"abc"[..], b"defg", b"hi"].map(Bytes::from_static));
        advance(&mut chunks, 5);
        assert_eq!(chunks, [&b"fg"[..], b"hi"]);
        advance(&mut chunks, 4);
        assert!(chunks.is_empty());
    }
}
