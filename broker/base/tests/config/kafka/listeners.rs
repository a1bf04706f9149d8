//! Listeners with names become a list that has the same order on all brokers.

use thalweg_base::config::{Machine, Sources};

use super::{container, file, is_refused, joined, load};

#[track_caller]
fn check(sources: &Sources, expected: &str) {
    assert_eq!(joined(&load(sources).listeners), expected);
}

#[test]
fn missing_hosts_are_those_of_the_machine() {
    for (text, expected) in [
        ("listeners=PLAINTEXT://:1", "0.0.0.0:1?advertised=machine:1"),
        ("listeners=plaintext://0.0.0.0:1", "0.0.0.0:1?advertised=machine:1"),
        ("listeners=PLAINTEXT://[::]:1", "[::]:1?advertised=machine:1"),
        ("listeners=PLAINTEXT://[::1]:1", "[::1]:1"),
        ("listeners=PLAINTEXT://::1:1", "[::1]:1"),
        (
            "listeners=PLAINTEXT://a:1\nadvertised.listeners=PLAINTEXT://:2",
            "a:1?advertised=machine:2",
        ),
        ("listeners=PLAINTEXT://a:1\nadvertised.listeners=PLAINTEXT://b:0", "a:1?advertised=b:1"),
        ("advertised.listeners=PLAINTEXT://a:1", "0.0.0.0:9092?advertised=a:1"),
        ("advertised.host.name=a", "0.0.0.0:9092?advertised=a:9092"),
        ("listeners=PLAINTEXT://localhost:1", "127.0.0.1:1?advertised=localhost:1"),
        ("node.id=1", "127.0.0.1:9092"),
    ] {
        check(&file(text), expected);
    }
    let machine = Machine { name: "a".to_owned(), is_dual_stack: true };
    check(&file("listeners=PLAINTEXT://:1").machine(machine), "[::]:1?advertised=a:1");
}

#[test]
fn order_depends_only_on_the_names() {
    let common = "listener.security.protocol.map=A:PLAINTEXT, b:PLAINTEXT,IN_SIDE:PLAINTEXT\n\
        inter.broker.listener.name=in_side\ncontroller.listener.names=VOTES\n";
    for listeners in [
        "listeners=A://h:1,B://h:2,IN_SIDE://h:3,VOTES://h:4\nadvertised.listeners=IN_SIDE://i:7,A://a:5",
        "listeners=VOTES://h:4, b://h:2, in_side://h:3, a://h:1\nadvertised.listeners=A://a:5,IN_SIDE://i:7",
    ] {
        check(&file(&format!("{common}{listeners}")), "h:3?advertised=i:7 h:1?advertised=a:5 h:2");
    }
}

#[test]
fn images_open_the_advertised_ports() {
    let sources = container(&[
        ("KAFKA_ADVERTISED_LISTENERS", "HOST://localhost:2,PLAINTEXT://kafka:1"),
        ("KAFKA_LISTENER_SECURITY_PROTOCOL_MAP", "PLAINTEXT:PLAINTEXT,HOST:PLAINTEXT"),
    ]);
    check(&sources, "0.0.0.0:1?advertised=kafka:1 0.0.0.0:2?advertised=localhost:2");
    let bitnami = container(&[("KAFKA_CFG_ADVERTISED_LISTENERS", "PLAINTEXT://kafka:1")]);
    check(&bitnami, "0.0.0.0:9092?advertised=kafka:1");
}

#[test]
fn mistakes_in_listeners_are_named() {
    for (text, expected) in [
        (
            "listeners=localhost:9092",
            ":1: listeners cannot be \"localhost:9092\"; allowed is a list of NAME://",
        ),
        ("listeners=PLAINTEXT://:99999", ":1: listeners cannot be"),
        (
            "listeners=PLAINTEXT://:1,plaintext://:2",
            ":1: listeners has two listeners with the name",
        ),
        ("listeners=CONTROLLER://:1", ":1: listeners has no listener for clients"),
        ("listeners=OUT://:1", "listener.security.protocol.map needs OUT:PLAINTEXT"),
        (
            "listeners=A://:1\nlistener.security.protocol.map=A",
            ":2: listener.security.protocol.map cannot",
        ),
        (
            "listeners=PLAINTEXT://:1\ninter.broker.listener.name=IN",
            ":2: inter.broker.listener.name names IN, but `listeners` has only PLAINTEXT",
        ),
        (
            "listeners=A://:1\nadvertised.listeners=PLAINTEXT://a:1\nlistener.security.protocol.map=A:PLAINTEXT",
            ":2: advertised.listeners names PLAINTEXT, but `listeners` has only A",
        ),
    ] {
        is_refused(&file(text), expected);
    }
}
