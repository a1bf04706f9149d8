//! Draws curves as an SVG file.
//!
//! The picture has a background of its own, so that it is readable even if a page and the browser
//! differ in their theme.

use std::fmt::{self, Write as _};
use std::path::Path;

use thalweg_operations::failure::Failure;
use thalweg_operations::values::grouped;

use super::axis::Axis;
use super::series::{Curve, Latency, Point, time_label};
use crate::number::{float, length};
use crate::show::whole;

/// The number of colours in the style sheet.
pub(super) const CURVES_MAX: usize = 6;
const STYLE: &str = include_str!("plot.css");

const WIDTH: f64 = 840.0;
const MARGIN: f64 = 28.0;
/// The edges of the grid.
const LEFT: f64 = 84.0;
const RIGHT: f64 = 796.0;
const TOP: f64 = 88.0;
const BOTTOM: f64 = 420.0;
const LEGEND_TOP: f64 = 498.0;
const LEGEND_ROW: f64 = 24.0;

/// Longer texts would leave the picture, and are shortened.
const HEADING_CHARS_MAX: usize = 76;
const NAME_CHARS_MAX: usize = 48;

pub(crate) struct Plot<'a> {
    pub(crate) title: Option<&'a str>,
    pub(crate) curves: &'a [Curve],
    /// The limit for the p99.
    pub(crate) limit_us: Option<f64>,
}

/// Finds a wrong path before minutes of measuring, and keeps a plot from replacing a file of
/// results.
pub(crate) fn check_target(path: &Path) -> Result<(), Failure> {
    let shown = path.display();
    if !path.extension().is_some_and(|extension| extension.eq_ignore_ascii_case("svg")) {
        return Err(Failure::usage(format!(
            "cannot draw into {shown}: expected a name that ends with .svg"
        )));
    }
    match path.parent() {
        Some(folder) if !folder.as_os_str().is_empty() && !folder.is_dir() => Err(Failure::failed(
            format!("cannot write {shown}: there is no folder {}", folder.display()),
        )),
        _ => Ok(()),
    }
}

impl Plot<'_> {
    pub(crate) fn save(&self, path: &Path) -> Result<(), Failure> {
        let shown = path.display();
        let drawing = self.drawing().ok_or_else(|| {
            Failure::failed(format!("cannot draw {shown}: no run has measured a latency"))
        })?;
        std::fs::write(path, drawing.to_string())
            .map_err(|error| Failure::failed(format!("cannot write {shown}: {error}")))
    }

    fn drawing(&self) -> Option<Drawing<'_>> {
        let mut rates = Vec::new();
        let mut latencies = Vec::new();
        for (point, latency) in self.curves.iter().flat_map(Curve::measured) {
            rates.push(float(point.rate));
            latencies.extend([latency.p50, latency.p99]);
        }
        latencies.extend(self.limit_us);
        Some(Drawing {
            plot: self,
            rates: Axis::around(&rates, (LEFT, RIGHT))?,
            latencies: Axis::around(&latencies, (BOTTOM, TOP))?,
        })
    }

    /// The meaning of the latency, if all curves agree on it.
    fn latency_of(&self) -> Option<&str> {
        let first = &self.curves.first()?.latency_of;
        first.as_deref().filter(|_| self.curves.iter().all(|curve| curve.latency_of == *first))
    }
}

/// A plot with its axes; displays as SVG.
struct Drawing<'a> {
    plot: &'a Plot<'a>,
    rates: Axis,
    latencies: Axis,
}

impl fmt::Display for Drawing<'_> {
    fn fmt(&self, svg: &mut fmt::Formatter<'_>) -> fmt::Result {
        let height = LEGEND_TOP + LEGEND_ROW * length(self.plot.curves.len());
        let title = Text(self.plot.title.unwrap_or("Latency against rate"), HEADING_CHARS_MAX);
        let latency_of = Text(self.plot.latency_of().unwrap_or_default(), HEADING_CHARS_MAX);
        let card_width = WIDTH - 1.0;
        let card_height = height - 1.0;
        writeln!(
            svg,
            r#"<svg xmlns="http://www.w3.org/2000/svg" width="{WIDTH}" height="{height}" viewBox="0 0 {WIDTH} {height}" role="img">
<title>{title}</title>
<style>{STYLE}</style>
<rect class="card" x="0.5" y="0.5" width="{card_width}" height="{card_height}" rx="10"/>
<text class="title" x="{MARGIN}" y="38">{title}</text>
<text x="{MARGIN}" y="60">Latency {latency_of}</text>"#
        )?;
        self.grid(svg)?;
        for (index, curve) in self.plot.curves.iter().enumerate() {
            writeln!(svg, r#"<g class="series-{index}">"#)?;
            self.curve(svg, curve)?;
            self.legend(svg, curve, LEGEND_TOP + LEGEND_ROW * length(index))?;
            writeln!(svg, "</g>")?;
        }
        writeln!(svg, "</svg>")
    }
}

