//! ACLs, the credentials of users, and quotas, for `kafka-acls` and `kafka-configs`.

mod acl_fields;
mod acls;
mod quotas;
mod results;
mod users;
