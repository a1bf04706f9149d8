//! A secured `server.properties` keeps out every client that Kafka keeps out, or stops the start.

use std::path::Path;

use thalweg_config::{AccessMode, BrokerConfig, CertificateName, ConfigSources, Password, TlsMode};

use super::{container, errors, file, is_refused, joined, load};

const SECURED: &str = r#"
log.dirs=/data
listeners=INTERNAL://h:1,EXTERNAL://h:2,LOCAL://h:3,CONTROLLER://h:4
listener.security.protocol.map=INTERNAL:SSL,EXTERNAL:SASL_SSL,LOCAL:PLAINTEXT,CONTROLLER:PLAINTEXT
inter.broker.listener.name=INTERNAL
node.id=1
controller.quorum.voters=1@h:4
ssl.keystore.type=PKCS12
ssl.keystore.location=/keys/broker.p12
ssl.keystore.password=hunter2
ssl.key.password=hunter2
ssl.truststore.location=/keys/trust.p12
ssl.truststore.password=hunter3
ssl.client.auth=required
ssl.enabled.protocols=TLSv1.2,TLSv1.3
listener.name.external.ssl.keystore.location=/keys/public.p12
listener.name.external.ssl.keystore.password=hunter4
sasl.enabled.mechanisms=PLAIN
listener.name.external.sasl.enabled.mechanisms=SCRAM-SHA-512,OAUTHBEARER,GSSAPI
listener.name.external.scram-sha-512.sasl.jaas.config=ScramLoginModule required \
    username="broker" password="hunter5";
listener.name.external.oauthbearer.sasl.server.callback.handler.class=\
    org.apache.kafka.common.security.oauthbearer.OAuthBearerValidatorCallbackHandler
listener.name.external.oauthbearer.sasl.oauthbearer.jwks.endpoint.url=https://login.example/keys
sasl.oauthbearer.expected.issuer=https://login.example
sasl.oauthbearer.expected.audience=kafka,all
sasl.oauthbearer.clock.skew.seconds=5
authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer
super.users=User:CN=ops,O=Example; User:ANONYMOUS;User:root
"#;

fn with_secret(text: &str) -> ConfigSources {
    file(text).set("cluster_secret_file=secret")
}

/// The TLS mode, the certificate, the client CAs and the logins of each listener.
fn protection(config: &BrokerConfig) -> Vec<String> {
    let describe = |listener| {
        let tls = config.listener_tls(listener).map_or_else(
            || "off".to_owned(),
            |tls| {
                let cas = tls.client_cas.map(|it| format!(" {}", it.file.display()));
                format!("{} {}{}", tls.mode, tls.keys.cert_file.display(), cas.unwrap_or_default())
            },
        );
        format!("{tls}: {}", config.logins(listener))
    };
    config.listeners.iter().map(describe).collect()
}

fn inline(password: Option<Password>) -> String {
    let Some(Password::Inline(password)) = password else { panic!("{password:?}") };
    password.expose().to_owned()
}

#[test]
fn secured_broker_keeps_each_listeners_protection() {
    let config = load(&with_secret(SECURED));
    let expected = [
        "mutual /keys/broker.p12 /keys/trust.p12: certificate",
        "required /keys/public.p12: SCRAM-SHA-512+OAUTHBEARER",
        "off: anonymous",
        "mutual /keys/broker.p12 /keys/trust.p12: none",
    ];
    assert_eq!(protection(&config), expected);
    assert_eq!((config.access.mode(), config.tls.mode()), (AccessMode::Enforce, TlsMode::Mutual));
    assert!(!config.access.anonymous && !config.access.allow_cleartext);
    assert_eq!(config.tls.principal, CertificateName::Dn);
    let supers: Vec<_> = config.access.super_users.iter().map(|it| it.0.as_str()).collect();
    assert_eq!(supers, ["CN=ops,O=Example", "root"]);

    assert_eq!(inline(config.tls.server().unwrap().keys.password), "hunter2");
    assert_eq!(inline(config.tls.broker_cas().unwrap().password), "hunter3");
    assert_eq!(inline(config.listener_tls(&config.listeners[1]).unwrap().keys.password), "hunter4");

    let oidc = &config.oidc;
    assert_eq!(oidc.issuer.as_deref(), Some("https://login.example"));
    assert_eq!(oidc.jwks_url.as_deref(), Some("https://login.example/keys"));
    assert_eq!((oidc.audience.len(), oidc.clock_skew_ms.ms()), (2, 5_000));

    let warnings = config.warnings.concat();
    for expected in ["are not imported", "ANONYMOUS has only", "lacks the mechanism \"GSSAPI\""] {
        assert!(warnings.contains(expected), "{warnings}");
    }
    assert!(!format!("{config:?} {}", joined(&config.listeners)).contains("hunter"));
    is_refused(&file(SECURED), "needs cluster_secret_file");
}

