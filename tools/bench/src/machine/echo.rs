//! The round trip of one record over loopback, with or without a sync before the response.

use std::io::{self, Read, Write};
use std::net::{TcpListener, TcpStream};
use std::path::Path;
use std::thread;
use std::time::Duration;

use thalweg_operations::clock::Started;

use super::super::latency::Latencies;
use super::super::number::wide;
use super::segments::Segments;

/// The measurement ends after this many round trips, or after this time.
const ROUNDS: u64 = 20_000;
const TIME_MAX: Duration = Duration::from_secs(2);

#[derive(Clone, Copy, Debug)]
pub(super) struct Echo<'a> {
    /// The size of a request; a response has 8 bytes.
    pub(super) bytes: usize,
    /// If set, each request is written to a file in this folder and synced before the response.
    pub(super) synced_in: Option<&'a Path>,
}

/// Round trips of `bytes`, each written and synced in `folder` before the response.
pub(crate) fn synced_echo(folder: &Path, bytes: usize) -> io::Result<Latencies> {
    Echo { bytes, synced_in: Some(folder) }.run()
}

impl Echo<'_> {
    pub(super) fn run(self) -> io::Result<Latencies> {
        let listener = TcpListener::bind("127.0.0.1:0")?;
        let mut client = TcpStream::connect(listener.local_addr()?)?;
        let (server, _) = listener.accept()?;
        client.set_nodelay(true)?;
        server.set_nodelay(true)?;
        let bytes = wide(self.bytes) * ROUNDS;
        let file = self.synced_in.map(|folder| Segments::new(folder, "echo", bytes, bytes));
        let file = file.transpose()?;
        thread::scope(|scope| {
            let serving = scope.spawn(move || serve(server, file, self.bytes));
            let mut latencies = Latencies::new();
            let message = vec![b'x'; self.bytes];
            let mut response = [0; 8];
            let started = Started::now();
            let mut rounds = 0;
            while rounds < ROUNDS && started.elapsed() < TIME_MAX {
                let sent = Started::now();
                client.write_all(&message)?;
                client.read_exact(&mut response)?;
                if !is_warm_up(rounds, started.elapsed()) {
                    latencies.record(sent.elapsed());
                }
                rounds += 1;
            }
            drop(client);
            serving.join().unwrap_or_else(|_| Err(io::Error::other("the echo panicked")))?;
            Ok(latencies)
        })
    }
}

/// The first hundredth of the rounds or of the time is warm-up, whichever ends first.
fn is_warm_up(rounds: u64, elapsed: Duration) -> bool {
    rounds < ROUNDS / 100 && elapsed < TIME_MAX / 100
}

fn serve(mut stream: TcpStream, mut file: Option<Segments>, bytes: usize) -> io::Result<()> {
    let mut message = vec![0; bytes];
    loop {
        match stream.read_exact(&mut message) {
            Ok(()) => {}
            Err(error) if error.kind() == io::ErrorKind::UnexpectedEof => return Ok(()),
            Err(error) => return Err(error),
        }
        if let Some(file) = &mut file {
            file.append(&message)?;
            file.sync()?;
        }
        stream.write_all(&[0; 8])?;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn slow_syncs_end_the_warm_up() {
        assert!(is_warm_up(0, Duration::from_millis(15)));
        assert!(!is_warm_up(1, Duration::from_millis(30)));
        assert!(!is_warm_up(200, Duration::from_millis(5)));
    }
}
