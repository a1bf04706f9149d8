//! Local ports that no other program gets.

use std::io;
use std::net::{Ipv4Addr, SocketAddr};

use tokio::net::TcpSocket;

use crate::system::CAN_RESERVE_PORTS;

/// Reserves a port until it is dropped. Connections are refused, unless a program is given this
/// address and listens there. On macOS the port is only known to have been free.
#[derive(Debug)]
pub struct ClosedPort {
    pub address: String,
    port: u16,
    /// Bound but not listening, so that no other program is assigned the port.
    _socket: Option<TcpSocket>,
}

impl ClosedPort {
    /// Reserves this port of 127.0.0.1, or a free port for 0.
    pub fn bind(port: u16) -> io::Result<Self> {
        let socket = TcpSocket::new_v4()?;
        // Programs that also set this option can listen on the port explicitly, but the system does
        // not assign it to anyone.
        socket.set_reuseaddr(true)?;
        socket.bind((Ipv4Addr::LOCALHOST, port).into())?;
        let address = socket.local_addr()?;
        let socket = CAN_RESERVE_PORTS.then_some(socket);
        Ok(Self { address: address.to_string(), port: address.port(), _socket: socket })
    }

    /// Reserves a free port for a test, or panics.
    pub fn reserve() -> Self {
        Self::bind(0).expect("a port is free")
    }

    pub fn socket_address(&self) -> SocketAddr {
        (Ipv4Addr::LOCALHOST, self.port).into()
    }
}
