//! The settings for logins, rights and the audit log. Users, ACLs and quotas are metadata, not
//! settings.

use std::path::PathBuf;

use thalweg_units::Millis;

use super::values::{Text, UserName, optional, words};
use crate::setting::{Allowed, settings};

const FILE: Allowed = Allowed::Form("the path of a file");
const SWITCH: Allowed = Allowed::Form("true or false");

settings! {
    /// Logins and rights.
    pub struct AccessConfig in "access" {
        /// "open": nobody logs in, and everybody may do everything. "report", for a migration:
        /// logins are optional, and missing rights are only logged. "enforce": clients need a login
        /// and rights. The last two need `cluster_secret_file`. Not set: "open", but the broker
        /// does not start if its cluster has users or ACLs, or on an address beyond loopback unless
        /// its cluster has chosen "open" before, or is from release 0.6.0 or earlier.
        mode: Option<AccessMode> = None, Allowed::OneOf(AccessMode::NAMES);
        /// The file with the password of the built-in user `admin`, who has all rights. Not set:
        /// there is no such user.
        admin_password_file: Option<PathBuf> = None, FILE;
        /// Further users who have all rights, whatever the ACLs say. In a variable or an option,
        /// semicolons separate them.
        super_users: Vec<UserName> = Vec::new(),
            Allowed::Form(
                "a list of names other than ANONYMOUS and *, such as \"ops\" or \"CN=ops,O=Example\"; outside of a \
                 file with semicolons between them",
            );
        /// Whether "enforce" admits clients without a login. They have the rights of the user
        /// `ANONYMOUS`.
        anonymous: bool = false, SWITCH;
        /// Whether passwords and tokens may cross the network without TLS. A listener on a loopback
        /// address always accepts them.
        allow_cleartext: bool = false, SWITCH;
        /// Whether /metrics answers without a login in spite of "enforce". The metrics name topics
        /// and groups.
        open_metrics: bool = false, SWITCH;
    }
}

words! {
    /// The treatment of logins and rights, from the weakest to the strongest.
    pub enum AccessMode {
        Open = "open",
        Report = "report",
        Enforce = "enforce",
    }
}
optional!(AccessMode);

impl AccessConfig {
    pub fn mode(&self) -> AccessMode {
        self.mode.unwrap_or(AccessMode::Open)
    }
}

settings! {
    /// Logins with tokens of an OIDC provider (OAUTHBEARER).
    pub struct OidcConfig in "oidc" {
        /// The provider, exactly as in the claim `iss` of its tokens. Not set: tokens are not
        /// accepted.
        issuer: Option<Text> = None, Allowed::Form("a text such as \"https://login.example/realms/main\"");
        /// A token must have one of these in its claim `aud`.
        audience: Vec<Text> = Vec::new(), Allowed::Form("a list of texts such as \"thalweg\"");
        /// A token without `aud`, such as an access token of Amazon Cognito, must have one of these
        /// in its claim `client_id`, or else in `azp`.
        client_ids: Vec<Text> = Vec::new(), Allowed::Form("a list of texts");
        /// The claim with the user's name.
        claim: Text = Text("sub".to_owned()), Allowed::Form("the name of a claim");
        /// The claim with the user's groups. Their members get the rights of the user `Group:NAME`.
        /// Not set: groups are ignored.
        groups_claim: Option<Text> = None, Allowed::Form("the name of a claim, or a path such as \"realm_access.roles\"");
        /// The address of the provider's public keys. Not set: the issuer's discovery document
        /// names it.
        jwks_url: Option<Text> = None, Allowed::Form("a URL that begins with https://");
        /// A file with these keys, for brokers that cannot reach the provider.
        jwks_file: Option<PathBuf> = None, FILE;
        /// The CAs that have signed the provider's certificate. Not set: the CAs of the system.
        ca_file: Option<PathBuf> = None, FILE;
        /// The allowed difference between the clocks of provider and broker.
        clock_skew_ms: Millis = Millis::seconds(30), Allowed::Time(Millis::new(0), Millis::minutes(10));
        /// The console's client id at the provider. With it, the console offers a login at the
        /// provider, and the broker accepts tokens for this audience, too.
        console_client_id: Option<Text> = None, Allowed::Form("a text such as \"thalweg-console\"");
        /// The file with that client's secret. Not set: the console is a public client.
        console_secret_file: Option<PathBuf> = None, FILE;
        /// The scopes that the console asks for besides "openid".
        console_scopes: Vec<Text> = vec![Text("profile".to_owned()), Text("email".to_owned())],
            Allowed::Form("a list of texts such as \"groups\"");
    }
}

settings! {
    /// The record of logins, denials and administrative changes.
    pub struct AuditConfig in "audit" {
        /// The file to which the broker appends one JSON object per line. If it is moved away, the
        /// broker begins a new file. Not set: the lines go to the broker's log.
        file: Option<PathBuf> = None, FILE;
    }
}
