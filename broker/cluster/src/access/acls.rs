//! The ACLs of a cluster, and whether they allow an operation.
//!
//! The rules are Kafka's: an ACL that denies wins, and without an ACL that allows, the operation is
//! denied. Allowing an operation allows those that it implies; denying an operation denies no
//! other. Super users and modes of access are the caller's concern.

#[cfg(test)]
mod tests;

use std::borrow::Cow;
use std::iter;
use std::net::IpAddr;

use thalweg_protocol::access::{
    Acl, AclFilter, CLUSTER_NAME, Operation, PatternFilter, PatternKind, Permission, ResourceKind,
    TOKEN_GROUP_PREFIX, WILDCARD,
};

use super::shared_map::SharedMap;

/// A pattern in the index. The searches below rely on the order of the fields.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct PatternKey {
    resource: ResourceKind,
    kind: PatternKind,
    name: String,
}

/// `None` is every host.
type HostKey = Option<IpAddr>;

/// The ACLs of one user, by their pattern.
type ByPattern = SharedMap<PatternKey, ByHost>;

/// The ACLs of one user and pattern, by their host. Each list is sorted and short: its ACLs differ
/// in operation and permission.
type ByHost = SharedMap<HostKey, Vec<Acl>>;

/// A set of ACLs, indexed for decisions. A clone takes constant time.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Acls {
    by_user: SharedMap<String, ByPattern>,
    /// The entry of `*` in `by_user`, which every decision needs.
    everybody: ByPattern,
    /// The number of each user's ACLs that name a host. No number is 0.
    with_host: SharedMap<String, usize>,
    count: usize,
}

/// A user, with the groups of its token.
///
/// Keycloak sends a group as its path. `/sales` is also the group `sales`. `/eu/sales` is also
/// `eu/sales`, and gets the denials of `sales`, which is its name without paths. It gets no
/// permission of that name, which another group may have, too.
#[derive(Clone, Copy, Debug)]
pub struct AclSubject<'a> {
    pub user: &'a str,
    /// As ACLs name them: `Group:NAME`.
    pub groups: &'a [String],
}

impl<'a> AclSubject<'a> {
    /// The user's name, and then those of its groups.
    pub fn names(self) -> impl Iterator<Item = Cow<'a, str>> {
        let exact = iter::once(self.user).chain(self.groups.iter().map(String::as_str));
        exact.map(Cow::Borrowed).chain(self.paths().map(group_name))
    }

    /// The further names of which only the denials apply.
    pub fn names_for_denials(self) -> impl Iterator<Item = Cow<'a, str>> {
        self.paths().filter_map(|path| path.rsplit_once('/')).map(|(_, last)| group_name(last))
    }

    /// The groups that are paths, without their first slash.
    fn paths(self) -> impl Iterator<Item = &'a str> {
        let names = self.groups.iter().filter_map(|group| group.strip_prefix(TOKEN_GROUP_PREFIX));
        names.filter_map(|name| name.strip_prefix('/'))
    }
}

fn group_name(name: &str) -> Cow<'_, str> {
    Cow::Owned([TOKEN_GROUP_PREFIX, name].concat())
}

/// A user without groups.
impl<'a, T: AsRef<str> + ?Sized> From<&'a T> for AclSubject<'a> {
    fn from(user: &'a T) -> Self {
        Self { user: user.as_ref(), groups: &[] }
    }
}

/// Whether an operation is allowed, with the deciding ACL.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AclDecision<'a> {
    Allowed(&'a Acl),
    Denied(&'a Acl),
    /// Denied, because no ACL applies.
    NoMatch,
}

impl<'a> AclDecision<'a> {
    pub const fn is_allowed(self) -> bool {
        matches!(self, Self::Allowed(_))
    }

    pub const fn rule(self) -> Option<&'a Acl> {
        match self {
            Self::Allowed(acl) | Self::Denied(acl) => Some(acl),
            Self::NoMatch => None,
        }
    }
}

