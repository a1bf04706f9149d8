//! The document around every page: the sidebar, the head with its tabs, and the dialogs.

use maud::{DOCTYPE, Html, html};

use super::icon::{Icon, icon, logo};
use super::offline::PageSource;
use super::parts::{Tone, badge};
use super::text::{name, plain_name};
use crate::pages::assets;

/// An entry of the sidebar.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Section {
    Overview,
    Topics,
    Groups,
    Queues,
    Transactions,
    Schemas,
    Brokers,
    Moves,
    Users,
    Clients,
}

struct Link {
    section: Section,
    label: &'static str,
    href: &'static str,
    icon: Icon,
}

const SECTIONS: [Link; 10] = [
    Link { section: Section::Overview, label: "Overview", href: "/", icon: Icon::Pulse },
    Link { section: Section::Topics, label: "Topics", href: "/topics", icon: Icon::Topics },
    Link { section: Section::Groups, label: "Groups", href: "/groups", icon: Icon::Groups },
    Link { section: Section::Queues, label: "Queues", href: "/queues", icon: Icon::Queues },
    Link {
        section: Section::Transactions,
        label: "Transactions",
        href: "/transactions",
        icon: Icon::Transactions,
    },
    Link { section: Section::Schemas, label: "Schemas", href: "/schemas", icon: Icon::Schemas },
    Link { section: Section::Brokers, label: "Brokers", href: "/brokers", icon: Icon::Brokers },
    Link { section: Section::Moves, label: "Moves", href: "/moves", icon: Icon::Moves },
    Link { section: Section::Users, label: "Users", href: "/users", icon: Icon::User },
    Link { section: Section::Clients, label: "Clients", href: "/clients", icon: Icon::Clients },
];

/// The parts of the sidebar and the banner that depend on the viewer.
#[derive(Debug, Default)]
pub(crate) struct Sidebar<'a> {
    pub(crate) counts: Vec<(Section, usize)>,
    /// The health of the cluster in a word.
    pub(crate) health: Option<(Tone, &'static str)>,
    pub(crate) user: Option<&'a str>,
    /// Whether to leave out the sections that need the right to describe the cluster.
    pub(crate) hides_cluster: bool,
    pub(crate) is_read_only: bool,
    pub(crate) source: PageSource,
}

/// The elements with `data-live` that the script keeps up to date.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Updates {
    /// All of them, from the page's own address.
    All,
    /// Those of the head and the sidebar, from the current tab if there is one. For an error, and
    /// for the result of a form.
    HeadOnly,
}

/// The head of a page.
#[derive(Debug)]
pub(crate) struct PageHead {
    section: Option<Section>,
    title: String,
    crumbs: Vec<Html>,
    summary: Option<Html>,
    actions: Option<Html>,
    tabs: Vec<Html>,
    current_tab: Option<String>,
}

impl PageHead {
    pub(crate) fn new(section: impl Into<Option<Section>>, title: &str) -> Self {
        let section = section.into();
        let title = title.to_owned();
        Self {
            section,
            title,
            crumbs: Vec::new(),
            summary: None,
            actions: None,
            tabs: Vec::new(),
            current_tab: None,
        }
    }

    /// Adds a link to a parent page, outermost first.
    pub(crate) fn crumb(mut self, label: &str, href: &str) -> Self {
        self.crumbs.push(html! { a href=(href) { (name(label)) } });
        self
    }

    /// Sets the line beside the title, which the script keeps up to date.
    pub(crate) fn summary(self, summary: Html) -> Self {
        Self { summary: Some(summary), ..self }
    }

    pub(crate) fn actions(self, actions: Html) -> Self {
        Self { actions: Some(actions), ..self }
    }

    pub(crate) fn tab(mut self, label: &str, href: &str, is_current: bool) -> Self {
        if is_current {
            self.current_tab = Some(href.to_owned());
        }
        self.tabs.push(html! {
            a id={ "tab-" (label.to_lowercase().replace(' ', "-")) } href=(href) aria-current=[is_current.then_some("page")] {
                (label)
            }
        });
        self
    }

