//! Changes that the broker's settings rule out, whatever the caller's rights.

use thalweg_client::Client;
use thalweg_config::{AccessMode, Address, Listener, TlsMode};
use thalweg_harness::raw::Connection;
use thalweg_protocol::kafka::ErrorCode;
use thalweg_protocol::kafka::alter_user_scram_credentials::{
    AlterUserScramCredentialsRequest, CredentialDeletion,
};
use thalweg_protocol::kafka::describe_client_quotas::DescribeClientQuotasRequest;
use thalweg_protocol::native::AccessChange;
use thalweg_test::internal::security::{ADMIN_PASSWORD, Secured};

#[tokio::test]
async fn password_in_clear_text_needs_the_setting() {
    for allow_cleartext in [false, true] {
        let mut broker = Secured::new(TlsMode::Off, AccessMode::Enforce);
        let advertised = Some(Address::new("127.0.0.1", 0));
        broker.config.listeners =
            vec![Listener { advertised, ..Listener::at(Address::new("0.0.0.0", 0)) }];
        broker.config.access.allow_cleartext = allow_cleartext;
        broker.start().unwrap();
        let address = format!("127.0.0.1:{}", broker.broker().addresses()[0].port());
        let client = Client::builder().bootstrap(address).password("admin", ADMIN_PASSWORD);
        let admin = client.build().unwrap().admin();

        let add = AccessChange::AddUser { user: "billing".to_owned(), password: "pencil".into() };
        if let Err(error) = admin.alter_access(vec![add]).await {
            assert!(error.to_string().contains("access.allow_cleartext"), "{error}");
        }
        assert_eq!(admin.list_users().await.unwrap().len(), usize::from(allow_cleartext));
        let refusal = admin.export_access().await.err().and_then(|error| error.code());
        assert_eq!(refusal, (!allow_cleartext).then_some(thalweg_client::ErrorCode::TlsRequired));

        let first = broker.audited(&[("request", "export_access")]).await;
        assert_eq!(first["outcome"], if allow_cleartext { "allowed" } else { "denied" });
    }
}

#[tokio::test]
async fn caller_without_login_is_refused_before_enforcement() {
    for (mode, expected) in [
        (AccessMode::Open, ErrorCode::SECURITY_DISABLED),
        (AccessMode::Report, ErrorCode::CLUSTER_AUTHORIZATION_FAILED),
    ] {
        let broker = Secured::started(TlsMode::Off, mode);
        let mut connection = Connection::connect(&broker.address()).await;
        let quotas =
            connection.try_kafka(1, &DescribeClientQuotasRequest::default()).await.unwrap();
        let listed =
            if mode == AccessMode::Open { (ErrorCode::NONE, Some(0)) } else { (expected, None) };
        assert_eq!((quotas.error_code, quotas.entries.as_ref().map(Vec::len)), listed);

        let deletions = vec![CredentialDeletion { name: "billing".to_owned(), mechanism: 1 }];
        let request = AlterUserScramCredentialsRequest { deletions, upsertions: Vec::new() };
        let results = connection.try_kafka(0, &request).await.unwrap().results;
        assert_eq!((results[0].user.as_str(), results[0].error_code), ("billing", expected));
    }
}
