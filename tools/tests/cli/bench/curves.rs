//! Runs at rising rates, and plots of their results.

use std::fs;

use serde_json::{Value, json};
use thalweg_harness::{Ran, run, thalweg};

use super::embedded;

/// A line of results with the necessary fields only.
fn result(rate: u64, achieved: u64, p99: u64) -> String {
    let latency = json!({ "p50": p99 / 2, "p99": p99 });
    let result = json!({ "settings": { "rate": rate }, "records_per_second": achieved, "latency_us": latency });
    format!("{result}\n")
}

/// Plots series, each a name and the content of a file. Also returns the SVG, which is empty if
/// none was written.
fn plot(series: &[(&str, &str)], options: &[&str]) -> (Ran, String) {
    let folder = tempfile::tempdir().unwrap();
    let mut command = thalweg();
    command.current_dir(folder.path()).args(["bench", "plot", "--to", "plot.svg"]).args(options);
    for (index, (name, content)) in series.iter().enumerate() {
        fs::write(folder.path().join(format!("{index}.json")), content).unwrap();
        command.arg(format!("{name}={index}.json"));
    }
    let ran = run(&mut command, b"");
    (ran, fs::read_to_string(folder.path().join("plot.svg")).unwrap_or_default())
}

/// One field of each printed line, as an array.
fn column(ran: &Ran, pointer: &str) -> Value {
    let field =
        |line| serde_json::from_str::<Value>(line).unwrap().pointer(pointer).unwrap().clone();
    ran.stdout.lines().map(field).collect()
}

#[test]
fn saved_reports_give_the_same_plot_as_their_runs() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("runs.svg");
    let options =
        ["--rate", "200,400", "--records", "20", "--no-control", "--plot", path.to_str().unwrap()];
    let ran = embedded("end-to-end", &options).1.good();
    assert_eq!(column(&ran, "/settings/rate"), json!([200, 400]));
    assert_eq!(column(&ran, "/records"), json!([20, 20]));
    let (_, svg) = plot(&[("end-to-end", &ran.stdout)], &[]);
    assert_eq!(svg, fs::read_to_string(path).unwrap());
    assert!(svg.contains("400 records/s: p99") && svg.contains("until its reader has it"), "{svg}");
}

#[test]
fn table_has_a_row_for_each_rate() {
    let line = "bench produce --embedded --no-control --records 10 --rate 500,1000";
    let ran = run(thalweg().args(line.split(' ')), b"").good();
    let rows = ran.stdout.lines().filter_map(|line| line.strip_prefix("produce"));
    let rates: Vec<_> = rows.filter_map(|row| row.split_whitespace().next()).collect();
    assert_eq!(rates, ["500", "1,000"], "{ran:?}");
}

#[test]
fn highest_rate_is_sustained_and_below_the_limit() {
    let slow = result(200, 200, 50_000) + &result(100, 100, 49_999);
    let with_errors = result(500, 500, 10).replacen('{', r#"{"errors":1,"#, 1);
    let fast = [result(100, 100, 60_000), result(300, 290, 10), result(400, 370, 10), with_errors]
        .concat();
    let series = [("slow", &*slow), ("fast", &fast), ("late", &result(100, 100, 70_000))];
    let (ran, svg) = plot(&series, &["--p99-below", "50ms", "--output", "json"]);
    assert_eq!(column(&ran, "/highest_rate"), json!([100, 300, null]));
    assert_eq!(column(&ran, "/ratio"), json!([1.0, 3.0, null]));
    assert_eq!(column(&ran, "/points/0/rate"), json!([100, 100, 100]));
    let is_hollow =
        |title| svg.lines().find(|line| line.contains(title)).unwrap().contains("hollow");
    assert!(is_hollow("400 records/s:") && !is_hollow("300 records/s:"), "{svg}");

    let text = plot(&series, &["--p99-below", "50ms"]).0.good().stdout;
    let expected = "slow: 100 records/s with p99 below 50 ms\n\
        fast: 300 records/s with p99 below 50 ms, 3.00 times the rate of slow\n\
        late: no sustained rate with p99 below 50 ms\n";
    assert!(text.ends_with(expected), "{text}");
}

#[test]
fn axes_are_logarithmic() {
    let results = [result(20, 20, 4_000), result(100, 100, 10_000), result(500, 500, 50_000)];
    let (_, svg) = plot(&[("a", &results.concat())], &[]);
    // The second point is in the middle of the grid, which spans 10 to 1,000 records/s and 1 to 100
    // ms.
    for text in [r#"cx="440.0" cy="254.0""#, ">10<", ">1,000<", ">1 ms<", ">100 ms<"] {
        assert!(svg.contains(text), "{text}: {svg}");
    }
}

#[test]
fn extreme_values_have_coordinates() {
    for results in [result(1, 0, 0), result(1, 1, 1) + &result(u64::MAX, 1, 86_400_000_000)] {
        let (ran, svg) = plot(&[("a", &results)], &[]);
        ran.good();
        assert!(!svg.contains("NaN") && !svg.contains("inf"), "{svg}");
    }
}

#[test]
fn names_stay_text() {
    let results = result(1, 1, 1).replacen('{', r#"{"latency_of":"<b>","#, 1);
    let series = [("<b>acks=all & more", &*results), (&"ü".repeat(200), &results)];
    let (_, svg) = plot(&series, &["--title", "<b>\u{1}"]);
    assert!(svg.contains(">&lt;b&gt;acks=all &amp; more<") && svg.contains("ü…<"), "{svg}");
    assert!(!svg.contains("<b>") && !svg.contains('\u{1}'), "{svg}");
}

#[test]
fn bad_results_are_explained() {
    let check = |content: &str, texts: &[&str]| {
        let (ran, svg) = plot(&[("a", content)], &[]);
        ran.failed(1, texts);
        assert_eq!(svg, "");
    };
    let good = result(7, 6, 80);
    check("", &["0.json", "empty"]);
    check("SERIES  OFFERED/S", &["0.json", "line 1", "--output json"]);
    check(&format!("{good}{{"), &["line 2"]);
    check(&good.replace("latency_us", "latency_ms"), &["missing field `latency_us`"]);
    check(&good.replace('7', "null"), &["result 1 has no rate"]);
    check(&good.replace('6', "-6"), &["negative"]);
    check(&good.replace("80", "3"), &["p50 <= p99"]);
    check(&good.replace("80", "1e300"), &["one day"]);
    check(&good.repeat(2), &["two results have the rate 7"]);
    check(&(good.replacen('{', r#"{"latency_of":"x","#, 1) + &good), &["differ in latency_of"]);
    check(&good.replace(r#"{"p50":40,"p99":80}"#, "null"), &["no run has measured a latency"]);
    plot(&[], &["absent.json"]).0.failed(1, &["cannot read absent.json"]);
}

#[test]
fn missing_folder_is_found_before_the_runs() {
    let (_, ran) = embedded("produce", &["--rate", "1,2", "--plot", "absent/plot.svg"]);
    assert_eq!(ran.stdout, "");
    ran.failed(1, &["there is no folder absent"]);
}
