//! Arranges figures in tables: the columns of each page, and the cells of each row.
//!
//! The figures are the latest sample of the cluster. A `Diagnosed` is a group with the cause of its
//! lag, and a `Followed` is a partition as one group reads it. `model.rs` refers to columns by
//! their indexes.

use std::time::Duration;

use thalweg_client::admin::DescribedMove;
use thalweg_operations::clients::ShownRefusal;
use thalweg_operations::monitor::{
    Diagnosed, Figures, Followed, MonitoredGroup, MonitoredTopic, QueueFindings, QueueRecords,
    Rate, short,
};
use thalweg_operations::values;

/// The value by which a cell is sorted.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum SortKey {
    Number(i64),
    Text(String),
}

#[derive(Clone, Debug)]
pub(super) struct Cell {
    pub(super) text: String,
    pub(super) key: SortKey,
}

/// A column with its title and its width. A column of texts has the width 0, and shares the
/// remaining space; a column of numbers has a fixed width.
#[derive(Clone, Copy, Debug)]
pub(super) struct Column {
    pub(super) head: &'static str,
    pub(super) width: u16,
}

impl Column {
    /// Whether the column contains numbers. These are right-aligned, and sorted in descending
    /// order.
    pub(super) const fn is_number(self) -> bool {
        self.width > 0
    }
}

#[derive(Debug)]
pub(super) struct Row {
    /// Identifies the row, for the selection and the filter.
    pub(super) name: String,
    pub(super) cells: Vec<Cell>,
}

impl Row {
    pub(super) fn key(&self, column: usize) -> Option<&SortKey> {
        self.cells.get(column).map(|cell| &cell.key)
    }
}

/// One table.
#[derive(Debug)]
pub(super) struct Page {
    pub(super) columns: Vec<Column>,
    pub(super) rows: Vec<Row>,
}

impl Page {
    /// Whether a narrow terminal omits the last columns instead of shortening texts. That applies
    /// to the pages of brokers and clients, whose addresses are useless when shortened.
    pub(super) fn keeps_texts_whole(&self) -> bool {
        self.columns.iter().any(|column| column.head == "address")
    }
}