#[test]
fn missing_secret_names_all_steps_as_the_source_spells_them() {
    let sasl =
        [("KAFKA_LISTENERS", "SASL_PLAINTEXT://h:1"), ("KAFKA_SASL_ENABLED_MECHANISMS", "PLAIN")];
    let secret = ("THALWEG_CLUSTER_SECRET_FILE", "secret");
    let password = ("THALWEG_ACCESS__ADMIN_PASSWORD_FILE", "password");
    for expected in [sasl[0].0, secret.0, password.0, "thalweg user add", "--mechanism plain"] {
        is_refused(&container(&sasl), expected);
    }
    let config = load(&container(&[sasl[0], sasl[1], secret, password]));
    assert_eq!(config.access.admin_password_file.as_deref(), Some(Path::new("password")));

    for expected in ["server.properties:", "access.admin_password_file", "scram-sha-512"] {
        is_refused(&file(SECURED), expected);
    }
    let without_passwords = "listener.name.external.sasl.enabled.mechanisms=OAUTHBEARER";
    is_refused(&file(&format!("{SECURED}{without_passwords}")), "super users");
    is_refused(&file("access.mode=enforce"), "access.mode is \"enforce\"");
}

#[test]
fn protocols_become_modes_and_logins() {
    let common =
        "ssl.keystore.location=k\nssl.truststore.location=t\nsasl.enabled.mechanisms=PLAIN\n";
    let authorizer = "authorizer.class.name=kafka.security.authorizer.AclAuthorizer";
    for (text, expected) in [
        ("listeners=SSL://h:1", "required k: anonymous"),
        ("listeners=SSL://h:1\nssl.client.auth=required", "mutual k t: anonymous"),
        ("listener.security.protocol.map=PLAINTEXT:SSL", "required k: anonymous"),
        ("listeners=PLAINTEXT://h:1,SSL://h:2", "off: anonymous required k: anonymous"),
        ("listeners=SASL_PLAINTEXT://h:1", "off: PLAIN"),
        ("listeners=SASL_SSL://h:1\nssl.client.auth=required", "required k: PLAIN"),
        (
            "listeners=SASL_SSL://h:1\nlistener.name.sasl_ssl.ssl.client.auth=required",
            "mutual k t: PLAIN",
        ),
        (
            "listeners=PLAINTEXT://h:1,SASL_SSL://h:2\nsecurity.inter.broker.protocol=SASL_SSL",
            "required k: PLAIN off: anonymous",
        ),
        (
            &format!("listeners=SSL://h:1\nssl.client.auth=requested\n{authorizer}"),
            "required k t: certificate+anonymous",
        ),
    ] {
        let config = load(&with_secret(&format!("{common}{text}")));
        assert_eq!(joined(&protection(&config)), expected, "{text}");
    }
}

