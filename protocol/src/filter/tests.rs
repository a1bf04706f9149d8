use super::*;
use crate::batch::{Headers, HeadersRef};
use crate::{Offset, TimestampMs};

fn record<'a>(key: Option<&'a [u8]>, value: Option<&'a [u8]>) -> RecordRef<'a> {
    let offset = Offset::new(0);
    let timestamp = TimestampMs::new(0);
    RecordRef { offset, timestamp, key, value, headers: HeadersRef::default() }
}

fn has(document: &str, path: &str, value: &str) -> bool {
    RecordFilter::new().field(path, value).matches(&record(None, Some(document.as_bytes())))
}

#[test]
fn key_matches_whole_and_empty_is_not_absent() {
    let matches = |wanted: &'static [u8], key: Option<&[u8]>| {
        RecordFilter::new().key(wanted).matches(&record(key, None))
    };
    assert!(matches(b"\xff\0", Some(b"\xff\0")));
    assert!(!matches(b"a", Some(b"ab")));
    assert!(matches(b"", Some(b"")));
    assert!(!matches(b"", None));
    assert!(RecordFilter::new().matches(&record(None, None)));
}

#[test]
fn framed_value_passes_only_fields_and_texts() {
    let strict = RecordFilter::new().key("k").field("a", "1").contains("text");
    let passing = strict.clone().pass_framed();
    let framed = Some(&b"\0\0\0\0\x07"[..]);
    assert!(passing.matches(&record(Some(b"k"), framed)));
    assert!(!strict.matches(&record(Some(b"k"), framed)) && !passing.matches_value(framed));
    assert!(!passing.matches(&record(Some(b"other"), framed)));
    for plain in [None, Some(&b"\0\0\0\0"[..]), Some(b"plain")] {
        assert!(!passing.matches(&record(Some(b"k"), plain)));
    }
}

#[test]
fn value_with_its_schema_in_a_header_passes() {
    let headers = Headers::parse(Bytes::from_static(b"\x22__value_schema_id\x02g")).unwrap();
    let with_header = |value| RecordRef { headers: headers.borrow(), ..record(Some(b"k"), value) };
    let strict = RecordFilter::new().field("a", "1");
    assert!(strict.might_match_decoded(&with_header(Some(b"\x02"))));
    assert!(strict.clone().pass_framed().matches(&with_header(Some(b"\x02"))));
    assert!(!strict.pass_framed().matches(&with_header(None)));
}

#[test]
fn any_header_of_a_name_matches() {
    // a=1, a=2, and b without a value.
    let headers = Headers::parse(Bytes::from_static(b"\x02a\x021\x02a\x022\x02b\x01")).unwrap();
    let record = RecordRef { headers: headers.borrow(), ..record(None, None) };
    let matches =
        |name, value: &'static str| RecordFilter::new().header(name, value).matches(&record);
    assert!(matches("a", "1") && matches("a", "2"));
    assert!(!matches("a", "3") && !matches("A", "1") && !matches("b", ""));
    assert_eq!(record.to_record().borrow(), record);
}

#[test]
fn text_is_found_in_binary_values() {
    let matches =
        |text, value: &[u8]| RecordFilter::new().contains(text).matches(&record(None, Some(value)));
    assert!(matches("ü\0", b"\xff\xe2\xc3\xbc\0\xc3"));
    assert!(!matches("ab", b"a\xffb"));
    assert!(!matches("\u{fffd}", b"\xff"));
    assert!(!RecordFilter::new().contains("").matches(&record(Some(b"key"), None)));
}