impl Acls {
    /// Decides whether `user` may perform an operation on a resource. Without an address, only the
    /// ACLs for every host apply. For the cluster, `name` is ignored.
    ///
    /// If several ACLs could decide, the user's own come first, then those of its groups, and of
    /// those the most specific pattern.
    pub fn decide<'s>(
        &self,
        user: impl Into<AclSubject<'s>>,
        address: impl Into<Option<IpAddr>>,
        operation: Operation,
        kind: ResourceKind,
        name: &str,
    ) -> AclDecision<'_> {
        let address = address.into().map(|address| address.to_canonical());
        let name = if kind == ResourceKind::Cluster { CLUSTER_NAME } else { name };
        let mut decision = AclDecision::NoMatch;
        let user = user.into();
        let granting = self.of_user(user).map(|patterns| (patterns, true));
        let denying = self.only_denying(user).map(|patterns| (patterns, false));
        for (patterns, may_allow) in granting.chain(denying) {
            for hosts in
                literal(patterns, kind, name).into_iter().chain(wider(patterns, kind, name))
            {
                for acl in for_host(hosts, address) {
                    if denies(acl, operation) {
                        return AclDecision::Denied(acl);
                    }
                    if may_allow && !decision.is_allowed() && allows(acl, operation) {
                        decision = AclDecision::Allowed(acl);
                    }
                }
            }
        }
        decision
    }

    /// An ACL by which `user` may perform an operation on at least one resource of a kind, which
    /// need not exist.
    pub fn allowing_any<'s>(
        &self,
        user: impl Into<AclSubject<'s>>,
        address: impl Into<Option<IpAddr>>,
        operation: Operation,
        kind: ResourceKind,
    ) -> Option<&Acl> {
        let address = address.into().map(|address| address.to_canonical());
        let user = user.into();
        if kind == ResourceKind::Cluster {
            let decision = self.decide(user, address, operation, kind, CLUSTER_NAME);
            return decision.rule().filter(|_| decision.is_allowed());
        }
        let denies_all_from = |prefix: &str| {
            let covering = self
                .of_user(user)
                .chain(self.only_denying(user))
                .flat_map(|it| wider(it, kind, prefix));
            covering.flat_map(|hosts| for_host(hosts, address)).any(|acl| denies(acl, operation))
        };
        let patterns = self.of_user(user).flat_map(SharedMap::iter);
        patterns
            .filter(|(key, _)| key.resource == kind)
            .filter_map(|(_, hosts)| for_host(hosts, address).find(|acl| allows(acl, operation)))
            .find(|acl| match (acl.pattern.kind, acl.pattern.name.as_str()) {
                (PatternKind::Prefixed, name) => !denies_all_from(name),
                (PatternKind::Literal, WILDCARD) => !denies_all_from(""),
                (PatternKind::Literal, name) => {
                    self.decide(user, address, operation, kind, name).is_allowed()
                }
            })
    }

    /// Whether any ACL that applies to `user` names a host.
    pub fn depend_on_host(&self, user: AclSubject<'_>) -> bool {
        let mut names = user.names().chain(user.names_for_denials()).chain([WILDCARD.into()]);
        names.any(|name| self.with_host.get(&*name).is_some())
    }

    /// The ACLs that the filter matches. Visits only those of the user, pattern and host that the
    /// filter names.
    pub fn matching<'a>(&'a self, filter: &'a AclFilter) -> impl Iterator<Item = &'a Acl> {
        let (pattern, host) = index_keys(filter);
        self.select(filter.user.as_ref(), pattern, host).flatten().filter(|acl| filter.matches(acl))
    }

    /// An upper bound for the number of entries that [`matching`](Self::matching) visits. Takes at
    /// most as long as that search.
    pub(crate) fn search_cost(&self, filter: &AclFilter) -> usize {
        if filter.user.is_none() {
            return self.count;
        }
        // Without a pattern, a host saves nothing: all patterns of the user are visited.
        let (pattern, host) = index_keys(filter);
        let host = host.filter(|_| pattern.is_some());
        self.select(filter.user.as_ref(), pattern, host).map(Vec::len).sum()
    }

    /// The lists with these keys. `None` stands for all keys of its level.
    fn select<'a>(
        &'a self,
        user: Option<&String>,
        pattern: Option<PatternKey>,
        host: Option<HostKey>,
    ) -> impl Iterator<Item = &'a Vec<Acl>> + use<'a> {
        self.by_user
            .select(user)
            .flat_map(move |patterns| patterns.select(pattern.as_ref()))
            .flat_map(move |hosts| hosts.select(host.as_ref()))
    }

    /// All ACLs, by user and pattern.
    pub fn iter(&self) -> impl Iterator<Item = &Acl> {
        self.select(None, None, None).flatten()
    }

    pub const fn len(&self) -> usize {
        self.count
    }

    pub const fn is_empty(&self) -> bool {
        self.count == 0
    }

    /// Whether both are clones of one set, and unchanged since. Takes constant time.
    pub fn is_same(&self, other: &Self) -> bool {
        self.by_user.is_same(&other.by_user)
    }

    pub(crate) fn contains(&self, acl: &Acl) -> bool {
        self.matching(&AclFilter::exactly(acl)).any(|known| known == acl)
    }

    /// Adds or removes an ACL.
    pub(crate) fn set(&mut self, acl: &Acl, is_present: bool) {
        let Self { by_user, everybody, with_host, count } = self;
        let count_before = *count;
        let change = |list: Option<Vec<Acl>>| {
            let mut list = list.unwrap_or_default();
            match list.binary_search(acl) {
                Err(index) if is_present => {
                    list.reserve_exact(1);
                    list.insert(index, acl.clone());
                    *count += 1;
                }
                Ok(index) if !is_present => {
                    list.remove(index);
                    *count -= 1;
                }
                _ => {}
            }
            (!list.is_empty()).then_some(list)
        };
        let pattern = PatternKey {
            resource: acl.pattern.resource,
            kind: acl.pattern.kind,
            name: acl.pattern.name.clone(),
        };
        update_nested(by_user, acl.user.clone(), |patterns| {
            update_nested(patterns, pattern, |hosts| hosts.update(acl.address(), change));
            if acl.user == WILDCARD {
                *everybody = patterns.clone();
            }
        });
        if acl.host != WILDCARD && *count != count_before {
            with_host.update(acl.user.clone(), |before| {
                let before = before.unwrap_or(0);
                Some(if is_present { before + 1 } else { before - 1 }).filter(|after| *after > 0)
            });
        }
    }

    /// The user's own ACLs, those of its groups, and those for everybody.
    fn of_user(&self, user: AclSubject<'_>) -> impl Iterator<Item = &ByPattern> {
        user.names().filter_map(move |name| self.by_user.get(&*name)).chain([&self.everybody])
    }

    /// The further ACLs of which only the denials apply to the user.
    fn only_denying(&self, user: AclSubject<'_>) -> impl Iterator<Item = &ByPattern> {
        user.names_for_denials().filter_map(move |name| self.by_user.get(&*name))
    }
}

