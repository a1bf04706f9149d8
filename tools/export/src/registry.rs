//! The schema registry that a table remembers. In another one, the same ids name other schemas.

use reqwest::Url;
use thalweg_command::registry::RegistryArgs;
use thalweg_operations::Failure;
use thalweg_operations::values::printable;

/// The value of `--schema-registry` and `--value-schema` that turns them off.
pub(crate) const OFF: &str = "off";

/// The registry of these options, in the form that a table stores. `None` is the cluster's.
pub(crate) fn registry_name(args: &RegistryArgs) -> Option<String> {
    let given = args.words().into_iter().nth(1).filter(|it| it != "cluster")?;
    // The readers of the table must not see a password or a query.
    Some(
        Url::parse(&given).map_or(given, |url| {
            url.origin().ascii_serialization() + url.path().trim_end_matches('/')
        }),
    )
}

/// The refusal of a command that does not name the table's registry.
pub(crate) fn other_registry(stored: Option<&str>) -> Failure {
    let option = format!("--schema-registry {}", printable(stored.unwrap_or("cluster")));
    Failure::failed(format!("the table was written with `{option}`"))
        .with_hint("name that registry again")
}
