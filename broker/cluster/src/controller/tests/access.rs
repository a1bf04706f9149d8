//! Users, ACLs and quotas.

use thalweg_protocol::access::{
    Acl, AclFilter, Operation, Pattern, Quota, QuotaEntity, QuotaKey, QuotaName, QuotaValue,
    ResourceKind, ScramCredential, ScramHash,
};
use thalweg_protocol::{ErrorCode, TimestampMs};

use super::ControllerCluster;
use crate::controller::{
    ACLS_MAX, ACLS_REMOVED_MAX, AccessEdit, EDITS_MAX, Each, Refusal, USERS_MAX,
};
use crate::metadata::exported_access::ExportedAccess;
use crate::metadata::image::Image;
use crate::metadata::record::{METADATA_VERSION, RequestsAnswered};
use crate::metadata::request_id::{AnsweredRequest, RequestId};
use crate::request::{ControllerRequest, ControllerResponse};

impl ControllerCluster {
    fn alter_access(&mut self, lists: Vec<Vec<AccessEdit>>) -> Result<Each<Vec<Acl>>, Refusal> {
        let request = ControllerRequest::AlterAccess { lists, validate_only: false };
        // As if another broker had forwarded the request.
        let request = ControllerRequest::decode(request.encode(METADATA_VERSION)).unwrap();
        match self.submit(&request)? {
            ControllerResponse::AccessAltered { removed } => Ok(removed),
            other => panic!("{other:?}"),
        }
    }

    /// Submits one list.
    fn edit(&mut self, edits: &[AccessEdit]) -> Result<Vec<Acl>, ErrorCode> {
        let results = self.alter_access(vec![edits.to_vec()]);
        results.and_then(|mut results| results.remove(0)).map_err(|refusal| refusal.code())
    }

    /// The hash of each credential of a user, and the byte of which its keys consist.
    fn keys_of(&self, user: &str) -> Option<Vec<(ScramHash, u8)>> {
        let credentials = self.image.access().user(user)?.credentials().iter();
        Some(credentials.map(|it| (it.hash, it.stored_key.expose()[0])).collect())
    }
}

fn credential(hash: ScramHash, byte: u8) -> ScramCredential {
    let key = || vec![byte; hash.key_bytes()].into();
    ScramCredential {
        hash,
        iterations: 4_096,
        salt: vec![1; 16],
        stored_key: key(),
        server_key: key(),
    }
}

fn add_user(user: &str) -> AccessEdit {
    let credentials = vec![credential(ScramHash::Sha512, 1), credential(ScramHash::Sha256, 1)];
    AccessEdit::AddUser { user: user.to_owned(), credentials }
}

fn read(user: &str, topic: &str) -> Acl {
    Acl::allow(user, Operation::Read, Pattern::literal(ResourceKind::Topic, topic))
}

fn add_acl(user: &str, topic: &str) -> AccessEdit {
    AccessEdit::AddAcl { acl: read(user, topic) }
}

fn quota(value: f64) -> Quota {
    let entity = QuotaEntity { user: Some(QuotaName::Default), client_id: None };
    Quota { entity, key: QuotaKey::ProducerByteRate, value: QuotaValue::new(value) }
}

#[test]
fn user_lives_as_long_as_a_credential() {
    use ScramHash::{Sha256, Sha512};
    let mut cluster = ControllerCluster::of(1);
    let user = || "ann".to_owned();
    let replace =
        AccessEdit::ReplaceCredentials { user: user(), credentials: vec![credential(Sha512, 2)] };
    let set = AccessEdit::SetCredential { user: user(), credential: credential(Sha256, 3) };
    let remove = |hash| AccessEdit::RemoveCredential { user: user(), hash };
    let unknown = Err(ErrorCode::UnknownUser);
    for (edit, result, keys) in [
        (replace.clone(), unknown, None),
        (AccessEdit::RemoveUser { user: user() }, unknown, None),
        (add_user("ann"), Ok(()), Some(vec![(Sha256, 1), (Sha512, 1)])),
        (add_user("ann"), Err(ErrorCode::UserExists), Some(vec![(Sha256, 1), (Sha512, 1)])),
        (replace, Ok(()), Some(vec![(Sha512, 2)])),
        (remove(Sha256), unknown, Some(vec![(Sha512, 2)])),
        (set.clone(), Ok(()), Some(vec![(Sha256, 3), (Sha512, 2)])),
        (remove(Sha512), Ok(()), Some(vec![(Sha256, 3)])),
        (remove(Sha256), Ok(()), None),
        (set, Ok(()), Some(vec![(Sha256, 3)])),
        (AccessEdit::RemoveUser { user: user() }, Ok(()), None),
    ] {
        assert_eq!(cluster.edit(std::slice::from_ref(&edit)).map(drop), result, "{edit:?}");
        assert_eq!(cluster.image.access().user_count(), usize::from(keys.is_some()));
        assert_eq!(cluster.keys_of("ann"), keys, "{edit:?}");
    }
}

