//! Turns the entries of a `join` list into brokers. A host name may stand for one broker with
//! several addresses, or for several brokers, as the name of a headless service does.

use std::collections::BTreeSet;
use std::net::SocketAddr;

use super::ListedBroker;

/// An entry of the `join` list with the broker at each of its addresses, or the reason why it has
/// no address.
pub type JoinEntry = (String, Result<Vec<(SocketAddr, ListedBroker)>, String>);

/// The brokers that must all answer before a cluster is formed, each with an address that leads to
/// no other broker.
pub fn listed_brokers(entries: Vec<JoinEntry>) -> Vec<(String, ListedBroker)> {
    let is_only_entry = entries.len() == 1;
    let mut listed = Vec::new();
    for (entry, addresses) in entries {
        match addresses {
            Err(reason) => listed.push((entry, ListedBroker::Absent(reason))),
            Ok(mut found) if found.len() == 1 => {
                listed.extend(found.pop().map(|(_, broker)| (entry, broker)));
            }
            Ok(mut found) => {
                if has_unused_addresses(&found, is_only_entry) {
                    found.retain(|(_, broker)| !is_absent(broker));
                } else if !is_only_entry && found.iter().all(|(_, broker)| is_absent(broker)) {
                    // The addresses of a broker that is down must not count as several brokers.
                    found.truncate(1);
                }
                listed.extend(found.into_iter().map(|(at, broker)| (at.to_string(), broker)));
            }
        }
    }
    listed
}

/// The number of different brokers of a list. An address without an answer counts as a broker.
pub fn broker_count(list: &[(String, ListedBroker)]) -> usize {
    let brokers = || list.iter().map(|(_, broker)| broker);
    answering(brokers()) + brokers().filter(|broker| is_absent(broker)).count()
}

/// Whether the addresses of a name at which nobody answers belong to brokers that answer elsewhere.
/// That holds if the brokers listen on only one of IPv4 and IPv6, or if the list has a name for
/// each broker.
fn has_unused_addresses(found: &[(SocketAddr, ListedBroker)], is_only_entry: bool) -> bool {
    let all_answer = |is_ipv4: bool| {
        let mut family = found.iter().filter(|(at, _)| at.is_ipv4() == is_ipv4).peekable();
        family.peek().is_some() && family.all(|(_, broker)| !is_absent(broker))
    };
    let names_one_broker = !is_only_entry && answering(found.iter().map(|(_, it)| it)) == 1;
    all_answer(true) || all_answer(false) || names_one_broker
}

/// The number of different brokers that answer.
fn answering<'a>(brokers: impl Iterator<Item = &'a ListedBroker>) -> usize {
    let mut blank = BTreeSet::new();
    let mut members = BTreeSet::new();
    let mut others = 0;
    for found in brokers {
        match found {
            ListedBroker::Itself => _ = blank.insert(None),
            ListedBroker::Blank { incarnation, .. } => _ = blank.insert(Some(*incarnation)),
            ListedBroker::Member { broker, .. } => _ = members.insert(*broker),
            ListedBroker::Unaccepting(_) => others += 1,
            ListedBroker::Absent(_) => {}
        }
    }
    blank.len() + members.len() + others
}

const fn is_absent(broker: &ListedBroker) -> bool {
    matches!(broker, ListedBroker::Absent(_))
}