impl Drawing<'_> {
    fn grid(&self, svg: &mut fmt::Formatter<'_>) -> fmt::Result {
        for rate in self.rates.ticks() {
            let x = self.rates.coordinate(rate);
            let label = if rate < 1e6 { whole(rate) } else { whole(rate / 1e6) + " M" };
            writeln!(
                svg,
                r#"<path class="grid" d="M{x:.1} {TOP}V{BOTTOM}"/><text x="{x:.1}" y="{BOTTOM}" dy="20" text-anchor="middle">{label}</text>"#
            )?;
        }
        for micros in self.latencies.ticks() {
            let y = self.latencies.coordinate(micros);
            let label = time_label(micros);
            writeln!(
                svg,
                r#"<path class="grid" d="M{LEFT} {y:.1}H{RIGHT}"/><text x="{}" y="{y:.1}" dy="4" text-anchor="end">{label}</text>"#,
                LEFT - 10.0
            )?;
        }
        if let Some(micros) = self.plot.limit_us {
            let y = self.latencies.coordinate(micros);
            let label = time_label(micros);
            writeln!(
                svg,
                r#"<path class="limit" d="M{LEFT} {y:.1}H{RIGHT}"/><text x="{}" y="{y:.1}" dy="16" text-anchor="end">limit: {label}</text>"#,
                RIGHT - 6.0
            )?;
        }
        let y = BOTTOM + 44.0;
        let width = RIGHT - LEFT;
        writeln!(
            svg,
            r#"<path class="grid" d="M{LEFT} {TOP}H{RIGHT}V{BOTTOM}H{LEFT}Z"/>
<g class="key" transform="translate({LEFT} {y})">
<path class="p99" d="M0 0h24"/><text x="32" y="4">p99</text>
<path class="p50" d="M80 0h24"/><text x="112" y="4">p50</text>
<circle class="hollow" cx="166" r="4"/><text x="178" y="4">rate not sustained</text>
<text x="{width}" y="4" text-anchor="end">offered records per second</text>
</g>"#
        )
    }

    fn curve(&self, svg: &mut fmt::Formatter<'_>, curve: &Curve) -> fmt::Result {
        let position = |point: &Point, micros| {
            (self.rates.coordinate(float(point.rate)), self.latencies.coordinate(micros))
        };
        let line = |micros: fn(Latency) -> f64| -> Vec<String> {
            let positions =
                curve.measured().map(|(point, latency)| position(point, micros(latency)));
            positions.map(|(x, y)| format!("{x:.1},{y:.1}")).collect()
        };
        let mut lower = line(|latency| latency.p50);
        lower.reverse();
        let lower = lower.join(" ");
        let upper = line(|latency| latency.p99).join(" ");
        writeln!(svg, r#"<polygon class="band" points="{upper} {lower}"/>"#)?;
        writeln!(svg, r#"<polyline class="p50" points="{lower}"/>"#)?;
        writeln!(svg, r#"<polyline class="p99" points="{upper}"/>"#)?;
        for (point, latency) in curve.measured() {
            let class = if point.is_sustained { "solid" } else { "hollow" };
            for (name, micros, radius) in [("p50", latency.p50, 2), ("p99", latency.p99, 4)] {
                let (x, y) = position(point, micros);
                let rate = grouped(point.rate);
                let time = time_label(micros);
                writeln!(
                    svg,
                    r#"<circle class="{class}" cx="{x:.1}" cy="{y:.1}" r="{radius}"><title>{rate} records/s: {name} {time}</title></circle>"#
                )?;
            }
        }
        Ok(())
    }

    fn legend(&self, svg: &mut fmt::Formatter<'_>, curve: &Curve, y: f64) -> fmt::Result {
        let name = Text(&curve.name, NAME_CHARS_MAX);
        let summary = self.plot.limit_us.map_or_default(|limit| curve.summary(limit));
        writeln!(
            svg,
            r#"<g transform="translate({LEFT} {y})"><path class="p99" d="M0 -4h24"/><circle class="solid" cx="12" cy="-4" r="4"/>
<text x="32"><tspan class="name">{name}</tspan><tspan dx="12">{summary}</tspan></text></g>"#
        )
    }
}

/// Text from a user and the number of its characters to show; displays as the content of an XML
/// element.
struct Text<'a>(&'a str, usize);

impl fmt::Display for Text<'_> {
    fn fmt(&self, svg: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (index, character) in self.0.chars().enumerate() {
            match character {
                _ if index == self.1 => return svg.write_char('…'),
                '&' => svg.write_str("&amp;")?,
                '<' => svg.write_str("&lt;")?,
                '>' => svg.write_str("&gt;")?,
                // XML forbids most of these characters, even as references.
                '\0'..='\u{1f}' | '\u{fffe}' | '\u{ffff}' => svg.write_char(' ')?,
                _ => svg.write_char(character)?,
            }
        }
        Ok(())
    }
}
