//! Socket options: small requests are sent at once, and unreachable peers are detected.

use std::io;
use std::time::Duration;

use socket2::{SockRef, TcpKeepalive};
use tokio::net::TcpStream;

use crate::system::set_unacknowledged_max;

/// The idle time before keep-alive probes. NATs and load balancers drop connections after a few
/// minutes without a packet.
const IDLE: Duration = Duration::from_secs(15);

/// The interval between probes.
const PROBE_PAUSE: Duration = Duration::from_secs(5);

/// The number of unanswered probes that closes the connection.
const PROBES: u32 = 3;

/// The minimum of the TCP user timeout: retransmissions take time.
const UNACKNOWLEDGED_MIN: Duration = Duration::from_secs(5);

/// Sets the options. Where the system supports it, the connection is closed when sent data stays
/// unacknowledged for `unacknowledged_max`.
pub(super) fn set_options(stream: &TcpStream, unacknowledged_max: Duration) -> io::Result<()> {
    stream.set_nodelay(true)?;
    let socket = SockRef::from(stream);
    let keepalive = TcpKeepalive::new().with_time(IDLE).with_interval(PROBE_PAUSE);
    socket.set_tcp_keepalive(&keepalive.with_retries(PROBES))?;
    set_unacknowledged_max(&socket, unacknowledged_max.max(UNACKNOWLEDGED_MIN))
}

#[cfg(test)]
mod tests {
    use tokio::net::TcpListener;

    use super::*;

    #[tokio::test]
    async fn unreachable_peers_are_detected() {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let stream = TcpStream::connect(listener.local_addr().unwrap()).await.unwrap();
        set_options(&stream, Duration::from_secs(30)).unwrap();
        let socket = SockRef::from(&stream);
        assert!(socket.keepalive().unwrap());
        assert_eq!(socket.tcp_keepalive_time().unwrap(), IDLE);
        #[cfg(target_os = "linux")]
        assert_eq!(socket.tcp_user_timeout().unwrap(), Some(Duration::from_secs(30)));
    }
}
