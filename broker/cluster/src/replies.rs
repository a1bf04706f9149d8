//! Decides how the controller replies to the calls of other brokers. Pure.

use std::sync::Arc;

use thalweg_protocol::{BrokerId, ErrorCode};

use crate::log::metadata_log::{MetadataPart, MetadataPosition};
use crate::metadata::image::Image;
use crate::metadata_error::MetadataError;
use crate::peers::{ClusterReply, ControllerCallFailure, Heartbeat, HeartbeatReply};
use crate::request::ControllerResponse;

/// The replies of a broker that its callers take for the controller.
///
/// A reply is *confirmed* if the voters have shown, after the call arrived, that no later
/// controller exists.
#[derive(Debug)]
pub struct Replies {
    pub broker: BrokerId,
    /// Its newest image, taken after the call was executed or confirmed.
    pub image: Arc<Image>,
}

impl Replies {
    /// Names the controller.
    pub fn referral(&self) -> ClusterReply {
        // This broker was the controller, and does not know the next one yet.
        let known = self.image.broker(self.image.controller()).filter(|it| it.id != self.broker);
        ClusterReply::NotController {
            controller: known.map(|broker| broker.id),
            endpoints: known.map_or_default(|broker| broker.endpoints.clone()),
        }
    }

    /// The reply lets the caller serve reads that must be current, so it needs a confirmation.
    pub fn heartbeat(&self, heartbeat: &Heartbeat, is_confirmed: bool) -> ClusterReply {
        if !is_confirmed {
            return self.referral();
        }
        let known = self.image.broker(heartbeat.broker);
        let known = known.filter(|known| known.incarnation == heartbeat.incarnation);
        let registered = known.is_some();
        let fenced = known.is_none_or(|known| known.fenced);
        ClusterReply::Heartbeat(HeartbeatReply { registered, fenced, last: self.image.index() })
    }

    /// The reply to a request. If this broker has lost the lead, the caller sends the same request
    /// to the next controller.
    pub fn submitted(&self, result: Result<ControllerResponse, MetadataError>) -> ClusterReply {
        let result = match result {
            Ok(response) => Ok(response.encode(self.image.metadata_version())),
            Err(error) if error.code() == ErrorCode::OutcomeUnknown => {
                return ClusterReply::failed(error.code(), error.to_string());
            }
            Err(error) if error.is_lost_lead() => return self.referral(),
            Err(error) => {
                Err(ControllerCallFailure { code: error.code(), message: error.to_string() })
            }
        };
        ClusterReply::Submitted { result, index: self.image.index() }
    }

    /// Whether the reply to an observer at `position` waits for an image after this one.
    pub fn waits(image: &Image, position: MetadataPosition) -> bool {
        matches!(position, MetadataPosition::After { last } if last.index == image.index())
    }

    /// The reply to an observer, or `None` if it needs a confirmation: an unknown entry stops the
    /// observer, which may have got the entry from the next controller.
    pub fn metadata(&self, part: MetadataPart, is_confirmed: bool) -> Option<ClusterReply> {
        let is_unknown = matches!(part, MetadataPart::Unknown { .. });
        let last = self.image.index();
        (is_confirmed || !is_unknown).then_some(ClusterReply::Metadata { part, last })
    }
}
