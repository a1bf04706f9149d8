//! Names with a special meaning, and the rule for all other names.

use super::error::AccessError;

/// In an ACL: every user, every host, or every resource of a kind.
pub const WILDCARD: &str = "*";

/// The name of the cluster as a resource, as in Kafka.
pub const CLUSTER_NAME: &str = "kafka-cluster";

/// The built-in user, whose password is in a file of each broker.
pub const ADMIN: &str = "admin";

/// The user of a client that has not logged in.
pub const ANONYMOUS: &str = "ANONYMOUS";

/// In an ACL, the user `Group:NAME` stands for everybody whose token lists the group `NAME`.
pub const TOKEN_GROUP_PREFIX: &str = "Group:";

/// The client id with which brokers act for the callers of their HTTP API and console.
pub const HTTP_CLIENT_ID: &str = "thalweg-http";

/// The maximum size of a user's name, and of each name in an ACL or a quota.
pub const NAME_BYTES_MAX: usize = 512;

/// Checks the name of a stored user, or a name from a certificate or a token.
pub fn check_user_name(name: &str) -> Result<(), AccessError> {
    if [ADMIN, ANONYMOUS, WILDCARD].contains(&name) {
        return Err(AccessError::ReservedUser(name.to_owned()));
    }
    check_name("a user name", name).map_err(AccessError::Credential)
}

/// Checks size and characters. `subject` begins the message.
pub(super) fn check_name(subject: &str, name: &str) -> Result<(), String> {
    if name.is_empty() {
        Err(format!("{subject} cannot be empty"))
    } else if name.len() > NAME_BYTES_MAX {
        Err(format!("{subject} has at most {NAME_BYTES_MAX} bytes, not {}", name.len()))
    } else if name.contains(char::is_control) {
        Err(format!("{subject} cannot contain a control character, as {name:?} does"))
    } else {
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_of_people_programs_and_certificates_are_valid() {
        for name in ["billing", "Admin", "jörg@example.org", "CN=a b,O=c", &"x".repeat(512)] {
            assert_eq!(check_user_name(name), Ok(()), "{name}");
        }
    }

    #[test]
    fn invalid_names_are_refused_with_the_reason() {
        for (name, reason) in [
            ("admin", "is reserved"),
            ("ANONYMOUS", "is reserved"),
            ("*", "is reserved"),
            ("", "cannot be empty"),
            ("a\nb", r#"control character, as "a\nb" does"#),
            (&"x".repeat(513), "at most 512 bytes, not 513"),
        ] {
            let message = check_user_name(name).unwrap_err().to_string();
            assert!(message.contains(reason), "{message}");
        }
    }
}
