//! The output of `thalweg migrate --dry-run`.

use thalweg_migration::Preview;
use thalweg_operations::failure::Failure;
use thalweg_operations::values;

use crate::console::Console;
use crate::table::Table;

pub(super) fn print(preview: &Preview, console: &mut Console) -> Result<(), Failure> {
    if console.is_json() {
        return console.json(preview);
    }
    let mut table =
        Table::new(&["topic", "#partitions", "#records", "#?size", "action", "~settings"]);
    for topic in &preview.topics {
        let settings: Vec<_> =
            topic.settings.iter().map(|(key, value)| format!("{key}={value}")).collect();
        table.row([
            topic.topic.clone(),
            values::grouped(topic.partitions),
            values::grouped(topic.records),
            topic.bytes.map_or_else(|| "-".to_owned(), values::size),
            topic.action.to_owned(),
            settings.join(" "),
        ]);
    }
    console.table(&table)?;
    for topic in &preview.topics {
        if let Some(reason) = &topic.reason {
            console.line(&format!("topic {} is left alone: {reason}", topic.topic))?;
        }
    }
    console.line(&format!(
        "also: the offsets of {}, {} and {}",
        values::count(preview.groups.len(), "group"),
        values::count(preview.acls, "ACL"),
        values::count(preview.quotas, "quota")
    ))?;
    console.flush()?;
    for warning in &preview.warnings {
        console.note(&format!("warning: {warning}"));
    }
    console.note("nothing was changed; without --dry-run, the copying begins");
    Ok(())
}
