//! Starts and stops one broker in this process. Every fixture builds on [`Node`].

use std::sync::Arc;
use std::{fmt, panic, thread};

use thalweg_broker::{Broker, StartError};
use thalweg_cluster::Image;
use thalweg_config::{Address, BrokerConfig};
use thalweg_launcher::ClosedPort;
use thalweg_runtime::raise_open_files_max;
use thalweg_storage::fs::{FileSystem, OsFileSystem};

/// A broker that may be stopped, with its ports. A drop abandons the broker.
///
/// The ports stay reserved in the operating system while the broker is stopped. So the broker can
/// return, and its clients and peers never reach the broker of a test in another process.
#[derive(Default)]
pub struct Node {
    broker: Option<Broker>,
    /// The port of the first listener at the last start, or a port reserved since; at first 0.
    port: u16,
    reserved: Vec<ClosedPort>,
}

impl Node {
    /// Starts the broker on the machine's file system.
    pub fn start(&mut self, config: BrokerConfig) -> Result<(), StartError> {
        self.start_on(&(Arc::new(OsFileSystem) as Arc<dyn FileSystem>), config)
    }

    /// Starts the broker on `disk`. A first listener at `127.0.0.1:0` gets a newly reserved port.
    pub fn start_on(
        &mut self,
        disk: &Arc<dyn FileSystem>,
        mut config: BrokerConfig,
    ) -> Result<(), StartError> {
        assert!(!self.is_running(), "the broker is running");
        // A few parallel tests would use up a shell's limit. Without a higher limit, they may still
        // fit.
        _ = raise_open_files_max();
        if let Some(listener) = config.listeners.first_mut()
            && listener.address == loopback(0)
        {
            let address = self.reserve_port();
            if listener.advertised.is_some() {
                // An advertised port 0 stands for the port of the listener.
                listener.advertised = Some(listener.advertised_at(address.port));
            }
            listener.address = address;
        }
        let broker = in_thread(|| Broker::start_on(disk, config))?;
        self.port = broker.addresses()[0].port();
        self.broker = Some(broker);
        Ok(())
    }

    /// Reserves a free port, and makes it the node's address.
    pub fn reserve_port(&mut self) -> Address {
        let reserved =
            ClosedPort::bind(0).unwrap_or_else(|error| panic!("cannot reserve a port: {error}"));
        self.port = reserved.socket_address().port();
        self.reserved.push(reserved);
        self.address()
    }

    /// The address of the broker, also while the broker is stopped.
    pub fn address(&self) -> Address {
        loopback(self.port)
    }

    pub const fn is_running(&self) -> bool {
        self.broker.is_some()
    }

    pub fn broker(&self) -> &Broker {
        self.broker.as_ref().expect("the broker is stopped")
    }

    /// The metadata, as far as this broker knows.
    pub fn image(&self) -> Arc<Image> {
        self.broker().cluster().expect("a running broker has metadata").1
    }

    /// Drains and stops the broker. Returns whether the shutdown was clean.
    pub fn stop(&mut self) -> bool {
        let broker = self.broker.take().expect("the broker is stopped already");
        in_thread(|| broker.stop())
    }

    /// Drops the broker without a shutdown, which is the closest to a crash within one process.
    pub fn abandon(&mut self) {
        if let Some(broker) = self.broker.take() {
            in_thread(|| drop(broker));
        }
    }
}

impl Drop for Node {
    fn drop(&mut self) {
        self.abandon();
    }
}

impl fmt::Debug for Node {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut node = f.debug_struct("Node");
        node.field("port", &self.port).field("is_running", &self.is_running());
        node.finish_non_exhaustive()
    }
}

pub(crate) fn loopback(port: u16) -> Address {
    Address::new("127.0.0.1", port)
}

/// Runs `work` in a new thread, because a thread of a Tokio runtime must not create, block on or
/// drop another runtime.
pub(crate) fn in_thread<T: Send>(work: impl FnOnce() -> T + Send) -> T {
    let done = thread::scope(|scope| scope.spawn(work).join());
    done.unwrap_or_else(|reason| panic::resume_unwind(reason))
}

/// Calls `start` for all brokers at the same time, because a start waits for a majority of voters.
pub(crate) fn start_together<T: Send>(brokers: impl Iterator<Item = T>, start: impl Fn(T) + Sync) {
    thread::scope(|scope| {
        let threads: Vec<_> = brokers.map(|broker| scope.spawn(|| start(broker))).collect();
        for thread in threads {
            thread.join().unwrap_or_else(|reason| panic::resume_unwind(reason));
        }
    });
}
