//! Reads the path of a JSON field in the ways in which people write it for jq, `JSONPath` or a
//! programming language.

const FORMS: &str =
    "write a path such as customer.id, items[0].sku, items[*].sku or [\"first name\"]";

/// The path as a filter has it: names, indexes and `*`, with dots between them.
pub(crate) fn parse_path(text: &str) -> Result<String, String> {
    let text = text.trim();
    let problem = |what: &str| format!("the path {text:?} {what}; {FORMS}");
    // A name may begin with `$`, as `$schema` does.
    let rest = text.strip_prefix('$').filter(|rest| rest.starts_with(['.', '['])).unwrap_or(text);
    let mut rest = rest.strip_prefix('.').unwrap_or(rest);
    let mut names = Vec::new();
    loop {
        let (name, after) = take_name(rest).map_err(problem)?;
        if name.split('.').any(str::is_empty) {
            return Err(problem("has an empty name"));
        }
        names.push(name);
        rest = match after.strip_prefix('.') {
            Some(next) => next,
            None if after.is_empty() => return Ok(names.join(".")),
            None if after.starts_with('[') => after,
            None => return Err(problem(&format!("needs a dot before {after:?}"))),
        };
    }
}

/// Splits the first name or index from a path.
fn take_name(path: &str) -> Result<(String, &str), &'static str> {
    let Some(inside) = path.strip_prefix('[') else {
        if let Some(name_and_rest) = quoted(path) {
            return Ok(name_and_rest);
        }
        let (name, rest) = path.split_at(path.find(['.', '[']).unwrap_or(path.len()));
        return Ok((name.to_owned(), rest));
    };
    let unclosed = "has a [ without its ]";
    if let Some((name, rest)) = quoted(inside) {
        return Ok((name, rest.strip_prefix(']').ok_or(unclosed)?));
    }
    let (index, rest) = inside.split_once(']').ok_or(unclosed)?;
    match index.trim() {
        "" => Ok(("*".to_owned(), rest)),
        index if index.starts_with('-') => Err("counts from the end, which is not supported"),
        index if index.contains(['?', ':', ',', '(']) => {
            Err("has a filter or a slice, which is not supported")
        }
        index => Ok((index.to_owned(), rest)),
    }
}

/// The content of the quotes with which a text begins, and the rest of the text. Double quotes have
/// the escapes of JSON.
pub(crate) fn quoted(text: &str) -> Option<(String, &str)> {
    if let Some(rest) = text.strip_prefix('\'') {
        return rest.split_once('\'').map(|(content, rest)| (content.to_owned(), rest));
    }
    let mut strings = serde_json::Deserializer::from_str(text).into_iter::<String>();
    let content = strings.next().filter(|_| text.starts_with('"'))?.ok()?;
    Some((content, text.get(strings.byte_offset()..)?))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn usual_notations_name_the_same_field() {
        for (expected, texts) in [
            (
                "a.1.b",
                &["a.1.b", ".a[1].b", "$.a[1].b", "$['a'][1][\"b\"]", "a[1][b]", ".a.[1].\"b\""][..],
            ),
            ("a.*.b", &["a.*.b", "a[].b", "a[*].b", " $.a[ * ].b "]),
            ("0.a", &["[0].a", ".[0].a", "$[0].a"]),
            ("$schema", &["$schema", "$.$schema"]),
            ("a b.ü]", &["a b.ü]", r#"["a b"]["\u00fc]"]"#]),
        ] {
            for text in texts {
                assert_eq!(parse_path(text).as_deref(), Ok(expected), "{text}");
            }
        }
    }

    #[test]
    fn other_notations_get_the_right_form() {
        for text in ["", ".", "a.", "$..id", "a[", "a[-1]", "a[1:2]", "a[?(@.b)]", "a[0]b", "a['b'"]
        {
            assert!(parse_path(text).unwrap_err().ends_with(FORMS), "{text}");
        }
    }
}