    /// The whole document.
    pub(crate) fn render(self, sidebar: &Sidebar<'_>, updates: Updates, body: &Html) -> Html {
        let head_source = match updates {
            Updates::All => None,
            Updates::HeadOnly => self.current_tab.as_deref(),
        };
        let is_live = matches!(updates, Updates::All) || head_source.is_some();
        let content = html! {
            a.skip href="#main" { "Skip to the content" }
            (self.sidebar(sidebar))
            main #main data-refresh[is_live] data-url=[head_source] {
                (sidebar.source.banner())
                // The style sheet shows it only if the address has this fragment.
                p #repeated role="alert" {
                    "You have sent this form before, so nothing was done again. "
                    "To repeat the step, reload the page on which it begins."
                }
                (self.head())
                (body)
            }
            (dialogs())
        };
        document(&self.title, &content)
    }

    fn head(&self) -> Html {
        html! {
            header.head {
                div.title {
                    @if !self.crumbs.is_empty() {
                        nav.crumbs aria-label="Parents" { @for crumb in &self.crumbs { (crumb) } }
                    }
                    h1 { (name(&self.title)) }
                    @if let Some(summary) = &self.summary { div #summary data-live { (summary) } }
                }
                @if let Some(actions) = &self.actions { div.buttons { (actions) } }
            }
            @if !self.tabs.is_empty() { nav.tabs aria-label="Tabs" { @for tab in &self.tabs { (tab) } } }
        }
    }

    fn sidebar(&self, sidebar: &Sidebar<'_>) -> Html {
        let is_offered = |section| {
            !(sidebar.hides_cluster
                && matches!(
                    section,
                    Section::Brokers | Section::Moves | Section::Users | Section::Clients
                ))
        };
        let sections = SECTIONS.into_iter().enumerate().filter(|(_, it)| is_offered(it.section));
        let count_of = |section: Section| {
            sidebar.counts.iter().find(|(counted, count)| *counted == section && *count > 0)
        };
        html! {
            aside.sidebar {
                a.brand href="/" { (logo()) "Thalweg" }
                button.jump type="button" data-open="jump" title="Jump to a topic or group" aria-keyshortcuts="Control+K" {
                    (icon(Icon::Search)) span { "Jump to" } kbd { "Ctrl K" }
                }
                nav #sections data-live aria-label="Sections" {
                    @for (index, link) in sections {
                        a href=(link.href) aria-current=[(self.section == Some(link.section)).then_some("page")]
                            data-key=((index + 1) % 10) data-key-help=(link.label) {
                            (icon(link.icon)) span { (link.label) }
                            @if let Some((_, count)) = count_of(link.section) {
                                small { (count) }
                            }
                        }
                    }
                }
                footer {
                    @if let Some(user) = sidebar.user {
                        form.user method="post" action="/logout" {
                            span { (name(user)) }
                            button #logout .quiet title="Log out" aria-label="Log out" { (icon(Icon::Leave)) }
                        }
                    }
                    @if sidebar.is_read_only { span.read-only { "Read-only" } }
                    div #health data-live {
                        @if let Some((tone, word)) = sidebar.health { a href="/" { (badge(tone, word)) } }
                    }
                    button.quiet.wide type="button" data-open="keys" title="Keys" aria-label="List the keys" {
                        (icon(Icon::Keyboard))
                    }
                    button #theme .quiet type="button" title="Light or dark" aria-label="Switch the theme" {
                        (icon(Icon::Theme))
                    }
                }
            }
        }
    }
}

fn dialogs() -> Html {
    html! {
        dialog #jump aria-label="Jump to a topic or group" {
            label.search {
                (icon(Icon::Search))
                input #jump-input data-url="/jump" placeholder="Jump to a topic or group" aria-label="Name" autocomplete="off"
                    spellcheck="false";
                kbd { "Esc" }
            }
            nav #jump-results aria-label="Results" {}
        }
        dialog #keys aria-label="Keys" {
            header { h2 { "Keys" } button.quiet type="button" data-close { "Close" } }
            dl {}
        }
    }
}

/// A document with the style sheet and the script, but without a sidebar.
pub(crate) fn document(title: &str, body: &Html) -> Html {
    html! {
        (DOCTYPE)
        html lang="en" {
            head {
                meta charset="utf-8";
                meta name="viewport" content="width=device-width, initial-scale=1";
                title { (plain_name(title)) " · Thalweg" }
                link rel="icon" href=(assets::href("icon.svg"));
                link rel="stylesheet" href=(assets::href("console.css"));
                script src=(assets::href("theme.js")) {}
                script src=(assets::href("clicks.js")) {}
                script type="module" src=(assets::href("console.js")) {}
            }
            body { (body) }
        }
    }
}
