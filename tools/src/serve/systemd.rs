//! Reports the state of the broker to systemd, for a unit with `Type=notify`. Does nothing without
//! `NOTIFY_SOCKET`.

use sd_notify::NotifyState::{self, Ready, Status, Stopping};

/// Explains in `systemctl status` why a start can take long.
pub(super) fn starting() {
    notify(&[Status("starting: recovering logs, or waiting for other brokers")]);
}

/// Lets `systemctl start` return, and the units that are ordered after this unit start.
pub(super) fn ready() {
    notify(&[Ready, Status("serving clients")]);
}

/// Reports the stop. A broker also stops without a signal, when it retires.
pub(super) fn stopping() {
    notify(&[Stopping, Status("stopping: handing over leaderships, and closing logs")]);
}

fn notify(states: &[NotifyState<'_>]) {
    if let Err(error) = sd_notify::notify(states) {
        tracing::warn!(%error, "cannot notify systemd at the address in NOTIFY_SOCKET");
    }
}
