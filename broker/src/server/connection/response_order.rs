//! Keeps the responses of one connection in the order of its requests, if its protocol demands
//! that.
//!
//! Pure: holds responses, and decides which one may be sent next.

use std::collections::VecDeque;

/// The sequence number of a request among those that get a response.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct RequestSequence(u64);

/// Responses that are not queued for sending yet.
#[derive(Debug)]
pub(super) struct ResponseOrder<T> {
    /// Whether a response waits for those to earlier requests.
    is_kept: bool,
    /// The sequence number of the first entry in `responses`.
    first: u64,
    /// From the oldest request without a response on, one entry for each; `None` while it is
    /// pending. Without order, only responses.
    responses: VecDeque<Option<T>>,
}

impl<T> ResponseOrder<T> {
    pub(super) const fn new(is_kept: bool) -> Self {
        Self { is_kept, first: 0, responses: VecDeque::new() }
    }

    /// Assigns the next sequence number. A request without a response gets none.
    pub(super) fn begin(&mut self) -> RequestSequence {
        let sequence = RequestSequence(self.first + self.responses.len() as u64);
        if self.is_kept {
            self.responses.push_back(None);
        }
        sequence
    }

    /// Takes the response to the request with this sequence number.
    pub(super) fn complete(&mut self, sequence: RequestSequence, response: T) {
        if !self.is_kept {
            return self.responses.push_back(Some(response));
        }
        let index = usize::try_from(sequence.0 - self.first).ok();
        let entry = index.and_then(|index| self.responses.get_mut(index));
        let entry = entry.expect("a request has an entry until its response is sent");
        assert!(entry.replace(response).is_none(), "a request has one response");
    }

    /// The next response that may be sent.
    pub(super) fn next(&mut self) -> Option<T> {
        let response = self.responses.pop_front_if(|response| response.is_some())?;
        self.first += 1;
        response
    }

    /// Responses that wait for an earlier one. Call [`ResponseOrder::next`] first until it returns
    /// `None`.
    pub(super) fn held(&self) -> impl Iterator<Item = &T> {
        self.responses.iter().flatten()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Takes all responses that may be sent.
    fn sent(order: &mut ResponseOrder<char>) -> String {
        std::iter::from_fn(|| order.next()).collect()
    }

    #[test]
    fn response_waits_for_earlier_ones() {
        let mut order = ResponseOrder::new(true);
        let [a, b, c] = [order.begin(), order.begin(), order.begin()];
        order.complete(b, 'b');
        assert_eq!((sent(&mut order).as_str(), order.held().count()), ("", 1));
        order.complete(a, 'a');
        assert_eq!((sent(&mut order).as_str(), order.held().count()), ("ab", 0));
        let d = order.begin();
        order.complete(d, 'd');
        assert_eq!((sent(&mut order).as_str(), order.held().count()), ("", 1));
        order.complete(c, 'c');
        assert_eq!(sent(&mut order), "cd");
    }

    #[test]
    fn response_without_order_waits_for_none() {
        let mut order = ResponseOrder::new(false);
        let [a, b] = [order.begin(), order.begin()];
        order.complete(b, 'b');
        assert_eq!(sent(&mut order), "b");
        order.complete(a, 'a');
        assert_eq!(sent(&mut order), "a");
    }
}
