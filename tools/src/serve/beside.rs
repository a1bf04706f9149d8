//! Lets several brokers run on one machine without configuration: each one that joins another there
//! gets its own folder and ports.
//!
//! ```text
//! thalweg serve                          ./thalweg-data     127.0.0.1:9092   metrics on 9644
//! thalweg serve --join 127.0.0.1:9092    ./thalweg-data-2   127.0.0.1:9093   metrics on 9645
//! thalweg serve --join 127.0.0.1:9092    ./thalweg-data-3   127.0.0.1:9094   metrics on 9646
//! ```
//!
//! Three new brokers with the list `127.0.0.1:9092,127.0.0.1:9093,127.0.0.1:9094` get the same
//! folders and ports.
//!
//! A broker takes the first defaults whose ports and folder are free. So a broker that restarts
//! after a kill finds its own folder again, and two that start at the same time never share one.

/// The ports of the broker that forms the cluster.
const FIRST_PORT: u16 = 9092;
const FIRST_HTTP_PORT: u16 = 9644;

/// Maximum number of brokers on one machine that get such defaults, including the first. Further
/// ones need explicit settings.
const INSTANCES_MAX: u16 = 32;

/// Default values for three settings, each with its key.
pub(super) type InstanceDefaults = [(&'static str, String); 3];

/// The defaults to try, in order. Empty if `join` names another machine.
pub(super) fn candidates(join: Option<&str>) -> impl Iterator<Item = InstanceDefaults> + use<> {
    let is_here = |address: &str| {
        let host = address.trim().rsplit_once(':').map_or("", |(host, _)| host);
        matches!(host, "127.0.0.1" | "localhost" | "[::1]")
    };
    let joins_here = join.is_some_and(|join| join.split(',').all(is_here));
    // A single address is that of a broker that runs. With several, all brokers may be new and have
    // the same list.
    let is_first = |address: &str| address.trim().ends_with(&format!(":{FIRST_PORT}"));
    let has_first = join.is_some_and(|join| join.contains(',') && join.split(',').any(is_first));
    (u16::from(!has_first)..INSTANCES_MAX).take_while(move |_| joins_here).map(defaults_of)
}

fn defaults_of(number: u16) -> InstanceDefaults {
    let folder = match number {
        0 => "./thalweg-data".to_owned(),
        _ => format!("./thalweg-data-{}", number + 1),
    };
    [
        ("data_dirs", folder),
        ("listeners", format!("127.0.0.1:{}", FIRST_PORT + number)),
        ("http_address", format!("127.0.0.1:{}", FIRST_HTTP_PORT + number)),
    ]
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_instance_has_its_own_folder_and_ports() {
        let third = candidates(Some("127.0.0.1:9092")).nth(1).unwrap();
        let [data, listen, http] = third.map(|(_, value)| value);
        assert_eq!((data.as_str(), listen.as_str()), ("./thalweg-data-3", "127.0.0.1:9094"));
        assert_eq!(http, "127.0.0.1:9646");
    }

    #[test]
    fn brokers_with_one_list_are_at_its_addresses() {
        let first = |join| candidates(Some(join)).next().unwrap();
        let [data, listen, http] = first("127.0.0.1:9092,127.0.0.1:9093").map(|(_, value)| value);
        assert_eq!((data.as_str(), listen.as_str()), ("./thalweg-data", "127.0.0.1:9092"));
        assert_eq!(http, "127.0.0.1:9644");
        assert_eq!(first("127.0.0.1:9093,127.0.0.1:9094")[1].1, "127.0.0.1:9093");
    }

    #[test]
    fn brokers_of_other_machines_keep_the_usual_defaults() {
        for join in [None, Some("broker-1.example:9092"), Some("[::1]:9092,broker-1.example:9092")]
        {
            assert_eq!(candidates(join).next(), None, "{join:?}");
        }
    }
}