#[test]
fn removed_user_leaves_no_acl_or_quota() {
    let mut cluster = ControllerCluster::of(1);
    let set_quota = |user: &str, client_id| {
        let entity = QuotaEntity { user: Some(QuotaName::Named(user.to_owned())), client_id };
        AccessEdit::SetQuota { quota: Quota { entity, ..quota(1.0) } }
    };
    let remove = |user: &str| [AccessEdit::RemoveUser { user: user.to_owned() }];
    let others =
        [add_user("anna"), add_acl("*", "t"), set_quota("an", None), set_quota("anna", None)];
    cluster.edit(&others).unwrap();
    let before = cluster.image.access().clone();
    let quotas = [set_quota("ann", None), set_quota("ann", Some(QuotaName::Default))];
    cluster.edit(&quotas).unwrap();
    cluster.edit(&[add_user("ann"), add_acl("ann", "t"), add_acl("certified", "t")]).unwrap();
    assert_eq!(cluster.edit(&remove("ann")), Ok(vec![read("ann", "t")]));
    assert_eq!(cluster.edit(&remove("certified")), Ok(vec![read("certified", "t")]));
    assert_eq!(cluster.edit(&remove("*")), Err(ErrorCode::UnknownUser));
    assert_eq!(*cluster.image.access(), before);
}

#[test]
fn salt_key_comes_with_the_first_user_and_stays() {
    let mut cluster = ControllerCluster::of(1);
    cluster.edit(&[add_acl("ann", "t")]).unwrap();
    assert_eq!(cluster.image.access().salt_key(), None);
    cluster.edit(&[add_user("ann")]).unwrap();
    let key = cluster.image.access().salt_key().unwrap().to_vec();
    assert_eq!(key.len(), 32);
    cluster.edit(&[AccessEdit::RemoveUser { user: "ann".to_owned() }]).unwrap();
    cluster.edit(&[add_user("bob")]).unwrap();
    assert_eq!(cluster.image.access().salt_key(), Some(&key[..]));
}

#[test]
fn each_list_takes_effect_completely_or_not_at_all() {
    let mut cluster = ControllerCluster::of(1);
    let remove = AccessEdit::RemoveAcls { filter: AclFilter::default() };
    let lists = vec![
        vec![add_user("ann"), add_acl("ann", "b"), add_acl("ann", "a")],
        vec![add_user("bob"), add_acl("bob", "a"), remove.clone(), add_user("ann")],
        vec![remove, add_acl("eve", "a")],
    ];
    let exists = Refusal::UserExists { user: "ann".to_owned() };
    let expected = vec![Ok(vec![]), Err(exists), Ok(vec![read("ann", "a"), read("ann", "b")])];
    assert_eq!(cluster.alter_access(lists), Ok(expected));
    let access = cluster.image.access();
    assert_eq!(access.users().map(|(name, _)| name).collect::<Vec<_>>(), ["ann"]);
    assert_eq!(access.acls().iter().collect::<Vec<_>>(), [&read("eve", "a")]);
}

#[test]
fn edit_without_an_effect_writes_no_entry() {
    let mut cluster = ControllerCluster::of(1);
    let edits = [add_acl("ann", "t"), AccessEdit::SetQuota { quota: quota(1e3) }];
    cluster.edit(&edits).unwrap();
    let before = cluster.image.clone();
    cluster.edit(&edits).unwrap();
    cluster.edit(&[AccessEdit::RemoveAcls { filter: AclFilter::of_user("bob") }]).unwrap();
    let remove = |key| AccessEdit::RemoveQuota { entity: quota(1.0).entity, key };
    cluster.edit(&[remove(QuotaKey::ConsumerByteRate)]).unwrap();
    let lists = vec![vec![add_user("ann")]];
    cluster.submit(&ControllerRequest::AlterAccess { lists, validate_only: true }).unwrap();
    assert_eq!(cluster.image, before);
    cluster.edit(&[remove(QuotaKey::ProducerByteRate)]).unwrap();
    assert!(cluster.image.access().quotas().is_empty());
}

