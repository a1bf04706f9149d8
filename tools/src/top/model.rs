//! The state of the view: the newest figures, and the user's selections.
//!
//! Pure: reads no clock and sends no requests. While no broker answers, the last figures stay and
//! are marked as old.

use std::time::Duration;

use thalweg_operations::monitor::{Monitor, RoundResult};

use super::pages::{self, Page, Row};

/// The period over which rates are computed.
const RATE_WINDOW: Duration = Duration::from_secs(5);

// The columns by which the pages are sorted at first, as indexes into the tables of `pages.rs`.
const TOPIC_RATE: usize = 2;
const PARTITION_RATE: usize = 6;
const BROKER_RATE: usize = 3;
const GROUP_STATUS: usize = 1;
const GROUP_LAG_AGE: usize = 4;
const QUEUE_LAG_AGE: usize = 7;
const MOVE_BYTES_LEFT: usize = 2;
const CLIENT_RANK: usize = 0;

/// A page of the view.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum PageRoute {
    Topics,
    Groups,
    Slowest,
    Brokers,
    Moves,
    Clients,
    Topic(String),
    Group(String),
}

/// A key that has a function.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum KeyboardKey {
    Char(char),
    Enter,
    Back,
    Escape,
    Tab,
    Up,
    Down,
}

/// The order of the rows. Numbers descend and texts ascend, unless it is reversed.
#[derive(Clone, Copy, Debug)]
pub(super) struct Sort {
    pub(super) column: usize,
    is_reversed: bool,
}

#[derive(Debug)]
pub(super) struct Model {
    pub(super) monitor: Monitor,
    pub(super) route: PageRoute,
    /// The filter: rows without this text are hidden.
    pub(super) filter: String,
    pub(super) is_typing: bool,
    pub(super) sort: Sort,
    /// The identity of the selected row, so that the row stays selected when new figures change the
    /// order.
    chosen: Option<String>,
    pub(super) has_quit: bool,
    shows_internal: bool,
}

impl Model {
    pub(super) fn new() -> Self {
        Self {
            monitor: Monitor::new(RATE_WINDOW),
            route: PageRoute::Topics,
            filter: String::new(),
            is_typing: false,
            sort: Sort { column: TOPIC_RATE, is_reversed: false },
            chosen: None,
            has_quit: false,
            shows_internal: false,
        }
    }

    /// Applies the result of a round.
    pub(super) fn apply(&mut self, result: RoundResult) {
        self.monitor.apply(result);
    }

    /// The main table of the current page, filtered and sorted.
    pub(super) fn page(&self) -> Page {
        let mut page = match &self.route {
            PageRoute::Topics => pages::topics(&self.monitor.figures, self.shows_internal),
            PageRoute::Groups => pages::groups(&self.monitor.figures),
            PageRoute::Slowest => pages::followed(self.monitor.figures.groups_in_use()),
            PageRoute::Brokers => pages::brokers(&self.monitor.figures),
            PageRoute::Moves => pages::moves(&self.monitor.figures),
            PageRoute::Clients => pages::clients(&self.monitor.figures),
            PageRoute::Group(name) => match self.monitor.figures.group(name) {
                Some(group) if group.queue.is_some() => pages::queue(group),
                group => pages::followed(group.into_iter()),
            },
            PageRoute::Topic(name) => {
                let topic = self.monitor.figures.topic(name);
                topic.map_or_else(|| pages::followed(std::iter::empty()), pages::partitions)
            }
        };
        page.rows.retain(|row| row.name.contains(&self.filter));
        let Sort { column, is_reversed } = self.sort;
        page.rows.sort_by(|a, b| {
            let order = a.key(column).cmp(&b.key(column));
            let largest_first = page.columns.get(column).is_some_and(|it| it.is_number());
            if largest_first == is_reversed { order } else { order.reverse() }
        });
        page
    }

    /// The members of the open group.
    pub(super) fn members(&self) -> Option<Page> {
        let PageRoute::Group(name) = &self.route else { return None };
        self.monitor.figures.group(name).map(|group| pages::members(group))
    }

