//! Keeps the kernel from pacing connections within one machine.
//!
//! BBR sends each packet by a timer, also on loopback, where no link can be congested. Those timers
//! triple the broker's CPU time for reading. Reno does not pace, and Linux allows it to every user.
//! Connections between machines keep the congestion control that the operator has chosen.

use std::io;
use std::net::IpAddr;

use tokio::net::TcpStream;

/// Switches a connection within this machine to Reno. After an error, the socket is unchanged.
pub(super) fn avoid_local_pacing(socket: &TcpStream) -> io::Result<()> {
    if is_within_machine(socket.local_addr()?.ip(), socket.peer_addr()?.ip()) {
        #[cfg(target_os = "linux")]
        socket2::SockRef::from(socket).set_tcp_congestion(b"reno")?;
    }
    Ok(())
}

/// A connection to one of the machine's own addresses also comes from that address.
fn is_within_machine(local: IpAddr, peer: IpAddr) -> bool {
    peer.to_canonical().is_loopback() || peer == local
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn other_machines_keep_their_congestion_control() {
        for (local, peer, expected) in [
            ("127.0.0.1", "127.0.0.2", true),
            ("::1", "::1", true),
            ("::ffff:127.0.0.2", "::ffff:127.0.0.1", true),
            ("192.0.2.1", "192.0.2.1", true),
            ("192.0.2.1", "192.0.2.2", false),
            ("2001:db8::1", "2001:db8::2", false),
        ] {
            let found = is_within_machine(local.parse().unwrap(), peer.parse().unwrap());
            assert_eq!(found, expected, "{local} and {peer}");
        }
    }

    #[cfg(target_os = "linux")]
    #[tokio::test]
    async fn both_ends_on_loopback_use_reno() {
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
        let client = TcpStream::connect(listener.local_addr().unwrap()).await.unwrap();
        let (server, _) = listener.accept().await.unwrap();
        for stream in [client, server].map(crate::Stream::plain) {
            let name = socket2::SockRef::from(stream.socket()).tcp_congestion().unwrap();
            assert!(name.starts_with(b"reno"), "{}", String::from_utf8_lossy(&name));
        }
    }
}
