//! Errors for clients that want to see or change users, ACLs or quotas.

use thalweg_protocol::ErrorCode::SecurityDisabled;
use thalweg_protocol::kafka::{
    ErrorCode, alter_client_quotas, alter_user_scram_credentials, create_acls, delete_acls,
    describe_acls, describe_client_quotas, describe_user_scram_credentials,
};

use crate::api::access::Disabled;
use crate::frontend::kafka::request::{RequestContext, Translate};
use crate::frontend::{IncomingRequest, Reply};

/// A response, or an entry of one, with the error.
macro_rules! disabled {
    ($module:ident::$name:ident { $($field:ident),* }) => {
        $module::$name {
            $($field,)*
            error_code: ErrorCode::SECURITY_DISABLED,
            error_message: Some(Disabled::MESSAGE.to_owned()),
            ..Default::default()
        }
    };
}

macro_rules! refuse {
    ($($module:ident::$name:ident => |$request:pat_param| $response:expr;)*) => {$(
        impl Translate for $module::$name {
            fn translate(self, context: &RequestContext<'_, Self>) -> IncomingRequest {
                let $request = self;
                context.respond(Reply::new(vec![SecurityDisabled], $response))
            }
        }
    )*};
}

refuse! {
    describe_acls::DescribeAclsRequest => |_| disabled!(describe_acls::DescribeAclsResponse {});
    describe_client_quotas::DescribeClientQuotasRequest => |_| {
        disabled!(describe_client_quotas::DescribeClientQuotasResponse {})
    };
    describe_user_scram_credentials::DescribeUserScramCredentialsRequest => |_| {
        disabled!(describe_user_scram_credentials::DescribeUserScramCredentialsResponse {})
    };
    create_acls::CreateAclsRequest => |request| {
        let results = vec![disabled!(create_acls::AclCreationResult {}); request.creations.len()];
        create_acls::CreateAclsResponse { results, ..Default::default() }
    };
    delete_acls::DeleteAclsRequest => |request| {
        let result = disabled!(delete_acls::DeleteAclsFilterResult {});
        let filter_results = vec![result; request.filters.len()];
        delete_acls::DeleteAclsResponse { filter_results, ..Default::default() }
    };
    alter_client_quotas::AlterClientQuotasRequest => |request| {
        let entities = request.entries.into_iter().map(|entry| entry.entity);
        let entries = entities.map(|entity| disabled!(alter_client_quotas::AlteredEntity { entity }));
        alter_client_quotas::AlterClientQuotasResponse { entries: entries.collect(), ..Default::default() }
    };
    alter_user_scram_credentials::AlterUserScramCredentialsRequest => |request| {
        let users = request.deletions.into_iter().map(|deletion| deletion.name);
        let users = users.chain(request.upsertions.into_iter().map(|upsertion| upsertion.name));
        let results = users.map(|user| disabled!(alter_user_scram_credentials::AlteredUser { user }));
        alter_user_scram_credentials::AlterUserScramCredentialsResponse { results: results.collect(), ..Default::default() }
    };
}
