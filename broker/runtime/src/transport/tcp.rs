//! Binds listeners and sets the options of accepted sockets.

use std::io::{self, IoSlice};
use std::net::SocketAddr;
use std::time::Duration;

use rustix::event::{PollFd, PollFlags, Timespec, poll};
use socket2::{Domain, Protocol, SockRef, Socket, TcpKeepalive, Type};
use tokio::net::{TcpListener, TcpStream};

use crate::system::{
    MORE_FOLLOWS, PEER_CLOSED, REUSE_TAKES_FROM_WILDCARD, limit_unacknowledged, limit_unsent,
};

/// Connections that may wait to be accepted. Beyond that the kernel makes clients retry.
const BACKLOG: i32 = 1024;

/// The range of unsent bytes that the kernel buffers for one connection, not counting bytes in
/// flight. Without a limit, it buffers up to 4 MiB for each client that does not read. A thousand
/// such clients use up the memory that the machine has for all its sockets, and packets of other
/// connections are dropped. Bytes in flight are not limited, so connections with a high latency are
/// still used fully. With more than the minimum, a large response needs fewer writes, which saves a
/// quarter of the broker's CPU time.
const UNSENT_BYTES: std::ops::RangeInclusive<usize> = 256 * 1024..=1024 * 1024;

/// Unsent bytes that all connections share beyond the minimum.
const UNSENT_BYTES_SHARED: usize = 64 * 1024 * 1024;

/// Idle time before the first keepalive probe. A peer whose machine has died never closes its
/// connection.
const IDLE: Duration = Duration::from_mins(1);

/// The time between two probes.
const PROBE_PAUSE: Duration = Duration::from_secs(10);

/// The connection ends after this many unanswered probes.
const PROBES: u32 = 3;

/// The idle time before each keepalive probe of a connection that has to notice a *cut*: a network
/// that drops all its packets.
const CUT_PROBE_PAUSE: Duration = Duration::from_secs(1);

/// The unanswered probes after which that connection ends.
const CUT_PROBES: u32 = 2;

/// Listens on `address`, or on a free port if the port is 0. Must be called within a runtime.
pub fn bind(address: SocketAddr) -> io::Result<TcpListener> {
    if REUSE_TAKES_FROM_WILDCARD && has_local_listener(address) {
        return Err(io::ErrorKind::AddrInUse.into());
    }
    let socket = Socket::new(Domain::for_address(address), Type::STREAM, Some(Protocol::TCP))?;
    // A restarted broker gets its port back although old connections linger in the kernel.
    socket.set_reuse_address(true)?;
    socket.set_nonblocking(true)?;
    socket.bind(&address.into())?;
    socket.listen(BACKLOG)?;
    TcpListener::from_std(socket.into())
}

/// Whether a program accepts connections at this address, if it is a loopback address.
fn has_local_listener(address: SocketAddr) -> bool {
    const WAIT_MAX: Duration = Duration::from_millis(200);
    address.ip().is_loopback()
        && address.port() != 0
        && std::net::TcpStream::connect_timeout(&address, WAIT_MAX).is_ok()
}

/// Sets the options of an accepted socket. Nagle's algorithm is off, because responses are written
/// whole: there is nothing to gather by waiting. Unread responses should wait in the log and not in
/// the kernel, so each connection may buffer the less, the more `connections` there are.
pub fn prepare(stream: &TcpStream, connections: usize) -> io::Result<()> {
    stream.set_nodelay(true)?;
    let socket = SockRef::from(stream);
    let keepalive = TcpKeepalive::new().with_time(IDLE).with_interval(PROBE_PAUSE);
    socket.set_tcp_keepalive(&keepalive.with_retries(PROBES))?;
    limit_unsent(&socket, unsent_bytes_max(connections))
}

/// Ends the connection once the peer's machine has been silent for 3 s. A slow process is not
/// silent, because its kernel answers.
///
/// TCP doubles the pause before each retransmission. A connection that outlives a cut can therefore
/// stand still for as long again after the cut has healed, while a new connection works at once.
pub fn end_when_cut(stream: &TcpStream) -> io::Result<()> {
    let socket = SockRef::from(stream);
    let keepalive = TcpKeepalive::new().with_time(CUT_PROBE_PAUSE).with_interval(CUT_PROBE_PAUSE);
    socket.set_tcp_keepalive(&keepalive.with_retries(CUT_PROBES))?;
    limit_unacknowledged(&socket, CUT_PROBE_PAUSE * (CUT_PROBES + 1))
}

/// Whether the peer has closed the connection, even if some of its bytes are still unread. Asks the
/// kernel, because Tokio may not have seen the end that arrived with the last bytes.
pub fn is_closed_by_peer(stream: &TcpStream) -> bool {
    let mut polled = [PollFd::new(stream, PollFlags::IN | PEER_CLOSED)];
    poll(&mut polled, Some(&Timespec::default())).is_ok()
        && polled[0].revents().intersects(PEER_CLOSED)
}

/// Writes bytes that get no packet of their own, because the caller's next write follows at once.
pub fn write_before_more(stream: &TcpStream, slices: &[IoSlice<'_>]) -> io::Result<usize> {
    SockRef::from(stream).send_vectored_with_flags(slices, MORE_FOLLOWS)
}

fn unsent_bytes_max(connections: usize) -> usize {
    let share = UNSENT_BYTES_SHARED / connections.max(1);
    share.clamp(*UNSENT_BYTES.start(), *UNSENT_BYTES.end())
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A thousand clients that never read had 2.3 GB in the kernel: all that the machine had for
    /// its sockets.
    #[tokio::test]
    #[cfg_attr(not(target_os = "linux"), ignore = "needs Linux")]
    async fn kernel_buffers_little_for_client_that_does_not_read() {
        let listener = bind("127.0.0.1:0".parse().unwrap()).unwrap();
        let _client = TcpStream::connect(listener.local_addr().unwrap()).await.unwrap();
        let (stream, _) = listener.accept().await.unwrap();
        prepare(&stream, 1_000).unwrap();
        assert!(SockRef::from(&stream).keepalive().unwrap());
        let response = vec![0; 1024 * 1024];
        let mut taken = 0;
        // A timeout is expected here: a full socket stays full.
        while tokio::time::timeout(Duration::from_millis(200), stream.writable()).await.is_ok() {
            match stream.try_write(&response) {
                Ok(count) => taken += count,
                Err(error) => assert_eq!(error.kind(), io::ErrorKind::WouldBlock),
            }
        }
        assert!((1..1024 * 1024).contains(&taken), "the kernel took {taken} bytes");
    }

    #[tokio::test]
    async fn port_of_another_listener_is_taken() {
        let listener = bind("127.0.0.1:0".parse().unwrap()).unwrap();
        let address = listener.local_addr().unwrap();
        assert!(has_local_listener(address));
        assert_eq!(bind(address).unwrap_err().kind(), io::ErrorKind::AddrInUse);
    }

    #[test]
    fn few_connections_may_buffer_more_than_many() {
        let kib = [0, 64, 128, 1_000, 100_000].map(|count| unsent_bytes_max(count) / 1024);
        assert_eq!(kib, [1024, 1024, 512, 256, 256]);
    }
}
