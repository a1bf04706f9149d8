//! Selects ACLs, to list or to remove them.

use super::acl::{Acl, Pattern, PatternKind, Permission};
use super::choices::choices;
use super::operation::{Operation, ResourceKind};

choices! {
    /// The patterns that a filter selects by its name.
    #[derive(Default)]
    pub enum PatternFilter {
        /// Literal and prefixed patterns with exactly this name.
        #[default]
        Any = 1, "any";
        /// All patterns that apply to a resource of this name, also prefixes and `*`.
        Match = 2, "match";
        /// Literal patterns with exactly this name.
        Literal = 3, "literal";
        /// Prefixed patterns with exactly this name.
        Prefixed = 4, "prefixed";
    }
}

/// Conditions for the parts of an ACL. `None` accepts every value, so the default selects all ACLs.
///
/// As in Kafka, values are compared as they are: `*` selects only ACLs with `*`, and
/// [`Operation::All`] only ACLs with that operation.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct AclFilter {
    /// The user.
    pub user: Option<String>,
    /// The host.
    pub host: Option<String>,
    /// The kind of resource.
    pub resource: Option<ResourceKind>,
    /// The name of the resource or pattern.
    pub name: Option<String>,
    /// The way in which `name` is compared.
    pub pattern: PatternFilter,
    /// The operation.
    pub operation: Option<Operation>,
    /// The effect.
    pub permission: Option<Permission>,
}

impl AclFilter {
    /// Selects the ACLs that name this user.
    pub fn of_user(user: impl Into<String>) -> Self {
        Self { user: Some(user.into()), ..Self::default() }
    }

    /// Selects this ACL only.
    pub fn exactly(acl: &Acl) -> Self {
        Self {
            user: Some(acl.user.clone()),
            host: Some(acl.host.clone()),
            resource: Some(acl.pattern.resource),
            name: Some(acl.pattern.name.clone()),
            pattern: match acl.pattern.kind {
                PatternKind::Literal => PatternFilter::Literal,
                PatternKind::Prefixed => PatternFilter::Prefixed,
            },
            operation: Some(acl.operation),
            permission: Some(acl.permission),
        }
    }

    /// Whether the ACL meets all conditions.
    pub fn matches(&self, acl: &Acl) -> bool {
        self.user.as_ref().is_none_or(|user| *user == acl.user)
            && self.host.as_ref().is_none_or(|host| *host == acl.host)
            && self.operation.is_none_or(|operation| operation == acl.operation)
            && self.permission.is_none_or(|permission| permission == acl.permission)
            && self.resource.is_none_or(|resource| resource == acl.pattern.resource)
            && self.matches_name(&acl.pattern)
    }

    fn matches_name(&self, pattern: &Pattern) -> bool {
        let name = self.name.as_deref();
        let is_equal = name.is_none_or(|name| name == pattern.name);
        match self.pattern {
            PatternFilter::Any => is_equal,
            PatternFilter::Match => name.is_none_or(|name| pattern.matches(pattern.resource, name)),
            PatternFilter::Literal => is_equal && pattern.kind == PatternKind::Literal,
            PatternFilter::Prefixed => is_equal && pattern.kind == PatternKind::Prefixed,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::ResourceKind::{Group, Topic};
    use super::*;

    fn acls() -> [Acl; 7] {
        let read = |pattern| Acl::allow("a", Operation::Read, pattern);
        [
            read(Pattern::literal(Topic, "orders")),
            read(Pattern::prefixed(Topic, "orders")),
            read(Pattern::prefixed(Topic, "or")),
            read(Pattern::literal(Topic, "*")),
            read(Pattern::literal(Group, "orders")),
            Acl::deny("*", Operation::All, Pattern::literal(Topic, "other")),
            Acl { host: "::1".to_owned(), ..read(Pattern::literal(Topic, "other")) },
        ]
    }

    fn selected(filter: &AclFilter) -> Vec<usize> {
        (0..).zip(acls()).filter(|(_, acl)| filter.matches(acl)).map(|(index, _)| index).collect()
    }

    #[test]
    fn names_are_compared_as_in_kafka() {
        for (pattern, name, expected) in [
            (PatternFilter::Any, Some("orders"), &[0, 1][..]),
            (PatternFilter::Match, Some("orders"), &[0, 1, 2, 3]),
            (PatternFilter::Literal, Some("orders"), &[0]),
            (PatternFilter::Prefixed, Some("orders"), &[1]),
            (PatternFilter::Literal, Some("*"), &[3]),
            (PatternFilter::Prefixed, None, &[1, 2]),
            (PatternFilter::Match, None, &[0, 1, 2, 3, 5, 6]),
        ] {
            let name = name.map(str::to_owned);
            let filter = AclFilter { resource: Some(Topic), name, pattern, ..AclFilter::default() };
            assert_eq!(selected(&filter), expected, "{filter:?}");
        }
    }

    #[test]
    fn wildcards_in_a_filter_select_only_wildcards() {
        assert_eq!(selected(&AclFilter::of_user("*")), [5]);
        let all = AclFilter { operation: Some(Operation::All), ..AclFilter::default() };
        assert_eq!(selected(&all), [5]);
    }

    #[test]
    fn exact_filter_selects_one_acl() {
        for (index, acl) in acls().iter().enumerate() {
            assert_eq!(selected(&AclFilter::exactly(acl)), [index]);
        }
    }
}
