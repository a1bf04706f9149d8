//! Describes a broker under Kafka's names, from the table by which it reads Kafka's settings.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::LazyLock;

use thalweg_units::{ByteSize, Millis};
use toml::de::DeValue;

use super::counterparts::{COUNTERPARTS, Counterpart};
use crate::broker::{BrokerConfig, keys};
use crate::defaults::Defaults;
use crate::listener::{Address, Listener, Protocol};
use crate::security::{LoginMethod, TlsMode};
use crate::setting::{Allowed, SettingKey};
use crate::topic_values::SettingType;

/// Settings that tools look up, and whose values cannot be changed.
const CONSTANTS: [KafkaConstant; 2] = [
    // The release whose versions of requests are served. Without this setting, kafka-ui assumes a
    // broker before Kafka 2.3.
    ("inter.broker.protocol.version", SettingType::Text, "4.3"),
    ("log.cleaner.enable", SettingType::Boolean, "true"),
];

/// A name, a type and a value.
type KafkaConstant = (&'static str, SettingType, &'static str);

/// The topic settings whose defaults cannot be set, each with Kafka's name for the default.
const FIXED_DEFAULTS: &[(&str, &str)] = &[
    ("file.delete.delay.ms", "log.segment.delete.delay.ms"),
    ("flush.messages", "log.flush.interval.messages"),
    ("remote.copy.lag.bytes", "log.remote.copy.lag.bytes"),
    ("remote.copy.lag.ms", "log.remote.copy.lag.ms"),
    ("segment.index.bytes", "log.index.size.max.bytes"),
    ("segment.jitter.ms", "log.roll.jitter.ms"),
];

/// A setting of a broker, with Kafka's name, type and unit.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct KafkaSetting {
    pub name: &'static str,
    pub kind: SettingType,
    pub value: String,
}

impl KafkaSetting {
    /// Kafka's name for the broker's default of the topic setting `key`.
    pub fn name_of_default(key: &str) -> &str {
        static NAMES: LazyLock<BTreeMap<&str, &str>> = LazyLock::new(|| {
            // Of several rows for one setting, the first row remains.
            let rows = COUNTERPARTS.iter().rev();
            let names = rows.filter_map(|row| Some((Defaults::topic_key(row.ours)?, row.kafkas)));
            names.chain(FIXED_DEFAULTS.iter().copied()).collect()
        });
        NAMES.get(key).copied().unwrap_or(key)
    }

    /// The default for the topic setting `key` under Kafka's further names, such as
    /// `log.retention.hours`.
    pub fn aliases_of_default(key: &str, value: &str) -> Vec<Self> {
        let rows = COUNTERPARTS.iter().filter(|row| Defaults::topic_key(row.ours) == Some(key));
        rows.skip(1).map(|row| Self::converted(row, value)).collect()
    }

    /// Rounds a number down to Kafka's unit, and limits it to Kafka's type.
    fn converted(row: &Counterpart, value: &str) -> Self {
        let value = match (row.kind, value.parse::<i64>()) {
            (SettingType::Int, Ok(number @ 0..)) => {
                (number / row.conversion.factor()).min(i64::from(i32::MAX)).to_string()
            }
            (SettingType::Int, _) if value == "never" => i32::MAX.to_string(),
            // A rate that is not set has no fixed limit, which Kafka writes as the largest number.
            (SettingType::Double, _) if value.is_empty() => "1.7976931348623157E308".to_owned(),
            _ => value.to_owned(),
        };
        Self { name: row.kafkas, kind: row.kind, value }
    }

    fn list(name: &'static str, items: impl IntoIterator<Item = impl ToString>) -> Self {
        let items: Vec<_> = items.into_iter().map(|item| item.to_string()).collect();
        Self { name, kind: SettingType::List, value: items.join(",") }
    }
}

impl BrokerConfig {
    /// The broker's own settings, without the defaults for topics. `advertised` has the address for
    /// clients of each listener.
    pub fn describe_for_kafka(&self, advertised: &[Address]) -> Vec<KafkaSetting> {
        let mut settings = self.describe_listeners(advertised);
        settings.push(KafkaSetting::list("controller.quorum.bootstrap.servers", &self.join));
        for (name, kind, value) in CONSTANTS {
            settings.push(KafkaSetting { name, kind, value: value.to_owned() });
        }
        for key in keys() {
            let path = key.path();
            let rows = COUNTERPARTS.iter().filter(|row| row.ours == path);
            settings.extend(rows.map(|row| KafkaSetting::converted(row, &self.plain_value(&key))));
        }
        settings
    }

    /// The value of a setting without units, quotation marks and brackets.
    fn plain_value(&self, key: &SettingKey) -> String {
        if key.name == "node_id" {
            return self.broker_id().to_string();
        }
        let in_file = self.format_default(key);
        let text = unquoted(&in_file).unwrap_or(in_file);
        let number = match key.allowed {
            Allowed::Size(..) => text.parse().ok().map(ByteSize::bytes),
            Allowed::Time(..) => text.parse().ok().map(Millis::ms),
            _ => None,
        };
        number.map_or(text, |number| number.to_string())
    }