#[test]
fn invalid_edits_are_refused() {
    let mut cluster = ControllerCluster::of(1);
    let with = |credentials| AccessEdit::AddUser { user: "ann".to_owned(), credentials };
    let valid = credential(ScramHash::Sha256, 1);
    let credentials = ErrorCode::InvalidCredential;
    let request = ErrorCode::InvalidRequest;
    for (edit, code) in [
        (add_user("admin"), credentials),
        (add_user("ANONYMOUS"), credentials),
        (add_user("*"), credentials),
        (with(vec![]), credentials),
        (with(vec![valid.clone(), valid.clone()]), credentials),
        (with(vec![ScramCredential { iterations: 1, ..valid }]), credentials),
        (AccessEdit::AddAcl { acl: Acl { host: "h".to_owned(), ..read("ann", "t") } }, request),
        (AccessEdit::SetQuota { quota: quota(0.0) }, request),
        (AccessEdit::SetQuota { quota: quota(f64::NAN) }, request),
    ] {
        assert_eq!(cluster.edit(std::slice::from_ref(&edit)), Err(code), "{edit:?}");
    }
}

/// Gives `ann` the password with these keys, and keeps the former one for ten milliseconds.
fn rotate(byte: u8, now: i64) -> AccessEdit {
    AccessEdit::RotateCredentials {
        user: "ann".to_owned(),
        credentials: ScramHash::ALL.iter().map(|hash| credential(*hash, byte)).collect(),
        now: TimestampMs::new(now),
        until: TimestampMs::new(now + 10),
    }
}

/// The keys of the present password of `ann`, and the keys and the end of the former one.
fn passwords(cluster: &ControllerCluster) -> (u8, Option<(u8, i64)>) {
    let user = cluster.image.access().user("ann").unwrap();
    let byte = |credentials: &[ScramCredential]| credentials[0].stored_key.expose()[0];
    let former = user.former.as_ref().map(|it| (byte(&it.credentials), it.until.get()));
    (byte(user.credentials()), former)
}

#[test]
fn rotation_never_drops_a_password_that_works() {
    let mut cluster = ControllerCluster::of(1);
    assert_eq!(cluster.edit(&[rotate(2, 0)]), Err(ErrorCode::UnknownUser));
    cluster.edit(&[add_user("ann")]).unwrap();
    for (edit, result, expected) in [
        (rotate(1, 0), Ok(()), (1, None)),
        (rotate(2, 0), Ok(()), (2, Some((1, 10)))),
        // A retry, a third password, and the way back.
        (rotate(2, 5), Ok(()), (2, Some((1, 15)))),
        (rotate(3, 14), Err(ErrorCode::InvalidCredential), (2, Some((1, 15)))),
        (rotate(1, 14), Ok(()), (1, Some((2, 24)))),
        // A password that has ended does not return.
        (rotate(1, 24), Ok(()), (1, Some((2, 24)))),
        (rotate(3, 24), Ok(()), (3, Some((1, 34)))),
    ] {
        assert_eq!(cluster.edit(std::slice::from_ref(&edit)).map(drop), result, "{edit:?}");
        assert_eq!(passwords(&cluster), expected, "{edit:?}");
    }
}

#[test]
fn rotation_needs_the_present_salt() {
    let mut cluster = ControllerCluster::of(1);
    let credential = ScramCredential { salt: vec![2; 16], ..credential(ScramHash::Sha256, 1) };
    cluster.edit(&[AccessEdit::SetCredential { user: "ann".to_owned(), credential }]).unwrap();
    assert_eq!(cluster.edit(&[rotate(2, 0)]), Err(ErrorCode::InvalidCredential));
}

#[test]
fn block_removal_and_plain_change_end_a_former_password() {
    let user = || "ann".to_owned();
    let block = Acl::blocking("ann").map(|acl| AccessEdit::AddAcl { acl });
    let credential = credential(ScramHash::Sha256, 3);
    let credentials = vec![credential.clone()];
    for (edits, ends) in [
        (vec![AccessEdit::EndFormerPassword { user: user() }], true),
        (vec![AccessEdit::ReplaceCredentials { user: user(), credentials }], true),
        (vec![AccessEdit::SetCredential { user: user(), credential }], true),
        (vec![AccessEdit::RemoveUser { user: user() }, add_user("ann")], true),
        (block.to_vec(), true),
        (block[1..].to_vec(), false),
        (vec![add_acl("ann", "t"), add_user("bob")], false),
    ] {
        let mut cluster = ControllerCluster::of(1);
        cluster.edit(&[add_user("ann"), rotate(2, 0)]).unwrap();
        cluster.edit(&edits).unwrap();
        assert_eq!(passwords(&cluster).1.is_none(), ends, "{edits:?}");
    }
}

