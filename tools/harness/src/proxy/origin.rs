//! Finds the process that opened a connection on this machine. The proxies need it to isolate a broker in both directions.

use std::fs;

/// The process among `candidates` whose socket has local port `port` and is connected to `to`.
pub(super) fn process(port: u16, to: u16, candidates: &[u32]) -> Option<u32> {
    let table = fs::read_to_string("/proc/net/tcp").ok()?;
    let inode = table.lines().skip(1).find_map(|line| inode(line, port, to))?;
    let link = format!("socket:[{inode}]");
    candidates.iter().copied().find(|pid| holds(*pid, &link))
}

/// The inode in a line of the kernel's table, if the line is about this connection.
fn inode(line: &str, port: u16, to: u16) -> Option<&str> {
    let mut columns = line.split_whitespace().skip(1);
    let is = |address: &str, port| {
        address.rsplit_once(':').is_some_and(|(_, hex)| u16::from_str_radix(hex, 16) == Ok(port))
    };
    let (local, remote) = (columns.next()?, columns.next()?);
    (is(local, port) && is(remote, to)).then(|| columns.nth(6)).flatten()
}

fn holds(pid: u32, link: &str) -> bool {
    let Ok(descriptors) = fs::read_dir(format!("/proc/{pid}/fd")) else { return false };
    let mut links = descriptors.flatten().filter_map(|entry| fs::read_link(entry.path()).ok());
    links.any(|found| found.as_os_str() == link)
}

#[cfg(test)]
mod tests {
    use std::net::{TcpListener, TcpStream};

    use super::process;

    #[test]
    fn connection_is_traced_to_its_process() {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let to = listener.local_addr().unwrap().port();
        let stream = TcpStream::connect(("127.0.0.1", to)).unwrap();
        let port = stream.local_addr().unwrap().port();
        let own = std::process::id();
        assert_eq!(process(port, to, &[1, own]), Some(own));
        assert_eq!(process(port, to, &[]), None);
        assert_eq!(process(port, port, &[own]), None);
    }
}
