//! The reasons for which the controller keeps a running broker away from leaderships and ISRs.

use std::fmt;

use super::field::variants;

variants! {
    /// Why a broker is in quarantine. The variants are in the order of their harm, the worst first.
    #[derive(Copy, PartialOrd, Ord)]
    pub enum Sickness {
        /// Its links to one or more other brokers lose packets.
        PacketLoss = 4,
        /// It sends heartbeats, but probes between it and one or more other brokers fail.
        Unreachable = 1,
        /// Its syncs take much longer than those of the other brokers.
        SlowDisk = 2,
        /// It was fenced repeatedly without a clean stop, or its disk has failed repeatedly.
        Flapping = 3,
    }
}

impl Sickness {
    /// A short name for programs, such as the label of a metric.
    pub const fn code(self) -> &'static str {
        match self {
            Self::PacketLoss => "packet_loss",
            Self::Unreachable => "unreachable",
            Self::SlowDisk => "slow_disk",
            Self::Flapping => "flapping",
        }
    }

    /// The advice for an operator.
    pub const fn advice(self) -> &'static str {
        match self {
            Self::PacketLoss => "check its network interface, and its links to the other brokers",
            Self::Unreachable => {
                "check its firewall, its advertised address and its links to the other brokers"
            }
            Self::SlowDisk => "check its disks",
            Self::Flapping => "look in its log for crashes, pauses and hanging disks",
        }
    }
}

impl fmt::Display for Sickness {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::PacketLoss => "its network loses packets",
            Self::Unreachable => "connections between it and a peer fail",
            Self::SlowDisk => "its disk syncs far more slowly than those of the other brokers",
            Self::Flapping => "it has failed repeatedly within ten minutes",
        })
    }
}