    /// Applies a key.
    pub(super) fn press(&mut self, key: KeyboardKey) {
        if self.is_typing {
            return self.type_filter(key);
        }
        match key {
            KeyboardKey::Char('q') => self.has_quit = true,
            KeyboardKey::Char('1') => self.go(PageRoute::Topics, TOPIC_RATE),
            KeyboardKey::Char('2') => self.go(PageRoute::Groups, GROUP_STATUS),
            KeyboardKey::Char('3') => self.go(PageRoute::Slowest, GROUP_LAG_AGE),
            KeyboardKey::Char('4') => self.go(PageRoute::Brokers, BROKER_RATE),
            KeyboardKey::Char('5') => self.go(PageRoute::Moves, MOVE_BYTES_LEFT),
            KeyboardKey::Char('6') => self.go(PageRoute::Clients, CLIENT_RANK),
            KeyboardKey::Tab => self.press(KeyboardKey::Char(self.next_page())),
            KeyboardKey::Char('s') => {
                self.sort.column = (self.sort.column + 1) % self.page().columns.len().max(1);
            }
            KeyboardKey::Char('r') => self.sort.is_reversed = !self.sort.is_reversed,
            KeyboardKey::Char('i') => self.shows_internal = !self.shows_internal,
            KeyboardKey::Char('/') => self.is_typing = true,
            KeyboardKey::Up | KeyboardKey::Char('k') => self.choose(|at| at.saturating_sub(1)),
            KeyboardKey::Down | KeyboardKey::Char('j') => self.choose(|at| at + 1),
            KeyboardKey::Enter => self.open_selected(),
            KeyboardKey::Back | KeyboardKey::Escape => self.leave(),
            KeyboardKey::Char(_) => {}
        }
    }

    /// The index of the selected row; the first one if none was selected.
    pub(super) fn selected(&self, page: &Page) -> usize {
        page.rows.iter().position(|row| Some(&row.name) == self.chosen.as_ref()).unwrap_or(0)
    }

    fn choose(&mut self, step: impl Fn(usize) -> usize) {
        let page = self.page();
        let at = step(self.selected(&page)).min(page.rows.len().saturating_sub(1));
        self.chosen = page.rows.into_iter().nth(at).map(|row| row.name);
    }

    fn type_filter(&mut self, key: KeyboardKey) {
        match key {
            KeyboardKey::Char(char) => self.filter.push(char),
            KeyboardKey::Back => drop(self.filter.pop()),
            KeyboardKey::Enter => self.is_typing = false,
            KeyboardKey::Escape => {
                self.filter.clear();
                self.is_typing = false;
            }
            KeyboardKey::Tab | KeyboardKey::Up | KeyboardKey::Down => {}
        }
        self.chosen = None;
    }

    /// Opens a page, sorted by `column`.
    fn go(&mut self, route: PageRoute, column: usize) {
        self.route = route;
        self.sort = Sort { column, is_reversed: false };
        self.chosen = None;
        self.filter.clear();
    }

    const fn next_page(&self) -> char {
        match self.route {
            PageRoute::Topics | PageRoute::Topic(_) => '2',
            PageRoute::Groups | PageRoute::Group(_) => '3',
            PageRoute::Slowest => '4',
            PageRoute::Brokers => '5',
            PageRoute::Moves => '6',
            PageRoute::Clients => '1',
        }
    }

    fn open_selected(&mut self) {
        let page = self.page();
        let selected = self.selected(&page);
        let Some(Row { name, cells }) = page.rows.into_iter().nth(selected) else { return };
        match self.route {
            PageRoute::Topics => self.go(PageRoute::Topic(name), PARTITION_RATE),
            PageRoute::Groups => self.open_group(name),
            PageRoute::Slowest => {
                let group = cells.into_iter().next().map_or_default(|cell| cell.text);
                self.open_group(group);
            }
            PageRoute::Brokers
            | PageRoute::Moves
            | PageRoute::Clients
            | PageRoute::Topic(_)
            | PageRoute::Group(_) => {}
        }
    }

    /// Sorts the partitions by the age of their lag.
    fn open_group(&mut self, name: String) {
        let is_queue = self.monitor.figures.group(&name).is_some_and(|it| it.queue.is_some());
        self.go(PageRoute::Group(name), if is_queue { QUEUE_LAG_AGE } else { GROUP_LAG_AGE });
    }

    fn leave(&mut self) {
        match self.route {
            PageRoute::Topic(_) => self.go(PageRoute::Topics, TOPIC_RATE),
            PageRoute::Group(_) => self.go(PageRoute::Groups, GROUP_STATUS),
            _ => self.filter.clear(),
        }
    }
}
