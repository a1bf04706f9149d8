//! The network between the brokers and their clients: a proxy in front of each broker.
//!
//! Data can be blocked between any two brokers, or a broker and the clients, in one direction or both. Connections then stay
//! open, as with a broken cable. A broker's port can be blocked, too, while its own connections to others work.
//! The proxy port of a broker that is down refuses connections, as the broker's own port would.
//! The proxies run on a separate thread, so that tests may block.

use std::collections::HashSet;
use std::io;
use std::net::{Ipv4Addr, SocketAddr};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, OnceLock};

use tokio::io::{AsyncRead, AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpSocket, TcpStream};
use tokio::runtime::Runtime;
use tokio::sync::watch;
use tokio::task::block_in_place;

use crate::origin;

/// The size of a client's preface, in bytes.
const PREFACE_BYTES: usize = 6;

/// The number of the `Produce` request on the wire.
const PRODUCE: [u8; 2] = 20_u16.to_be_bytes();

/// Maximum number of connections that wait to be accepted.
const BACKLOG: u32 = 1024;

/// A running broker.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Process {
    pub id: u32,
    pub address: SocketAddr,
}

/// An end of a connection: a broker by its index, or a client.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Peer {
    Broker(usize),
    Client,
}

/// The sender and the receiver of data.
pub type Direction = (Peer, Peer);

/// State shared by all connections.
#[derive(Clone, Debug)]
struct State {
    /// By broker index.
    brokers: Vec<Option<Process>>,
    /// The directions in which no data arrives.
    blocked: Vec<Direction>,
    /// The callers whose connections to a broker carry no data, each with that broker.
    shut_out: Vec<Direction>,
    /// The brokers whose acknowledgements are held back.
    held: Vec<usize>,
}

pub struct Network {
    runtime: Option<Runtime>,
    state: watch::Sender<State>,
    ports: Vec<Port>,
}

/// The proxy port of one broker, through which clients and other brokers connect.
#[derive(Clone, Debug)]
struct Port {
    place: usize,
    address: SocketAddr,
    /// The number of acknowledgements that were held back.
    held: Arc<AtomicU64>,
}

impl Network {
    pub fn new(brokers: usize) -> Self {
        let runtime = tokio::runtime::Builder::new_multi_thread()
            .worker_threads(1)
            .thread_name("network")
            .enable_all()
            .build()
            .unwrap();
        let state = State {
            brokers: vec![None; brokers],
            blocked: Vec::new(),
            shut_out: Vec::new(),
            held: Vec::new(),
        };
        let state = watch::Sender::new(state);
        let within = runtime.enter();
        let proxy = |place| {
            let kept = bind((Ipv4Addr::LOCALHOST, 0).into());
            let port = Port { place, address: kept.local_addr().unwrap(), held: Arc::default() };
            tokio::spawn(serve(kept, port.clone(), state.subscribe()));
            port
        };
        let ports = (0..brokers).map(proxy).collect();
        drop(within);
        Self { runtime: Some(runtime), state, ports }
    }

    /// The proxy address of the broker with this index.
    pub fn address(&self, place: usize) -> SocketAddr {
        self.ports[place].address
    }

    /// The number of acknowledgements of a broker that were held back so far.
    pub fn held(&self, place: usize) -> u64 {
        self.ports[place].held.load(Ordering::Relaxed)
    }

    /// Sets the process of a broker, or `None` when it has ended. Data that the old process has not delivered is dropped.
    pub fn set(&self, place: usize, broker: Option<Process>) {
        self.state.send_modify(|state| state.brokers[place] = broker);
    }

    /// Blocks data in these directions only.
    pub fn block(&self, directions: &[Direction]) {
        self.state.send_modify(|state| {
            state.blocked = directions.to_vec();
            state.shut_out.clear();
        });
    }

    /// Blocks the connections that these callers have opened or open to a broker, until the next call of [`Self::block`].
    pub fn block_port(&self, place: usize, callers: &[Peer]) {
        let shut_out = callers.iter().map(|caller| (*caller, Peer::Broker(place)));
        self.state.send_modify(|state| state.shut_out = shut_out.collect());
    }

    /// Holds back the acknowledgements of these brokers.
    pub fn hold(&self, places: &[usize]) {
        self.state.send_modify(|state| state.held = places.to_vec());
    }
}

impl Drop for Network {
    fn drop(&mut self) {
        // A test may drop this in an async context, where blocking is not allowed.
        self.runtime.take().unwrap().shutdown_background();
    }
}

/// Binds a port without listening. Another socket can listen on it as long as this one does not.
fn bind(address: SocketAddr) -> TcpSocket {
    let socket = TcpSocket::new_v4().unwrap();
    socket.set_reuseaddr(true).unwrap();
    socket.bind(address).unwrap();
    socket
}

/// Listens while the broker runs. `_kept` reserves the port.
async fn serve(_kept: TcpSocket, port: Port, mut state: watch::Receiver<State>) {
    let lines = state.clone();
    loop {
        let broker = match state.wait_for(|state| state.brokers[port.place].is_some()).await {
            Ok(state) => state.brokers[port.place].unwrap(),
            Err(_) => return, // The test has ended.
        };
        let listener = bind(port.address).listen(BACKLOG).unwrap();
        tokio::select! {
            () = accept(&listener, &port, broker, &lines) => {}
            _ = state.wait_for(|state| state.brokers[port.place] != Some(broker)) => {}
        }
    }
}