#[test]
fn former_password_is_in_snapshots_but_not_in_backups() {
    let mut cluster = ControllerCluster::of(1);
    cluster.edit(&[add_user("ann"), rotate(2, 0)]).unwrap();
    let mut restored = Image::default();
    for record in cluster.image.to_records() {
        restored.replay(&record).unwrap();
    }
    assert_eq!(restored.access(), cluster.image.access());
    let exported = ExportedAccess::of(&cluster.image).encode();
    cluster.edit(&[AccessEdit::EndFormerPassword { user: "ann".to_owned() }]).unwrap();
    assert_eq!(exported, ExportedAccess::of(&cluster.image).encode());
}

#[test]
fn users_and_requests_have_limits() {
    let mut cluster = ControllerCluster::of(1);
    for number in 0..USERS_MAX {
        let credentials = vec![credential(ScramHash::Sha256, 1)];
        cluster.image.access.set_credentials(number.to_string(), credentials);
    }
    assert_eq!(cluster.edit(&[add_user("ann")]), Err(ErrorCode::AccessLimit));
    cluster.edit(&[add_user("ann"), AccessEdit::RemoveUser { user: "7".to_owned() }]).unwrap();
    let refusal = cluster.alter_access(vec![Vec::new(); EDITS_MAX + 1]).unwrap_err();
    assert!(matches!(refusal, Refusal::TooManyEdits { .. }), "{refusal}");
}

#[test]
#[ignore = "slow: stores 100,000 ACLs"]
fn acls_have_limits_and_fit_a_snapshot() {
    let mut cluster = ControllerCluster::of(1);
    let numbered =
        |number: usize| read(&(number / ACLS_REMOVED_MAX).to_string(), &number.to_string());
    cluster.image.access.acls = (0..ACLS_MAX).map(numbered).collect();
    let copy = Image::default().with_entry(
        cluster.image.index(),
        cluster.image.term(),
        &cluster.image.to_records(),
    );
    assert_eq!(copy.unwrap().access(), cluster.image.access());

    assert_eq!(cluster.edit(&[add_acl("ann", "t")]), Err(ErrorCode::AccessLimit));
    let search = vec![AccessEdit::RemoveAcls { filter: AclFilter::default() }];
    let refusal = cluster.alter_access(vec![search; 101]).unwrap_err();
    assert_eq!(refusal, Refusal::TooManySearches { count: 101, max: 100 });
    // User 0 has a tenth of the ACLs, and none for this host.
    let filter = AclFilter { host: Some("10.0.0.7".to_owned()), ..AclFilter::of_user("0") };
    let refusal = cluster.alter_access(vec![vec![AccessEdit::RemoveAcls { filter }]; 1_001]);
    assert_eq!(refusal.unwrap_err(), Refusal::TooManySearches { count: 1_001, max: 1_000 });
    let filter = AclFilter::exactly(&read("0", "missing"));
    cluster.alter_access(vec![vec![AccessEdit::RemoveAcls { filter }]; 1_001]).unwrap();
    let remove = |user| vec![AccessEdit::RemoveAcls { filter: AclFilter::of_user(user) }];
    let results = cluster.alter_access(vec![remove("0"), remove("1")]).unwrap();
    let counts: Vec<_> = results.into_iter().map(|it| it.map(|removed| removed.len())).collect();
    let too_many = Refusal::TooManyAclsRemoved { max: ACLS_REMOVED_MAX };
    assert_eq!(counts, [Ok(ACLS_REMOVED_MAX), Err(too_many)]);
    cluster.edit(&[add_acl("ann", "t")]).unwrap();
}

#[test]
fn image_keeps_only_the_newest_large_responses() {
    let mut image = Image::default();
    let response = bytes::Bytes::from(vec![0; 10 << 20]);
    let id = |sequence| RequestId { broker: super::id(1), incarnation: 1, sequence };
    for sequence in 0..5 {
        let answers = vec![AnsweredRequest { id: id(sequence), response: response.clone() }];
        image.replay(&RequestsAnswered { answers }.into()).unwrap();
    }
    let kept = (0..5).filter(|sequence| image.response_to(id(*sequence)).is_some());
    assert_eq!(kept.collect::<Vec<_>>(), [2, 3, 4]);
}

#[test]
fn debug_output_shows_no_key() {
    let mut cluster = ControllerCluster::of(1);
    let credential = credential(ScramHash::Sha256, 0xd9);
    let edits = [AccessEdit::SetCredential { user: "ann".to_owned(), credential }];
    cluster.edit(&edits).unwrap();
    let shown = format!("{edits:?} {:?} {:?}", cluster.image, cluster.image.to_records());
    assert!(shown.contains("ann") && !shown.contains("217") && !shown.contains("d9"), "{shown}");
}
