//! Lists, sets and removes the SCRAM credentials of users.

use std::collections::BTreeMap;

use thalweg_cluster::AccessEdit;
use thalweg_protocol::ErrorCode;
use thalweg_protocol::access::ScramHash;
use thalweg_protocol::kafka::alter_user_scram_credentials::{
    AlterUserScramCredentialsRequest, AlterUserScramCredentialsResponse, AlteredUser,
    CredentialUpsertion,
};
use thalweg_protocol::kafka::describe_user_scram_credentials::{
    CredentialInfo, DescribeUserScramCredentialsRequest, DescribeUserScramCredentialsResponse,
    UserCredentials, UserName,
};
use thalweg_protocol::kafka::{self, ApiKey};
use thalweg_sasl::credential_from_salted;
use thalweg_service::api::Failure;
use thalweg_service::api::access::describe::{self, User};

use super::results::{EntryResult, alter, whole_reply};
use crate::frontend::IncomingRequest;
use crate::frontend::kafka::admin::entries::Entries;
use crate::frontend::kafka::request::{RequestContext, Translate};

impl Translate for DescribeUserScramCredentialsRequest {
    fn translate(self, context: &RequestContext<'_, Self>) -> IncomingRequest {
        let names = self.users.unwrap_or_default();
        let request = describe::Request { users: true, ..Default::default() };
        context.begin(request, move |response: Result<describe::Response, Failure>| {
            let api = ApiKey::DescribeUserScramCredentials;
            let response = match response {
                // Respond as Kafka does without users. A refusal crashes confluent-kafka.
                Err(failure) if failure.code == ErrorCode::SecurityDisabled => {
                    Ok(describe::Response::default())
                }
                other => other,
            };
            whole_reply(api, response, |error_code, error_message, response| {
                DescribeUserScramCredentialsResponse {
                    error_code,
                    error_message,
                    results: response.map_or_default(|it| select(&it.users, names)),
                    ..Default::default()
                }
            })
        })
    }
}

/// One result for each distinct name, or for every user if there are no names.
fn select(users: &[User], names: Vec<UserName>) -> Vec<UserCredentials> {
    if names.is_empty() {
        return users.iter().map(described).collect();
    }
    let mut counts: BTreeMap<String, usize> = BTreeMap::new();
    for user in names {
        *counts.entry(user.name).or_default() += 1;
    }
    let result = |(name, count): (String, usize)| {
        let (error_code, message) = match users.binary_search_by(|user| user.name.cmp(&name)) {
            _ if count > 1 => {
                (kafka::ErrorCode::DUPLICATE_RESOURCE, "the request names the user twice")
            }
            Ok(index) => return described(&users[index]),
            Err(_) => (kafka::ErrorCode::RESOURCE_NOT_FOUND, "the user has no stored password"),
        };
        let error_message = Some(message.to_owned());
        UserCredentials { user: name, error_code, error_message, credential_infos: Vec::new() }
    };
    counts.into_iter().map(result).collect()
}

fn described(user: &User) -> UserCredentials {
    let info = |(hash, iterations): &(ScramHash, u32)| CredentialInfo {
        mechanism: hash.number().cast_signed(),
        iterations: iterations.cast_signed(),
    };
    let credential_infos = user.credentials.iter().map(info).collect();
    UserCredentials { user: user.name.clone(), credential_infos, ..Default::default() }
}

/// The changes of one user: each mechanism with its new credential, or with `None` to remove it.
type Changes = Vec<(i8, Option<CredentialUpsertion>)>;

impl Translate for AlterUserScramCredentialsRequest {
    fn translate(self, context: &RequestContext<'_, Self>) -> IncomingRequest {
        let mut users: BTreeMap<String, Changes> = BTreeMap::new();
        for deletion in self.deletions {
            users.entry(deletion.name).or_default().push((deletion.mechanism, None));
        }
        for upsertion in self.upsertions {
            let changes = users.entry(upsertion.name.clone()).or_default();
            changes.push((upsertion.mechanism, Some(upsertion)));
        }
        let entries = Entries::split(users.into_iter().map(|(user, changes)| {
            let edits = edits(&user, changes);
            (user, edits)
        }));
        alter(context, entries, false, |results| {
            let result = |EntryResult { key, error_code, error_message, .. }: EntryResult<_>| {
                AlteredUser { user: key, error_code, error_message }
            };
            let results = results.into_iter().map(result).collect();
            AlterUserScramCredentialsResponse { results, ..Default::default() }
        })
    }
}

fn edits(user: &str, changes: Changes) -> Result<Vec<AccessEdit>, Failure> {
    let mut hashes = Vec::new();
    let mut edits = Vec::new();
    for (mechanism, upsertion) in changes {
        let hash = ScramHash::from_number(mechanism.cast_unsigned()).ok_or_else(|| {
            let message =
                format!("mechanism {mechanism} is neither SCRAM-SHA-256 nor SCRAM-SHA-512");
            Failure::new(ErrorCode::AuthenticationFailed, message)
        })?;
        if hashes.contains(&hash) {
            let message = format!("the request changes the user's credential for {hash} twice");
            return Err(Failure::new(ErrorCode::UserExists, message));
        }
        hashes.push(hash);
        edits.push(match upsertion {
            Some(upsertion) => set_credential(hash, upsertion)?,
            None => AccessEdit::RemoveCredential { user: user.to_owned(), hash },
        });
    }
    Ok(edits)
}

fn set_credential(hash: ScramHash, upsertion: CredentialUpsertion) -> Result<AccessEdit, Failure> {
    let CredentialUpsertion { name, iterations, salt, salted_password, .. } = upsertion;
    let iterations = u32::try_from(iterations).unwrap_or(0);
    match credential_from_salted(hash, &salt, iterations, salted_password.expose()) {
        Ok(credential) => Ok(AccessEdit::SetCredential { user: name, credential }),
        Err(error) => Err(Failure::new(ErrorCode::InvalidCredential, error.to_string())),
    }
}