async fn accept(
    listener: &TcpListener,
    port: &Port,
    broker: Process,
    state: &watch::Receiver<State>,
) {
    loop {
        let Ok((stream, from)) = listener.accept().await else { continue };
        let caller = Arc::new(Caller { from, place: OnceLock::new() });
        let line = Line { state: state.clone(), port: port.clone(), broker, caller };
        // The task ends with either side of the connection, or with the runtime.
        tokio::spawn(line.carry(stream));
    }
}

/// The client or broker that opened a connection.
struct Caller {
    from: SocketAddr,
    /// The index of the broker; `None` for a client.
    place: OnceLock<Option<usize>>,
}

/// A connection to a broker.
#[derive(Clone)]
struct Line {
    state: watch::Receiver<State>,
    port: Port,
    broker: Process,
    caller: Arc<Caller>,
}

impl Line {
    async fn carry(mut self, mut caller: TcpStream) -> io::Result<()> {
        // To open a connection, both sides have to receive something.
        self.wait_until(|line, state| line.takes_requests(state) && line.takes_responses(state))
            .await?;
        let mut broker = TcpStream::connect(self.broker.address).await?;
        caller.set_nodelay(true)?;
        broker.set_nodelay(true)?;
        let (mut from_caller, mut to_caller) = caller.split();
        let (mut from_broker, mut to_broker) = broker.split();
        // The correlation ids of produce requests without a response.
        let produced = Mutex::new(HashSet::new());
        let mut back = self.clone();
        let requests = async {
            let mut preface = [0; PREFACE_BYTES];
            from_caller.read_exact(&mut preface).await?;
            to_broker.write_all(&preface).await?;
            while let Some(frame) = self.frame(&mut from_caller, Self::takes_requests).await? {
                if frame[4..6] == PRODUCE {
                    produced.lock().unwrap().insert(frame[8..12].to_vec());
                }
                self.wait_until(Self::takes_requests).await?;
                to_broker.write_all(&frame).await?;
            }
            io::Result::Ok(())
        };
        let answers = async {
            while let Some(frame) = back.frame(&mut from_broker, Self::takes_responses).await? {
                if produced.lock().unwrap().remove(&frame[4..8]) {
                    back.acknowledge().await?;
                }
                back.wait_until(Self::takes_responses).await?;
                to_caller.write_all(&frame).await?;
            }
            io::Result::Ok(())
        };
        tokio::select! {
            ended = requests => ended,
            ended = answers => ended,
        }
    }

    /// Waits while the broker's acknowledgements are held back.
    async fn acknowledge(&mut self) -> io::Result<()> {
        let is_free = |line: &Self, state: &State| !state.held.contains(&line.port.place);
        if !is_free(self, &self.state.borrow()) {
            self.port.held.fetch_add(1, Ordering::Relaxed);
        }
        self.wait_until(is_free).await
    }

    /// The next frame; `None` at the end.
    async fn frame(
        &mut self,
        from: &mut (impl AsyncRead + Unpin),
        is_open: fn(&Self, &State) -> bool,
    ) -> io::Result<Option<Vec<u8>>> {
        let mut length = [0; 4];
        let read = async {
            from.read_exact(&mut length).await?;
            let mut frame = length.to_vec();
            frame.resize(4 + usize::try_from(u32::from_be_bytes(length)).unwrap(), 0);
            from.read_exact(&mut frame[4..]).await?;
            io::Result::Ok(frame)
        };
        let read = read.await;
        if read.is_err() {
            // An isolated peer must not learn that the other side has closed the connection.
            self.wait_until(is_open).await?;
        }
        Ok(read.ok())
    }

    /// Waits until `holds` returns true. Returns an error if the broker has ended.
    async fn wait_until(&mut self, holds: fn(&Self, &State) -> bool) -> io::Result<()> {
        let line = self.clone();
        let is_up = |state: &State| state.brokers[line.port.place] == Some(line.broker);
        let state = self.state.wait_for(|state| !is_up(state) || holds(&line, state)).await;
        match state {
            Ok(state) if is_up(&state) => Ok(()),
            _ => Err(io::ErrorKind::ConnectionReset.into()),
        }
    }

    fn takes_requests(&self, state: &State) -> bool {
        let broker = Peer::Broker(self.port.place);
        !self.is_shut_out(state)
            && (state.blocked.is_empty() || !state.blocked.contains(&(self.caller(state), broker)))
    }

    fn takes_responses(&self, state: &State) -> bool {
        let broker = Peer::Broker(self.port.place);
        !self.is_shut_out(state)
            && (state.blocked.is_empty() || !state.blocked.contains(&(broker, self.caller(state))))
    }

    fn is_shut_out(&self, state: &State) -> bool {
        let broker = Peer::Broker(self.port.place);
        let is_blocked = state.shut_out.iter().any(|(_, port)| *port == broker);
        is_blocked && state.shut_out.contains(&(self.caller(state), broker))
    }

    /// The side that opened the connection. Looked up on demand, because the process of a starting broker is not known yet.
    fn caller(&self, state: &State) -> Peer {
        let place = self.caller.place.get_or_init(|| {
            let processes: Vec<u32> = state.brokers.iter().flatten().map(|it| it.id).collect();
            let (from, to) = (self.caller.from.port(), self.port.address.port());
            // The lookup can take 100 ms, and must not hold up the connections between healthy brokers.
            let caller = block_in_place(|| origin::process(from, to, &processes))?;
            state.brokers.iter().position(|it| it.is_some_and(|it| it.id == caller))
        });
        place.map_or(Peer::Client, Peer::Broker)
    }
}
