//! JSON keeps its digits, and its errors name their path.

use crate::value::Json;

#[test]
fn numbers_keep_their_text_and_strings_lose_escapes() {
    let text = r#" {"n": [1.10, -0, 1E+400, 123456789012345678901234567890], "\u00fc": "a\/b"} "#;
    let sorted = r#"{"n":[1.10,-0,1E+400,123456789012345678901234567890],"ü":"a/b"}"#;
    assert_eq!(Json::parse_value(text).unwrap().sorted(), sorted);
    assert_eq!(Json::parse_schema(r#"{"a":1,"a":2}"#).unwrap().sorted(), r#"{"a":2}"#);
}

#[test]
fn syntax_error_precedes_all_other_errors() {
    let too_long = "a number has more than 1300 digits, or an exponent beyond 400";
    for (text, expected) in [
        (r#"{"a":1,"a":2}"#, "at .a: the member occurs twice"),
        (r#"{"a":1,"a":2"#, "expected JSON: EOF while parsing an object at line 1 column 12"),
        (r#"{"a":["\ud800"]}"#, "at .a[0]: a string has half of a surrogate pair"),
        (r#"{"a":{"\ud800":1}}"#, "at .a: a string has half of a surrogate pair"),
        ("[1e401]", &format!("at .[0]: {too_long}")),
        (&"1".repeat(5000), &format!("at .: {too_long}")),
        ("NaN", "expected JSON: expected value at line 1 column 1"),
        ("1 2", "expected JSON: trailing characters at line 1 column 3"),
    ] {
        assert_eq!(Json::parse_value(text).unwrap_err(), expected);
    }
}
