//! Compares the index with a model that reads every ACL for every decision.

use std::collections::BTreeSet;

use fastrand::Rng;
use thalweg_protocol::access::Pattern;

use super::*;

const USERS: [&str; 3] = ["ann", "anna", "*"];
const HOSTS: [&str; 6] = ["*", "*", "*", "10.0.0.1", "::ffff:10.0.0.1", "::1"];
const ADDRESSES: [&str; 4] = ["10.0.0.1", "::ffff:10.0.0.1", "10.0.0.2", "0:0::1"];
const KINDS: [ResourceKind; 4] =
    [ResourceKind::Topic, ResourceKind::Topic, ResourceKind::Group, ResourceKind::Cluster];
const OPERATIONS: [Operation; 6] = [
    Operation::All,
    Operation::Read,
    Operation::Write,
    Operation::Describe,
    Operation::AlterConfigs,
    Operation::DescribeConfigs,
];

fn pick<T: Copy>(rng: &mut Rng, values: &[T]) -> T {
    values[rng.usize(..values.len())]
}

/// Names that are often prefixes of each other. `ä` and `ö` share their first byte.
fn random_name(rng: &mut Rng, chars_max: usize) -> String {
    (0..rng.usize(1..=chars_max)).map(|_| pick(rng, &['a', 'a', 'b', 'ä', 'ö', '*'])).collect()
}

fn random_acl(rng: &mut Rng) -> Acl {
    let pattern = match pick(rng, &KINDS) {
        ResourceKind::Cluster => Pattern::cluster(),
        kind if rng.bool() => Pattern::literal(kind, random_name(rng, 2)),
        kind => Pattern::prefixed(kind, random_name(rng, 3)),
    };
    Acl {
        user: pick(rng, &USERS).to_owned(),
        host: pick(rng, &HOSTS).to_owned(),
        pattern,
        operation: pick(rng, &OPERATIONS),
        permission: pick(rng, &[Permission::Allow, Permission::Allow, Permission::Deny]),
    }
}

fn random_filter(rng: &mut Rng, like: &Acl) -> AclFilter {
    use PatternFilter::{Any, Literal, Match, Prefixed};
    AclFilter {
        user: rng.bool().then(|| like.user.clone()),
        host: rng.bool().then(|| like.host.clone()),
        resource: rng.bool().then_some(like.pattern.resource),
        name: rng.bool().then(|| like.pattern.name.clone()),
        pattern: pick(rng, &[Any, Match, Literal, Prefixed]),
        operation: rng.bool().then_some(like.operation),
        permission: rng.bool().then_some(like.permission),
    }
}

#[derive(Clone, Copy, Debug)]
struct Question<'a> {
    user: &'a str,
    address: IpAddr,
    operation: Operation,
    kind: ResourceKind,
    name: &'a str,
}

impl Question<'_> {
    fn is_answered_by(self, acl: &Acl) -> bool {
        use Operation::{All, AlterConfigs, Describe, DescribeConfigs, Read, Write};
        let Pattern { resource, kind, name } = &acl.pattern;
        let has_name = match kind {
            _ if self.kind == ResourceKind::Cluster => true,
            PatternKind::Literal => name == "*" || name == self.name,
            PatternKind::Prefixed => self.name.starts_with(name),
        };
        let is_implied = matches!(
            (acl.operation, self.operation),
            (Read | Write, Describe) | (AlterConfigs, DescribeConfigs)
        );
        let has_operation = [All, self.operation].contains(&acl.operation)
            || (is_implied && acl.permission == Permission::Allow);
        let has_host = || {
            acl.host == "*"
                || acl.host.parse::<IpAddr>().unwrap().to_canonical() == self.address.to_canonical()
        };
        let has_user = acl.user == "*" || acl.user == self.user;
        *resource == self.kind && has_user && has_name && has_operation && has_host()
    }

    fn permission(self, model: &BTreeSet<Acl>) -> Option<Permission> {
        let has = |permission: &Permission| {
            model.iter().any(|acl| acl.permission == *permission && self.is_answered_by(acl))
        };
        [Permission::Deny, Permission::Allow].into_iter().find(has)
    }

    /// If any name is allowed, then so is a name of an ACL, or that name followed by a letter that
    /// no ACL has.
    fn allows_any(self, model: &BTreeSet<Acl>) -> bool {
        let names = model.iter().map(|acl| &acl.pattern.name);
        let mut names = names.flat_map(|it| [it.clone(), format!("{it}z")]).chain(["z".to_owned()]);
        names.any(|name| {
            Question { name: &name, ..self }.permission(model) == Some(Permission::Allow)
        })
    }
}

