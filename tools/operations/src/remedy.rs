//! The remedies that name options of the command line, each with its form for the HTTP API and the
//! console.

use thalweg_client::SecurityProblem;

use crate::wording::Wording;

pub(crate) const UNREACHABLE: Wording = Wording::differing(
    "is a broker running there? `thalweg serve` starts one; --broker HOST:PORT names another",
    "is a broker running there?",
);
pub(crate) const FROM_OFFSET: Wording =
    Wording::differing("read them with --from OFFSET", "read them with from=OFFSET");
pub(crate) const NEGATIVE_START: Wording = Wording::of_each(
    "an offset is not negative; --last COUNT reads the newest records",
    "an offset is not negative; last=COUNT reads the newest records",
    "an offset is not negative; without a range, the page has the newest records",
);
pub(crate) const RESET_TO_ENDS: Wording = Wording::differing(
    "use --to-earliest or --to-latest for the ends",
    "use to_earliest or to_latest for the ends",
);
pub(crate) const RESET_TOPIC: Wording = Wording::differing(
    "say with --topic where its offsets shall be set",
    "name the topic in which its offsets shall be set",
);
pub(crate) const FIELDS_NEED_VALUES: Wording = Wording::differing(
    "--key, --key-separator, --key-field and --timestamp-field are for lines \
     that hold values: leave out --format",
    "key, key_separator, key_field and timestamp_field are for lines that hold values: leave out format",
);
pub(crate) const MORE_TOPICS: Wording =
    Wording::differing("repeat the option for more", "name each topic separately");
pub(crate) const NO_ROLE: Wording = Wording::differing(
    "name a role: --write, --read, --group, --manage, --monitor or --admin",
    "name at least one role",
);
pub(crate) const CREATE_TOPICS: Wording = Wording::of_each(
    "--create-topics creates it",
    "create_topics creates it",
    "to create it, choose \"Create topics that do not exist\"",
);
pub(crate) const OTHER_DEAD_LETTERS: Wording = Wording::of_each(
    "name another topic with --dead-letter-topic, or drop dead records with --no-dead-letters",
    "name another dead_letter_topic, or an empty one to drop dead records",
    "name another dead-letter topic",
);
pub(crate) const SKIP_LOCKED: Wording =
    Wording::differing("take the job from it with --force", "take the job from it with force");
pub(crate) const SKIP_WITHOUT_LETTER: Wording = Wording::differing(
    "if that is meant, skip with --no-dead-letter",
    "if that is meant, skip with no_dead_letter",
);
pub(crate) const NAME_TAKEN: Wording = Wording::of_each(
    "join both topics with --merge, or give the restored topic another name \
     with --as NAME, or the newer one with --displace NAME",
    "give the restored topic another name with `as`, or the newer one with `displace`; the command line can also merge both topics",
    "restore the topic under another name, or rename the newer topic",
);
pub(crate) const PUBLISH_ANYWAY: Wording = Wording::of_each(
    "--yes publishes such records nevertheless",
    "`yes=true` publishes such records nevertheless",
    "such records are published only after a confirmation",
);
pub(crate) const PUBLISH_PLAIN: Wording = Wording::of_each(
    "--yes or --format bytes publishes records without a schema",
    "`yes=true` or `format=bytes` publishes records without a schema",
    "records without a schema are published only after a confirmation",
);

/// The remedy for a missing login.
pub(crate) const LOG_IN: &str = "add --user NAME or --token-file FILE; a context stores them, but --broker and THALWEG_BROKER bypass contexts";

/// The remedy for a failure of TLS or the login. It replaces the remedy of the client library,
/// which names the methods of its builder.
pub(crate) fn of_security(problem: SecurityProblem) -> Wording {
    let http = match problem {
        SecurityProblem::LoginRequired => "log in with a password or a token",
        SecurityProblem::PasswordRefused => "log in again with the current password",
        // The other problems concern the options of `thalweg console`.
        problem => option(problem),
    };
    Wording::differing(option(problem), http)
}

const fn option(problem: SecurityProblem) -> &'static str {
    match problem {
        SecurityProblem::TlsRequired => {
            "add --ca-file FILE with the cluster's CA, or --tls if the system trusts it; a context stores them, but \
             --broker and THALWEG_BROKER bypass contexts"
        }
        SecurityProblem::TlsNotOffered => {
            "leave out --tls, --ca-file and --cert-file, also in the context, or give the broker a certificate with \
             `tls.cert_file`"
        }
        SecurityProblem::UnknownCa => {
            "--ca-file FILE names the certificate of the cluster's CA, such as the ca.pem of `thalweg security init`"
        }
        SecurityProblem::ClientCertificate => {
            "--cert-file and --key-file name a certificate that the broker's `tls.client_ca_file` accepts"
        }
        SecurityProblem::LoginRequired => LOG_IN,
        SecurityProblem::LoginNotOffered => {
            "leave out --user and --token-file, also in the context, or set the broker's `access.mode` to report or enforce and check its listener's `logins`"
        }
        SecurityProblem::MechanismNotOffered => {
            "choose another mechanism with --mechanism; tokens need the broker's `oidc.issuer`"
        }
        SecurityProblem::PasswordRefused => {
            "check --user and --password-file or THALWEG_PASSWORD, and --mechanism if Kafka's tools created the user; \
             `thalweg user password NAME` sets a new password, and that of admin is in the broker's \
             `access.admin_password_file`"
        }
        SecurityProblem::Cleartext => {
            "use TLS with --ca-file or --tls, or add --allow-cleartext on a network that you trust"
        }
        problem => problem.remedy(),
    }
}
