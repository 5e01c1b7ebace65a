//! Selects the declarations that nodes store or send to each other.

use super::shapes::{Shapes, derives, type_arguments};
use super::string_flow::{Node, StringFlow};
use super::workspace::{Scoped, Workspace, crate_name, is_released};
use super::{Inventory, is_unreleased};
use node_runtime::store::kv::{Document, Format};
use quote::ToTokens;
use syn::{Data, Expr, Type};

/// Types in these modules count only if a record or another stored type refers to them.
const NOT_STORED: &[&str] = &[
    "node_api",
    "node_console",
    "node_ingest::imports::read",
    "node_outbound",
    "node_playbooks::recipes::setup",
    "node_protocols",
    "node_simulator",
    "node_tables",
    "node_runtime::embedding",
    "node_runtime::options",
];

/// The exceptions: types of the API that are written to rows, to the parameters of scans, or to peers.
fn stored_api_types() -> Vec<String> {
    vec![
        type_path::<node_api::audit::AuditEntry>(),
        type_path::<node_api::count::CountBody>(),
        type_path::<node_api::event::EventsAnswer>(),
        type_path::<node_api::health::HealthReport>(),
        type_path::<node_api::health::MemberDiagnostics>(),
        type_path::<node_api::identity::ErasureRequest>(),
        type_path::<node_api::import::ImportAnswer>(),
        type_path::<node_api::import_history::ImportSummary>(),
        type_path::<node_api::message_test::TestRecipient>(),
        type_path::<node_api::recent_event::RecentEvent>(),
    ]
}

/// The places through which keys enter the store.
fn key_sinks() -> Vec<(&'static str, Node)> {
    let document = type_path::<Document<()>>();
    vec![
        ("record", Node::Parameter(format!("{document}::with_format"), 1)),
        ("record", Node::Parameter("compare_and_set".into(), 0)),
        ("record", Node::Parameter("storage::key_value::update".into(), 1)),
        ("partition", Node::Field(type_path::<storage::Row>(), "partition".into())),
        ("partition", Node::Field(type_path::<storage::RowRange>(), "partition".into())),
        ("row", Node::Field(type_path::<storage::Row>(), "key".into())),
        ("scan", Node::Field(type_path::<node_web::scan::ScanKind>(), "name".into())),
    ]
}

pub fn inventory(workspace: &Workspace) -> Inventory {
    let mut shapes = Shapes::new(workspace);
    add_types(workspace, &mut shapes);
    let parts = [
        enumerated_values(workspace),
        sections(workspace, &mut shapes),
        keys(workspace, &mut shapes),
        record_versions(workspace, &mut shapes),
        tables(workspace),
        markers(workspace),
        shapes.finish(),
    ];
    parts.into_iter().flatten().collect()
}

fn add_types(workspace: &Workspace, shapes: &mut Shapes) {
    let api_types = stored_api_types();
    for (path, Scoped { item, .. }) in &workspace.types {
        let is_format = match crate_name(path) {
            // The others are partial views of the canonical playbook.
            "compiler" => derives(item, "Serialize"),
            // The others are responses, and requests to other systems.
            name if name.starts_with("node") => derives(item, "Deserialize"),
            _ => derives(item, "Serialize") || derives(item, "Deserialize"),
        };
        if (is_format && may_be_stored(path)) || api_types.contains(path) {
            shapes.add(path);
        }
    }
}

/// The explicit names or numbers of variants.
fn enumerated_values(workspace: &Workspace) -> Inventory {
    let mut lines = Inventory::new();
    for (path, Scoped { scope, item }) in workspace.types.iter().filter(|(path, _)| may_be_stored(path)) {
        let Data::Enum(data) = &item.data else { continue };
        let variants = data.variants.iter().filter(|variant| is_released(&variant.attrs));
        let values = variants.flat_map(|variant| &variant.discriminant);
        let values = Vec::from_iter(values.flat_map(|(_, value)| workspace.literals(scope, value)));
        if !values.is_empty() {
            lines.insert(format!("values {}", values.join(" | ")), path.clone());
        }
    }
    lines
}

fn sections(workspace: &Workspace, shapes: &mut Shapes) -> Inventory {
    // The customer is the struct that has a field for every section.
    let customer = workspace.types.values().find_map(|Scoped { scope, item }| {
        let Data::Struct(data) = &item.data else { return None };
        let field = |name| data.fields.iter().find(|field| field.ident.as_ref() == Some(name));
        Some((scope, workspace.sections.iter().map(|(_, name)| field(name)).collect::<Option<Vec<_>>>()?))
    });
    let (scope, fields) = customer.expect("a struct with all sections");
    let lines = workspace.sections.iter().zip(fields).map(|((number, name), field)| {
        (format!("section {number:03}: {}", shapes.describe(scope, &field.ty)), name.to_string())
    });
    lines.collect()
}

