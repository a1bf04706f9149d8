//! The result of a rule: which items of a request reach the handler, and which parts of the response reach the caller.

use crate::api::{Failure, Started};

/// The result of the rule of a request with the response `R`. An error refuses the whole request.
pub(crate) type Verdict<R> = Result<Permit<R>, Failure>;

/// Changes the response of the handler to the response for the caller.
type Amend<R> = Box<dyn FnOnce(&mut R) + Send>;

/// The permission to handle a request with the response `R`. Costs nothing unless something is withheld.
#[must_use]
pub(crate) struct Permit<R> {
    /// The error of the first withheld item.
    refusal: Option<Failure>,
    amendments: Vec<Amend<R>>,
}

impl<R: Send + 'static> Permit<R> {
    /// Permits all of the request.
    pub(crate) const fn whole() -> Self {
        Self { refusal: None, amendments: Vec::new() }
    }

    /// Removes the items that fail `check` from the request. The handler must respond with one of the `entries` for each
    /// remaining item. The entries that `refused` makes are then inserted at the places of the removed items.
    pub(crate) fn each<I, E: Send + 'static>(
        items: &mut Vec<I>,
        mut check: impl FnMut(&I) -> Result<(), Failure>,
        refused: impl Fn(&I, Failure) -> E,
        entries: fn(&mut R) -> &mut Vec<E>,
    ) -> Self {
        let (mut permit, mut withheld, mut places) = (Self::whole(), Vec::new(), 0..);
        items.retain(|item| {
            let place = places.next().unwrap_or(usize::MAX);
            let Err(failure) = check(item) else { return true };
            permit.refusal.get_or_insert_with(|| failure.clone());
            withheld.push((place, refused(item, failure)));
            false
        });
        if withheld.is_empty() {
            return permit;
        }
        permit.amended(move |response| insert(withheld, entries(response)))
    }

    /// Also changes the response, such as to remove the entries that the caller may not see.
    pub(crate) fn amended(mut self, amend: impl FnOnce(&mut R) + Send + 'static) -> Self {
        self.amendments.push(Box::new(amend));
        self
    }

    pub(crate) const fn has_withheld(&self) -> bool {
        self.refusal.is_some()
    }

    /// Applies the permit to the response, once the handler has it.
    pub(in crate::api) fn finish(self, started: Started<R>) -> Started<R> {
        if self.amendments.is_empty() {
            return started;
        }
        match started {
            Started::Ready(result) => Started::Ready(result.map(|response| self.amend(response))),
            Started::Pending(result) => {
                Started::pending(async move { result.await.map(|response| self.amend(response)) })
            }
            Started::Blocking(started) => {
                Started::Blocking(Box::pin(async move { self.finish(started.await) }))
            }
            Started::NoResponse(result) => Started::NoResponse(self.refusal.map_or(result, Err)),
        }
    }

    fn amend(self, mut response: R) -> R {
        for amend in self.amendments {
            amend(&mut response);
        }
        response
    }
}

/// Inserts entries so that each has its place afterwards. The places ascend.
fn insert<E>(withheld: Vec<(usize, E)>, entries: &mut Vec<E>) {
    let mut handled = std::mem::take(entries).into_iter();
    for (place, entry) in withheld {
        let before = place.saturating_sub(entries.len());
        entries.extend(handled.by_ref().take(before));
        entries.push(entry);
    }
    entries.extend(handled);
}
