//! Forwards the frames of a client to its broker, and loses chosen responses.

use std::io;
use std::sync::{Arc, Mutex, OnceLock};

use thalweg_protocol::native::{Api, PREFACE};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::tcp::OwnedReadHalf;
use tokio::net::{TcpListener, TcpStream};

/// Runs until the runtime of its test ends.
#[derive(Clone)]
pub struct Proxy {
    pub port: u16,
    pub broker: Arc<OnceLock<String>>,
    faults: Arc<Mutex<Faults>>,
}

#[derive(Default)]
struct Faults {
    /// The request whose responses are lost, and how many more of them.
    planned: Option<(Api, usize)>,
    happened: usize,
}

impl Proxy {
    pub async fn start() -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let port = listener.local_addr().unwrap().port();
        let proxy = Self { port, broker: Arc::default(), faults: Arc::default() };
        let accepting = proxy.clone();
        tokio::spawn(async move {
            while let Ok((client, _)) = listener.accept().await {
                tokio::spawn(accepting.clone().forward(client));
            }
        });
        proxy
    }

    /// Closes the connection in place of the next `count` responses to `api`.
    pub fn lose(&self, api: Api, count: usize) {
        self.faults.lock().unwrap().planned = Some((api, count));
    }

    pub fn lost(&self) -> usize {
        self.faults.lock().unwrap().happened
    }

    fn loses(&self, request: u16) -> bool {
        let mut faults = self.faults.lock().unwrap();
        let Some((api, count @ 1..)) = faults.planned.filter(|(api, _)| api.number() == request)
        else {
            return false;
        };
        faults.planned = Some((api, count - 1));
        faults.happened += 1;
        true
    }

    async fn forward(self, client: TcpStream) -> io::Result<()> {
        let broker = TcpStream::connect(self.broker.get().unwrap().as_str()).await?;
        client.set_nodelay(true)?;
        broker.set_nodelay(true)?;
        let (mut from_client, mut to_client) = client.into_split();
        let (mut from_broker, mut to_broker) = broker.into_split();
        // The correlation and the number of each request.
        let requests = Mutex::new(std::collections::HashMap::new());
        let upstream = async {
            let mut preface = PREFACE;
            from_client.read_exact(&mut preface).await?;
            to_broker.write_all(&preface).await?;
            while let Ok(frame) = read_frame(&mut from_client).await {
                let api = u16::from_be_bytes([frame[4], frame[5]]);
                requests.lock().unwrap().insert(frame[8..12].to_vec(), api);
                to_broker.write_all(&frame).await?;
            }
            io::Result::Ok(())
        };
        let downstream = async {
            while let Ok(frame) = read_frame(&mut from_broker).await {
                let api = requests.lock().unwrap().remove(&frame[4..8]).unwrap();
                if self.loses(api) {
                    break;
                }
                to_client.write_all(&frame).await?;
            }
            io::Result::Ok(())
        };
        tokio::select! {
            ended = upstream => ended,
            ended = downstream => ended,
        }
    }
}

/// A frame with its length.
async fn read_frame(stream: &mut OwnedReadHalf) -> io::Result<Vec<u8>> {
    let length = stream.read_u32().await?;
    let mut frame = length.to_be_bytes().to_vec();
    frame.resize(4 + usize::try_from(length).unwrap(), 0);
    stream.read_exact(&mut frame[4..]).await?;
    Ok(frame)
}
