//! Draws series as SVG.
//!
//! Lines are drawn in an inner picture that stretches. Labels are placed by percentages in the
//! outer picture, so that they keep their size at any width.

use maud::{Html, html};
use thalweg_operations::monitor::{Series, SeriesUnit};

use super::plot::{EXTENT, Paths, Period, Scale, label, tick};
use super::text::name;

const CHART_POINTS_MAX: i64 = 120;
const SPARKLINE_POINTS_MAX: i64 = 24;
const VIEW_BOX: &str = "0 0 1000 1000";

type Points = Vec<(i64, Option<i64>)>;

/// A chart of up to six labelled lines of one unit. The script shows the values below the pointer,
/// from `data-values`.
pub(crate) fn chart(title: &str, lines: &[(&str, Series)]) -> Html {
    let Some((_, first)) = lines.first() else { return html! {} };
    let period = Period::of(first);
    let unit = first.unit;
    let points: Vec<Points> =
        lines.iter().map(|line| period.thin(&line.1, CHART_POINTS_MAX)).collect();
    let highest = points.iter().flatten().filter_map(|it| it.1).max();
    let scale = Scale::reaching(highest.unwrap_or(0).max(0), unit);
    let xs: Vec<String> = points.iter().take(1).flatten().map(|it| it.0.to_string()).collect();
    html! {
        figure.chart data-end-ms=(period.end_ms) data-span-ms=(period.span_ms) data-xs=(xs.join("|")) {
            figcaption {
                h2 { (title) }
                ul {
                    @for (index, ((text, series), points)) in lines.iter().zip(&points).enumerate() {
                        li class={ "line-" (index) } data-values=(values(points, unit)) {
                            span { (name(text)) } b { (label(series.last(), unit)) }
                        }
                    }
                }
            }
            div.plot {
                svg role="img" aria-label=(title) {
                    (axes(period, scale, unit))
                    @for (index, points) in points.iter().enumerate().rev() {
                        g class={ "line-" (index) } { (line(points, scale, index == 0 && lines.len() <= 2)) }
                    }
                    @if highest.is_none() {
                        text x="50%" y="40%" text-anchor="middle" { "No samples yet" }
                    }
                }
            }
        }
    }
}

fn values(points: &Points, unit: SeriesUnit) -> String {
    points.iter().map(|it| label(it.1, unit)).collect::<Vec<_>>().join("|")
}

fn percent(coordinate: i64) -> String {
    format!("{}.{}%", coordinate * 100 / EXTENT, coordinate * 1_000 / EXTENT % 10)
}

fn axes(period: Period, scale: Scale, unit: SeriesUnit) -> Html {
    html! {
        @for value in (0..=scale.steps).map(|step| scale.step.saturating_mul(step)) {
            @let y = percent(scale.y(value));
            line.zero[value == 0] x2="100%" y1=(y) y2=(y) {}
            text x="-8" y=(y) dy="4" text-anchor="end" { (tick(value, unit)) }
        }
        @for part in 0..=period.parts {
            @let age_s = period.span_ms / 1_000 * part / period.parts;
            @let anchor = match part { 0 => "end", _ if part == period.parts => "start", _ => "middle" };
            text x=(percent(EXTENT - EXTENT * part / period.parts)) y="100%" dy="18" text-anchor=(anchor) {
                @match age_s {
                    0 => { "now" }
                    1..60 => { (age_s) " s ago" }
                    _ => { (age_s / 60) " min ago" }
                }
            }
        }
    }
}

fn line(points: &Points, scale: Scale, has_area: bool) -> Html {
    let paths = Paths::of(points, scale);
    html! {
        svg viewBox=(VIEW_BOX) preserveAspectRatio="none" {
            @if has_area { path.area d=(paths.area) {} }
            path d=(paths.line) {}
        }
        @if let Some((x, Some(value))) = points.last() {
            circle cx=(percent(*x)) cy=(percent(scale.y(*value))) r="3" {}
        }
    }
}

/// A small chart without labels, for a row of a table.
pub(crate) fn sparkline(series: &Series) -> Html {
    let points = Period::tight(series).thin(series, SPARKLINE_POINTS_MAX);
    let highest = points.iter().filter_map(|it| it.1).max().unwrap_or(0);
    let paths = Paths::of(&points, Scale::tight(highest.saturating_add(highest / 8)));
    html! {
        svg.sparkline.idle[highest == 0] viewBox=(VIEW_BOX) preserveAspectRatio="none" {
            @if highest > 0 { path.area d=(paths.area) {} }
            path d=(paths.line) {}
        }
    }
}
