//! A server on a free port of loopback. Each connection has a thread, so it needs no runtime.

use std::io::{self, BufReader, Read, Write};
use std::net::{Ipv4Addr, SocketAddr, TcpListener, TcpStream};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::{self, JoinHandle};

use thalweg_tls::ServerConfig;
use thalweg_tls::rustls::{ServerConnection, StreamOwned};

use super::message::{Request, Response};

/// The port of a server that has not started, for responses that contain the server's own address.
pub struct Listener {
    pub address: SocketAddr,
    socket: TcpListener,
}

/// Closes its port when it is dropped.
#[derive(Debug)]
pub struct Server {
    pub address: SocketAddr,
    is_stopped: Arc<AtomicBool>,
    acceptor: Option<JoinHandle<()>>,
}

impl Listener {
    pub fn bind() -> io::Result<Self> {
        let socket = TcpListener::bind((Ipv4Addr::LOCALHOST, 0))?;
        Ok(Self { address: socket.local_addr()?, socket })
    }

    /// Responds to one request on each connection.
    pub fn serve(
        self,
        tls: Option<Arc<ServerConfig>>,
        respond: impl Fn(&Request) -> Response + Send + Sync + 'static,
    ) -> Server {
        self.serve_sockets(move |socket| {
            let Some(config) = &tls else { return exchange(socket, &respond) };
            let connection = ServerConnection::new(Arc::clone(config)).map_err(io::Error::other)?;
            exchange(StreamOwned::new(connection, socket), &respond)
        })
    }

    /// Leaves each connection to `serve`, which may keep it open or slow it down.
    pub(crate) fn serve_sockets(
        self,
        serve: impl Fn(TcpStream) -> io::Result<()> + Send + Sync + 'static,
    ) -> Server {
        let Self { address, socket: listener } = self;
        let serve = Arc::new(serve);
        let is_stopped = Arc::new(AtomicBool::new(false));
        let must_stop = Arc::clone(&is_stopped);
        let acceptor = thread::spawn(move || {
            let sockets = listener.incoming().take_while(|_| !must_stop.load(Ordering::Acquire));
            for socket in sockets.flatten() {
                let serve = Arc::clone(&serve);
                let run = move || socket.set_nodelay(true).and_then(|()| serve(socket));
                // The client notices a connection that fails or gets no thread.
                drop(thread::Builder::new().spawn(run));
            }
        });
        Server { address, is_stopped, acceptor: Some(acceptor) }
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        self.is_stopped.store(true, Ordering::Release);
        // A connection wakes the thread, which then closes the port.
        if let Ok(_waking) = TcpStream::connect(self.address)
            && let Some(acceptor) = self.acceptor.take()
        {
            drop(acceptor.join());
        }
    }
}

fn exchange(
    mut stream: impl Read + Write,
    respond: &dyn Fn(&Request) -> Response,
) -> io::Result<()> {
    let request = Request::read(&mut BufReader::new(&mut stream))?;
    respond(&request).write(&mut stream, request.method != "HEAD")?;
    stream.flush()
}
