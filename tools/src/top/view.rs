//! Draws the model: first problems, then the table, then the keys.
//!
//! `monitor.silence` is the reason why the latest poll has failed. The former figures then stay,
//! dimmed.

use std::time::Duration;

use ratatui::Frame;
use ratatui::layout::{Constraint, Layout, Rect};
use ratatui::style::{Color, Modifier, Style};
use ratatui::text::Line;
use ratatui::widgets::{Cell, Paragraph, Row, Table, TableState};
use thalweg_operations::health::Health;
use thalweg_operations::monitor::Rate;
use thalweg_operations::values;

use super::model::{Model, PageRoute};
use super::pages::{self, Column, Page};

/// The gap between two columns.
const SPACING: u16 = 2;

/// The minimum width of a name: a shorter part would not identify it.
const NAME_WIDTH_MIN: u16 = 10;

/// The most width that a column claims on a page that keeps its texts whole.
const WHOLE_WIDTH_MAX: u16 = 24;

/// In a narrower window, the rate of reads replaces the numbers of topics and groups.
const WHOLE_HEADLINE_WIDTH: u16 = 96;

/// The number of problems above the figures. A further line counts the others.
const PROBLEMS_MAX: usize = 4;

const HELP: &str =
    "q quit  1-6 page  ↑↓ Enter open  Esc back  s sort  r flip  / filter  i internal";

const TABS: [(PageRoute, &str); 6] = [
    (PageRoute::Topics, "1 topics"),
    (PageRoute::Groups, "2 groups"),
    (PageRoute::Slowest, "3 slowest"),
    (PageRoute::Brokers, "4 brokers"),
    (PageRoute::Moves, "5 moves"),
    (PageRoute::Clients, "6 clients"),
];

pub(super) fn draw(model: &Model, now: Duration, frame: &mut Frame<'_>) {
    let members = model.members();
    let members_height = members.as_ref().map_or(0, |page| {
        u16::try_from(page.rows.len()).unwrap_or(u16::MAX).saturating_add(2).min(8)
    });
    let mut condition = condition(model, now, frame.area().width);
    if model.route == PageRoute::Moves || model.monitor.figures.is_unbalanced() {
        condition
            .push(Line::from(cut(&model.monitor.figures.balance(), frame.area().width.into())));
    }
    let lines = u16::try_from(condition.len()).unwrap_or(u16::MAX);
    let [head, state, tabs, top, body, help] = Layout::vertical([
        Constraint::Length(1),
        Constraint::Length(lines),
        Constraint::Length(1),
        Constraint::Length(members_height),
        Constraint::Min(1),
        Constraint::Length(1),
    ])
    .areas(frame.area());
    frame.render_widget(headline(model, head.width), head);
    frame.render_widget(Paragraph::new(condition), state);
    frame.render_widget(route_line(model), tabs);
    if let Some(members) = members {
        table(model, &members, None, top, frame);
    }
    let page = model.page();
    table(model, &page, Some(model.selected(&page)), body, frame);
    let text = if model.is_typing {
        format!("filter: {}_   Enter keeps it, Esc drops it", model.filter)
    } else {
        HELP.to_owned()
    };
    frame.render_widget(Line::styled(text, Modifier::DIM), help);
}

fn headline(model: &Model, width: u16) -> Line<'static> {
    let figures = &model.monitor.figures;
    let rate = |rate: Option<Rate>, text: fn(Rate) -> String| rate.map_or("-".to_owned(), text);
    let read = figures.read_bytes_per_second().map(|rate| format!("  read {}/s", rate.bytes()));
    let brokers = figures.brokers.iter().filter(|broker| !broker.is_gone).count();
    let mut counts = vec![counted(brokers, "broker")];
    if read.is_none() || width >= WHOLE_HEADLINE_WIDTH {
        counts.push(counted(figures.topics.len(), "topic"));
        counts.push(counted(figures.groups_in_use().count(), "group"));
    }
    Line::from(format!(
        "thalweg top   {}   {} rec/s  {}/s{}",
        counts.join("  "),
        rate(figures.records_per_second(), Rate::records),
        rate(figures.bytes_per_second(), Rate::bytes),
        read.unwrap_or_default(),
    ))
    .style(Modifier::BOLD)
}

fn counted(count: usize, one: &str) -> String {
    format!("{count} {one}{}", if count == 1 { "" } else { "s" })
}

/// The problems that affect the figures, one per line. They are shown above them.
fn condition(model: &Model, now: Duration, width: u16) -> Vec<Line<'static>> {
    let mut wrong = Vec::new();
    match (&model.monitor.silence, model.monitor.sampled_at) {
        (Some(reason), Some(at)) => {
            let age = values::age(now.saturating_sub(at));
            wrong.push(format!("NO ANSWER, figures are {age} old: {reason}"));
        }
        (Some(reason), None) => wrong.push(format!("NO ANSWER yet: {reason}")),
        (None, None) => return vec![Line::from("connecting")],
        (None, Some(_)) => {
            wrong.extend(model.monitor.health.iter().flat_map(|health| problems(health)));
            wrong.extend_from_slice(&model.monitor.groups_unknown);
        }
    }
    if wrong.is_empty() {
        if model.monitor.health.is_none() {
            return vec![Line::from("checking the cluster")];
        }
        let green = Style::new().fg(Color::Green);
        return vec![Line::styled("all partitions are led and in sync", green)];
    }
    let red = Style::new().fg(Color::Red);
    wrong.iter().map(|text| Line::styled(cut(text, usize::from(width)), red)).collect()
}

