//! The speed at which bytes reach the page cache, the disk, other memory and a loopback socket.

use std::hint::black_box;
use std::io::{self, Read, Write};
use std::net::{TcpListener, TcpStream};
use std::path::Path;
use std::thread;
use std::time::Duration;

use thalweg_operations::clock::Started;

use super::super::number::wide;
use super::segments::Segments;

/// Maximum number of bytes written by `touch_memory`, and its time limit on a slow disk.
const TOUCHED_BYTES_MAX: u64 = 2 * 1024 * 1024 * 1024;
const TOUCH_TIME_MAX: Duration = Duration::from_secs(5);

/// One write to the page cache.
const WRITE_BYTES: usize = 64 * 1024;

/// The bytes that a control has moved, and the time that they took.
#[derive(Clone, Copy, Debug)]
pub(super) struct Transfer {
    pub(super) bytes: u64,
    pub(super) time: Duration,
}

/// Writes and deletes files, so that the next files get memory that was just used.
///
/// The host of a virtual machine reclaims unused memory. The first write to a reclaimed page is
/// many times slower than usual.
pub(crate) fn touch_memory(folder: &Path, bytes: u64) -> io::Result<()> {
    let bytes = bytes.min(TOUCHED_BYTES_MAX);
    // Do not fill up a disk that has little space left.
    if free_bytes(folder)? < 4 * bytes {
        return Ok(());
    }
    let files = folder.join("touched");
    std::fs::create_dir(&files)?;
    let written = page_cache(&files, "touched", bytes, TOUCH_TIME_MAX);
    std::fs::remove_dir_all(&files)?;
    written.map(drop)
}

pub(super) fn free_bytes(folder: &Path) -> io::Result<u64> {
    let space = rustix::fs::statvfs(folder)?;
    Ok(space.f_bavail.saturating_mul(space.f_frsize))
}

/// Writes `bytes` to new files.
pub(super) fn page_cache(
    folder: &Path,
    name: &str,
    bytes: u64,
    time_max: Duration,
) -> io::Result<Transfer> {
    let mut segments = Segments::new(folder, name, bytes, bytes)?;
    let chunk = vec![1; WRITE_BYTES];
    let started = Started::now();
    let mut written = 0;
    while written < bytes && started.elapsed() < time_max {
        segments.append(&chunk)?;
        written += wide(WRITE_BYTES);
    }
    Ok(Transfer { bytes: written, time: started.elapsed() })
}

/// Writes groups of `group_bytes` and syncs each before the next.
pub(super) fn synced(
    folder: &Path,
    group_bytes: usize,
    bytes: u64,
    time_max: Duration,
) -> io::Result<Transfer> {
    let name = format!("synced-{group_bytes}");
    let mut segments = Segments::new(folder, &name, bytes, bytes)?;
    let group = vec![1; group_bytes];
    let started = Started::now();
    let mut written = 0;
    while written < bytes && started.elapsed() < time_max {
        segments.append(&group)?;
        segments.sync()?;
        written += wide(group_bytes);
    }
    Ok(Transfer { bytes: written, time: started.elapsed() })
}

/// One copy in memory.
const BATCH_BYTES: usize = 64 * 1024;

/// More than any cache holds.
const TARGET_BYTES: usize = 256 * 1024 * 1024;

/// How often the target is filled.
const ROUNDS: u64 = 4;

/// Copies a batch from the CPU's cache to memory outside of it, as an append does.
pub(super) fn copy() -> Transfer {
    let batch = vec![1_u8; BATCH_BYTES];
    let mut target = vec![0_u8; TARGET_BYTES];
    // The first round makes the kernel allocate the pages.
    fill(&mut target, &batch);
    let started = Started::now();
    for _ in 0..ROUNDS {
        fill(black_box(&mut target), black_box(&batch));
    }
    Transfer { bytes: ROUNDS * wide(TARGET_BYTES), time: started.elapsed() }
}

fn fill(target: &mut [u8], batch: &[u8]) {
    for chunk in target.as_chunks_mut::<BATCH_BYTES>().0 {
        chunk.copy_from_slice(batch);
    }
}

/// The size of a write to a socket, and the largest read.
const CHUNK_BYTES: usize = 1024 * 1024;

/// Streams `bytes` over each loopback connection to a reader that discards them, for at most
/// `time_max`.
pub(super) fn stream(connections: u64, bytes: u64, time_max: Duration) -> io::Result<Transfer> {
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
        Ok(Transfer { bytes: read, time: started.elapsed() })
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
        let read = stream(2, 1 << 30, Duration::ZERO).unwrap().bytes;
        assert_eq!(read, 2 * wide(CHUNK_BYTES));
    }
}
