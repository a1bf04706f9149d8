//! Settings for security have their effect or are refused, and no password is shown.

use std::fs::{self, Permissions};
use std::os::unix::fs::PermissionsExt;
use std::path::Path;

use thalweg_config::{BrokerConfig, ConfigSources, Password, TlsMode};

use super::{File, errors, variables};

const ENFORCED: &str = "cluster_secret_file = 's'\naccess.mode = 'enforce'\n";

fn file(text: &str) -> ConfigSources {
    ConfigSources::new().text("broker.toml", text)
}

#[track_caller]
fn load(sources: &ConfigSources) -> BrokerConfig {
    BrokerConfig::load(sources).unwrap_or_else(|errors| panic!("{errors}"))
}

#[test]
fn certificate_alone_requires_tls() {
    assert_eq!(load(&file("")).tls.server(), None);
    let tls = load(&file("tls.cert_file = 'both.pem'")).tls.server().unwrap();
    assert_eq!((tls.mode, tls.keys.key_file.as_path()), (TlsMode::Required, Path::new("both.pem")));
    assert_eq!(load(&file("tls.cert_file = 'both.pem'\ntls.mode = 'off'")).tls.server(), None);
}

#[test]
fn http_api_is_on_no_network_by_default() {
    for (settings, reason) in [
        ("", None),
        ("listeners = ['localhost:1', '[::1]:2']", None),
        ("http_address = '0.0.0.0:9644'", Some("0.0.0.0:9644")),
        ("listeners = ['127.0.0.1:1', '10.0.0.1:2']", Some("10.0.0.1:2")),
        ("tls.cert_file = 'a.pem'\nlisteners = ['127.0.0.1:1?tls=off']", Some("its own settings")),
        ("http_address = '0.0.0.0:9644'\nhttp_api = 'read'", None),
        ("http_api = 'off'", Some("\"off\"")),
    ] {
        let refusal = load(&file(settings)).http_api_refusal();
        assert_eq!(refusal.is_some(), reason.is_some(), "{settings}: {refusal:?}");
        assert!(refusal.unwrap_or_default().contains(reason.unwrap_or_default()), "{settings}");
    }
    let error = BrokerConfig::load(&file("http_hosts = ['a.test:443']")).unwrap_err();
    assert!(error.to_string().contains("without scheme, port"), "{error}");
}

#[test]
fn origins_are_written_as_browsers_send_them() {
    let origins = "http_origins = ['https://a.test', 'http://localhost:3000', 'http://[::1]']";
    assert_eq!(load(&file(origins)).http_origins.len(), 3);
    for wrong in [
        "*",
        "null",
        "a.test",
        "https://*.a.test",
        "https://a.test/",
        "https://a.test:443",
        "http://:1",
    ] {
        let error = BrokerConfig::load(&file(&format!("http_origins = ['{wrong}']"))).unwrap_err();
        assert!(error.to_string().contains("is not an origin"), "{wrong}: {error}");
    }
}

#[test]
fn listener_overrides_mode_and_certificate() {
    let config = load(&file(
        "listeners = ['a:1', 'a:2?tls=off', 'a:3?advertised=b:3&tls=mutual',
            { address = 'a:4', cert_file = 'own.p12', key_password = ' own ' }]
        [tls]
        cert_file = 'cert.pem'
        key_file = 'key.pem'
        key_password_file = 'password'
        client_ca_file = 'clients.pem'",
    ));
    let tls: Vec<_> = config.listeners.iter().map(|it| config.listener_tls(it)).collect();
    let modes: Vec<_> = tls.iter().map(|it| it.as_ref().map(|it| it.mode.name())).collect();
    assert_eq!(modes, [Some("required"), None, Some("mutual"), Some("required")]);
    let files = ["cert.pem", "key.pem", "password", "clients.pem"].map(Path::new);
    let first = tls[0].as_ref().unwrap();
    assert_eq!([first.keys.files(), first.client_files()].concat(), files);
    let own = &tls[3].as_ref().unwrap().keys;
    assert_eq!(own.key_file, Path::new("own.p12"));
    assert!(matches!(&own.password, Some(Password::Inline(it)) if it.expose() == " own "));
    assert_eq!(config.listeners[2].to_string(), "a:3?advertised=b:3&tls=mutual");
}