/// The entries about single brokers come first, because they often cause the others.
fn problems(health: &Health) -> Vec<String> {
    let mut problems: Vec<_> = health.problems.iter().collect();
    problems.sort_by_key(|problem| problem.broker.is_none());
    problems.extend(&health.warnings);
    let shown = problems.iter().take(PROBLEMS_MAX);
    let mut lines: Vec<_> = shown.map(|problem| problem.message.clone()).collect();
    if problems.len() > PROBLEMS_MAX {
        let more = problems.len() - PROBLEMS_MAX;
        lines.push(format!(
            "and {more} more: `thalweg cluster check` lists all, with their remedies"
        ));
    }
    lines
}

fn route_line(model: &Model) -> Line<'static> {
    let name = match &model.route {
        PageRoute::Topic(name) => format!("topic {name}"),
        PageRoute::Group(name) => match model.monitor.figures.group(name) {
            Some(group) => format!("group {name}   {}", group.diagnosis),
            None => format!("group {name}"),
        },
        current => {
            let tab = |(route, label): &(PageRoute, &str)| {
                if route == current { format!("[{label}]") } else { format!(" {label} ") }
            };
            TABS.each_ref().map(tab).join(" ")
        }
    };
    let filter =
        if model.filter.is_empty() { String::new() } else { format!("   filter {}", model.filter) };
    Line::from(values::printable(&format!("{name}{filter}")))
}

fn table(model: &Model, page: &Page, chosen: Option<usize>, area: Rect, frame: &mut Frame<'_>) {
    let shown = fitting_columns(page, area.width);
    let widths =
        page.columns.iter().take(shown).enumerate().map(|(at, column)| match column.width {
            0 if page.keeps_texts_whole() => Constraint::Min(width_min(page, at, *column)),
            0 => Constraint::Fill(1),
            width => Constraint::Length(width),
        });
    let areas = Layout::horizontal(widths.clone()).spacing(SPACING).split(area);
    let room = |column: usize| areas.get(column).map_or(0, |area| usize::from(area.width));
    let heads = page.columns.iter().take(shown).enumerate().map(|(at, column)| {
        let is_sorted = chosen.is_some() && at == model.sort.column;
        let style = if is_sorted { Modifier::REVERSED } else { Modifier::BOLD };
        aligned(&column.head.to_uppercase(), column.is_number(), room(at)).style(style)
    });
    let rows = page.rows.iter().map(|row| {
        Row::new(row.cells.iter().take(shown).enumerate().map(|(at, cell)| {
            let is_number = page.columns.get(at).is_some_and(|it| it.is_number());
            aligned(&cell.text, is_number, room(at))
        }))
    });
    let style = if model.monitor.silence.is_some() { Modifier::DIM } else { Modifier::empty() };
    let table = Table::new(rows, widths)
        .header(Row::new(heads))
        .column_spacing(SPACING)
        .style(style)
        .row_highlight_style(Modifier::REVERSED);
    let chosen = chosen.filter(|_| !page.rows.is_empty());
    frame.render_stateful_widget(table, area, &mut TableState::new().with_selected(chosen));
}

/// The number of columns that fit. In a narrow window the last ones are omitted, so that the others
/// stay readable.
fn fitting_columns(page: &Page, width: u16) -> usize {
    let mut left = width;
    let fits = |(at, column): &(usize, &Column)| {
        let needed = width_min(page, *at, **column);
        let has_room = left >= needed;
        left = left.saturating_sub(needed + SPACING);
        has_room
    };
    page.columns.iter().enumerate().take_while(fits).count().max(1)
}

/// The least width of the column with the index `at`.
fn width_min(page: &Page, at: usize, column: Column) -> u16 {
    if column.width > 0 {
        return column.width;
    }
    if !page.keeps_texts_whole() {
        return NAME_WIDTH_MIN;
    }
    let cells = page.rows.iter().filter_map(|row| row.cells.get(at));
    let length = |cell: &pages::Cell| Line::from(values::printable(&cell.text)).width();
    let longest = cells.map(length).fold(column.head.len(), usize::max);
    u16::try_from(longest).unwrap_or(u16::MAX).min(WHOLE_WIDTH_MAX)
}

fn aligned(text: &str, is_number: bool, room: usize) -> Cell<'static> {
    let line = Line::from(cut(text, room));
    Cell::from(if is_number { line.right_aligned() } else { line })
}

/// Escapes a text, and shortens it with a mark if it does not fit.
fn cut(text: &str, room: usize) -> String {
    let text = values::printable(text);
    if text.chars().count() <= room || room == 0 {
        return text;
    }
    text.chars().take(room - 1).chain(['…']).collect()
}
