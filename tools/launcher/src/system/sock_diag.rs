//! Asks Linux for the process of one connection; `man 7 sock_diag` has the formats.
//!
//! A fault starts a lookup for every connection. Reading all of `/proc/net/tcp` for that is so slow
//! that the connections between healthy brokers time out on a busy machine.

#![expect(clippy::host_endian_bytes, reason = "netlink uses the byte order of the host")]

use std::fs;
use std::net::{Ipv4Addr, TcpListener, TcpStream};
use std::sync::LazyLock;

use rustix::net::{AddressFamily, RecvFlags, SendFlags, SocketFlags, SocketType, netlink};

const SOCK_DIAG_BY_FAMILY: u16 = 20;
const NLM_F_REQUEST: u16 = 1;
const AF_INET: u8 = 2;
const IPPROTO_TCP: u8 = 6;
const REQUEST_BYTES: u32 = 72;
const ALL_STATES: u32 = u32::MAX;
const ANY_INTERFACE: u32 = 0;
const NO_COOKIE: u64 = u64::MAX;

/// The position of `nlmsg_type` in a response.
const TYPE_AT: usize = 4;
/// The position of `idiag_inode` in a response.
const INODE_AT: usize = 84;

/// Whether the kernel finds a connection that exists. It gives the same error for an unknown
/// connection as for a missing module.
pub(super) fn is_available() -> bool {
    static IS_AVAILABLE: LazyLock<bool> = LazyLock::new(|| inode_of_own_connection().is_some());
    *IS_AVAILABLE
}

fn inode_of_own_connection() -> Option<u32> {
    let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).ok()?;
    let to = listener.local_addr().ok()?;
    let stream = TcpStream::connect(to).ok()?;
    inode(stream.local_addr().ok()?.port(), to.port())
}

/// The process among `candidates` whose socket has local port `port` and is connected to `to`.
pub(super) fn process_of_connection(port: u16, to: u16, candidates: &[u32]) -> Option<u32> {
    let link = format!("socket:[{}]", inode(port, to)?);
    candidates.iter().copied().find(|pid| holds(*pid, &link))
}

/// The inode of a connection's socket, unless its process has closed the socket.
fn inode(port: u16, to: u16) -> Option<u32> {
    let kernel = rustix::net::socket_with(
        AddressFamily::NETLINK,
        SocketType::DGRAM,
        SocketFlags::CLOEXEC,
        Some(netlink::SOCK_DIAG),
    );
    let kernel = kernel.ok()?;
    rustix::net::send(&kernel, &request(port, to), SendFlags::empty()).ok()?;
    // The kernel has answered when `send` returns.
    let mut response = [0; 512];
    rustix::net::recv(&kernel, &mut response, RecvFlags::DONTWAIT).ok()?;
    let is_found = response[TYPE_AT..].starts_with(&SOCK_DIAG_BY_FAMILY.to_ne_bytes());
    let inode = u32::from_ne_bytes(*response[INODE_AT..].first_chunk()?);
    (is_found && inode != 0).then_some(inode)
}

/// An `nlmsghdr` and an `inet_diag_req_v2` for a connection between two ports of 127.0.0.1.
fn request(port: u16, to: u16) -> Vec<u8> {
    let sequence_and_sender = [0; 8];
    let extensions_and_padding = [0; 2];
    let mut address = [0; 16];
    address[..4].copy_from_slice(&Ipv4Addr::LOCALHOST.octets());
    let fields: &[&[u8]] = &[
        &REQUEST_BYTES.to_ne_bytes(),
        &SOCK_DIAG_BY_FAMILY.to_ne_bytes(),
        &NLM_F_REQUEST.to_ne_bytes(),
        &sequence_and_sender,
        &[AF_INET, IPPROTO_TCP],
        &extensions_and_padding,
        &ALL_STATES.to_ne_bytes(),
        &port.to_be_bytes(),
        &to.to_be_bytes(),
        &address,
        &address,
        &ANY_INTERFACE.to_ne_bytes(),
        &NO_COOKIE.to_ne_bytes(),
    ];
    fields.concat()
}

fn holds(pid: u32, link: &str) -> bool {
    let Ok(descriptors) = fs::read_dir(format!("/proc/{pid}/fd")) else { return false };
    let mut links = descriptors.flatten().filter_map(|entry| fs::read_link(entry.path()).ok());
    links.any(|found| found.as_os_str() == link)
}
