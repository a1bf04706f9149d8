//! The pure state machine of a replica and its parts. It reads no clock, file or socket.

pub(crate) mod alignment;
pub(crate) mod effect;
pub(crate) mod following;
pub(crate) mod gap_grace;
pub(crate) mod high_watermark;
pub(crate) mod history;
pub(crate) mod isr;
pub(crate) mod leader;
pub(crate) mod leadership;
pub(crate) mod replica;
