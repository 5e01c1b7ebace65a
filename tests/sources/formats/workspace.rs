//! Parses the workspace's sources and resolves names in them. Omits tests and the items of unreleased versions.

use super::{is_unreleased, macros};
use quote::ToTokens;
use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use syn::visit::{self, Visit};
use syn::{Attribute, DeriveInput, Expr, Ident, ImplItem, Item, Lit, Type, UseTree};

/// Ends cycles of glob imports.
const IMPORT_DEPTH_MAX: usize = 6;

/// Items by their full path, such as `storage::row_store::Row`.
#[derive(Default)]
pub struct Workspace {
    pub types: BTreeMap<String, Scoped<DeriveInput>>,
    pub aliases: BTreeMap<String, Scoped<syn::ItemType>>,
    pub constants: BTreeMap<String, Scoped<(Type, Expr)>>,
    pub functions: BTreeMap<String, Scoped<(syn::Signature, syn::Block)>>,
    /// The numbers of the snapshot's sections, with the customer's fields.
    pub sections: Vec<(u8, Ident)>,
    modules: BTreeMap<String, Imports>,
    impls: Vec<Scoped<syn::ItemImpl>>,
}

pub struct Scoped<T> {
    pub scope: Scope,
    pub item: T,
}

#[derive(Clone)]
pub struct Scope {
    pub module: String,
    pub file: PathBuf,
    pub self_type: Option<String>,
}

#[derive(Default)]
struct Imports {
    names: BTreeMap<String, Vec<String>>,
    globs: Vec<Vec<String>>,
}

impl Workspace {
    /// Reads the libraries that `Cargo.toml` declares by path.
    pub fn load(root: &Path) -> Workspace {
        let mut workspace = Workspace::default();
        for line in read(&root.join("Cargo.toml")).lines() {
            let Some((name, rest)) = line.split_once(" = { path = \"") else { continue };
            if ["tests", "storage-contract"].contains(&name) {
                continue;
            }
            let file = root.join(rest.split('"').next().unwrap()).join("src/lib.rs");
            workspace.add_file(name.replace('-', "_"), file);
        }
        workspace.add_associated_items();
        workspace
    }

    /// The full path of an item; `None` if it is outside the workspace.
    pub fn resolve(&self, scope: &Scope, path: &syn::Path) -> Option<String> {
        let segments = Vec::from_iter(path.segments.iter().map(|segment| segment.ident.to_string()));
        if segments[0] == "Self" {
            return self.descend(scope.self_type.clone()?, &segments[1..], 0);
        }
        self.resolve_segments(&scope.module, &segments, 0)
    }

    /// The same for a type, or a reference to it.
    pub fn resolve_type(&self, scope: &Scope, ty: &Type) -> Option<String> {
        match ty {
            Type::Reference(reference) => self.resolve_type(scope, &reference.elem),
            Type::Path(ty) => self.resolve(scope, &ty.path),
            _ => None,
        }
    }

    /// The literals of an expression, including those of the constants and files that it refers to.
    pub fn literals(&self, scope: &Scope, expr: &Expr) -> Vec<String> {
        let mut visitor = Literals { workspace: self, scope, values: Vec::new() };
        visitor.visit_expr(expr);
        visitor.values
    }

    fn add_file(&mut self, module: String, file: PathBuf) {
        // The parser drops comments other than doc comments.
        let text = read(&file).replace(" // Since `ClusterVersion", " /// Since `ClusterVersion");
        let parsed = syn::parse_file(&text).unwrap_or_else(|error| panic!("{}: {error}", file.display()));
        self.add_module(Scope { module, file, self_type: None }, &parsed.items);
    }

    fn add_module(&mut self, scope: Scope, items: &[Item]) {
        self.modules.entry(scope.module.clone()).or_default();
        let mut collector = Collector { workspace: self, scope };
        items.iter().for_each(|item| collector.visit_item(item));
    }

