//! Keeps a [`Line`] for each caller and queue, and lets the lines of a caller share a few clients.
//!
//! These clients serve nothing else, because waits would fill the connections that acknowledge and
//! publish.
//!
//! Reference counts track the use: each waiting request holds its line, and each line holds its
//! client.

use std::collections::HashMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, Weak};
use std::time::Duration;

use thalweg_client::{Client, Delivery};
use thalweg_operations::{Failure, FailureKind};

use super::client::{Caller, CallerId, Interruption};
use super::line::Line;
use crate::error::HttpError;

/// An idle line has one request in flight on a connection, which carries 64 by default.
const LINES_PER_CLIENT_MAX: usize = 32;

/// Each client has two connections to a broker, and its caller's acknowledgements need two more. By
/// default a broker takes 1,000 connections from one address.
const CLIENTS_MAX: usize = 192;

type Key = (CallerId, String);

#[derive(Default)]
pub(crate) struct Lines(Mutex<State>);

#[derive(Default)]
struct State {
    /// An empty line stays for a while, because its workers return after their jobs.
    lines: HashMap<Key, Arc<Line>>,
    /// A client ends with its last line.
    clients: Vec<(CallerId, Weak<Client>)>,
}

impl Lines {
    /// Waits in the line of this caller and queue for up to `count` records.
    pub(crate) async fn receive(
        &self,
        caller: &Caller,
        group: &str,
        count: usize,
        wait: Duration,
        interruption: Interruption,
    ) -> Result<Vec<Delivery>, HttpError> {
        let key = (caller.id(), group.to_owned());
        let line = self.state().line(caller, &key)?;
        let received = line.receive(count, wait, interruption).await;
        drop(line);
        // The queue may not exist.
        if received.is_err() {
            self.state().remove_if_empty(&key);
        }
        received
    }

    pub(super) fn remove_empty(&self) {
        self.state().remove_empty();
    }

    pub(super) fn remove_empty_of(&self, caller: CallerId) {
        self.state().lines.retain(|(id, _), line| *id != caller || !is_empty(line));
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl State {
    fn line(&mut self, caller: &Caller, key: &Key) -> Result<Arc<Line>, HttpError> {
        if let Some(line) = self.lines.get(key) {
            return Ok(Arc::clone(line));
        }
        let mut client = self.client(caller)?;
        if client.is_none() {
            self.remove_empty();
            client = self.client(caller)?;
        }
        let line = Arc::new(Line::new(client.ok_or_else(no_client)?, &key.1));
        self.lines.insert(key.clone(), Arc::clone(&line));
        Ok(line)
    }

    /// A client of this caller that can take another line, or `None` at the limit.
    fn client(&mut self, caller: &Caller) -> Result<Option<Arc<Client>>, HttpError> {
        self.clients.retain(|(_, client)| client.strong_count() > 0);
        let mut own = self.clients.iter().filter(|(id, _)| *id == caller.id());
        let with_room = own.find(|(_, client)| client.strong_count() < LINES_PER_CLIENT_MAX);
        let existing = with_room.and_then(|(_, client)| client.upgrade());
        if existing.is_some() || self.clients.len() >= CLIENTS_MAX {
            return Ok(existing);
        }
        let client = Arc::new(caller.own_client()?);
        self.clients.push((caller.id(), Arc::downgrade(&client)));
        Ok(Some(client))
    }

    fn remove_empty(&mut self) {
        self.lines.retain(|_, line| !is_empty(line));
    }

    fn remove_if_empty(&mut self, key: &Key) {
        if self.lines.get(key).is_some_and(is_empty) {
            self.lines.remove(key);
        }
    }
}

fn is_empty(line: &Arc<Line>) -> bool {
    Arc::strong_count(line) == 1
}

fn no_client() -> Failure {
    let text = format!(
        "waiting workers use all {CLIENTS_MAX} clients of this server, each of which serves {LINES_PER_CLIENT_MAX} queues of \
         one password or token; let workers share their credentials, or try another broker"
    );
    Failure::new(FailureKind::Overloaded, text)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn caller(name: &str) -> Caller {
        // A client connects with its first request, and these tests send none.
        let builder = Client::builder().bootstrap(["broker.invalid:9092"]);
        Caller::new(CallerId::of(&[name]), None, Vec::new(), builder).unwrap()
    }

    fn line(state: &mut State, caller: &Caller, queue: usize) -> Result<Arc<Line>, HttpError> {
        state.line(caller, &(caller.id(), queue.to_string()))
    }

    #[test]
    fn lines_share_only_the_clients_of_their_caller() {
        let mut state = State::default();
        let [ann, bob] = ["ann", "bob"].map(caller);
        let anns: Vec<_> = (0..33).map(|queue| line(&mut state, &ann, queue).unwrap()).collect();
        assert!(Arc::ptr_eq(&anns[0], &line(&mut state, &ann, 0).unwrap()));
        assert_eq!(state.clients.len(), 2);
        assert!(!Arc::ptr_eq(&anns[0], &line(&mut state, &bob, 0).unwrap()));
        assert_eq!(state.clients.len(), 3);
    }

    #[test]
    fn only_empty_lines_give_up_their_clients() {
        let mut state = State::default();
        let mut enter = |number: usize| line(&mut state, &caller(&number.to_string()), 0);
        let mut waiting: Vec<_> = (0..CLIENTS_MAX).map(|number| enter(number).unwrap()).collect();
        assert_eq!(enter(CLIENTS_MAX).err().unwrap().error, "overloaded");
        waiting.pop();
        assert!(enter(CLIENTS_MAX).is_ok());
        assert_eq!(state.lines.len(), CLIENTS_MAX);
    }
}
