use std::io::BufReader;

use super::*;

/// The rows as `LINE JSON`, and then the warnings. The result must not depend on the size of the
/// reads.
fn read(text: impl AsRef<[u8]>, options: &CsvOptions) -> Result<Vec<String>, String> {
    let read = |capacity| -> io::Result<Vec<String>> {
        let mut table = CsvTable::open(BufReader::with_capacity(capacity, text.as_ref()), options)?;
        let mut rows = Vec::new();
        while let Some(JsonRow { line, json }) = table.read()? {
            rows.push(format!("{line} {}", String::from_utf8(json).unwrap()));
        }
        Ok([rows, table.take_warnings()].concat())
    };
    let [whole, bytewise] = [4096, 1].map(|size| read(size).map_err(|error| error.to_string()));
    assert_eq!(whole, bytewise);
    whole
}

fn rows(text: &str) -> Vec<String> {
    read(text, &CsvOptions::default()).unwrap()
}

#[test]
fn rows_are_the_same_however_they_were_saved() {
    let expected = [r#"2 {"id":"007","city":"Leeds, UK"}"#, r#"3 {"id":"8","city":""}"#];
    for text in [
        "id,city\n007,\"Leeds, UK\"\n8,\n",
        "id,city\r\n007,\"Leeds, UK\"\r\n8,",
        "id,city\r007,\"Leeds, UK\"\r8,\r",
        "\"id\",\"city\"\n\"007\",\"Leeds, UK\"\n\"8\",\"\"",
        "id , city \n 007 , \"Leeds, UK\" \n8, \n",
        "id;city\n007;Leeds, UK\n8;\n;\n;\n",
        "id\tcity\n007\tLeeds, UK\n8\t\n\n  \n",
        "id|city||\n007|Leeds, UK||\n8|\n",
    ] {
        assert_eq!(rows(text), expected, "{text:?}");
    }
}

#[test]
fn quoted_cells_keep_their_text_and_lines_are_counted() {
    let text =
        "\r\nsep=;\r\n\"a\r\nb\";c, d\r\n\"x\r\n\"\"y\"\"\";3\" nail\r\n\r\n\" z \";\"\"\"\"\r\n";
    let expected =
        [r#"5 {"a\nb":"x\n\"y\"","c, d":"3\" nail"}"#, r#"8 {"a\nb":" z ","c, d":"\""}"#];
    assert_eq!(rows(text), expected);
    assert_eq!(rows("\"a\nb\";c\n1;2"), [r#"3 {"a\nb":"1","c":"2"}"#]);
    let long = "ü".repeat(1000);
    assert_eq!(rows(&format!("a\n\"{long}\"\n")), [format!(r#"2 {{"a":"{long}"}}"#)]);
    assert_eq!(rows(",a\n0,x\n"), [r#"2 {"column_1":"0","a":"x"}"#]);
}

#[test]
fn options_describe_other_layouts() {
    let columns = vec!["a".to_owned(), "b".to_owned(), "c".to_owned()];
    let unheaded = CsvOptions { columns, ..CsvOptions::default() };
    assert_eq!(read("1,x;y,3", &unheaded).unwrap(), [r#"1 {"a":"1","b":"x;y","c":"3"}"#]);
    let titled = CsvOptions { skip_lines: 2, separator: Some(b':'), ..CsvOptions::default() };
    let text = "\"Report\r\nof May\r\na:b,c\r\n1:2\r\n";
    assert_eq!(read(text, &titled).unwrap(), [r#"4 {"a":"1","b,c":"2"}"#]);
}

#[test]
fn separator_fits_both_rows_and_a_rival_is_named() {
    for (text, row, is_ambiguous) in [
        ("id,N (a;b),x\n1,a;b,c\n", r#"2 {"id":"1","N (a;b)":"a;b","x":"c"}"#, true),
        ("id,N (a;b)\n1,a;b\n", r#"2 {"id":"1","N (a;b)":"a;b"}"#, true),
        ("id;net, EUR\n1;2,50\n", r#"2 {"id":"1","net, EUR":"2,50"}"#, true),
        ("id,a;b\n1,c\n", r#"2 {"id":"1","a;b":"c"}"#, true),
        ("id,a;b,x\r\n\r\n1,b,c\r\n", r#"3 {"id":"1","a;b":"b","x":"c"}"#, false),
        ("id;N (a,b,c)\n1;2,50\n", r#"2 {"id":"1","N (a,b,c)":"2,50"}"#, false),
    ] {
        let rows = rows(text);
        assert_eq!((&*rows[0], rows.len() == 2), (row, is_ambiguous), "{rows:?}");
        assert!(rows[1..].iter().all(|it| it.contains("`--csv-separator`")), "{rows:?}");
    }
    let named = CsvOptions { separator: Some(b','), ..CsvOptions::default() };
    assert_eq!(read("a,b;c\n1,2;3\n", &named).unwrap(), [r#"2 {"a":"1","b;c":"2;3"}"#]);
}

#[test]
fn malformed_row_is_named() {
    let cases: [(&[u8], &str); 11] = [
        (b"a,b\n1,2\n3", "line 3: the row has 1 cell, but the heading in line 1 has 2 columns"),
        (b"a,b\n1,2,3\n", "line 2: the row has a cell in column 3, for which the heading"),
        (b"a,b\n1,\"x\n2,y\n", "line 2: column 2 begins with a quotation mark"),
        (b"a,b\n1,\"x\n2,\"y\"\n", "line 2: column 2 begins with a quotation mark"),
        (b"a,b\n1,\"x\"\"", "line 2: column 2 begins with a quotation mark"),
        (b"a,b\n1,\"", "line 2: column 2 begins with a quotation mark"),
        (b"a,b\n\"x\"y,2\n", "line 2: column 1 begins with a quotation mark"),
        (b"a,b\n1,gr\xF6\xDFe\n", "line 2: column 2 is not UTF-8 text: save the file as UTF-8"),
        (b"a,a\n1,2\n", "line 1: the heading has two columns named \"a\""),
        (b"Report,\n,\na,b\n1,2\n", "line 3: the row has a cell in column 2"),
        (b"Report\na;b\n1;2\n", "line 2: the row seems to have several cells"),
    ];
    for (text, expected) in cases {
        let error = read(text, &CsvOptions::default()).unwrap_err();
        assert!(error.starts_with(expected), "{text:?}: {error}");
    }
}

#[test]
fn suspicious_rows_get_a_warning() {
    for (text, count, expected) in [
        ("country,2023,2024\nUK,1,2\n", 1, "line 1 is taken for the heading"),
        ("site,2030-01-31,2030-02-28\nA,1,2\n", 1, "line 1 is taken for the heading"),
        (",0,1\n0,a,b\n", 1, "line 1 is taken for the heading"),
        ("a,b\n1,2\na,b\n3,4\na,b\n", 2, "line 3 repeats the heading"),
        ("a,b\nx,2\nTotal,2\n", 2, "line 3 seems to hold totals"),
        ("site,depth\n,m\nA,1.5\nB,2\n", 3, "line 2 has only words where the next"),
        ("a,b\n", 0, "the table has no rows"),
        ("", 0, "the table has no rows"),
    ] {
        let rows = rows(text);
        assert!(rows.len() == count + 1 && rows[count].starts_with(expected), "{rows:?}");
    }
}

#[test]
fn row_is_not_taken_for_the_heading() {
    for text in ["1001,Ann\n1002,Bob\n", "Ann,30\nBob,25\n", "Ann,2030-01-31\n", "1,2\n3,4\n"] {
        let error = read(text, &CsvOptions::default()).unwrap_err();
        assert!(error.contains("seems to be a row"), "{text:?}: {error}");
    }
}

#[test]
fn ordinary_first_row_is_not_taken_for_units() {
    for text in ["a,b\nx,\ny,2\n", "a,b\n1,none\n2,3\n", "a,b\n2030-01-31,none\nx,3\n", "a\nx\ny\n"]
    {
        assert_eq!(rows(text).len(), 2, "{text:?}");
    }
}

#[test]
fn any_cells_survive_and_any_bytes_cause_no_panic() {
    let mut random = fastrand::Rng::with_seed(1);
    let signs = ['a', 'ü', '"', ',', ';', ' ', '\n', '\t'];
    for _ in 0..500 {
        let [one, two]: [String; 2] = [(); 2]
            .map(|()| (0..random.usize(..6)).map(|_| random.choice(signs).unwrap()).collect());
        let quoted = |cell: &str| format!("\"{}\"", cell.replace('"', "\"\""));
        let text = format!("a,b,c\n{},{},x\n", quoted(&one), quoted(&two));
        assert_eq!(
            rows(&text),
            [format!("2 {}", serde_json::json!({ "a": one, "b": two, "c": "x" }))]
        );
        drop(read(format!("{one}\r{two}{one}"), &CsvOptions::default()));
    }
}
