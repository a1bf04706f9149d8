//! Turns a proposal into the entry that is stored.

use super::metadata_log::{MetadataLogError, Proposal};
use super::stored::{ENTRY_BYTES_MAX, Effect, Entry};
use crate::metadata::entry_id::Term;
use crate::metadata::image::Image;

impl Proposal<'_> {
    /// The entry that follows `image`, and the next image. Brokers skip entries that do not fit, so
    /// such a proposal is refused before it is written.
    pub(crate) fn plan(
        &self,
        image: &Image,
        term: Term,
    ) -> Result<(Entry, Image), MetadataLogError> {
        if self.planned_on != image.changed() {
            return Err(MetadataLogError::Superseded);
        }
        let entry = Entry::planned(image, term, self);
        let index = entry.id.index;
        let bytes = entry.bytes.len();
        if bytes > ENTRY_BYTES_MAX {
            return Err(MetadataLogError::TooLarge { bytes, bytes_max: ENTRY_BYTES_MAX });
        }
        match entry.apply(image) {
            Ok((next, Effect::Changed)) => Ok((entry, next)),
            Ok((_, Effect::Superseded)) => Err(MetadataLogError::Superseded),
            Ok((_, Effect::Misfit(source))) | Err(source) => {
                Err(MetadataLogError::Replay { index, source })
            }
        }
    }
}
