//! Logins, rights, quotas and the audit log of a broker.