/// The literal parts of keys, and the types of the records under them.
fn keys(workspace: &Workspace, shapes: &mut Shapes) -> Inventory {
    let flow = StringFlow::analyse(workspace);
    let mut lines = key_constants(workspace);
    for (kind, sink) in key_sinks() {
        for text in flow.literals(&[sink]) {
            lines.remove(&format!("key {text:?}"));
            lines.insert(format!("{kind} {text:?}"), String::new());
        }
    }
    for call in flow.generic_calls.iter().filter(|call| call.owner == type_path::<Document<()>>()) {
        let Scoped { scope, item } = &call.type_argument;
        for text in flow.literals(&call.arguments) {
            lines.remove(&format!("record {text:?}"));
            lines.insert(format!("record {text:?}: {}", shapes.describe(scope, item)), scope.module.clone());
        }
    }
    lines
}

/// Constants such as `sample/hours`. Some reach the store through collections, which [`StringFlow`] does not follow.
fn key_constants(workspace: &Workspace) -> Inventory {
    let mut lines = Inventory::new();
    for (path, Scoped { item: (_, value), .. }) in &workspace.constants {
        let Expr::Lit(syn::ExprLit { lit: syn::Lit::Str(literal), .. }) = value else { continue };
        let text = literal.value();
        let has_namespace =
            text.split_once('/').is_some_and(|(first, _)| !["", "application", "text"].contains(&first));
        let is_plain = text.chars().all(|ch| ch.is_ascii_lowercase() || "/-_".contains(ch));
        if has_namespace && is_plain && may_be_stored(path) {
            lines.insert(format!("key {text:?}"), path.clone());
        }
    }
    lines
}

/// The version that each [`Format`] writes before an upgrade is finalised.
fn record_versions(workspace: &Workspace, shapes: &mut Shapes) -> Inventory {
    let mut lines = Inventory::new();
    for (path, Scoped { scope, item }) in &workspace.constants {
        let (Type::Path(ty), Expr::Struct(format)) = item else { continue };
        if workspace.resolve(scope, &format.path) != Some(type_path::<Format<()>>()) {
            continue;
        }
        let last_token = |name: &str| {
            let field =
                format.fields.iter().find(|field| field.member.to_token_stream().to_string() == name)?;
            Some(field.expr.to_token_stream().into_iter().last()?.to_string())
        };
        let newest: u32 =
            last_token("version").map_or(1, |number| number.parse().expect("a literal version"));
        let written = newest - u32::from(last_token("since").is_some_and(|version| is_unreleased(&version)));
        if written > 1 {
            let shape =
                String::from_iter(type_arguments(&ty.path).iter().map(|ty| shapes.describe(scope, ty)));
            lines.insert(format!("record version {written}: {shape}"), path.clone());
        }
    }
    lines
}

/// Arrays whose positions are stored: the migrations of both stores, and the string table of packed facts.
fn tables(workspace: &Workspace) -> Inventory {
    let mut lines = Inventory::new();
    for (path, Scoped { scope, item }) in &workspace.constants {
        let (Type::Array(ty), Expr::Array(array)) = item else { continue };
        let entries = || array.elems.iter().map(|entry| workspace.literals(scope, entry).join("\n"));
        let is_text = ty.elem.to_token_stream().to_string() == "& str";
        match crate_name(path) {
            "storage" if entries().any(|entry| entry.to_lowercase().contains("create table")) => {
                let store = if is_text { "embedded" } else { "cql" };
                for (number, script) in (1..).zip(entries()).filter(|(_, script)| !script.is_empty()) {
                    lines.insert(
                        format!("migration {store} {number:02}: {}", normalise_sql(&script)),
                        path.clone(),
                    );
                }
            }
            "engine" if entries().any(|entry| entry == "shown_probability") => {
                lines.insert(
                    format!("fact strings {}", Vec::from_iter(entries()).join(" ").trim_end()),
                    path.clone(),
                );
            }
            _ => {}
        }
    }
    lines
}

/// Version numbers and type tags of the private encodings: CQL cells, decision chains, the Raft log and its messages.
fn markers(workspace: &Workspace) -> Inventory {
    let lines = ["cluster", "storage"].map(|layer| {
        let mut values = Vec::new();
        for (path, Scoped { scope, item: (ty, value) }) in &workspace.constants {
            if crate_name(path) == layer && matches!(ty.to_token_stream().to_string().as_str(), "u8" | "u16")
            {
                values.extend(workspace.literals(scope, value));
            }
        }
        values.sort();
        (format!("markers of {layer}: {}", values.join(" ")), "constants of type u8 and u16".to_owned())
    });
    lines.into()
}

fn normalise_sql(script: &str) -> String {
    let code = script.lines().filter_map(|line| line.split("--").next());
    Vec::from_iter(code.flat_map(str::split_whitespace)).join(" ")
}

fn may_be_stored(path: &str) -> bool {
    !NOT_STORED.iter().any(|prefix| path.starts_with(prefix))
}

fn type_path<T>() -> String {
    std::any::type_name::<T>().split('<').next().unwrap().to_owned()
}
