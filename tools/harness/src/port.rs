//! Local ports that no other program gets.

use std::io;
use std::net::{Ipv4Addr, SocketAddr, SocketAddrV4};
use std::os::fd::OwnedFd;

use rustix::net::sockopt::set_socket_reuseaddr;
use rustix::net::{AddressFamily, SocketFlags, SocketType, bind, getsockname, socket_with};

/// Reserves a port until it is dropped. Connections are refused, unless a program is given this address and listens there.
#[derive(Debug)]
pub struct ClosedPort {
    pub address: String,
    port: u16,
    /// Bound but not listening, so that no other program is assigned the port.
    _socket: OwnedFd,
}

impl ClosedPort {
    /// Reserves this port of 127.0.0.1, or a free port for 0.
    pub fn bind(port: u16) -> io::Result<Self> {
        let flags = SocketFlags::CLOEXEC;
        let socket = socket_with(AddressFamily::INET, SocketType::STREAM, flags, None)?;
        // Programs that also set this option can listen on the port explicitly, but the system does not assign it to anyone.
        set_socket_reuseaddr(&socket, true)?;
        bind(&socket, &SocketAddrV4::new(Ipv4Addr::LOCALHOST, port))?;
        let address = SocketAddrV4::try_from(getsockname(&socket)?)?;
        Ok(Self { address: address.to_string(), port: address.port(), _socket: socket })
    }

    /// Reserves a free port, or panics.
    #[cfg(feature = "testing")]
    pub fn reserve() -> Self {
        Self::bind(0).expect("a port is free")
    }

    pub fn socket_address(&self) -> SocketAddr {
        (Ipv4Addr::LOCALHOST, self.port).into()
    }
}
