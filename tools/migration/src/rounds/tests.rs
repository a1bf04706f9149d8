//! The decisions of a copier at its start.

use thalweg_client::{LeaderEpoch, TopicId};
use thalweg_foundation::defects::Defect;
use thalweg_harness::assert_caught;

use super::adds_access;
use crate::inventory::{Inventory, Origin, Role};
use crate::options::CopyOptions;

/// Whether a copier adds the source's ACLs if the target's only topic has this role.
fn adds_access_beside(role: Role, follows_access: bool) -> bool {
    let mut inventory = Inventory::default();
    inventory.targets.insert("orders".to_owned(), (TopicId::random(), role));
    adds_access(&inventory, &CopyOptions { follows_access, ..CopyOptions::default() })
}

/// By then the operator may have denied Write at the source.
#[test]
fn restarted_copier_copies_no_denial_unless_defective() {
    assert_caught(&[(Defect::CopyAccessAgain, "a denial reaches the target")], |_| {
        // The source of a default inventory has an empty cluster id.
        let mirror = || Role::Mirror(Origin::parse(""));
        assert!(adds_access_beside(Role::Own, false), "the first start copies the ACLs");
        assert!(adds_access_beside(mirror(), true), "a standby follows the ACLs");
        assert!(!adds_access_beside(mirror(), false), "a denial reaches the target");
        let promoted = Role::Promoted(LeaderEpoch::new(1));
        assert!(!adds_access_beside(promoted, true), "a denial reaches the promoted target");
    });
}
