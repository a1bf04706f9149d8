//! `thalweg console`: serves the console and the HTTP API on the user's machine, for any cluster.

use std::io;
use std::net::{Ipv4Addr, Ipv6Addr, SocketAddr};

use axum::extract::{ConnectInfo, Request};
use axum::middleware::map_request;
use axum::serve::ListenerExt;
use clap::Args;
use futures_util::future::select_all;
use serde::Serialize;
use thalweg_command::connect::Connect;
use thalweg_command::console::Console;
use thalweg_command::registry::RegistryArgs;
use thalweg_command::runtime::runtime;
use thalweg_command::signals::EndSignals;
use thalweg_config::Address;
use thalweg_operations::failure::Failure;
use thalweg_runtime::transport::PortListener;
use thalweg_web::{Access, CommandOptions, HttpConnection, Options, PathPrefix};
use tokio::net::TcpListener;
use tokio_util::sync::CancellationToken;

const DEFAULT_PORT: u16 = 9645;

/// Options of `thalweg console`.
#[derive(Debug, Args)]
#[command(
    after_help = "Everybody who has the printed link acts with your rights, until the command ends."
)]
pub(crate) struct ConsoleArgs {
    /// The address of the console (default 127.0.0.1:9645, or a free port if that port is in use)
    #[arg(long, value_name = "HOST:PORT")]
    listen: Option<Address>,

    /// Refuse all changes, whatever your rights are
    #[arg(long)]
    read_only: bool,

    #[command(flatten)]
    registry: RegistryArgs,

    #[command(flatten)]
    connect: Connect,
}

/// The announcement of a running console.
#[derive(Serialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub(crate) struct ConsoleAnnouncement {
    url: String,
    address: SocketAddr,
    token: String,
}

impl ConsoleArgs {
    pub(crate) fn run(self, console: &mut Console) -> Result<(), Failure> {
        runtime()?.block_on(self.serve(console))
    }

    async fn serve(self, console: &mut Console) -> Result<(), Failure> {
        let client = self.connect.builder()?;
        let decoder = self.registry.named_decoder()?;
        // A wrong address or password is reported here, with the options that help, and not in the
        // browser.
        client.clone().build()?.admin().list_topics().await?;
        let mut signals = EndSignals::watch()?;
        let (listener, address) = self.bind().await?;
        let token = thalweg_web::random_token()?;
        let stopping = CancellationToken::new();
        let connection = self.connect.in_use()?;
        let router = thalweg_web::router(Options {
            access: Access::Token { token: token.clone(), client },
            provider: None,
            read_only: self.read_only.then_some("start `thalweg console` without --read-only"),
            is_local: false,
            origins: Vec::new(),
            path_prefix: PathPrefix::default(),
            hosts: self.listen.iter().map(|address| address.host.clone()).collect(),
            broker_address: None,
            commands: CommandOptions {
                broker: connection.broker,
                security: connection.credentials.words(),
                registry: self.registry.words(),
            },
            decoder,
            stopping: stopping.clone(),
        })?;
        let service = router.layer(map_request(with_connection));
        let service = service.into_make_service_with_connect_info::<SocketAddr>();
        let url = format!("http://{}/?token={token}", reachable(address));
        ConsoleAnnouncement { url, address, token }.announce(console)?;
        let _stop = stopping.drop_guard();
        let sockets = PortListener::with_twin(listener, &[]).into_sockets();
        let servers = sockets.map(|socket| {
            // Otherwise the end of a streamed response waits for a delayed acknowledgement.
            let socket = socket.tap_io(|stream| drop(stream.set_nodelay(true)));
            axum::serve(socket, service.clone()).into_future()
        });
        tokio::select! {
            (served, ..) = select_all(servers) => {
                served.map_err(|error| Failure::failed(format!("the console has ended: {error}")))
            }
            _ = signals.next() => Ok(()),
        }
    }

    async fn bind(&self) -> Result<(TcpListener, SocketAddr), Failure> {
        let wanted = self.listen.clone().unwrap_or_else(|| Address::new("127.0.0.1", DEFAULT_PORT));
        let bound = match TcpListener::bind((wanted.host.as_str(), wanted.port)).await {
            Err(error) if self.listen.is_none() && error.kind() == io::ErrorKind::AddrInUse => {
                TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await
            }
            bound => bound,
        };
        let bound = bound.and_then(|listener| listener.local_addr().map(|at| (listener, at)));
        bound.map_err(|error| {
            Failure::failed(format!("cannot listen on {wanted}: {error}"))
                .with_hint("--listen HOST:PORT names another address")
        })
    }
}

impl ConsoleAnnouncement {
    fn announce(&self, console: &mut Console) -> Result<(), Failure> {
        if !self.address.ip().is_loopback() {
            console.note(
                "warning: the console has no TLS, so others on the network can read its token and the records",
            );
        }
        if console.is_json() {
            console.json(self)?;
        } else {
            console.note("open this link in a browser; stop with Ctrl-C");
            console.line(&self.url)?;
        }
        Ok(console.flush()?)
    }
}

async fn with_connection(
    ConnectInfo(peer): ConnectInfo<SocketAddr>,
    mut request: Request,
) -> Request {
    request.extensions_mut().insert(HttpConnection {
        address: peer.ip(),
        is_encrypted: false,
        logins: None,
        waits: None,
        metadata: None,
    });
    request
}

/// The address at which a browser on this machine reaches a socket that may be bound to all
/// addresses.
pub(crate) fn reachable(bound: SocketAddr) -> SocketAddr {
    match bound {
        _ if !bound.ip().is_unspecified() => bound,
        SocketAddr::V4(_) => (Ipv4Addr::LOCALHOST, bound.port()).into(),
        SocketAddr::V6(_) => (Ipv6Addr::LOCALHOST, bound.port()).into(),
    }
}
