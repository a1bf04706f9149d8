use object_store::client::HttpRequestBody;
use thalweg_harness::s3::S3Mock;

use super::connector::{Connector, Guard, Origin};
use super::credentials::Credentials;
use super::options::StoreOptions;
use crate::store::Cause;

#[test]
fn credentials_survive_shells_and_editors() {
    let texts = [
        "KEY=a/b+c=",
        "\u{feff}KEY=a/b+c=\r\n",
        "# comment\n\nexport KEY=\"a/b+c=\"\n",
        "[default]\n key = 'a/b+c=' # comment",
        "KEY=a/b+c= # comment",
    ];
    for text in texts {
        assert_eq!(Credentials::parse(text).unwrap().get(&["KEY"]), Some("a/b+c="), "{text}");
    }
    for text in ["\nhidden", "\nKEY=\"hidden", "KEY=a\nKEY=hidden", "\nKEY=hidden\u{200b}"] {
        let problem = Credentials::parse(text).err().unwrap();
        assert!(problem.starts_with("line 2") && !problem.contains("hidden"), "{problem}");
    }
}

#[test]
fn wrong_addresses_are_refused_without_a_secret() {
    for url in [
        "",
        "bucket",
        "s3://",
        "ftp://a/b",
        "s3://id:hidden@a/b",
        "az://a?hidden",
        "file://a/b",
        "s3://a//b//c",
    ] {
        let error =
            StoreOptions { url: url.to_owned(), ..StoreOptions::default() }.location().unwrap_err();
        assert!(!error.problem.contains("hidden"), "{error}");
    }
    let check = |endpoint: &str, allow_cleartext| {
        let options = StoreOptions {
            endpoint: Some(endpoint.to_owned()),
            allow_cleartext,
            ..StoreOptions::default()
        };
        options.checked_endpoint().is_ok()
    };
    assert!(
        check("http://[::1]:1", false)
            && check("https://store.invalid", false)
            && check("http://store.invalid", true)
    );
    assert!(!check("http://store.invalid", false) && !check("store.invalid:9000", true));
}

#[tokio::test]
async fn connector_contacts_only_the_store() {
    let (store, other) = (S3Mock::start().unwrap(), S3Mock::start().unwrap());
    let connector =
        Connector::new(Guard::Only(vec![Origin::parse(&store.endpoint()).unwrap()]), None);
    let request = |mock: &S3Mock| {
        hyper::Request::get(format!("{}/_requests", mock.endpoint()))
            .body(HttpRequestBody::empty())
            .unwrap()
    };
    assert_eq!(connector.exchange(request(&other)).await.unwrap_err().cause, Cause::Forbidden);
    connector.exchange(request(&store)).await.unwrap();
    assert_eq!((store.connections(), other.connections()), (1, 0));
}
