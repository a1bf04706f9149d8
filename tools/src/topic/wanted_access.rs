//! The ACLs and quotas in the file of `topic apply`. The keys follow the options of `acl add` and
//! `quota set`.

use serde::Deserialize;
use thalweg_client::access::{Acl, Pattern, Quota, QuotaKey, QuotaValue, ResourceKind, WILDCARD};
use thalweg_operations::access;
use toml::Value;

/// An `[[acl]]` table, which stands for one ACL for each operation and resource.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct WrittenAcl {
    user: String,
    operations: Vec<String>,
    #[serde(default)]
    topics: Vec<String>,
    #[serde(default)]
    groups: Vec<String>,
    #[serde(default)]
    transactional_ids: Vec<String>,
    #[serde(default)]
    cluster: bool,
    #[serde(default)]
    deny: bool,
    host: Option<String>,
}

impl WrittenAcl {
    pub(super) fn acls(&self) -> Result<Vec<Acl>, String> {
        let user = access::user_name(&self.user)?;
        let host = self.host.as_deref().unwrap_or(WILDCARD);
        if self.operations.is_empty() {
            return Err("name an operation, as in operations = [\"read\"]".to_owned());
        }
        let rule = if self.deny { Acl::deny } else { Acl::allow };
        let mut acls = Vec::new();
        for pattern in self.patterns()? {
            for name in &self.operations {
                let operation = access::operation(name)
                    .map_err(|problem| format!("operation {name:?}: {problem}"))?;
                let acl = rule(user.as_str(), operation, pattern.clone());
                acls.push(access::canonical(&Acl { host: host.to_owned(), ..acl }));
            }
        }
        acls.iter().try_for_each(Acl::check).map_err(|error| error.to_string())?;
        Ok(acls)
    }

    fn patterns(&self) -> Result<Vec<Pattern>, String> {
        if let Some(name) = self.topics.iter().find(|name| access::topic_pattern(name).is_err()) {
            return Err(format!("{name:?} is neither a topic nor a prefix such as \"payments.*\""));
        }
        let kinds = [
            (ResourceKind::Topic, &self.topics),
            (ResourceKind::Group, &self.groups),
            (ResourceKind::TransactionalId, &self.transactional_ids),
        ];
        let mut patterns = Vec::new();
        for (kind, names) in kinds {
            patterns.extend(names.iter().map(|name| access::pattern(kind, name)));
        }
        patterns.extend(self.cluster.then(Pattern::cluster));
        if patterns.is_empty() {
            return Err("name a resource: topics, groups, transactional_ids or cluster".to_owned());
        }
        Ok(patterns)
    }
}

/// A `[[quota]]` table, which stands for one quota for each limit.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct WrittenQuota {
    user: Option<String>,
    client_id: Option<String>,
    produce: Option<Value>,
    consume: Option<Value>,
    request_percentage: Option<f64>,
    connections: Option<u64>,
}

impl WrittenQuota {
    pub(super) fn quotas(&self) -> Result<Vec<Quota>, String> {
        let user = self.user.as_deref().map(access::user_name).transpose()?;
        let entity = access::quota_entity(user, self.client_id.clone());
        let limits = [
            (QuotaKey::ProducerByteRate, byte_rate("produce", self.produce.as_ref())?),
            (QuotaKey::ConsumerByteRate, byte_rate("consume", self.consume.as_ref())?),
            (QuotaKey::RequestPercentage, self.request_percentage.map(QuotaValue::new)),
            (QuotaKey::ConnectionsMax, self.connections.map(QuotaValue::from_whole)),
        ];
        access::checked_quotas(&entity, &limits)
    }
}

/// Parses a number of bytes, or a text such as `10MiB`.
fn byte_rate(key: &str, value: Option<&Value>) -> Result<Option<QuotaValue>, String> {
    let rate = match value {
        None => return Ok(None),
        Some(Value::String(text)) => access::byte_rate(text),
        Some(number) => access::byte_rate(&number.to_string()),
    };
    rate.map(Some).map_err(|problem| format!("{key}: {problem}"))
}
