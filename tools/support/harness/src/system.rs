//! The parts of the harness that differ between Linux and macOS.

use std::fs;
use std::process::Command;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, PoisonError};

/// Whether a bound socket that does not listen refuses connections, and lets another socket listen
/// on its port. On macOS it does neither.
pub(crate) const CAN_RESERVE_PORTS: bool = cfg!(target_os = "linux");

/// The process among `candidates` whose socket has local port `port` and is connected to `to`. The
/// proxies need it to isolate a broker in both directions.
pub(crate) fn process_of_connection(port: u16, to: u16, candidates: &[u32]) -> Option<u32> {
    let find = if cfg!(target_os = "linux") { find_in_proc } else { find_with_lsof };
    find(port, to, candidates)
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

fn find_in_proc(port: u16, to: u16, candidates: &[u32]) -> Option<u32> {
    let link =
        socket_link(port, to, || CONNECTIONS.read(|| fs::read_to_string("/proc/net/tcp").ok()))?;
    candidates.iter().copied().find(|pid| holds(*pid, &link))
}

static CONNECTIONS: SharedTable = SharedTable::new();

/// Lets concurrent lookups share one read of the kernel's table, which takes up to 100 ms.
///
/// A fault starts a lookup for every connection. With a read for each lookup, the connections
/// between healthy brokers time out on a busy machine, and their replacements start further
/// lookups.
struct SharedTable {
    /// The number of reads that have begun.
    reads: AtomicU64,
    /// The number and the result of the last read.
    last: Mutex<(u64, Option<Arc<str>>)>,
}

impl SharedTable {
    const fn new() -> Self {
        Self { reads: AtomicU64::new(0), last: Mutex::new((0, None)) }
    }

    /// The result of a read that has begun after this call.
    fn read(&self, read: impl FnOnce() -> Option<String>) -> Option<Arc<str>> {
        let earlier = self.reads.load(Ordering::SeqCst);
        let mut last = self.last.lock().unwrap_or_else(PoisonError::into_inner);
        if last.0 <= earlier {
            let number = self.reads.fetch_add(1, Ordering::SeqCst) + 1;
            *last = (number, read().map(Arc::from));
        }
        last.1.clone()
    }
}

/// The name of the connection's socket among the descriptors of its process.
///
/// The kernel hands out its table in pages, and can skip a line if other sockets close meanwhile.
/// An isolated broker would then pass for a client, so a missing line is looked for again.
fn socket_link<T: AsRef<str>>(
    port: u16,
    to: u16,
    read_table: impl FnMut() -> Option<T>,
) -> Option<String> {
    std::iter::from_fn(read_table).take(3).find_map(|table| {
        let inode = table.as_ref().lines().skip(1).find_map(|line| inode(line, port, to))?;
        Some(format!("socket:[{inode}]"))
    })
}

/// The inode in a line of the kernel's table, if the line is about this connection.
fn inode(line: &str, port: u16, to: u16) -> Option<&str> {
    let mut columns = line.split_whitespace().skip(1);
    let is = |address: &str, port| {
        address.rsplit_once(':').is_some_and(|(_, hex)| u16::from_str_radix(hex, 16) == Ok(port))
    };
    let local = columns.next()?;
    let remote = columns.next()?;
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
    fn lookup_never_gets_an_earlier_table() {
        let table = SharedTable::new();
        for text in ["first", "second"] {
            assert_eq!(table.read(|| Some(text.to_owned())).as_deref(), Some(text));
        }
    }

    #[test]
    fn connection_is_traced_to_its_process() {
        check(process_of_connection);
    }

    #[test]
    fn skipped_line_is_found_in_the_next_table() {
        let whole = "heading\n0: 0100007F:000A 0100007F:000B 01 0:0 0:0 0 0 0 77";
        let mut tables = ["heading", whole].map(String::from).into_iter();
        assert_eq!(socket_link(10, 11, || tables.next()).as_deref(), Some("socket:[77]"));
        assert_eq!(socket_link(10, 12, || Some(whole.to_owned())), None);
    }

    #[test]
    #[ignore = "needs lsof"]
    fn connection_is_traced_with_lsof() {
        check(find_with_lsof);
    }
}