    /// Describes the listeners that serve Kafka's protocol. Each listener is named after its
    /// security protocol, with a number if that name is taken.
    fn describe_listeners(&self, advertised: &[Address]) -> Vec<KafkaSetting> {
        let mut bound = Vec::new();
        let mut for_clients = Vec::new();
        let mut protocols = Vec::new();
        let mut mechanisms = BTreeSet::new();
        let mut taken = BTreeSet::new();
        for (index, listener) in self.listeners.iter().enumerate() {
            if listener.protocol == Protocol::Native {
                continue;
            }
            let protocol = self.security_protocol(listener);
            let is_first = taken.insert(protocol);
            let name = if is_first { protocol.to_owned() } else { format!("{protocol}_{index}") };
            bound.push(format!("{name}://{}", listener.address));
            for_clients.extend(advertised.get(index).map(|address| format!("{name}://{address}")));
            protocols.push(format!("{name}:{protocol}"));
            let logins = self.logins(listener).iter();
            mechanisms.extend(logins.filter(|login| login.is_mechanism()).map(LoginMethod::name));
        }
        vec![
            KafkaSetting::list("listeners", bound),
            KafkaSetting::list("advertised.listeners", for_clients),
            KafkaSetting::list("listener.security.protocol.map", protocols),
            KafkaSetting::list("sasl.enabled.mechanisms", mechanisms),
        ]
    }

    /// Kafka's name for the protection that a listener demands. Optional TLS and optional logins do
    /// not count.
    fn security_protocol(&self, listener: &Listener) -> &'static str {
        let tls = self.listener_tls(listener).map_or(TlsMode::Off, |tls| tls.mode);
        let logins = self.logins(listener);
        let admits_without_sasl = logins.contains(LoginMethod::Anonymous)
            || tls == TlsMode::Mutual && logins.contains(LoginMethod::Certificate);
        let needs_sasl = !admits_without_sasl && logins.iter().any(LoginMethod::is_mechanism);
        match (tls, needs_sasl) {
            (TlsMode::Off | TlsMode::Optional, false) => "PLAINTEXT",
            (TlsMode::Off | TlsMode::Optional, true) => "SASL_PLAINTEXT",
            (TlsMode::Required | TlsMode::Mutual, false) => "SSL",
            (TlsMode::Required | TlsMode::Mutual, true) => "SASL_SSL",
        }
    }
}

/// The text of a TOML string, or the texts of a list with commas between them.
fn unquoted(toml: &str) -> Option<String> {
    let parsed = DeValue::parse(toml).ok()?;
    let Some(items) = parsed.get_ref().as_array() else {
        return parsed.get_ref().as_str().map(str::to_owned);
    };
    let texts: Vec<_> = items.iter().filter_map(|item| item.get_ref().as_str()).collect();
    Some(texts.join(","))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::security::AccessMode;
    use crate::setting::{Raw, Value};

    fn value(config: &BrokerConfig, name: &str) -> String {
        let settings = config.describe_for_kafka(&[]);
        settings.into_iter().find(|setting| setting.name == name).unwrap().value
    }

    #[test]
    fn listeners_have_the_protocol_that_they_demand() {
        let text = "a:1?tls=optional, a:2?tls=required, native://a:3, a:4?tls=mutual";
        let listeners = Value::read(&Raw::Loose(text.to_owned())).unwrap();
        let mut config = BrokerConfig { listeners, ..BrokerConfig::default() };
        config.tls.cert_file = Some("broker.pem".into());
        config.tls.key_file = Some("broker.key".into());
        assert_eq!(value(&config, "listeners"), "PLAINTEXT://a:1,SSL://a:2,SSL_3://a:4");
        let protocols = value(&config, "listener.security.protocol.map");
        assert_eq!(protocols, "PLAINTEXT:PLAINTEXT,SSL:SSL,SSL_3:SSL");
        config.access.mode = Some(AccessMode::Enforce);
        assert_eq!(value(&config, "listeners"), "SASL_PLAINTEXT://a:1,SASL_SSL://a:2,SSL://a:4");
        assert_eq!(value(&config, "sasl.enabled.mechanisms"), "PLAIN,SCRAM-SHA-256,SCRAM-SHA-512");
    }

    #[test]
    fn values_have_the_notation_and_units_of_kafka() {
        let data_dirs = vec!["/a".into(), "/b c".into()];
        let rack = Some("007".to_owned());
        let mut config = BrokerConfig { data_dirs, rack, ..BrokerConfig::default() };
        config.limits.fetch_bytes_max = ByteSize::new(1_234_567);
        config.groups.initial_delay_ms = Millis::new(61_001);
        config.groups.offsets_retention_ms = Some(Millis::hours(2));
        for (name, expected) in [
            ("node.id", "1"),
            ("log.dirs", "/a,/b c"),
            ("broker.rack", "007"),
            ("fetch.max.bytes", "1234567"),
            ("group.initial.rebalance.delay.ms", "61001"),
            ("offsets.retention.minutes", "120"),
            ("log.cleaner.io.max.bytes.per.second", "1.7976931348623157E308"),
        ] {
            assert_eq!(value(&config, name), expected, "{name}");
        }
        let hours = |ms| KafkaSetting::aliases_of_default("retention.ms", ms).remove(1).value;
        assert_eq!(["-1", "7200001", "9223372036854775807"].map(hours), ["-1", "2", "2147483647"]);
    }
}
