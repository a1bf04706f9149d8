//! The cells of CSV: which of them a spreadsheet would run, and the fields that fill them.

use std::collections::BTreeMap;

use serde_json::value::RawValue;

use crate::sorting::sort_by_key;

/// The signs that begin a formula. Spreadsheets for East Asia also take their wide forms.
const FORMULA_SIGNS: [char; 8] =
    ['=', '+', '-', '@', '\u{ff1d}', '\u{ff0b}', '\u{ff0d}', '\u{ff20}'];

/// Whether a spreadsheet would run the cell. Some of them trim it first. A lone sign is text, and a
/// number with a sign is a number.
pub(super) fn is_formula(cell: &str) -> bool {
    let cell = cell.trim();
    let Some(rest) = cell.strip_prefix(FORMULA_SIGNS) else { return false };
    let is_number = cell.starts_with(['+', '-']) && is_unsigned_number(rest);
    !rest.is_empty() && !is_number
}

/// Such as `5`, `5.17`, `5,17`, `1,234.50`, `1e-3` or `5%`.
fn is_unsigned_number(text: &str) -> bool {
    let text = text.strip_suffix('%').unwrap_or(text);
    // `parse` would also take another sign, `inf` and `nan`.
    let digits = text.replace([',', '.'], "");
    digits.starts_with(|first: char| first.is_ascii_digit())
        && (text.matches('.').count() <= 1 || text.contains(','))
        && digits.parse::<f64>().is_ok()
}

/// The top-level fields of a JSON object in their order; `None` for any other value.
pub(super) fn members(value: &[u8]) -> Option<Vec<(String, &RawValue)>> {
    let members: BTreeMap<String, &RawValue> = serde_json::from_slice(value).ok()?;
    let mut members: Vec<_> = members.into_iter().collect();
    // The fields borrow from `value`, so their addresses have the order of the document.
    sort_by_key(&mut members, |(_, field)| field.get().as_ptr().addr());
    Some(members)
}

/// The content of a string, nothing for null, or else the field's JSON.
pub(super) fn member_cell(field: &RawValue) -> String {
    let text = serde_json::from_str::<Option<String>>(field.get());
    text.map_or_else(|_| field.get().to_owned(), Option::unwrap_or_default)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_formulas_count_as_formulas() {
        let formulas = [
            "=1+1",
            " =A1",
            "\t=A1",
            "\r\n=A1",
            "+49 30",
            "-2+3",
            "@SUM(A1)",
            "-inf",
            "--5",
            "=5",
            "-A1",
            "\u{ff1d}A1",
        ];
        for cell in formulas {
            assert!(is_formula(cell), "{cell:?}");
        }
        let others = [
            "",
            "-",
            "-5.17",
            "+5",
            "-5,17",
            "-1,234.50",
            "-1e-3",
            "-.5",
            "-3%",
            "007",
            "-007",
            "12E3",
            "9007199254740993",
            "a=b",
            "\tx",
            "'=1",
            "Müller",
        ];
        for cell in others {
            assert!(!is_formula(cell), "{cell:?}");
        }
    }

    #[test]
    fn members_keep_their_order_and_digits() {
        let members = members(br#"{"z":1.50,"a.b":"M\u00fc","n":null,"o":{"x":[1]}}"#).unwrap();
        let cells: Vec<_> =
            members.iter().map(|(name, field)| format!("{name}={}", member_cell(field))).collect();
        assert_eq!(cells, ["z=1.50", "a.b=Mü", "n=", r#"o={"x":[1]}"#]);
    }
}
