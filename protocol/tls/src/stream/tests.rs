use tokio::net::TcpListener;

use super::*;
use crate::config::{ClientCertificates, client_config, server_config};
use crate::issuing::{Authority, always};

async fn sockets() -> (TcpStream, TcpStream) {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let client = TcpStream::connect(listener.local_addr().unwrap()).await.unwrap();
    (client, listener.accept().await.unwrap().0)
}

/// The server's certificate is for `localhost`.
fn configs() -> (Arc<ClientConfig>, Arc<ServerConfig>) {
    let authority = Authority::new("test", always()).unwrap();
    let identity = authority.issue_broker(&["localhost"], always()).unwrap().identity().unwrap();
    let server = server_config(&identity, ClientCertificates::Ignored).unwrap();
    (client_config(&authority.trust(), None), server)
}

/// The results of a handshake, the client's first.
async fn handshake(name: &'static str) -> (io::Result<Stream>, io::Result<Stream>) {
    let (client, server) = configs();
    let (near, far) = sockets().await;
    tokio::join!(
        Stream::connect(near, client, name.try_into().unwrap()),
        Stream::accept(far, server)
    )
}

async fn encrypted() -> (Stream, Stream) {
    let (client, server) = handshake("localhost").await;
    (client.unwrap(), server.unwrap())
}

async fn plain() -> (Stream, Stream) {
    let (client, server) = sockets().await;
    (Stream::plain(client), Stream::plain(server))
}

/// Polls `future` once.
async fn at_once<T>(future: impl Future<Output = T>) -> Option<T> {
    tokio::select! {
        biased;
        output = future => Some(output),
        () = async {} => None,
    }
}

/// Sends `bytes` in pieces of random sizes, and meanwhile receives until the end.
async fn exchange(stream: &mut Stream, bytes: &[u8], seed: u64) -> Vec<u8> {
    let (mut reader, mut writer) = stream.split();
    let size = |random: &mut fastrand::Rng| {
        let bits = random.u32(1..20);
        random.usize(1..1 << bits)
    };
    let send = async {
        let mut random = fastrand::Rng::with_seed(seed);
        let mut rest = bytes;
        while !rest.is_empty() {
            let piece = &rest[..size(&mut random).min(rest.len())];
            let (first, second) = piece.split_at(piece.len() / 3);
            let slices = [IoSlice::new(first), IoSlice::new(second)];
            rest = &rest[writer.write_vectored(&slices).await.unwrap()..];
        }
        writer.shutdown().await.unwrap();
    };
    let receive = async {
        let mut random = fastrand::Rng::with_seed(!seed);
        let mut received = Vec::new();
        loop {
            let mut buffer = vec![0; size(&mut random)];
            reader.readable().await.unwrap();
            match reader.read(&mut buffer).await.unwrap() {
                0 => return received,
                count => received.extend_from_slice(&buffer[..count]),
            }
        }
    };
    tokio::join!(send, receive).1
}

#[tokio::test]
async fn bytes_arrive_in_order_in_both_directions() {
    let mut bytes = vec![0; 4 << 20];
    fastrand::Rng::with_seed(1).fill(&mut bytes);
    for (mut client, mut server) in [plain().await, encrypted().await] {
        let received =
            tokio::join!(exchange(&mut client, &bytes, 2), exchange(&mut server, &bytes[7..], 3));
        assert!(received.0 == bytes[7..] && received.1 == bytes);
    }
}

#[tokio::test]
async fn buffered_input_is_readable_without_the_socket() {
    let (mut client, mut server) = encrypted().await;
    for record in [&b"ab"[..], &[7; 10_000]] {
        client.write_all(record).await.unwrap();
    }
    assert_eq!(server.read_u8().await.unwrap(), b'a');
    let (mut reader, _) = server.split();
    assert!(at_once(reader.readable()).await.is_some(), "a part of a record is unread");
    assert_eq!(reader.read_u8().await.unwrap(), b'b');
    reader.readable().await.unwrap();
    reader.read_exact(&mut [0; 10_000]).await.unwrap();
    assert!(at_once(reader.read_u8()).await.is_none());
    assert!(at_once(reader.readable()).await.is_none());
}

#[tokio::test]
async fn full_socket_leaves_one_write_to_flush() {
    let (mut client, mut server) = encrypted().await;
    let (_, mut writer) = server.split();
    let piece = vec![7; 2 * WRITE_BYTES_MAX];
    let mut written = 0;
    while !writer.needs_flush() {
        let count = writer.write(&piece).await.unwrap();
        assert!(count <= WRITE_BYTES_MAX);
        written += count;
    }
    let mut received = vec![0; written];
    let (flushed, read) = tokio::join!(writer.flush(), client.read_exact(&mut received));
    assert_eq!((flushed.unwrap(), read.unwrap()), ((), written));
    assert!(!writer.needs_flush());
}

#[tokio::test]
async fn end_reads_alike_with_and_without_close_notify() {
    for close in [Stream::close, drop] {
        let (mut client, mut server) = encrypted().await;
        client.write_all(b"question").await.unwrap();
        server.read_exact(&mut [0; 8]).await.unwrap();
        server.write_all(b"last").await.unwrap();
        close(server);
        let mut received = Vec::new();
        client.read_to_end(&mut received).await.unwrap();
        assert_eq!(received, b"last");
    }
}

#[tokio::test]
async fn stream_keeps_its_input_when_it_moves() {
    let (mut client, mut server) = encrypted().await;
    client.write_all(b"ab").await.unwrap();
    assert_eq!(server.read_u8().await.unwrap(), b'a');
    let mut server = server.detach().unwrap().attach().unwrap();
    client.write_all(b"c").await.unwrap();
    assert_eq!(server.read_u16().await.unwrap().to_be_bytes(), *b"bc");
}

#[tokio::test]
async fn binding_is_shared_by_the_two_ends_only() {
    let (client, server) = encrypted().await;
    let (other, _) = encrypted().await;
    assert_eq!(client.channel_binding().unwrap(), server.channel_binding().unwrap());
    assert_ne!(client.channel_binding(), other.channel_binding());
    assert_eq!(plain().await.0.channel_binding(), None);
    assert_eq!((client.peer_certificates().len(), server.peer_certificates().len()), (1, 0));
}

#[tokio::test]
async fn both_sides_learn_why_a_handshake_failed() {
    let cause = |result: io::Result<Stream>| result.unwrap_err().downcast().unwrap();
    let (client, server) = handshake("other.example").await;
    assert!(matches!(cause(client), rustls::Error::InvalidCertificate(_)));
    assert!(matches!(cause(server), rustls::Error::AlertReceived(_)));
}

#[tokio::test]
async fn server_refuses_a_large_handshake() {
    let (mut client, server) = sockets().await;
    // Three records of 16 KiB, which begin a `ClientHello` of 60 KiB.
    let mut record = vec![0; 5 + 0x4000];
    record[..9].copy_from_slice(&[0x16, 3, 3, 0x40, 0, 1, 0, 0xf0, 0]);
    let send = async move { client.write_all(&record.repeat(3)).await };
    let (_, accepted) = tokio::join!(send, Stream::accept(server, configs().1));
    let error = accepted.unwrap_err();
    assert!(error.to_string().contains("exceeds 24576 bytes"), "{error}");
}