impl FromIterator<Acl> for Acls {
    fn from_iter<I: IntoIterator<Item = Acl>>(acls: I) -> Self {
        let mut all = Self::default();
        for acl in acls {
            all.set(&acl, true);
        }
        all
    }
}

/// The pattern and the host, if the filter names exactly one.
fn index_keys(filter: &AclFilter) -> (Option<PatternKey>, Option<HostKey>) {
    let kind = match filter.pattern {
        PatternFilter::Literal => Some(PatternKind::Literal),
        PatternFilter::Prefixed => Some(PatternKind::Prefixed),
        PatternFilter::Any | PatternFilter::Match => None,
    };
    let pattern = filter.resource.zip(kind).zip(filter.name.clone());
    let pattern = pattern.map(|((resource, kind), name)| PatternKey { resource, kind, name });
    let host =
        filter.host.as_ref().map(|host| host.parse().ok().as_ref().map(IpAddr::to_canonical));
    (pattern, host)
}

fn allows(acl: &Acl, operation: Operation) -> bool {
    acl.permission == Permission::Allow && acl.operation.implies(operation)
}

fn denies(acl: &Acl, operation: Operation) -> bool {
    acl.permission == Permission::Deny && [operation, Operation::All].contains(&acl.operation)
}

/// The ACLs for this address, and those for every host.
fn for_host(hosts: &ByHost, address: Option<IpAddr>) -> impl Iterator<Item = &Acl> {
    let own = address.and_then(|address| hosts.get(&Some(address)));
    own.into_iter().chain(hosts.get(&None)).flatten()
}

fn literal<'a>(patterns: &'a ByPattern, kind: ResourceKind, name: &str) -> Option<&'a ByHost> {
    let wanted = (kind, PatternKind::Literal, name);
    patterns.find(|key| (key.resource, key.kind, key.name.as_str()).cmp(&wanted))
}

/// The patterns that match every name that starts with `name`: its prefixes, the longest first, and
/// then `*`.
fn wider<'a>(
    patterns: &'a ByPattern,
    kind: ResourceKind,
    name: &str,
) -> impl Iterator<Item = &'a ByHost> {
    // Every prefix of `rest` sorts at or before `rest`, and before a longer prefix. The last
    // pattern up to `rest` is therefore either its longest prefix, or shows how many of its bytes a
    // prefix can have at most.
    let mut unvisited = Some(name.as_bytes());
    let prefixes = iter::from_fn(move || {
        loop {
            let rest = unvisited.take()?;
            let bound = (kind, PatternKind::Prefixed, rest);
            let (found, hosts) = patterns
                .last_within(|key| (key.resource, key.kind, key.name.as_bytes()) <= bound)?;
            if found.resource != kind || found.kind != PatternKind::Prefixed {
                return None;
            }
            let prefix = &found.name;
            let common = prefix.bytes().zip(rest).take_while(|(one, other)| one == *other).count();
            if common == prefix.len() {
                unvisited = common.checked_sub(1).and_then(|shorter| rest.get(..shorter));
                return Some(hosts);
            }
            unvisited = rest.get(..common);
        }
    });
    prefixes.chain(literal(patterns, kind, WILDCARD))
}

/// Changes the map that is the value of `key`. An empty map has no entry.
fn update_nested<K: Ord + Clone, L: Clone, V: Clone>(
    outer: &mut SharedMap<K, SharedMap<L, V>>,
    key: K,
    change: impl FnOnce(&mut SharedMap<L, V>),
) {
    outer.update(key, |inner| {
        let mut inner = inner.unwrap_or_default();
        change(&mut inner);
        (!inner.is_empty()).then_some(inner)
    });
}