#[test]
fn all_conditions_must_match() {
    let record = record(Some(b"k"), Some(br#"{"a":1,"b":2}"#));
    let filter = RecordFilter::new().key("k").field("a", "1").contains("\"b\"");
    assert!(filter.matches(&record));
    assert!(!filter.clone().field("b", "1").matches(&record));
    assert!(!filter.clone().contains("c").matches(&record));
    assert!(!filter.header("a", "1").matches(&record));
}

#[test]
fn paths_name_members_and_elements() {
    let document = r#" { "x": {"b": "no", "s": "}\"]"}, "a" : { "b" : [ 1, {"c": true}, null ] },
        "log.level": "info", "a": {"d": "again"}, "7": "seven", "e": {}, "f": [], "g": "" } "#;
    for (path, value) in [
        ("a.b.0", "1"),
        ("a.b.1.c", "true"),
        ("a.b.2", "null"),
        ("log.level", "info"),
        ("a.d", "again"),
        ("7", "seven"),
        ("g", ""),
    ] {
        assert!(has(document, path, value), "{path}");
    }
    for (path, value) in
        [("b", "no"), ("a.b", "1"), ("a.b.0x", "1"), ("log", "info"), ("ab", "1"), ("e", "{}")]
    {
        assert!(!has(document, path, value), "{path}");
    }
    assert!(has("\u{feff}[[5]]\r\n", "0.0", "5"));
}

#[test]
fn escapes_are_decoded_in_names_and_strings() {
    assert!(has(r#"{"\u00fc\n":"\ud83c\udf0a\t\\\/\u0000"}"#, "ü\n", "🌊\t\\/\0"));
    assert!(!has(r#"{"a":"\ud83c"}"#, "a", "\u{fffd}"));
    assert!(!has(r#"{"a":"xy"}"#, "a", "x") && !has(r#"{"a":"x"}"#, "a", "xy"));
}

#[test]
fn numbers_are_compared_exactly() {
    let equal = |stored: &str, wanted| has(&format!(r#"{{"n":{stored}}}"#), "n", wanted);
    assert!(equal("4.10", "4.1") && equal("1E+3", "1000") && equal("0.05", "5e-2"));
    assert!(equal("-0.0", "0") && equal("9007199254740993", "9007199254740993"));
    assert!(!equal("9007199254740993", "9007199254740992"));
    assert!(!equal("10", "1") && !equal("-1", "1") && !equal("0.1", "0.01"));
    assert!(!equal("1e9223372036854775807", "10e9223372036854775807"));
    assert!(equal(r#""42""#, "42") && !equal(r#""42.0""#, "42"));
}

#[test]
fn text_is_found_behind_any_escapes() {
    let finds = |text, value: &str| {
        let bytes = Some(value.as_bytes());
        let in_value = RecordFilter::new().contains(text).matches(&record(None, bytes));
        assert_eq!(in_value, RecordFilter::new().key_contains(text).matches(&record(bytes, None)));
        in_value
    };
    assert!(finds("Müller", r#"{"a":"M\u00FCller"}"#) && finds("a/b", r#""a\/b""#));
    assert!(finds("🌊 \"<", r#""\ud83c\udf0a \"\u003c""#));
    assert!(finds("Müller", r#"{"payload":"{\"a\":\"M\\u00fcller\"}"}"#));
    assert!(finds(r"M\u00fc", r#""M\u00fcller""#) && finds(r"\q ü", r"\q \u00fc\"));
    assert!(!finds("Müller", r#""M\u00f6ller""#));
}

fn compares(document: &str, path: &str, operator: Operator, value: &str) -> bool {
    let filter = RecordFilter::new().compare(FieldComparison::new(path, operator, value));
    filter.matches_value(Some(document.as_bytes()))
}

#[test]
fn each_operator_orders_numbers_exactly() {
    let ascending = [
        "-1e3",
        "-10",
        "-9.5",
        "-0.01",
        "0",
        "0.001",
        "0.1",
        "9",
        "10",
        "9007199254740992",
        "9007199254740993",
    ];
    for (left, stored) in ascending.iter().enumerate() {
        for (right, value) in ascending.iter().enumerate() {
            for (operator, expected) in [
                (Operator::Equal, left == right),
                (Operator::NotEqual, left != right),
                (Operator::Less, left < right),
                (Operator::LessOrEqual, left <= right),
                (Operator::Greater, left > right),
                (Operator::GreaterOrEqual, left >= right),
            ] {
                for document in [format!("[{stored}]"), format!("[\"{stored}\"]")] {
                    let found = compares(&document, "0", operator, value);
                    assert_eq!(found, expected, "{document} {operator:?} {value}");
                }
            }
        }
    }
}

#[test]
fn only_fields_of_the_same_kind_are_ordered() {
    let document = r#"{"day":"2024-02-01","name":"\u00e4","none":null,"object":{}}"#;
    assert!(compares(document, "day", Operator::Greater, "2024-01-31"));
    assert!(compares(document, "name", Operator::Greater, "z"));
    assert!(compares(document, "object", Operator::NotEqual, "null"));
    for path in ["day", "none", "object", "missing"] {
        assert!(!compares(document, path, Operator::Greater, "1"), "{path}");
        assert!(!compares(document, path, Operator::LessOrEqual, "1"), "{path}");
    }
    assert!(!compares(document, "missing", Operator::NotEqual, "1"));
}

#[test]
fn only_comparisons_have_wildcards() {
    let document = r#"{"items":[{"sku":"A"},{"sku":[1, 2]}],"by":{"x":{"n":1},"y":{"n":2}}}"#;
    assert!(compares(document, "by.*.n", Operator::Equal, "2") && !has(document, "by.*.n", "2"));
    let fields = fields_at(document.as_bytes(), "items.*.sku");
    assert_eq!(fields, [&b"\"A\""[..], b"[1, 2]"]);
    let either = FieldComparison::new("by", Operator::Equal, "1").or_field("items.0.sku", "A");
    assert!(RecordFilter::new().compare(either).matches_value(Some(document.as_bytes())));
}

#[test]
fn framed_key_might_match_only_a_decoded_key() {
    let mut filter = RecordFilter::new().key("k");
    let framed = record(Some(b"\0\0\0\0\x07k"), None);
    assert!(!filter.might_match_decoded(&framed));
    filter.decodes_key = true;
    assert!(filter.might_match_decoded(&framed) && !filter.matches(&framed));
    assert!(!filter.might_match_decoded(&record(Some(&7_i64.to_be_bytes()), None)));
    assert!(filter.pass_framed().matches(&framed));
}

#[test]
fn truncated_documents_match_only_before_the_end() {
    let document = r#"{"s":"\"\u00fc","l":[1,{"a":"x"}],"a":"x"}"#;
    for length in 0..document.len() {
        assert_eq!(has(&document[..length], "a", "x"), length == document.len() - 1, "{length}");
    }
}

#[test]
fn deep_nesting_needs_no_stack() {
    let deep = format!(r#"{{"a":{}{},"b":1}}"#, "[".repeat(1 << 20), "]".repeat(1 << 20));
    assert!(has(&deep, "b", "1"));
    assert!(!has(&deep, &format!("a{}", ".0".repeat(127)), "1"));
    assert!(!has(&r#"{"":"#.repeat(1 << 18), "a", "1"));
}

#[test]
fn check_names_the_broken_limit() {
    let error = |filter: RecordFilter| filter.check().unwrap_err().to_string();
    let many = (0..16).fold(RecordFilter::new().key("k"), |filter, _| filter.contains("a"));
    assert_eq!(many.check(), Ok(()));
    assert!(error(many.header("a", "b")).contains("17 conditions"));
    assert!(error(RecordFilter::new().field("a..b", "")).contains("empty name"));
    assert!(error(RecordFilter::new().field("a".repeat(257), "")).contains("at most 256"));
    assert!(error(RecordFilter::new().contains("a".repeat(16_385))).contains("16385 bytes"));
}

#[test]
fn listed_keys_are_sorted_and_match_as_a_whole() {
    let with = |keys: [&'static str; 2]| RecordFilter {
        keys: keys.map(Bytes::from).to_vec(),
        ..RecordFilter::new()
    };
    let filter = with(["a", "c"]);
    assert_eq!(filter.check(), Ok(()));
    assert!(filter.matches_key(Some(b"a")) && filter.matches_key(Some(b"c")));
    assert!(!filter.matches_key(Some(b"ab")) && !filter.matches_key(None));
    assert_eq!(with(["c", "a"]).check(), Err(FilterError::UnsortedKeys));

    // The index has only the stored bytes of framed keys.
    assert_eq!(filter.indexed_keys(), ["a", "c"]);
    assert!(RecordFilter { decodes_key: true, ..filter.pass_framed() }.indexed_keys().is_empty());
}