#[test]
fn controller_listener_is_no_way_in_for_clients() {
    let common = "listeners=A://h:1,C://h:2\ncontroller.listener.names=C\ninter.broker.listener.name=A\n\
        node.id=1\ncontroller.quorum.voters=1@h:2\nssl.keystore.location=k\nssl.truststore.location=t\n\
        listener.name.a.ssl.client.auth=required\nlistener.name.a.sasl.enabled.mechanisms=PLAIN\n";
    for (protocols, expected) in [
        ("A:SASL_PLAINTEXT,C:PLAINTEXT", "off: none"),
        ("A:SASL_PLAINTEXT,C:SASL_SSL", "required k: none"),
        ("A:SSL,C:PLAINTEXT", "mutual k t: anonymous"),
        ("A:SSL,C:SSL", "mutual k t: anonymous"),
    ] {
        let config =
            load(&with_secret(&format!("{common}listener.security.protocol.map={protocols}")));
        assert_eq!(protection(&config)[1], expected, "{protocols}");
    }
    // A node that is only a broker.
    let login = "listener.name.controller.plain.sasl.jaas.config=Login required;";
    load(&with_secret(&format!(
        "listeners=SASL_PLAINTEXT://h:1\nsasl.enabled.mechanisms=PLAIN\n{login}"
    )));
}

#[test]
fn restriction_without_counterpart_stops_the_start() {
    for (line, expected) in [
        ("authorizer.class.name=org.example.Authorizer", "names a Java class"),
        ("create.topic.policy.class.name=org.example.Checks", "rules for topics"),
        ("alter.config.policy.class.name=org.example.Checks", "thalweg cluster set"),
        ("principal.builder.class=org.example.Builder", "names a Java class"),
        ("listener.name.external.plain.sasl.server.callback.handler.class=a.Ldap", "a Java class"),
        ("ssl.principal.mapping.rules=RULE:^CN=(.*?),.*$/$1/", "set tls.principal"),
        ("ssl.enabled.protocols=TLSv1.3", "excludes TLSv1.2"),
        ("ssl.cipher.suites=TLS_AES_256_GCM_SHA384", "cannot be applied"),
        ("ssl.keystore.key=hunter2", "has PEM text inline"),
        ("ssl.client.auth=yes", "required, requested or none"),
        ("ssl.keystore.location=", "needs ssl.keystore.location"),
        ("ssl.truststore.location=", "need ssl.truststore.location"),
        ("config.providers=f\nssl.keystore.password=${f:hunter2:a}", "tls.key_password_file"),
        ("listener.name.extrenal.ssl.client.auth=required", "a listener that"),
        ("listener.name.external.sasl.enabled.mechanisms=GSSAPI", "no Kerberos"),
        ("sasl.oauthbearer.expected.audience=", "needs sasl.oauthbearer.expected.audience"),
        ("ssl.trustmanager.algorithm=Spiffe", "names a Java class"),
        ("max.connections=0", "1 or more"),
        ("listener.name.local.max.connections=0", "keeps clients out"),
        ("max.connections.per.ip.overrides=a:5, 10.0.0.7:0", "keeps an address out"),
        ("opts=-Dcom.sun.net.ssl.checkRevocation=true", "tls.crl_file"),
        ("super.users=root", "User:NAME"),
        ("access.mod=enforce", "did you mean \"access.mode\""),
    ] {
        let sources = with_secret(&format!("{SECURED}{line}"));
        is_refused(&sources, expected);
        assert!(!errors(&sources)[0].contains("hunter"), "{line}");
    }
    is_refused(&with_secret(SECURED).set("listeners=127.0.0.1:0"), "secures INTERNAL");
}

#[test]
fn demand_without_secured_listener_stops_the_start() {
    for text in [
        "security.inter.broker.protocol=SSL",
        "security.inter.broker.protocol=SSL\nlisteners=PLAINTEXT://:1",
        "allow.everyone.if.no.acl.found=false",
        "ssl.client.auth=required",
        "sasl.enabled.mechanisms=PLAIN",
        "listener.name.a.plain.sasl.jaas.config=Login required password=\"hunter2\";",
    ] {
        is_refused(&file(text), "asks for security");
    }
    is_refused(&file("advertised.listeners=SASL_SSL://a:9093"), "names SASL_SSL");
    load(&file(
        "authorizer.class.name=\nssl.client.auth=none\nsecurity.inter.broker.protocol=PLAINTEXT",
    ));
}