fn page(columns: &[(&'static str, u16)]) -> Page {
    let columns = columns.iter().map(|&(head, width)| Column { head, width }).collect();
    Page { columns, rows: Vec::new() }
}

fn text(text: &str) -> Cell {
    Cell { text: text.to_owned(), key: SortKey::Text(text.to_owned()) }
}

fn number(number: impl TryInto<i64>) -> Cell {
    let number = number.try_into().unwrap_or(i64::MAX);
    Cell { text: short(number), key: SortKey::Number(number) }
}

fn or_dash<T: Copy>(value: Option<T>, cell: impl Fn(T) -> Cell) -> Cell {
    value.map_or_else(|| Cell { text: "-".to_owned(), key: SortKey::Number(i64::MIN) }, cell)
}

fn size(bytes: impl TryInto<u64>) -> Cell {
    let bytes = bytes.try_into().unwrap_or(0);
    let key = SortKey::Number(i64::try_from(bytes).unwrap_or(i64::MAX));
    Cell { text: values::size(bytes), key }
}

fn rate(text: impl Fn(Rate) -> String) -> impl Fn(Rate) -> Cell {
    move |rate| Cell { text: text(rate), key: SortKey::Number(rate.tenths()) }
}

/// Open connections of clients with each protocol, sorted by their sum.
fn connections(native: u32, kafka: u32) -> Cell {
    let text = format!("{}/{}", short(native.into()), short(kafka.into()));
    Cell { text, key: SortKey::Number(i64::from(native) + i64::from(kafka)) }
}

fn duration_cell(ms: i64) -> Cell {
    let age = Duration::from_millis(u64::try_from(ms).unwrap_or(0));
    Cell { text: values::age(age), key: SortKey::Number(ms) }
}

fn oldest_due(findings: Option<QueueFindings>) -> Cell {
    or_dash(findings.and_then(|it| it.oldest_due_ms), duration_cell)
}

/// Brokers with their disks and connections.
pub(super) fn brokers(figures: &Figures) -> Page {
    let digits = figures.brokers.iter().map(|it| number(it.broker).text.len()).max().unwrap_or(0);
    // A sum would hide a full disk, so the column is about each broker's fullest disk.
    let free = if figures.brokers.iter().any(|it| it.disks > 1) { "min free" } else { "free" };
    let mut page = page(&[
        ("id", u16::try_from(digits).unwrap_or(u16::MAX).max(2)),
        ("address", 0),
        ("state", 0),
        ("rec/s", 7),
        ("leaders", 7),
        ("replicas", 8),
        (free, 8),
        ("native/kafka", 12),
    ]);
    page.rows.extend(figures.brokers.iter().map(|broker| {
        let state = broker.trouble.as_ref().filter(|_| !broker.is_gone).unwrap_or(&broker.state);
        let cells = vec![
            number(broker.broker),
            text(&broker.address),
            text(state),
            or_dash(broker.records_per_second, rate(Rate::records)),
            number(broker.leaders),
            number(broker.replicas),
            or_dash(broker.fullest_disk.as_ref().map(|disk| disk.free_bytes), size),
            connections(broker.native_connections, broker.kafka_connections),
        ];
        Row { name: broker.broker.to_string(), cells }
    }));
    page
}

/// The moves under way.
pub(super) fn moves(figures: &Figures) -> Page {
    let mut page = page(&[
        ("partition", 0),
        ("move", 0),
        ("left", 8),
        ("bytes/s", 8),
        ("needs", 7),
        ("reason", 0),
    ]);
    let row = |moving: &DescribedMove| {
        let name = format!("{}:{}", moving.topic, moving.partition);
        let cells = vec![
            text(&name),
            text(&format!("{} → {}", values::brokers(&moving.from), values::brokers(&moving.to))),
            or_dash((moving.total_bytes > 0).then_some(moving.remaining_bytes), size),
            or_dash(Some(moving.bytes_per_second).filter(|rate| *rate > 0), size),
            or_dash(moving.remaining_ms.and_then(|ms| i64::try_from(ms).ok()), duration_cell),
            text(moving.waits_for.as_ref().unwrap_or(&moving.reason)),
        ];
        Row { name, cells }
    };
    page.rows.extend(figures.moves.iter().flat_map(|it| &it.moves).map(row));
    page
}

/// The heaviest clients. Their rank sorts them by their load.
pub(super) fn clients(figures: &Figures) -> Page {
    let mut page = page(&[
        ("#", 3),
        ("user", 0),
        ("client id", 0),
        ("write/s", 9),
        ("read/s", 9),
        ("req/s", 7),
        ("open", 5),
        ("throttled", 9),
        ("address", 0),
        ("library", 0),
        ("note", 0),
    ]);
    page.rows.extend((1..).zip(figures.clients.iter().flatten()).map(|(rank, client)| {
        let throttled_ms = i64::try_from(client.throttled_ms).ok().filter(|ms| *ms > 0);
        let mut remarks = client.remarks();
        remarks.extend(client.refusals.first().map(ShownRefusal::summary));
        let cells = vec![
            Cell { key: SortKey::Number(-rank), ..number(rank) },
            text(&client.user),
            text(&client.client_id),
            rate(Rate::bytes)(client.written_bytes_per_second),
            rate(Rate::bytes)(client.read_bytes_per_second),
            rate(Rate::records)(client.requests_per_second),
            number(client.connections),
            or_dash(throttled_ms, duration_cell),
            text(&client.address),
            text(&client.library),
            text(&remarks.join("; ")),
        ];
        let names = [&client.user, &client.client_id, &client.address, &client.library];
        Row { name: names.map(String::as_str).join(" "), cells }
    }));
    page
}

/// Topics with their rates; internal topics only on request.
pub(super) fn topics(figures: &Figures, with_internal: bool) -> Page {
    let has_store = figures.topics.iter().any(|it| it.is_tiered);
    let mut columns = vec![("topic", 0), ("partitions", 10), ("rec/s", 7), ("bytes/s", 9)];
    let has_reads = figures.clients.is_some();
    columns.extend(has_reads.then_some(("read/s", 9)));
    columns.extend([("records", 8), ("size", 8)]);
    columns.extend(has_store.then_some(("in store", 8)));
    let mut page = page(&columns);
    let shown = figures.topics.iter().filter(|it| with_internal || !it.internal);
    page.rows.extend(shown.map(|topic| {
        let mut cells = vec![
            text(&topic.topic),
            number(topic.partitions.len()),
            or_dash(topic.records_per_second, rate(Rate::records)),
            or_dash(topic.bytes_per_second, rate(Rate::bytes)),
        ];
        cells.extend(has_reads.then(|| or_dash(topic.read_bytes_per_second, rate(Rate::bytes))));
        cells.extend([number(topic.records), size(topic.log_bytes)]);
        cells.extend(has_store.then(|| or_dash(topic.remote_bytes.map(u64::cast_signed), size)));
        Row { name: topic.topic.clone(), cells }
    }));
    page
}

/// The partitions of one topic.
pub(super) fn partitions(topic: &MonitoredTopic) -> Page {
    let mut page = page(&[
        ("part", 5),
        ("leader", 6),
        ("epoch", 5),
        ("in sync", 7),
        ("start", 8),
        ("end", 8),
        ("rec/s", 7),
        ("bytes/s", 9),
        ("size", 8),
    ]);
    page.rows.extend(topic.partitions.iter().map(|partition| {
        let in_sync = format!("{}/{}", partition.in_sync, partition.replicas);
        let cells = vec![
            number(partition.partition),
            number(partition.leader),
            number(partition.leader_epoch),
            text(&in_sync),
            number(partition.log_start),
            number(partition.high_watermark),
            or_dash(partition.records_per_second, rate(Rate::records)),
            or_dash(partition.bytes_per_second, rate(Rate::bytes)),
            size(partition.log_bytes),
        ];
        Row { name: partition.partition.to_string(), cells }
    }));
    page
}

/// Groups with their lag. The status sorts them by their severity.
pub(super) fn groups(figures: &Figures) -> Page {
    let has_findings =
        figures.groups.iter().any(|group| group.queue.is_some() || group.hidden_topics > 0);
    let mut columns = vec![
        ("group", 0),
        ("status", 0),
        ("members", 7),
        ("lag", 7),
        ("behind", 8),
        ("trend/s", 8),
        ("commits/min", 11),
    ];
    if has_findings {
        columns.extend([("oldest due", 10), ("note", 0)]);
    }
    let mut page = page(&columns);
    let mut groups: Vec<&Diagnosed> = figures.groups_in_use().collect();
    groups.sort_by_key(|it| it.sort_key());
    page.rows.extend((0..).zip(groups).map(|(rank, group)| {
        let mut cells = vec![
            text(&group.group),
            Cell { text: group.status.name().to_owned(), key: SortKey::Number(rank) },
            number(group.members.len()),
            or_dash(group.lag_records, number),
            or_dash(group.lag_ms, duration_cell),
            or_dash(group.lag_trend, rate(Rate::signed)),
            number(group.commits_per_minute),
        ];
        if has_findings {
            cells.extend([oldest_due(group.queue_findings), text(&group.note())]);
        }
        Row { name: group.group.clone(), cells }
    }));
    page
}

/// The members of one group.
pub(super) fn members(group: &MonitoredGroup) -> Page {
    let mut page = page(&[
        ("member", 0),
        ("client", 0),
        ("host", 0),
        ("epoch", 5),
        ("heartbeat", 9),
        ("owns", 5),
        ("target", 6),
    ]);
    page.rows.extend(group.members.iter().map(|member| {
        let cells = vec![
            text(&member.member),
            text(&member.client),
            text(&member.host),
            number(member.epoch),
            duration_cell(i64::try_from(member.heartbeat_age_ms).unwrap_or(i64::MAX)),
            number(member.partitions_owned),
            number(member.partitions_target),
        ];
        Row { name: member.member.clone(), cells }
    }));
    if group.queue.is_some() {
        // Workers own no partitions.
        page.columns.truncate(5);
        for row in &mut page.rows {
            row.cells.truncate(page.columns.len());
        }
    }
    page
}

/// The unfinished records of a queue by their states, and the findings.
fn note(partition: &Followed) -> String {
    let records = partition.queue.map_or_default(|it| it.to_string());
    let mut notes = vec![records, partition.note()];
    notes.retain(|note| !note.is_empty());
    notes.join("; ")
}

/// The partitions of one queue, with a column for each state of its records.
pub(super) fn queue(group: &MonitoredGroup) -> Page {
    let states =
        QueueRecords::STATES.map(|state| (state, u16::try_from(state.len()).unwrap_or(0).max(7)));
    let rest = [("behind", 8), ("oldest due", 10), ("note", 0)];
    let mut page = page(&[&[("topic", 0), ("part", 5)][..], &states, &rest].concat());
    page.rows.extend(group.partitions.iter().map(|partition| {
        let counts = partition.queue.map_or([None; 5], |records| records.counts().map(Some));
        let mut cells = vec![text(&partition.topic), number(partition.partition)];
        cells.extend(counts.map(|count| or_dash(count, number)));
        cells.extend([
            or_dash(partition.lag_ms, duration_cell),
            oldest_due(partition.queue_findings),
            text(&partition.note()),
        ]);
        Row { name: format!("{}/{}/{}", group.group, partition.topic, partition.partition), cells }
    }));
    page
}

/// The partitions of one group, or of all of them.
pub(super) fn followed<'a>(groups: impl Iterator<Item = &'a Diagnosed>) -> Page {
    let mut page = page(&[
        ("group", 0),
        ("topic", 0),
        ("part", 5),
        ("lag", 7),
        ("behind", 8),
        ("trend/s", 8),
        ("owner", 0),
        ("note", 0),
    ]);
    for group in groups {
        page.rows.extend(group.partitions.iter().map(|partition: &Followed| {
            let cells = vec![
                text(&group.group),
                text(&partition.topic),
                number(partition.partition),
                or_dash(partition.lag_records, number),
                or_dash(partition.lag_ms, duration_cell),
                or_dash(partition.lag_trend, rate(Rate::signed)),
                text(partition.owner.as_deref().unwrap_or("-")),
                text(&note(partition)),
            ];
            Row {
                name: format!("{}/{}/{}", group.group, partition.topic, partition.partition),
                cells,
            }
        }));
    }
    page
}