#[test]
fn logins_follow_mode_and_listener() {
    let logins = |text: &str| {
        let config = load(&file(text));
        config.logins(&config.listeners[0]).to_string()
    };
    let usual = "PLAIN+SCRAM-SHA-256+SCRAM-SHA-512+certificate";
    assert_eq!(logins(""), "anonymous");
    assert_eq!(logins(ENFORCED), usual);
    assert_eq!(logins(&format!("{ENFORCED}access.anonymous = true")), format!("{usual}+anonymous"));
    assert_eq!(logins(&ENFORCED.replace("enforce", "report")), format!("{usual}+anonymous"));
    let tokens = format!("{ENFORCED}oidc.issuer = 'https://a'\noidc.audience = 'b'");
    assert!(logins(&tokens).contains("OAUTHBEARER"));
    let own = "access.anonymous = true\nlisteners = [{ address = 'a:1', logins = ['PLAIN'] }]";
    assert_eq!(logins(&format!("{ENFORCED}{own}")), "PLAIN");
}

#[test]
fn setting_that_would_not_protect_is_refused() {
    let token = |rest: &str| format!("{ENFORCED}[oidc]\n{rest}");
    for (text, expected) in [
        ("access.mode = 'report'", "needs cluster_secret_file"),
        ("access.mode = 'strict'", "allowed is \"open\" or"),
        ("access.admin_password_file = 'p'", "without access.mode"),
        ("access.super_users = ['User:ANONYMOUS']", "other than ANONYMOUS"),
        ("cluster_secret_previous_file = 'p'", "needs cluster_secret_file"),
        ("tls.mode = 'required'", "needs tls.cert_file"),
        ("tls.key_file = 'k'", "tls.cert_file is missing"),
        ("tls.mode = 'mutual'\ntls.cert_file = 'c'", "needs tls.client_ca_file"),
        ("tls.crl_file = 'r'\ntls.cert_file = 'c'", "needs tls.client_ca_file"),
        ("listeners = ['a:1?tls=required']", "listener a:1: tls is \"required\", which needs"),
        ("listeners = ['a:1?logins=PLAIN']", "while access is open"),
        ("listeners = ['a:1?tls=required&tls=off']", "listeners cannot be"),
        ("listeners = ['a:1?tsl=required']", "listeners cannot be"),
        ("listeners = ['a:1?key_file=k']\ntls.cert_file = 'c'", "a cert_file of its own"),
        (&format!("{ENFORCED}listeners = ['a:1?logins=certificate']"), "needs TLS"),
        (&format!("{ENFORCED}listeners = ['a:1?logins=OAUTHBEARER']"), "needs oidc.issuer"),
        (&token("issuer = 'https://a'"), "oidc.audience is missing"),
        (&token("audience = 'b'"), "oidc.issuer is missing"),
        (&token("client_ids = 'b'"), "oidc.issuer is missing"),
        (&token("groups_claim = 'b'"), "oidc.issuer is missing"),
        (&token("console_secret_file = 's'"), "needs oidc.console_client_id"),
        (&token("issuer = 'a'\nconsole_client_id = 'b'\njwks_file = 'k'"), "begins with https"),
        (&token("issuer = 'http://a'\naudience = 'b'"), "cannot be discovered"),
        (&token("issuer = 'a'\naudience = 'b'\njwks_url = 'http://a'"), "must begin with https"),
    ] {
        let found = errors(&file(text));
        assert!(matches!(&found[..], [only] if only.contains(expected)), "{text}: {found:?}");
    }
}

#[test]
fn commas_do_not_separate_super_users() {
    let with = |value: &str| file(ENFORCED).set(format!("access.super_users={value}"));
    for value in ["User:CN=a,O=b; ops", "[\"CN=a,O=b\", 'ops']"] {
        let names: Vec<_> =
            load(&with(value)).access.super_users.into_iter().map(|it| it.0).collect();
        assert_eq!(names, ["CN=a,O=b", "ops"]);
    }
    assert!(errors(&with("ops,dev"))[0].contains("semicolons"));
}