    /// Runs last, because an `impl` may precede its type.
    fn add_associated_items(&mut self) {
        for Scoped { mut scope, item: block } in std::mem::take(&mut self.impls) {
            let Some(owner) = self.resolve_type(&scope, &block.self_ty) else { continue };
            scope.self_type = Some(owner.clone());
            for item in block.items {
                match item {
                    ImplItem::Fn(item) if is_released(&item.attrs) => {
                        let path = format!("{owner}::{}", item.sig.ident);
                        insert(&mut self.functions, path, &scope, (item.sig, item.block));
                    }
                    ImplItem::Const(item) if is_released(&item.attrs) => {
                        let path = format!("{owner}::{}", item.ident);
                        insert(&mut self.constants, path, &scope, (item.ty, item.expr));
                    }
                    _ => {}
                }
            }
        }
    }

    fn resolve_segments(&self, module: &str, segments: &[String], depth: usize) -> Option<String> {
        let (first, rest) = segments.split_first()?;
        if first == "crate" {
            return self.descend(crate_name(module).to_owned(), rest, depth);
        }
        self.descend(module.to_owned(), segments, depth).or_else(|| {
            self.modules.get(first)?;
            self.descend(first.clone(), rest, depth)
        })
    }

    fn descend(&self, start: String, segments: &[String], depth: usize) -> Option<String> {
        segments.iter().try_fold(start, |parent, name| match name.as_str() {
            "self" => Some(parent),
            "super" => Some(parent.rsplit_once("::")?.0.to_owned()),
            _ => self.find_child(&parent, name, depth),
        })
    }

    fn find_child(&self, parent: &str, name: &str, depth: usize) -> Option<String> {
        let path = format!("{parent}::{name}");
        let is_declared = self.modules.contains_key(&path)
            || self.types.contains_key(&path)
            || self.aliases.contains_key(&path)
            || self.constants.contains_key(&path)
            || self.functions.contains_key(&path);
        if is_declared {
            return Some(path);
        }
        let imports = self.modules.get(parent).filter(|_| depth < IMPORT_DEPTH_MAX)?;
        if let Some(target) = imports.names.get(name) {
            return self.resolve_segments(parent, target, depth + 1);
        }
        let mut globs =
            imports.globs.iter().filter_map(|glob| self.resolve_segments(parent, glob, depth + 1));
        globs.find_map(|module| self.find_child(&module, name, depth + 1))
    }
}

pub fn crate_name(path: &str) -> &str {
    path.split("::").next().unwrap()
}

/// Whether a declaration is neither for tests nor commented as part of an unreleased version.
pub fn is_released(attributes: &[Attribute]) -> bool {
    let comment = attribute_text(attributes, "doc");
    let mut versions =
        comment.split("Since `ClusterVersion::").skip(1).filter_map(|rest| rest.split('`').next());
    let condition = attribute_text(attributes, "cfg");
    let is_for_tests = condition.contains("test") && !condition.contains("not");
    !is_for_tests && !versions.any(is_unreleased)
}

/// The contents of all attributes with this name.
pub fn attribute_text(attributes: &[Attribute], name: &str) -> String {
    let text = |attribute: &Attribute| match &attribute.meta {
        syn::Meta::NameValue(syn::MetaNameValue { value: Expr::Lit(value), .. }) => literal_value(&value.lit),
        meta => meta.to_token_stream().to_string(),
    };
    attributes.iter().filter(|attribute| attribute.path().is_ident(name)).map(text).collect()
}

fn literal_value(literal: &Lit) -> String {
    match literal {
        Lit::Str(text) => text.value(),
        Lit::Int(number) => number.base10_digits().to_owned(),
        other => other.to_token_stream().to_string(),
    }
}

fn read(file: &Path) -> String {
    fs::read_to_string(file).unwrap_or_else(|error| panic!("{}: {error}", file.display()))
}

/// Keeps items of the same name, which different functions or traits may declare.
fn insert<T>(items: &mut BTreeMap<String, Scoped<T>>, mut path: String, scope: &Scope, item: T) {
    while items.contains_key(&path) {
        path.push('\'');
    }
    items.insert(path, Scoped { scope: scope.clone(), item });
}

impl Imports {
    fn add(&mut self, prefix: &[String], tree: &UseTree) {
        let joined = |name: &Ident| [prefix, &[name.to_string()]].concat();
        match tree {
            UseTree::Path(path) => self.add(&joined(&path.ident), &path.tree),
            UseTree::Group(group) => group.items.iter().for_each(|tree| self.add(prefix, tree)),
            UseTree::Glob(_) => self.globs.push(prefix.to_vec()),
            UseTree::Name(name) if name.ident == "self" => {
                self.names.insert(prefix.last().unwrap().clone(), prefix.to_vec());
            }
            UseTree::Name(name) => {
                self.names.insert(name.ident.to_string(), joined(&name.ident));
            }
            UseTree::Rename(name) => {
                self.names.insert(name.rename.to_string(), joined(&name.ident));
            }
        }
    }
}

