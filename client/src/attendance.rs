//! The voters that respond to a client, and whether they are a majority.

use std::fmt;

use thalweg_protocol::BrokerId;
use thalweg_protocol::native::DescribeClusterResponse;

/// The broker that has sent the description: the only one whose log directories it lists. Another
/// broker may have the address of the one that was asked.
pub(crate) fn responder(cluster: &DescribeClusterResponse) -> Option<BrokerId> {
    cluster.brokers.iter().find(|it| !it.directories.is_empty()).map(|it| it.id)
}

/// The voters that respond to this client, and those that do not.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct VoterAttendance {
    /// The voters that respond, in ascending order.
    pub answering: Vec<BrokerId>,
    /// The other voters, in ascending order.
    pub silent: Vec<BrokerId>,
}

impl VoterAttendance {
    /// The number of voters.
    pub const fn voters(&self) -> usize {
        self.answering.len() + self.silent.len()
    }

    /// The number of voters that elections and changes of the metadata need.
    pub const fn majority(&self) -> usize {
        self.voters() / 2 + 1
    }

    /// Whether a majority responds.
    pub const fn has_majority(&self) -> bool {
        self.answering.len() >= self.majority()
    }
}

impl fmt::Display for VoterAttendance {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let answering = self.answering.len();
        let voters = self.voters();
        let majority = self.majority();
        let verb = if answering == 1 { "answers" } else { "answer" };
        write!(f, "{answering} of the {voters} voters {verb}, and a majority is {majority}")?;
        let silent: Vec<String> = self.silent.iter().map(ToString::to_string).collect();
        match silent.as_slice() {
            [] => Ok(()),
            [one] => write!(f, "; no answer from broker {one}"),
            several => write!(f, "; no answer from brokers {}", several.join(", ")),
        }
    }
}
