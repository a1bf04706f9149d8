//! Reads a condition on a JSON field, such as `items[].total >= 100`.
//!
//! Quotes around the value are optional, and `==` equals `=`. A condition with `=` also matches as
//! it is written, so `a[0]=x` finds a member with the name `a[0]`.

use std::cmp::Ordering;
use std::str::FromStr;

use thalweg_client::{FieldComparison, Operator, RecordFilter};
use thalweg_protocol::filter::{fields_at, is_number};
use thalweg_registry_client::{Quantity, QuantityComparison};

use crate::read::{parse_path, quoted};
use crate::text::read_time;
use crate::values;

/// Longer signs come first.
const OPERATORS: [(&str, Operator); 10] = [
    ("===", Operator::Equal),
    ("!==", Operator::NotEqual),
    ("==", Operator::Equal),
    ("!=", Operator::NotEqual),
    ("<>", Operator::NotEqual),
    ("<=", Operator::LessOrEqual),
    (">=", Operator::GreaterOrEqual),
    ("=", Operator::Equal),
    ("<", Operator::Less),
    (">", Operator::Greater),
];

const FORMS: &str = "write a path, one of = != < <= > >=, and a value: customer.id=42 or total>100";

/// A condition on a field.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FieldTest {
    comparison: FieldComparison,
    /// The text, split at its first `=`. A member may really have the name `a[0]`, or a value with
    /// quotes.
    literal: Option<(String, String)>,
}

impl FieldTest {
    pub(super) fn add_to(&self, filter: RecordFilter) -> RecordFilter {
        let FieldComparison { path, operator, value, .. } = &self.comparison;
        let is_plain = *operator == Operator::Equal && !path.split('.').any(|name| name == "*");
        match self.literal.clone() {
            // Both readings are the same, so one test is enough.
            Some(literal) if is_plain && (&literal.0, &literal.1) == (path, value) => {
                filter.field(path, value)
            }
            Some((path, value)) => filter.compare(self.comparison.clone().or_field(path, value)),
            None => filter.compare(self.comparison.clone()),
        }
    }

    pub(super) fn value(&self) -> &str {
        &self.comparison.value
    }

    /// Tests a decoded value, whose dates, times and decimals are compared by their meaning. Fails
    /// if nothing matches, and a field's type cannot read the condition's value.
    pub(super) fn is_met(&self, plain: &str, comparable: &str) -> Result<bool, String> {
        let FieldComparison { path, operator, value, .. } = &self.comparison;
        let mut comparisons = Vec::new();
        let mut others = Vec::new();
        for field in fields_at(comparable.as_bytes(), path) {
            match Quantity::of_field(field) {
                Some(own) => comparisons.push(own.compare(value, !is_order(*operator), read_time)),
                None => others.push(field),
            }
        }
        if comparisons.iter().all(|comparison| *comparison == QuantityComparison::NotApplicable) {
            return Ok(self.add_to(RecordFilter::new()).matches_value(Some(plain.as_bytes())));
        }
        let others = [b"[".as_slice(), others.join(&b',').as_slice(), b"]"].concat();
        let any_other = RecordFilter::new().compare(FieldComparison::new("*", *operator, value));
        let mut is_met = any_other.matches_value(Some(&others));
        let mut refusal = None;
        for comparison in comparisons {
            match comparison {
                QuantityComparison::Ordered(order) => is_met |= admits(*operator, order),
                QuantityComparison::Unordered => is_met |= *operator == Operator::NotEqual,
                QuantityComparison::Unreadable(reason) => refusal = Some(reason),
                QuantityComparison::NotApplicable => {}
            }
        }
        match refusal {
            Some(reason) if !is_met => Err(format!("cannot compare the field {path:?}: {reason}")),
            _ => Ok(is_met),
        }
    }

    /// Says how the condition was read, with the likely mistake, for a search that has found
    /// nothing.
    pub(super) fn hint(&self) -> String {
        let FieldComparison { path, operator, value, .. } = &self.comparison;
        let lower = value.to_lowercase();
        let advice = if ["&&", "||", " and ", " or "].iter().any(|word| lower.contains(word)) {
            "a condition has one field; repeat the condition to require several fields"
        } else if value.starts_with(['<', '>']) || path.ends_with(['~', ':']) {
            "the operators are = != < <= > >="
        } else if value.contains(['*', '%']) || value.starts_with(['~', '{', '[']) {
            "a field is compared as a whole, without patterns; search for a text to find a part"
        } else if is_order(*operator) && !is_number(value) {
            "that is no number, so only strings and the types of a schema were compared"
        } else if !value.contains(':') && read_time(value).is_some() {
            "in a timestamp, a date means midnight in UTC; for the whole day, use >= and <"
        } else {
            "a path begins at the top of the value, and has dots between its names: customer.id"
        };
        format!("the field {path:?} was compared with {value:?}; {advice}")
    }
}

const fn is_order(operator: Operator) -> bool {
    !matches!(operator, Operator::Equal | Operator::NotEqual)
}

const fn admits(operator: Operator, order: Ordering) -> bool {
    match order {
        Ordering::Less => {
            matches!(operator, Operator::NotEqual | Operator::Less | Operator::LessOrEqual)
        }
        Ordering::Equal => {
            matches!(operator, Operator::Equal | Operator::LessOrEqual | Operator::GreaterOrEqual)
        }
        Ordering::Greater => {
            matches!(operator, Operator::NotEqual | Operator::Greater | Operator::GreaterOrEqual)
        }
    }
}