#[test]
fn authorizer_that_keeps_nobody_out_leaves_access_open() {
    use AccessMode::{Enforce, Open};
    let folder = tempfile::tempdir().unwrap();
    let common = format!(
        "log.dirs={}\nlisteners=PLAINTEXT://h:1\nauthorizer.class.name=kafka.security.authorizer.AclAuthorizer\n\
         allow.everyone.if.no.acl.found=true\nssl.keystore.location=k\n",
        folder.path().display()
    );
    let check = |lines: &str, mode, warning: &str| {
        let config = load(&with_secret(&format!("{common}{lines}")));
        assert_eq!(config.access.mode(), mode, "{lines}");
        assert!(config.warnings.concat().contains(warning), "{lines}: {:?}", config.warnings);
    };
    check("super.users=User:admin", Open, "lets everybody");
    check(
        "allow.everyone.if.no.acl.found=false\nsuper.users=User:ANONYMOUS",
        Open,
        "lets everybody",
    );
    check("allow.everyone.if.no.acl.found=false", Enforce, "access is enforced");
    check("listeners=PLAINTEXT://h:1,SSL://h:2", Enforce, "is denied");
    check("access.admin_password_file=password", Enforce, "is denied");
    check("join=h:2", Enforce, "joins other brokers");
    check("node.id=1\ncontroller.quorum.voters=2@h:2", Enforce, "joins other brokers");
    check("join=h:2\naccess.mode=open", Open, "lets everybody");
    load(&file(&common));

    std::fs::write(folder.path().join("meta.properties"), "").unwrap();
    check("", Enforce, "was not created open");
    check("access.mode=open", Open, "lets everybody");
}

#[test]
fn trust_settings_matter_only_with_client_certificates() {
    let checks = "ssl.trustmanager.algorithm=IbmX509\nopts=-Dcom.sun.net.ssl.checkRevocation=true";
    for others in
        ["listeners=PLAINTEXT://h:1\n".to_owned(), format!("{SECURED}ssl.client.auth=none\n")]
    {
        let warnings = load(&with_secret(&format!("{others}{checks}"))).warnings.concat();
        assert!(warnings.contains("ssl.trustmanager.algorithm"), "{warnings}");
    }
}

#[test]
fn permission_to_delete_topics_is_read_leniently() {
    for (value, expected) in
        [("\"true\"", true), ("Yes", true), ("'false'", false), ("no", false), ("maybe", false)]
    {
        let config = load(&container(&[("KAFKA_DELETE_TOPIC_ENABLE", value)]));
        assert_eq!(config.delete_topics, expected, "{value}");
        assert_eq!(config.warnings.concat().contains("counts as false"), value == "maybe");
    }
}

#[test]
fn own_settings_replace_those_of_kafka() {
    let text = format!("{SECURED}ssl.principal.mapping.rules=RULE:a/b/\ntls.principal=cn");
    let config = load(&with_secret(&text).set("tls.cert_file=new.pem").set("access.mode=report"));
    assert!(protection(&config)[0].starts_with("mutual new.pem"));
    assert_eq!(config.tls.principal, CertificateName::Cn);
    assert!(config.warnings.concat().contains("access.mode replaces \"enforce\""));
}

#[test]
fn images_name_files_in_their_folder_for_secrets() {
    let config = load(&container(&[
        ("KAFKA_LISTENERS", "SSL://:1"),
        ("KAFKA_SSL_KEYSTORE_FILENAME", "broker.p12"),
        ("KAFKA_SSL_KEYSTORE_CREDENTIALS", "password"),
    ]));
    let keys = config.tls.server().unwrap().keys;
    assert_eq!(keys.cert_file, Path::new("/etc/kafka/secrets/broker.p12"));
    assert_eq!(keys.password, Some(Password::File("/etc/kafka/secrets/password".into())));
}
