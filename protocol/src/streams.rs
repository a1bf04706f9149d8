//! The names that Kafka Streams gives to its repartition topics, from which an application deletes
//! each record once it has processed that record.

/// The endings of named operations, including both topics of a foreign-key join.
const ENDINGS: [&str; 3] =
    ["-repartition", "-subscription-registration-topic", "-subscription-response-topic"];

/// A foreign-key join without a name continues these with a number and `-topic`.
const NUMBERED: [&str; 2] =
    ["KTABLE-FK-JOIN-SUBSCRIPTION-REGISTRATION-", "KTABLE-FK-JOIN-SUBSCRIPTION-RESPONSE-"];

/// Whether a name has the form of a repartition topic. Any other topic may have such a name, too.
pub fn is_repartition_name(name: &str) -> bool {
    let stem = name.strip_suffix("-topic");
    let stem = stem.map(|stem| stem.trim_end_matches(|it: char| it.is_ascii_digit()));
    ENDINGS.iter().any(|ending| name.ends_with(ending))
        || stem.is_some_and(|stem| NUMBERED.iter().any(|ending| stem.ends_with(ending)))
}

/// Whether the application whose id is the name of this group would give a repartition topic this
/// name.
pub fn is_repartition_name_of(group: &str, name: &str) -> bool {
    let operation = name.strip_prefix(group).and_then(|rest| rest.strip_prefix('-'));
    operation.is_some_and(is_repartition_name)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn name_has_the_application_and_an_operation() {
        for (name, is_of_app) in [
            ("app-words-repartition", true),
            ("app-orders-subscription-registration-topic", true),
            ("app-orders-subscription-response-topic", true),
            ("app-KTABLE-FK-JOIN-SUBSCRIPTION-REGISTRATION-0000000006-topic", true),
            ("app-KTABLE-FK-JOIN-SUBSCRIPTION-RESPONSE-0000000014-topic", true),
            ("app-repartition", false),
            ("apple-words-repartition", false),
            ("app-orders-6-topic", false),
            ("app-words-changelog", false),
        ] {
            assert_eq!(is_repartition_name_of("app", name), is_of_app, "{name}");
        }
    }
}
