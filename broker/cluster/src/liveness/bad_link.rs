//! Chooses which end of a bad link goes into quarantine.
//!
//! Pure. A link that is cut or loses packets does not show which end is at fault. But writes stall
//! while one end leads and the other is in the ISR, and the quarantine of either end prevents that.
//!
//! | | the choice is the end that |
//! |---|---|
//! | 1 | is in quarantine already, so that the ends do not take turns |
//! | 2 | is an end of all suspect links, too; if neither is, no single quarantine would help |
//! | 3 | is not the controller, which would have to resign |
//! | 4 | the other end has failed to reach |

use thalweg_protocol::BrokerId;

use crate::metadata::image::Image;

/// The broker that has tried a link, and its peer.
pub(super) type LinkEnds = (BrokerId, BrokerId);

/// The end of the `bad` link that goes into quarantine, if any. `suspects` are the links that may
/// be bad.
pub(super) fn end_to_quarantine(
    image: &Image,
    bad: LinkEnds,
    suspects: &[LinkEnds],
) -> Option<BrokerId> {
    let (witness, peer) = bad;
    let is_sick = |end: BrokerId| image.broker(end).is_some_and(|it| it.sickness.is_some());
    let is_common = |end: BrokerId| suspects.iter().all(|(from, to)| *from == end || *to == end);
    let ends = [witness, peer].into_iter().filter(|end| is_sick(*end) || is_common(*end));
    ends.max_by_key(|end| (is_sick(*end), *end != image.controller(), *end == peer))
}
