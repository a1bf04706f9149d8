//! A connection of a Kafka client, whose broker may be killed at any time.

use std::io::{self, ErrorKind};

use bytes::BytesMut;
use thalweg_protocol::kafka::{Request, decode_response, request_frame};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;

pub struct Connection {
    stream: TcpStream,
    received: BytesMut,
}

impl Connection {
    pub async fn open(address: &str) -> io::Result<Self> {
        Ok(Self { stream: TcpStream::connect(address).await?, received: BytesMut::new() })
    }

    pub async fn call<R: Request>(&mut self, version: i16, request: &R) -> io::Result<R::Response> {
        self.send(version, request).await?;
        self.receive::<R>(version).await
    }

    pub async fn send<R: Request>(&mut self, version: i16, request: &R) -> io::Result<()> {
        let frame = request_frame(version, 0, Some("test"), request);
        self.stream.write_all(&frame.concat()).await
    }

    /// Receives the next response, which is one to `R`.
    pub async fn receive<R: Request>(&mut self, version: i16) -> io::Result<R::Response> {
        loop {
            if let Some(length) = self.received.first_chunk::<4>() {
                let length = usize::try_from(u32::from_be_bytes(*length)).unwrap();
                if self.received.len() >= 4 + length {
                    let frame = self.received.split_to(4 + length).freeze().slice(4..);
                    return Ok(decode_response::<R>(version, frame).unwrap().1);
                }
            }
            if self.stream.read_buf(&mut self.received).await? == 0 {
                return Err(ErrorKind::UnexpectedEof.into());
            }
        }
    }
}