/// Adds the items of a module, including those inside its functions.
struct Collector<'a> {
    workspace: &'a mut Workspace,
    scope: Scope,
}

impl Collector<'_> {
    fn path(&self, name: &Ident) -> String {
        format!("{}::{name}", self.scope.module)
    }

    fn add_type(&mut self, item: DeriveInput) {
        if is_released(&item.attrs) {
            let path = self.path(&item.ident);
            insert(&mut self.workspace.types, path, &self.scope, item);
        }
    }

    fn add_constant(&mut self, name: &Ident, ty: &Type, value: &Expr) {
        let path = self.path(name);
        insert(&mut self.workspace.constants, path, &self.scope, (ty.clone(), value.clone()));
    }

    fn add_submodule(&mut self, item: &syn::ItemMod) {
        let module = self.path(&item.ident);
        if let Some((_, items)) = &item.content {
            return self.workspace.add_module(Scope { module, ..self.scope.clone() }, items);
        }
        let mut path = self.scope.file.ancestors().find(|path| path.ends_with("src")).unwrap().to_owned();
        path.extend(module.split("::").skip(1));
        let file = path.with_extension("rs");
        self.workspace.add_file(module, if file.exists() { file } else { path.join("mod.rs") });
    }
}

impl Visit<'_> for Collector<'_> {
    fn visit_item(&mut self, item: &Item) {
        match item {
            Item::Mod(item) if is_released(&item.attrs) => self.add_submodule(item),
            Item::Use(item) => {
                self.workspace.modules.get_mut(&self.scope.module).unwrap().add(&[], &item.tree);
            }
            Item::Struct(item) => self.add_type(item.clone().into()),
            Item::Enum(item) => self.add_type(item.clone().into()),
            Item::Const(item) if is_released(&item.attrs) => {
                self.add_constant(&item.ident, &item.ty, &item.expr);
            }
            Item::Static(item) if is_released(&item.attrs) => {
                self.add_constant(&item.ident, &item.ty, &item.expr);
            }
            Item::Type(item) => {
                let path = self.path(&item.ident);
                insert(&mut self.workspace.aliases, path, &self.scope, item.clone());
            }
            Item::Fn(item) if is_released(&item.attrs) => {
                let path = self.path(&item.sig.ident);
                insert(
                    &mut self.workspace.functions,
                    path,
                    &self.scope,
                    (item.sig.clone(), (*item.block).clone()),
                );
                self.visit_block(&item.block);
            }
            Item::Impl(item) if is_released(&item.attrs) => {
                self.workspace.impls.push(Scoped { scope: self.scope.clone(), item: item.clone() });
                self.visit_item_impl(item);
            }
            Item::Macro(item) => {
                macros::declared_types(&item.mac).into_iter().for_each(|item| self.add_type(item));
                self.workspace.sections.extend(macros::snapshot_sections(&item.mac));
            }
            _ => {}
        }
    }
}

struct Literals<'a> {
    workspace: &'a Workspace,
    scope: &'a Scope,
    values: Vec<String>,
}

impl Visit<'_> for Literals<'_> {
    fn visit_expr(&mut self, expr: &Expr) {
        match expr {
            Expr::Lit(syn::ExprLit { attrs, .. }) | Expr::Tuple(syn::ExprTuple { attrs, .. })
                if !is_released(attrs) => {}
            Expr::Lit(literal) => self.values.push(literal_value(&literal.lit)),
            Expr::Path(name) => {
                let path = self.workspace.resolve(self.scope, &name.path).unwrap_or_default();
                if let Some(Scoped { scope, item: (_, value) }) = self.workspace.constants.get(&path) {
                    self.values.extend(self.workspace.literals(scope, value));
                }
            }
            Expr::Macro(call) if call.mac.path.is_ident("include_str") => {
                let name: syn::LitStr = call.mac.parse_body().unwrap();
                self.values.push(read(&self.scope.file.with_file_name(name.value())));
            }
            _ => visit::visit_expr(self, expr),
        }
    }
}
