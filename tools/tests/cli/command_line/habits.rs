//! The options of Kafka's scripts and of kcat work, and mistakes get the right hint.

use thalweg_harness::{run, thalweg};

use super::broker;

#[test]
fn lines_of_kafkas_tools_work() {
    let (_folder, broker) = broker();
    let typed = |line: &str, input: &[u8]| {
        let line = line.replace("ADDRESS", &broker.address);
        run(thalweg().args(line.split(' ')), input).good().stdout
    };
    typed("topic --bootstrap-server ADDRESS --create --topic quakes --partitions 1", b"");
    assert!(typed("topic --list --bootstrap-server=ADDRESS", b"").contains("quakes"));
    typed("produce --broker-list ADDRESS --topic quakes --property parse.key=true", b"a\t1\n");
    typed("-b ADDRESS -P -t quakes -K:", b"b:2\nc:3\n");

    let reading = "consume --bootstrap-server ADDRESS --topic quakes --from-beginning";
    let with_keys = format!("{reading} --max-messages 2 --property print.key=true");
    assert_eq!(typed(&with_keys, b""), "a\t1\nb\t2\n");
    assert_eq!(typed("consume -b ADDRESS -t quakes -o -1 -e", b""), "3\n");
    assert_eq!(typed(&format!("{reading} --group alerts --max-messages 1"), b""), "1\n");
    assert!(typed("group -b ADDRESS --describe --group alerts", b"").contains("quakes"));
}

#[test]
fn unknown_option_is_not_offered_as_a_value() {
    for line in ["consume quakes --zzz", "topic apply --topic quakes", "consume quakes -f %s"] {
        let refused = run(thalweg().args(line.split(' ')), b"").failed(2, &["error: "]);
        assert!(!refused.stderr.contains("'-- -"), "{refused:?}");
    }
}

#[test]
fn mistyped_topic_gets_a_suggestion() {
    let (_folder, broker) = broker();
    broker.run(&["topic", "create", "quakes"]).good();
    for line in ["consume quaks", "produce quaks", "topic describe quaks", "find quaks --key a"] {
        let words: Vec<&str> = line.split(' ').collect();
        broker.run_with(&words, b"1\n").failed(1, &["hint: did you mean \"quakes\"?"]);
    }
    let unlike = broker.run(&["consume", "invoices"]).failed(1, &["invoices"]);
    assert!(!unlike.stderr.contains("did you mean"), "{unlike:?}");
}
