//! The codes with which the copier, `thalweg migrate`, refuses to start. Its audits have the codes
//! of `verify`.

use crate::code::codes;

codes! {
    /// The source counts as protected if the copier logs in there, or if it has ACLs. The target is
    /// open unless all its brokers have `access.mode=enforce`. `--skip acls` accepts nothing.
    TARGET_OPEN = "target-open", Unknown, RefuseUnlessAccepted,
        "the source protects its topics with logins or ACLs, but the target is open, so anybody \
         who reaches it could read and delete the copies",
        "; secure the target first, with `thalweg security init`";

    /// Thalweg's ACLs name only users. The other ACLs are copied, and may allow what this denial
    /// forbids in the source.
    DENIAL_LEFT_OUT = "denial-left-out", Unknown, RefuseUnlessAccepted,
        "the copies may be less protected than in the source, because {omission}",
        "; first deny that access to each of its users in the source";
}
