//! Gives each diagnostic the item and the path of the value at its position.

use super::offer_list::OfferList;
use super::{DiagnosticSink, FilePosition, Node, NodeKind, file_indexes, yaml};
use crate::table::{ID, OfferTable, is_table_file};
use playbook::Diagnostic;
use playbook::base::typed_text::BOM;
use std::collections::BTreeSet;

/// The sections that are maps of items.
const MAP_SECTIONS: [&str; 3] = ["channels", "purposes", "replies"];

/// `roots` are the parsed files. They may lack offers that were reused, so those with a diagnostic are parsed again.
pub(crate) fn locate(diagnostics: &mut [Diagnostic], files: &[(String, String)], roots: &[Node]) {
    for (file, (name, text)) in file_indexes(files).zip(files) {
        let own = Vec::from_iter(
            diagnostics.iter_mut().filter(|diagnostic| diagnostic.column > 0 && diagnostic.file == *name),
        );
        if own.is_empty() {
            continue;
        }

        if is_table_file(name) {
            if let Ok(table) = OfferTable::parse(text) {
                own.into_iter().for_each(|diagnostic| locate_in_table(diagnostic, &table));
            }
        } else if let Some(root) = roots.iter().find(|root| root.at.file == file) {
            let lines = BTreeSet::from_iter(own.iter().map(|diagnostic| diagnostic.line as u32));
            let with_offers = OfferList::find(name, text).and_then(|list| {
                let text = list.keep_only(|_, entry| {
                    lines.range(entry.line..entry.line + entry.line_count).next().is_some()
                });
                yaml::document(file, text.trim_start_matches(BOM), &mut DiagnosticSink::default())
            });
            own.into_iter()
                .for_each(|diagnostic| locate_in_tree(diagnostic, with_offers.as_ref().unwrap_or(root)));
        }
    }
}

fn locate_in_table(diagnostic: &mut Diagnostic, table: &OfferTable) {
    if let Ok(row) = table.rows.binary_search_by_key(&diagnostic.line, |row| row.line as usize)
        && let Some(column) = table.columns.get(diagnostic.column as usize - 1)
    {
        let id = table.get(row, ID);
        diagnostic.item = Some(format!("offers/{id}"));
        diagnostic.path = Some(format!("offers.{id}.{column}"));
    }
}

fn locate_in_tree(diagnostic: &mut Diagnostic, root: &Node) {
    let at = FilePosition { line: diagnostic.line as u32, column: diagnostic.column, ..root.at };
    let Some((section, mut node)) = child_at(root, at) else { return };
    let mut item = section.clone();
    let mut path = vec![section];

    while let Some((mut key, child)) = child_at(node, at).filter(|_| node.at != at) {
        if let [section] = &path[..] {
            let id = child.get(if section == "events" { "type" } else { ID }).and_then(Node::as_text);
            if let Some(id) = if MAP_SECTIONS.contains(&&**section) { Some(&*key) } else { id } {
                item = format!("{section}/{id}");
                key = id.to_owned();
            }
        }
        path.push(key);
        node = child;
    }

    // A map with one value, such as the text of an SMS, stands for that value.
    if let NodeKind::Map(entries) = &node.kind
        && let [(key, child)] = &entries[..]
        && path.len() > 2
        && child.as_text().is_some()
    {
        path.push(key.clone());
    }

    diagnostic.item = Some(item);
    diagnostic.path = Some(path.join("."));
}

/// The last child that starts at the position or before it, with its key or index. A list of plain values counts as one.
fn child_at(node: &Node, at: FilePosition) -> Option<(String, &Node)> {
    match &node.kind {
        NodeKind::Map(entries) => {
            let (key, child) = entries[..entries.partition_point(|(_, child)| child.at <= at)].last()?;
            Some((key.clone(), child))
        }
        NodeKind::List(items) => {
            let index = items.partition_point(|child| child.at <= at).checked_sub(1)?;
            matches!(items[index].kind, NodeKind::Map(_)).then(|| (index.to_string(), &items[index]))
        }
        _ => None,
    }
}
