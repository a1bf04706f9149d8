//! The values in the test vectors of messages about users, ACLs and quotas, repeated in Rust.

use thalweg_protocol::access::*;
use thalweg_protocol::native::*;
use thalweg_protocol::{BrokerId, TimestampMs};

fn acl() -> Acl {
    Acl::allow("billing", Operation::Read, Pattern::prefixed(ResourceKind::Topic, "payments."))
}

fn filter() -> AclFilter {
    AclFilter {
        resource: Some(ResourceKind::Topic),
        name: Some("payments.cards".into()),
        pattern: PatternFilter::Match,
        permission: Some(Permission::Allow),
        ..AclFilter::of_user("billing")
    }
}

fn quota() -> Quota {
    let user = Some(QuotaName::Named("billing".into()));
    Quota {
        entity: QuotaEntity { user, client_id: Some(QuotaName::Default) },
        key: QuotaKey::ProducerByteRate,
        value: QuotaValue::from_whole(1_048_576),
    }
}

pub(crate) fn describe_access() -> (DescribeAccessRequest, DescribeAccessResponse) {
    let credentials = vec![DescribedCredential { hash: ScramHash::Sha512, iterations: 4096 }];
    let users = vec![DescribedUser { name: "billing".into(), credentials }];
    (
        DescribeAccessRequest { users: true, acls: Some(filter()), quotas: true },
        DescribeAccessResponse { users, acls: vec![acl()], quotas: vec![quota()] },
    )
}

pub(crate) fn alter_access() -> (AlterAccessRequest, AlterAccessResponse) {
    let changes = vec![
        AccessChange::AddUser { user: "billing".into(), password: "pencil".into() },
        AccessChange::SetPassword { user: "billing".into(), password: "crayon".into() },
        AccessChange::RemoveUser { user: "old".into() },
        AccessChange::AddAcl(acl()),
        AccessChange::RemoveAcls(filter()),
        AccessChange::SetQuota(quota()),
        AccessChange::RemoveQuota { entity: quota().entity, key: quota().key },
    ];
    (
        AlterAccessRequest { changes, validate_only: false },
        AlterAccessResponse { removed_acls: vec![acl()], metadata_index: 77 },
    )
}

pub(crate) fn explain_access() -> (ExplainAccessRequest, ExplainAccessResponse) {
    let request = ExplainAccessRequest {
        user: "billing".into(),
        host: Some("10.0.0.7".into()),
        operation: Operation::Describe,
        resource: ResourceKind::Topic,
        name: "payments.cards".into(),
    };
    (request, ExplainAccessResponse { allowed: true, super_user: false, acl: Some(acl()) })
}

pub(crate) fn security_status() -> (SecurityStatusRequest, SecurityStatusResponse) {
    let time = TimestampMs::new(1_700_000_000_000);
    let response = SecurityStatusResponse {
        broker: BrokerId::new(1),
        caller: "admin".into(),
        metadata_index: 77,
        access_mode: "report".into(),
        tls_mode: "optional".into(),
        has_secret: true,
        has_previous_secret: false,
        listeners: vec![ListenerSecurity {
            name: "public".into(),
            address: "0.0.0.0:9092".into(),
            tls_mode: "optional".into(),
            logins: vec!["PLAIN".into(), "anonymous".into()],
            certificate_expires: Some(time),
        }],
        clients: vec![SeenClient {
            user: "ANONYMOUS".into(),
            host: "10.0.0.7".into(),
            client_name: "kcat".into(),
            tls: false,
            connections: 2,
            last_seen: time,
        }],
        denials: vec![SeenDenial {
            user: "billing".into(),
            operation: "Write".into(),
            resource: "Topic:orders".into(),
            count: 12,
            last_seen: time,
        }],
        is_incomplete: false,
    };
    (SecurityStatusRequest {}, response)
}

pub(crate) fn export_access() -> (ExportAccessRequest, ExportAccessResponse) {
    (ExportAccessRequest {}, ExportAccessResponse { records: vec![0, 28, 0, 4].into() })
}
