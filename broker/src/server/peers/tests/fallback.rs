//! With `tls.mode = "optional"`, a broker calls only those brokers in plain that have no TLS.

use thalweg_config::{BrokerConfig, TlsMode};
use thalweg_protocol::native::{HandshakeResponse, Purpose};
use thalweg_protocol::{BrokerEpoch, BrokerId, ClusterId};
use thalweg_tls::issuing::{Authority, always};
use tokio::io::AsyncWriteExt;
use tokio::net::TcpListener;
use tokio::time::Instant;

use super::TIMEOUT;
use crate::frontend::native::encode_handshake;
use crate::server::peers::failed::Failed;
use crate::server::peers::first_calls::Dialing;
use crate::server::tls::TlsConnector;

fn optional_tls() -> TlsConnector {
    let folder = tempfile::tempdir().unwrap();
    let authority = Authority::new("a", always()).unwrap();
    let keys = folder.path().join("broker.pem");
    let ca = folder.path().join("ca.pem");
    let pem = authority.issue_broker(&["127.0.0.1"], always()).unwrap();
    std::fs::write(&keys, pem.key + &pem.certificate).unwrap();
    std::fs::write(&ca, &authority.pem().certificate).unwrap();
    let mut tls = BrokerConfig::default().tls;
    tls.mode = Some(TlsMode::Optional);
    tls.cert_file = Some(keys);
    tls.ca_file = Some(ca);
    TlsConnector::read(&BrokerConfig { tls, ..BrokerConfig::default() }, None).unwrap().unwrap()
}

/// Closes each connection that begins TLS, and responds to the others as a broker.
async fn close_tls(listener: TcpListener) {
    let response = HandshakeResponse {
        cluster: ClusterId::NONE,
        broker: BrokerId::new(2),
        broker_epoch: BrokerEpoch::new(0),
        broker_version: String::new(),
        apis: Vec::new(),
        features: Vec::new(),
        mechanisms: Vec::new(),
        frame_bytes_max: 0,
        requests_in_flight_max: 0,
        bytes_in_flight_max: 0,
        idle_timeout_ms: 0,
    };
    let mut open = Vec::new();
    loop {
        let (mut socket, _) = listener.accept().await.unwrap();
        let mut first = [0];
        if socket.peek(&mut first).await.is_ok() && first != [thalweg_tls::FIRST_BYTE] {
            drop(socket.write_all(&encode_handshake(1, &response).concat()).await);
            open.push(socket);
        }
    }
}

#[tokio::test]
async fn closed_connection_leads_to_no_plain_call() {
    let tls = optional_tls();
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap();
    tokio::spawn(close_tls(listener));
    let dialing = Dialing {
        host: "127.0.0.1",
        address,
        tls: Some(&tls),
        purpose: Purpose::Broker,
        caller: BrokerId::new(1),
        deadline: Instant::now() + TIMEOUT,
    };
    // On a busy machine, a step may exceed its own time limit.
    let dialed = loop {
        match dialing.dial().await {
            Err(Failed::Silent) if Instant::now() < dialing.deadline => {}
            dialed => break dialed.map(drop),
        }
    };
    assert!(matches!(dialed, Err(Failed::Tls(_))), "{dialed:?}");
}
