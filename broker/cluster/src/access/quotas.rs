//! The quotas of a cluster, and which of them applies to a client.

use std::iter;

use thalweg_protocol::access::{Quota, QuotaEntity, QuotaKey, QuotaName, QuotaValue};

use super::shared_map::SharedMap;

/// The stored quotas. A clone takes constant time.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Quotas {
    values: SharedMap<(QuotaEntity, QuotaKey), QuotaValue>,
    count: usize,
}

/// The quota that applies to a client, and who shares it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct QuotaInForce {
    pub value: QuotaValue,
    /// Whether each user has this much. Otherwise all users with the client id share it.
    pub per_user: bool,
    /// Whether each client id has this much. Otherwise all clients of the user share it.
    pub per_client: bool,
}

/// The user or client id of an entity, borrowed. Sorts like `Option<QuotaName>`.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Part<'a> {
    Absent,
    Default,
    Named(&'a str),
}

impl<'a> Part<'a> {
    fn of(name: Option<&'a QuotaName>) -> Self {
        match name {
            None => Self::Absent,
            Some(QuotaName::Default) => Self::Default,
            Some(QuotaName::Named(name)) => Self::Named(name),
        }
    }

    /// The parts that apply to `name`, the most specific first.
    const fn applying_to(name: &'a str) -> [Self; 3] {
        [Self::Named(name), Self::Default, Self::Absent]
    }
}

impl Quotas {
    /// The most specific quota for a client. As in Kafka, the user counts before the client id, a
    /// name before the default, and the default before an entity without that part.
    pub fn find(&self, key: QuotaKey, user: &str, client_id: &str) -> Option<QuotaInForce> {
        let find = |user, client| {
            let value = *self.values.find(|(entity, stored)| {
                let parts = (Part::of(entity.user.as_ref()), Part::of(entity.client_id.as_ref()));
                (parts, *stored).cmp(&((user, client), key))
            })?;
            let per_user = user != Part::Absent;
            let per_client = client != Part::Absent;
            Some(QuotaInForce { value, per_user, per_client })
        };
        let clients = Part::applying_to(client_id);
        let mut users = Part::applying_to(user).into_iter();
        users.find_map(|user| clients.into_iter().find_map(|client| find(user, client)))
    }

    /// All quotas, in order.
    pub fn iter(&self) -> impl Iterator<Item = Quota> {
        let entries = self.values.iter();
        entries.map(|((entity, key), value)| Quota {
            entity: entity.clone(),
            key: *key,
            value: *value,
        })
    }

    pub const fn len(&self) -> usize {
        self.count
    }

    pub const fn is_empty(&self) -> bool {
        self.count == 0
    }

    /// Whether both are clones of one set, and unchanged since. Takes constant time.
    pub fn is_same(&self, other: &Self) -> bool {
        self.values.is_same(&other.values)
    }

    pub fn stored(&self, entity: &QuotaEntity, key: QuotaKey) -> Option<QuotaValue> {
        self.values.get(&(entity.clone(), key)).copied()
    }

    /// The entities and keys of the quotas that name a user, in reverse order.
    pub(crate) fn of_user(&self, user: &str) -> impl Iterator<Item = &(QuotaEntity, QuotaKey)> {
        let compare =
            move |entity: &QuotaEntity| Part::of(entity.user.as_ref()).cmp(&Part::Named(user));
        let last = self.values.last_within(|(entity, _)| compare(entity).is_le());
        iter::successors(last, move |(later, _)| self.values.last_within(|key| key < *later))
            .map(|(key, _)| key)
            .take_while(move |(entity, _)| compare(entity).is_eq())
    }

    /// Sets a quota, or removes it.
    pub(crate) fn set(&mut self, entity: QuotaEntity, key: QuotaKey, value: Option<QuotaValue>) {
        self.values.update((entity, key), |old| {
            self.count = self.count + usize::from(value.is_some()) - usize::from(old.is_some());
            value
        });
    }
}

impl FromIterator<Quota> for Quotas {
    fn from_iter<I: IntoIterator<Item = Quota>>(quotas: I) -> Self {
        let mut all = Self::default();
        for Quota { entity, key, value } in quotas {
            all.set(entity, key, Some(value));
        }
        all
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn first_of_kafkas_eight_levels_applies() {
        let key = QuotaKey::ProducerByteRate;
        let named = |name: &str| Some(QuotaName::Named(name.to_owned()));
        let default = || Some(QuotaName::Default);
        let levels = [
            (named("ann"), named("app")),
            (named("ann"), default()),
            (named("ann"), None),
            (default(), named("app")),
            (default(), default()),
            (default(), None),
            (None, named("app")),
            (None, default()),
        ];
        let others = [
            (named("app"), named("ann"), key),
            (named("bob"), None, key),
            (None, named(""), key),
            (named("ann"), named("app"), QuotaKey::ConsumerByteRate),
        ];
        let others = others.map(|(user, client_id, key)| {
            let entity = QuotaEntity { user, client_id };
            Quota { entity, key, value: QuotaValue::from_whole(99) }
        });
        for subset in 0..256_u32 {
            let present = (1..).zip(&levels).filter(|(level, _)| (subset >> (level - 1)) & 1 == 1);
            let present: Vec<_> = present
                .map(|(level, (user, client_id))| {
                    let entity = QuotaEntity { user: user.clone(), client_id: client_id.clone() };
                    Quota { entity, key, value: QuotaValue::from_whole(level) }
                })
                .collect();
            let quotas: Quotas = present.iter().chain(&others).cloned().collect();
            let expected = present.first().map(|quota| QuotaInForce {
                value: quota.value,
                per_user: quota.entity.user.is_some(),
                per_client: quota.entity.client_id.is_some(),
            });
            assert_eq!(quotas.find(key, "ann", "app"), expected, "{subset:08b}");
            assert_eq!(quotas.len(), present.len() + others.len());
        }
    }
}