#[test]
fn index_agrees_with_a_naive_model() {
    let mut allowed = 0;
    let mut denied = 0;
    let mut unmatched = 0;
    for seed in 0..100 {
        let mut rng = Rng::with_seed(seed);
        let mut acls = Acls::default();
        let mut model = BTreeSet::new();
        for _ in 0..60 {
            let acl = rng.choice(&model).filter(|_| rng.u8(..4) == 0).cloned();
            let (acl, is_present) = match acl {
                Some(known) => (known, rng.u8(..4) == 0),
                None => (random_acl(&mut rng), rng.u8(..10) > 0),
            };
            assert_eq!(acls.contains(&acl), model.remove(&acl), "seed {seed}");
            model.extend(is_present.then(|| acl.clone()));
            acls.set(&acl, is_present);
            assert_eq!(acls.len(), model.len(), "seed {seed}");
            let names_host = |it: &Acl| it.host != "*" && ["ann", "*"].contains(&&*it.user);
            assert_eq!(
                acls.depend_on_host("ann".into()),
                model.iter().any(names_host),
                "seed {seed}"
            );

            let filter = random_filter(&mut rng, &acl);
            let mut found: Vec<_> = acls.matching(&filter).collect();
            found.sort();
            let expected: Vec<_> = model.iter().filter(|it| filter.matches(it)).collect();
            assert_eq!(found, expected, "seed {seed}: {filter:?}");

            for round in 0..6 {
                let name = &random_name(&mut rng, 4);
                let user = pick(&mut rng, &["ann", "anna", "bob"]);
                let address = pick(&mut rng, &ADDRESSES).parse::<IpAddr>().unwrap();
                let operation = pick(&mut rng, &OPERATIONS[1..]);
                let kind = pick(&mut rng, &KINDS);
                let question = Question { user, address, operation, kind, name };
                let decision = acls.decide(user, address, operation, kind, name);
                let (permission, count) = match decision {
                    AclDecision::Allowed(_) => (Some(Permission::Allow), &mut allowed),
                    AclDecision::Denied(_) => (Some(Permission::Deny), &mut denied),
                    AclDecision::NoMatch => (None, &mut unmatched),
                };
                *count += 1;
                assert_eq!(permission, question.permission(&model), "seed {seed}: {question:?}");
                if let Some(rule) = decision.rule() {
                    assert_eq!(Some(rule.permission), permission, "seed {seed}");
                    assert!(model.contains(rule) && question.is_answered_by(rule), "seed {seed}");
                }
                if round == 0 {
                    let found = acls.allowing_any(user, address, operation, kind).is_some();
                    assert_eq!(found, question.allows_any(&model), "seed {seed}: {question:?}");
                }
            }
        }
        assert_eq!(acls.iter().cloned().collect::<BTreeSet<_>>(), model, "seed {seed}");
        assert_eq!(acls, model.into_iter().collect::<Acls>(), "seed {seed}");
    }
    assert!(allowed.min(denied).min(unmatched) > 1_000, "{allowed}, {denied}, {unmatched}");
}

#[test]
fn most_specific_acl_decides() {
    let topic = ResourceKind::Topic;
    let in_order = [
        Acl::allow("ann", Operation::Read, Pattern::literal(topic, "pay.eu")),
        Acl::allow("ann", Operation::Read, Pattern::prefixed(topic, "pay.")),
        Acl::allow("ann", Operation::Read, Pattern::prefixed(topic, "p")),
        Acl::allow("ann", Operation::Read, Pattern::literal(topic, "*")),
        Acl::allow("*", Operation::Read, Pattern::literal(topic, "pay.eu")),
    ];
    let mut acls: Acls = in_order.iter().cloned().collect();
    for acl in &in_order {
        let decision = acls.decide("ann", None, Operation::Describe, topic, "pay.eu");
        assert_eq!(decision, AclDecision::Allowed(acl));
        acls.set(acl, false);
    }
    assert_eq!(acls, Acls::default());
}

#[test]
fn without_an_address_no_acl_of_one_host_applies() {
    let anywhere = Acl::allow("ann", Operation::Alter, Pattern::cluster());
    let acls = Acls::from_iter([Acl { host: "10.0.0.1".to_owned(), ..anywhere }]);
    let decision = acls.decide("ann", None, Operation::Alter, ResourceKind::Cluster, "");
    assert_eq!(decision, AclDecision::NoMatch);
}

/// Counts the nodes that a change copies, whichever part of the ACLs varies.
#[test]
fn change_copies_few_of_many_acls() {
    let base = Acl::allow("*", Operation::Read, Pattern::literal(ResourceKind::Topic, "t"));
    for varying in ["user", "pattern", "host"] {
        let numbered = |number: u16| {
            let mut acl = base.clone();
            match varying {
                "user" => acl.user = number.to_string(),
                "pattern" => acl.pattern.name = number.to_string(),
                _ => acl.host = format!("::{number:x}"),
            }
            acl
        };
        let before: Acls = (1..2_000).map(numbered).collect();
        for (number, is_present) in [(2_000, true), (777, false)] {
            let mut after = before.clone();
            assert!(after.is_same(&before));
            after.set(&numbered(number), is_present);
            assert!(!after.is_same(&before) && before.len() == 1_999);
            // The second handle would make the copied nodes look shared.
            after.everybody = ByPattern::default();
            let users = after.by_user.unshared();
            let patterns: Vec<_> = users.iter().flat_map(|it| it.unshared()).collect();
            let hosts = patterns.iter().flat_map(|it| it.unshared()).count();
            let copied = users.len() + patterns.len() + hosts;
            assert!((1..40).contains(&copied), "{varying}: {copied}");
        }
    }
}