#[test]
fn passwords_are_never_shown() {
    let good = file("tls.cert_file = 'c'\ntls.key_password = 'hunter2'")
        .environment(variables(&[("THALWEG_PASSWORD", "hunter2")]));
    assert!(!format!("{good:?} {:?}", load(&good)).contains("hunter2"));
    for bad in [
        file("tls.key_password = ['hunter2']"),
        file("tls.key_password = hunter2"),
        file("listeners = ['a:1?cert_file=c&key_password=hunter2']"),
        file("listeners = [{ address = '0.0.0.0:1', cert_file = 'c', key_password = 'hunter2' }]"),
        ConfigSources::new().set("tls.key_password=hunter2"),
        ConfigSources::new().set("tls.key_pasword=hunter2"),
        ConfigSources::new().set("tls.key_password:hunter2"),
        ConfigSources::new().set("tls.key_password hunter2=="),
        ConfigSources::new().set("cluster_secret=hunter2"),
        file("cluster_secret = 'hunter2'"),
        ConfigSources::new().set("listeners=a:1?key_password=hunter2"),
    ] {
        let found = errors(&bad).concat();
        assert!(!found.contains("hunter2"), "{found}");
    }
}

#[test]
fn open_address_needs_a_decision() {
    let [near, far] = ["127.0.0.1:1", "192.0.2.1:1"].map(|text| text.parse().unwrap());
    let is_open = |sources: ConfigSources, listener, http| {
        load(&sources).open_by_omission(&[listener], [http]).is_some()
    };
    let kafkas = |name| ConfigSources::new().environment([(name, "1".to_owned())]);
    let kafkas = |name: &str| kafkas(name.to_owned()).with_kafka_variables(true);
    let tls = "tls.cert_file = 'c'\ntls.client_ca_file = 'ca'\n";
    assert!(!is_open(file(""), near, near));
    for (listener, http) in [(far, near), (near, far)] {
        for undecided in [file(""), file(tls), kafkas("KAFKA_HEAP_OPTS")] {
            assert!(is_open(undecided, listener, http));
        }
        let mutual = file(&format!("{tls}tls.mode = 'mutual'"));
        for decided in
            [file("access.mode = 'open'"), file(ENFORCED), mutual, kafkas("KAFKA_NODE_ID")]
        {
            assert!(!is_open(decided, listener, http));
        }
    }
}

#[test]
fn gaps_beyond_loopback_get_a_warning() {
    let warnings = |text: &str| load(&file(text)).security_warnings().concat();
    let remote = "listeners = ['a:1']\naccess.admin_password_file = 'p'\n";
    assert_eq!(warnings(""), "");
    assert!(warnings("listeners = ['a:1']").contains("everybody who can reach a:1"));
    assert!(
        warnings(&format!("{ENFORCED}{remote}")).contains("a:1 accepts connections without TLS")
    );
    assert_eq!(warnings(&format!("{ENFORCED}{remote}tls.cert_file = 'c'")), "");
    assert!(warnings(ENFORCED).contains("neither access.admin_password_file"));
    let closed = remote.replace("a:1", "localhost:1?logins=none");
    assert!(warnings(&format!("{ENFORCED}{closed}")).contains("`admin` cannot log in"));
}

#[test]
fn password_that_others_can_read_gets_a_warning() {
    for (text, mode, expected) in [
        ("tls.key_password = 'a'", 0o644, 1),
        ("listeners = [{ address = 'a:1', cert_file = 'c', key_password = 'a' }]", 0o644, 1),
        ("tls.key_password = 'a'", 0o640, 0),
        ("tls.key_password = ''", 0o644, 0),
    ] {
        let file = File::with(text);
        fs::set_permissions(file.path(), Permissions::from_mode(mode)).unwrap();
        assert_eq!(
            load(&ConfigSources::new().file(file.path())).warnings.len(),
            expected,
            "{text}"
        );
    }
}
