//! Finds the addresses at which the brokers serve the console, from their settings.

use std::collections::BTreeMap;

use futures_util::future::{BoxFuture, join_all};
use thalweg_client::Admin;
use thalweg_client::admin::BrokerSetting;
use thalweg_config::Address;

use crate::Failure;

/// The URL for each broker that answers, and whose console the clients' machines can reach.
pub fn consoles(admin: &Admin) -> BoxFuture<'_, Result<BTreeMap<i32, String>, Failure>> {
    Box::pin(async move {
        let overview = admin.overview().await?;
        let overview = &overview;
        let brokers = overview.cluster.brokers.iter();
        let answering = brokers.filter(|broker| !overview.silent.contains(&broker.id));
        let asked = answering.map(|broker| async move {
            let settings = overview.admin.broker_settings(broker).await.ok()?;
            let pair = |BrokerSetting { key, value, .. }| (key, value);
            let url = url(&broker.host, &settings.into_iter().map(pair).collect())?;
            Some((broker.id.get(), url))
        });
        let asked: Vec<_> = asked.collect();
        Ok(join_all(asked).await.into_iter().flatten().collect())
    })
}

/// `host` is the name by which clients reach the broker.
fn url(host: &str, settings: &BTreeMap<String, String>) -> Option<String> {
    let value = |key: &str| settings.get(key).map_or("", String::as_str);
    let bound: Address = value("http_address").parse().ok()?;
    let advertised = Address::new(host, bound.port);
    let is_served = match value("http_api") {
        "off" => false,
        "local" => bound.is_loopback() && advertised.is_loopback(),
        _ => !bound.is_loopback() || advertised.is_loopback(),
    };
    let has_tls = match value("tls.mode") {
        "" => !value("tls.cert_file").is_empty(),
        mode => mode != "off",
    };
    let scheme = if has_tls { "https" } else { "http" };
    let address = if bound.is_unspecified() { advertised } else { bound };
    (is_served && address.port != 0).then(|| format!("{scheme}://{address}/"))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn check(host: &str, settings: &str, expected: Option<&str>) {
        let pairs = settings.split(' ').filter_map(|pair| pair.split_once('='));
        let pairs = pairs.map(|(key, value)| (key.to_owned(), value.to_owned()));
        assert_eq!(url(host, &pairs.collect()).as_deref(), expected, "{settings}");
    }

    #[test]
    fn only_a_console_that_can_be_reached_has_a_url() {
        check("localhost", "http_address=127.0.0.1:2 http_api=local", Some("http://127.0.0.1:2/"));
        check("b", "http_address=0.0.0.0:2 http_api=read", Some("http://b:2/"));
        check("b", "http_address=[::]:2 http_api=read tls.cert_file=c", Some("https://b:2/"));
        check("b", "http_address=c:2 http_api=read tls.mode=off", Some("http://c:2/"));
        check("b", "http_address=127.0.0.1:2 http_api=write", None);
        check("b", "http_address=0.0.0.0:2 http_api=local", None);
        check("b", "http_address=0.0.0.0:2 http_api=off", None);
        check("b", "http_address=0.0.0.0:0 http_api=read", None);
        check("b", "http_address=off http_api=read", None);
    }
}
