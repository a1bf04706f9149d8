//! The loopback stream: how fast bytes reach a reader that discards them.

use std::io::{self, Read, Write};
use std::net::{TcpListener, TcpStream};
use std::thread;
use std::time::Duration;

use thalweg_operations::clock::Started;

use super::super::number::wide;

/// The size of a write, and the largest read.
const CHUNK_BYTES: usize = 1024 * 1024;

/// Streams `bytes` over each connection for at most `time_max`; returns the received bytes and the
/// time.
pub(super) fn stream(
    connections: u64,
    bytes: u64,
    time_max: Duration,
) -> io::Result<(u64, Duration)> {
    let listener = TcpListener::bind("127.0.0.1:0")?;
    let address = listener.local_addr()?;
    thread::scope(|scope| {
        let started = Started::now();
        let mut readers = Vec::new();
        for _ in 0..connections {
            let writer = TcpStream::connect(address)?;
            let (reader, _) = listener.accept()?;
            scope.spawn(move || write(writer, bytes, started, time_max));
            readers.push(scope.spawn(move || read(reader)));
        }
        let mut read = 0;
        for reader in readers {
            read += reader.join().unwrap_or_else(|_| Err(io::Error::other("a reader panicked")))?;
        }
        Ok((read, started.elapsed()))
    })
}

fn write(mut stream: TcpStream, bytes: u64, started: Started, time_max: Duration) {
    let chunk = vec![b'x'; CHUNK_BYTES];
    let mut written = 0;
    // On a busy machine this thread may start after `time_max`; it still sends one chunk.
    let continues = |written| written == 0 || written < bytes && started.elapsed() < time_max;
    // Errors need no report: the reader counts what arrives.
    while continues(written) && stream.write_all(&chunk).is_ok() {
        written += wide(CHUNK_BYTES);
    }
}

fn read(mut stream: TcpStream) -> io::Result<u64> {
    let mut buffer = vec![0; CHUNK_BYTES];
    let mut bytes = 0;
    loop {
        match stream.read(&mut buffer)? {
            0 => return Ok(bytes),
            read => bytes += wide(read),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn late_writer_sends_one_chunk() {
        let (read, _) = stream(2, 1 << 30, Duration::ZERO).unwrap();
        assert_eq!(read, 2 * wide(CHUNK_BYTES));
    }
}