impl FromStr for FieldTest {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let Some(Condition { path, operator, value: written }) = split(text) else {
            // An open bracket hides the operator.
            let unclosed = parse_path(text).err().filter(|_| text.contains('['));
            return Err(unclosed.unwrap_or_else(|| FORMS.to_owned()));
        };
        let path = parse_path(path)?;
        let written = written.trim();
        let value = match quoted(written) {
            Some((content, "")) => content,
            _ => check_unquoted(operator, written)?.to_owned(),
        };
        let literal =
            values::pair(text).ok().filter(|(path, _)| !path.split('.').any(str::is_empty));
        Ok(Self { comparison: FieldComparison::new(path, operator, value), literal })
    }
}

/// The parts of a condition as they were typed.
struct Condition<'a> {
    path: &'a str,
    operator: Operator,
    value: &'a str,
}

/// Splits at the first operator outside of brackets.
fn split(text: &str) -> Option<Condition<'_>> {
    let mut depth = 0_usize;
    text.char_indices().find_map(|(index, character)| {
        depth = depth.saturating_sub(usize::from(character == ']')) + usize::from(character == '[');
        let (path, rest) = text.split_at(index);
        let mut operators = OPERATORS.iter().filter(|_| depth == 0);
        operators.find_map(|(sign, operator)| {
            Some(Condition { path, operator: *operator, value: rest.strip_prefix(sign)? })
        })
    })
}

/// Refuses a second condition, and a number that would be ordered as a text and so would match no
/// number.
fn check_unquoted(operator: Operator, value: &str) -> Result<&str, String> {
    if !is_order(operator) || is_number(value) || Quantity::has_unit(value) {
        return Ok(value);
    }
    if value.contains(['<', '>', '&', '|', ';']) {
        return Err(
            "a condition has one comparison; repeat the condition, as in total>1 and total<5"
                .to_owned(),
        );
    }
    let digits = value.trim_matches(|it: char| !it.is_ascii_digit());
    let is_numeric = digits.chars().all(|sign| sign.is_ascii_digit() || ".,_ ".contains(sign));
    // A letter in front makes a name, such as A7.
    if is_numeric && !value.starts_with(char::is_alphabetic) {
        return Err(format!(
            "{value:?} is no number; write a number such as 1000 or 0.5, or put a text in quotes"
        ));
    }
    Ok(value)
}

#[cfg(test)]
mod tests {
    use super::*;

    const ORDER: &str = r#"{"id":7,"state":"paid","total":100.5,"items":[{"sku":"A"},{"sku":"B"}],
        "a[0]":"name","formula":"=A1","said":"\"yes\"","day":"2024-02-01","x=y":1}"#;

    fn filter(condition: &str) -> RecordFilter {
        condition.parse::<FieldTest>().unwrap().add_to(RecordFilter::new())
    }

    fn matches(condition: &str) -> bool {
        filter(condition).check().unwrap();
        filter(condition).matches_value(Some(ORDER.as_bytes()))
    }

    #[test]
    fn conditions_mean_what_people_expect() {
        for condition in [
            "id=7",
            "id==7",
            "id === 7",
            "$.id=7",
            ".id=7",
            "state=\"paid\"",
            "state = 'paid'",
            "state!=open",
            "state<>open",
            "items[1].sku=B",
            "items[].sku=B",
            "items.*.sku=B",
            "total>100",
            "total <= 100.50",
            "day>=2024-01-31",
            "[\"x=y\"]=1",
        ] {
            assert!(matches(condition), "{condition}");
        }
        for condition in ["id==8", "state!='paid'", "items[0].sku=B", "total>100.5", "none!=1"] {
            assert!(!matches(condition), "{condition}");
        }
    }

    #[test]
    fn literal_names_and_values_still_match() {
        assert!(matches("a[0]=name") && matches("formula==A1") && matches("said=\"yes\""));
        assert_eq!(filter("items.0.sku=A"), RecordFilter::new().field("items.0.sku", "A"));
    }

    #[test]
    fn mistakes_get_the_right_form() {
        for (condition, advice) in [
            ("state", "customer.id=42"),
            ("state:paid", "customer.id=42"),
            ("=7", "empty name"),
            ("items[0.sku=A", "without its ]"),
            ("items[?(@.sku=='A')]", "not supported"),
            ("total>1,000", "such as 1000"),
            ("total>", "such as 1000"),
            ("total>-1,5", "such as 1000"),
            ("total>$100", "such as 1000"),
            ("total>100EUR", "such as 1000"),
            ("1<total<5", "one comparison"),
        ] {
            let error = condition.parse::<FieldTest>().unwrap_err();
            assert!(error.contains(advice), "{condition}: {error}");
        }
        for (condition, advice) in [
            ("id=7 AND state=paid", "repeat the condition"),
            ("state=pa*", "without patterns"),
            ("total=>100", "the operators are"),
            ("total>2024-01-01", "only strings"),
            ("value.id=7", "the top of the value"),
        ] {
            let hint = condition.parse::<FieldTest>().unwrap().hint();
            assert!(hint.contains(advice), "{condition}: {hint}");
        }
    }
}
