//! The parts of this package that differ between Linux and macOS.

#[cfg(target_os = "linux")]
mod sock_diag;

use std::io;
use std::process::Command;

/// Whether a bound socket that does not listen refuses connections, and lets another socket listen
/// on its port. On macOS it does neither.
pub(crate) const CAN_RESERVE_PORTS: bool = cfg!(target_os = "linux");

/// Fails if [`process_of_connection`] cannot work. A cut between brokers would then do nothing.
pub(crate) fn check_tracing() -> io::Result<()> {
    #[cfg(target_os = "linux")]
    if sock_diag::is_available() {
        return Ok(());
    }
    Command::new("lsof").arg("-v").output().map(drop).map_err(|error| {
        io::Error::other(format!("cannot run lsof to trace connections: {error}; install lsof"))
    })
}

/// The process among `candidates` whose socket has local port `port` and is connected to `to`. The
/// proxies need it to isolate a broker in both directions.
pub(crate) fn process_of_connection(port: u16, to: u16, candidates: &[u32]) -> Option<u32> {
    // A kernel that was built without `sock_diag` needs `lsof`, like macOS.
    #[cfg(target_os = "linux")]
    if sock_diag::is_available() {
        return sock_diag::process_of_connection(port, to, candidates);
    }
    find_with_lsof(port, to, candidates)
}

fn find_with_lsof(port: u16, to: u16, candidates: &[u32]) -> Option<u32> {
    let pids: Vec<String> = candidates.iter().map(u32::to_string).collect();
    let mut lsof = Command::new("lsof");
    lsof.args(["-nP", "-a", &format!("-iTCP:{port}"), "-p", &pids.join(","), "-Fpn"]);
    let listed = String::from_utf8(lsof.output().ok()?.stdout).ok()?;
    // A line `pPID` begins each process, and each of its sockets has a line `nLOCAL->REMOTE`.
    let mut pid = None;
    for line in listed.lines() {
        if let Some(number) = line.strip_prefix('p') {
            pid = number.parse().ok().filter(|pid| candidates.contains(pid));
        } else if line.contains(&format!(":{port}->")) && line.ends_with(&format!(":{to}")) {
            return pid;
        }
    }
    None
}

#[cfg(test)]
mod tests {
    use std::net::{TcpListener, TcpStream};

    use super::*;

    fn check(find: fn(u16, u16, &[u32]) -> Option<u32>) {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let to = listener.local_addr().unwrap().port();
        let stream = TcpStream::connect(("127.0.0.1", to)).unwrap();
        let port = stream.local_addr().unwrap().port();
        let own = std::process::id();
        assert_eq!(find(port, to, &[1, own]), Some(own));
        assert_eq!(find(port, to, &[]), None);
        assert_eq!(find(port, port, &[own]), None);
    }

    #[test]
    fn connection_is_traced_to_its_process() {
        check(process_of_connection);
    }

    #[test]
    #[ignore = "needs lsof"]
    fn connection_is_traced_with_lsof() {
        check(find_with_lsof);
    }
}
