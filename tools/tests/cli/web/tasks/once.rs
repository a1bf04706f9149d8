//! A form acts once, and its result has an address.

use std::thread;

use thalweg_harness::http::HttpReply;

use super::html::{attributes, element, input};
use super::{Http, line, started};

fn token_of(http: &Http, page: &str) -> String {
    input(&http.get(page).good().text(), "form_token")
}

/// The target of a redirect. On a busy machine, a repetition is late enough for its notice.
fn page_of(reply: &HttpReply) -> &str {
    reply.header("location").unwrap().trim_end_matches("#repeated")
}

#[test]
fn same_form_publishes_once_and_another_form_again() {
    let (_folder, broker, http) = started();
    let path = "/topics/events/publish";
    let publish = |token: &str, value: &str| {
        let reply = http.form(path, &[("form_token", token), ("value", value)]);
        page_of(&reply).to_owned()
    };
    let token = token_of(&http, path);
    let results = thread::scope(|scope| {
        [(); 4].map(|()| scope.spawn(|| publish(&token, "a"))).map(|click| click.join().unwrap())
    });
    assert_eq!(results, ["/topics/events/0/0"; 4]);
    assert_eq!(publish(&token, "b"), "/topics/events/0/1", "other fields");
    assert_eq!(publish(&token_of(&http, path), "a"), "/topics/events/0/2", "another page");
    assert_eq!(line(&broker, "consume events").good().stdout, "a\nb\na\n");
}

#[test]
fn refusal_has_an_address_and_may_be_tried_again() {
    let (_folder, broker, http) = started();
    let token = token_of(&http, "/new-topic");
    let create = || http.form("/new-topic", &[("form_token", &token), ("name", "events")]);
    let refused = create().failed(409, &["events"]).text();
    let address = attributes(element(&refused, "result-address"), "href").remove(0);
    assert_eq!(http.get(&address).failed(409, &[]).text(), refused);
    let port = broker.http.rsplit_once(':').unwrap().1;
    let other_browser = http.header("Cookie", &format!("thalweg-{port}=other"));
    other_browser.get(&address).failed(404, &["not available"]);

    line(&broker, "topic delete events --purge --yes").good();
    for _ in 0..2 {
        assert_eq!(page_of(&create()), "/topics/events");
    }
}
