//! Describes types as serde sees them: serialised names, order, types and attributes.
//!
//! Each struct or enum takes one line, under a label such as `#1a2b3c4d`, by which other lines refer to it. The label hashes the
//! line without its references, so a change affects only the type and its direct users. Aliases, pointers and newtypes are inlined.
//! Field names count in positional formats too: only they reveal that two fields of one type have swapped places.

use super::Inventory;
use super::workspace::{Scope, Scoped, Workspace, attribute_text, is_released};
use quote::ToTokens;
use std::collections::{BTreeMap, BTreeSet};
use syn::punctuated::Punctuated;
use syn::{
    Attribute, Data, DeriveInput, Fields, GenericArgument, Meta, PathArguments, Token, Type, parse_quote,
};
use xxhash_rust::xxh3::xxh3_64;

/// Encloses the path of a referenced type until its label is known.
const REFERENCE: char = '\0';

/// The contents of `#[serde(…)]`.
type Options = BTreeMap<String, String>;

pub struct Shapes<'a> {
    workspace: &'a Workspace,
    /// The described types, by path.
    bodies: BTreeMap<String, String>,
}

impl<'a> Shapes<'a> {
    pub fn new(workspace: &'a Workspace) -> Self {
        Shapes { workspace, bodies: BTreeMap::new() }
    }

    /// Adds a type and all that it refers to. Returns its label.
    pub fn add(&mut self, path: &str) -> String {
        if !self.bodies.contains_key(path) {
            let Scoped { scope, item } = &self.workspace.types[path];
            let arguments = (0..).map(|index| format!("${index}"));
            let body = Writer::new(self.workspace, scope).bind(&item.generics, arguments).body(item);
            self.bodies.insert(path.to_owned(), body.clone());
            self.link(&body);
        }
        if is_newtype(&self.workspace.types[path].item) {
            return "newtype".to_owned();
        }
        let outline = String::from_iter(self.bodies[path].split(REFERENCE).step_by(2));
        format!("#{:08x}", xxh3_64(outline.as_bytes()) as u32)
    }

    /// Describes a use of a type, and adds all that it refers to.
    pub fn describe(&mut self, scope: &Scope, ty: &Type) -> String {
        self.link(&Writer::new(self.workspace, scope).shape(ty))
    }

    pub fn finish(mut self) -> Inventory {
        let bodies = self.bodies.clone().into_iter();
        bodies.map(|(path, body)| (format!("{} {}", self.add(&path), self.link(&body)), path)).collect()
    }

    fn link(&mut self, text: &str) -> String {
        let parts = text.split(REFERENCE).enumerate();
        parts.map(|(index, part)| if index % 2 == 1 { self.add(part) } else { part.to_owned() }).collect()
    }
}

pub fn derives(item: &DeriveInput, name: &str) -> bool {
    attribute_text(&item.attrs, "derive").contains(name)
}

pub fn type_arguments(path: &syn::Path) -> Vec<&Type> {
    let lists = path.segments.iter().filter_map(|segment| match &segment.arguments {
        PathArguments::AngleBracketed(list) => Some(&list.args),
        _ => None,
    });
    let types = lists.flatten().filter_map(|argument| match argument {
        GenericArgument::Type(ty) => Some(ty),
        _ => None,
    });
    types.collect()
}

/// Describes the contents of one declaration.
struct Writer<'a> {
    workspace: &'a Workspace,
    scope: &'a Scope,
    /// The shapes of its type parameters.
    parameters: BTreeMap<String, String>,
    /// The types that are being inlined, which ends recursion.
    ancestors: BTreeSet<String>,
}

impl<'a> Writer<'a> {
    fn new(workspace: &'a Workspace, scope: &'a Scope) -> Self {
        Writer { workspace, scope, parameters: BTreeMap::new(), ancestors: BTreeSet::new() }
    }

    fn bind(self, generics: &syn::Generics, arguments: impl IntoIterator<Item = String>) -> Self {
        let names = generics.type_params().map(|parameter| parameter.ident.to_string());
        Writer { parameters: names.zip(arguments).collect(), ..self }
    }

    fn body(&self, item: &DeriveInput) -> String {
        let options = serde_options(&item.attrs);
        let body = match &item.data {
            _ if options.contains_key("into") => "converted".to_owned(),
            Data::Struct(data) if is_newtype(item) => {
                data.fields.iter().filter_map(|field| self.field(field)).collect()
            }
            Data::Struct(data) => self.fields(&data.fields, options.get("rename_all")),
            Data::Enum(data) => {
                let variants = without_appended(&data.variants, |variant| !is_released(&variant.attrs));
                format!(
                    "enum {}",
                    join(variants.iter().map(|variant| self.variant(variant, &options)), " | ")
                )
            }
            Data::Union(_) => unreachable!("serde has no unions"),
        };
        body + &self.options(&options)
    }

    fn variant(&self, variant: &syn::Variant, container: &Options) -> String {
        let options = serde_options(&variant.attrs);
        let name = if container.contains_key("untagged") {
            "_".to_owned()
        } else {
            serialised_name(&variant.ident, &options, container.get("rename_all"))
        };
        let case = options.get("rename_all").or(container.get("rename_all_fields"));
        name + &self.fields(&variant.fields, case) + &self.options(&options)
    }

    fn fields(&self, fields: &Fields, case: Option<&String>) -> String {
        let is_omitted = |field: &syn::Field| {
            let options = serde_options(&field.attrs);
            let is_optional = options.contains_key("default") && options.contains_key("skip_serializing_if");
            // A second field turns a newtype into a sequence, even if it is skipped.
            options.contains_key("skip")
                || (is_optional && field.ident.is_some() && !is_released(&field.attrs))
        };
        let described = without_appended(fields, is_omitted).into_iter().filter_map(|field| {
            let shape = self.field(field)?;
            Some(match &field.ident {
                Some(name) if !serde_options(&field.attrs).contains_key("flatten") => {
                    format!("{}: {shape}", serialised_name(name, &serde_options(&field.attrs), case))
                }
                _ => shape,
            })
        });
        match fields {
            Fields::Named(_) => format!("{{{}}}", join(described, ", ")),
            Fields::Unnamed(_) => format!("({})", join(described, ", ")),
            Fields::Unit => String::new(),
        }
    }

    fn field(&self, field: &syn::Field) -> Option<String> {
        let options = serde_options(&field.attrs);
        (!options.contains_key("skip")).then(|| self.shape(&field.ty) + &self.options(&options))
    }

    fn options(&self, options: &Options) -> String {
        let describe = |(key, value): (&String, &String)| match key.as_str() {
            "rename" | "rename_all" | "rename_all_fields" | "transparent" | "borrow" | "bound" => {
                String::new()
            }
            _ if value.is_empty() => format!(" @{key}"),
            "from" | "try_from" | "into" => {
                format!(" @{key}({})", self.shape(&syn::parse_str(value).unwrap()))
            }
            "default" | "skip_serializing_if" | "with" | "serialize_with" | "deserialize_with" => {
                format!(" @{key}({})", self.function(key, value))
            }
            _ => format!(" @{key}({value})"),
        };
        options.iter().map(describe).collect()
    }

    /// A library's function is described by its name, and a default of ours by its literals.
    fn function(&self, option: &str, name: &str) -> String {
        let Some(path) = self.workspace.resolve(self.scope, &syn::parse_str(name).unwrap()) else {
            return name.rsplit("::").next().unwrap().to_owned();
        };
        match self.workspace.functions.get(&path) {
            Some(Scoped { scope, item: (_, block) }) if option == "default" => {
                self.workspace.literals(scope, &parse_quote!(#block)).join(" ")
            }
            _ => "custom".to_owned(),
        }
    }

    fn shape(&self, ty: &Type) -> String {
        match ty {
            Type::Reference(reference) => self.shape(&reference.elem),
            Type::Slice(slice) => format!("[{}]", self.shape(&slice.elem)),
            Type::Array(array) => {
                let length = self.workspace.literals(self.scope, &array.len).join(" ");
                format!("[{}; {length}]", self.shape(&array.elem))
            }
            Type::Tuple(tuple) => format!("({})", join(tuple.elems.iter().map(|ty| self.shape(ty)), ", ")),
            Type::Path(ty) => {
                let name = ty.path.segments.last().unwrap().ident.to_string();
                if let Some(argument) = self.parameters.get(&name) {
                    return argument.clone();
                }
                let arguments = Vec::from_iter(type_arguments(&ty.path).into_iter().map(|ty| self.shape(ty)));
                match self.workspace.resolve(self.scope, &ty.path) {
                    Some(path) => self.workspace_type(&path, arguments),
                    None => library_type(&name, &arguments),
                }
            }
            _ => "custom".to_owned(),
        }
    }

    fn workspace_type(&self, path: &str, arguments: Vec<String>) -> String {
        let mut ancestors = self.ancestors.clone();
        if !ancestors.insert(path.to_owned()) {
            return "recursive".to_owned();
        }
        let enter = |scope| Writer { ancestors, ..Writer::new(self.workspace, scope) };
        if let Some(Scoped { scope, item }) = self.workspace.aliases.get(path) {
            return enter(scope).bind(&item.generics, arguments).shape(&item.ty);
        }
        let Some(Scoped { scope, item }) = self.workspace.types.get(path) else {
            return "constant".to_owned();
        };
        let is_derived = derives(item, "Serialize") || derives(item, "Deserialize");
        match &item.data {
            _ if is_derived && is_newtype(item) => enter(scope).bind(&item.generics, arguments).body(item),
            _ if is_derived => with_arguments(&format!("{REFERENCE}{path}{REFERENCE}"), &arguments),
            // A hand-written encoding, which has sample bytes. Of its fields, only derived types are sure to be stored.
            Data::Struct(data) if arguments.is_empty() => {
                let writer = enter(scope);
                let fields = data.fields.iter().filter(|field| is_released(&field.attrs));
                let mut shapes = Vec::from_iter(fields.map(|field| writer.shape(&field.ty)));
                shapes.retain(|shape| is_newtype(item) || shape.contains(REFERENCE));
                with_arguments("custom", &shapes)
            }
            _ => with_arguments("custom", &arguments),
        }
    }
}

fn library_type(name: &str, arguments: &[String]) -> String {
    match (name, arguments) {
        ("Box" | "Arc" | "Rc" | "Cow" | "OnceLock", [inner]) => inner.clone(),
        ("Option", [inner]) => format!("{inner}?"),
        ("Vec" | "VecDeque", [inner]) => format!("[{inner}]"),
        ("BTreeSet" | "HashSet", _) => with_arguments("set", arguments),
        ("BTreeMap" | "HashMap" | "LiteMap" | "Map", _) => with_arguments("map", arguments),
        ("str" | "String" | "CompactString", _) => "string".to_owned(),
        _ if name.len() == 1 => "generic".to_owned(),
        ("Json" | "Value", _) => "json".to_owned(),
        _ => with_arguments(name, arguments),
    }
}

fn with_arguments(name: &str, arguments: &[String]) -> String {
    if arguments.is_empty() { name.to_owned() } else { format!("{name}<{}>", arguments.join(", ")) }
}

fn is_newtype(item: &DeriveInput) -> bool {
    let Data::Struct(data) = &item.data else { return false };
    let has_single_field = matches!(data.fields, Fields::Unnamed(_)) && data.fields.len() == 1;
    has_single_field || serde_options(&item.attrs).contains_key("transparent")
}

/// Drops new members from the end only. Anywhere else they would move the released ones.
fn without_appended<'a, T>(
    members: impl IntoIterator<Item = &'a T>,
    is_new: impl Fn(&T) -> bool,
) -> Vec<&'a T> {
    let mut members = Vec::from_iter(members);
    while members.pop_if(|member| is_new(member)).is_some() {}
    members
}

fn serde_options(attributes: &[Attribute]) -> Options {
    let mut options = Options::new();
    for attribute in attributes.iter().filter(|attribute| attribute.path().is_ident("serde")) {
        for meta in attribute.parse_args_with(Punctuated::<Meta, Token![,]>::parse_terminated).unwrap() {
            let value = match &meta {
                Meta::Path(_) => String::new(),
                Meta::List(list) => list.tokens.to_string(),
                Meta::NameValue(pair) => pair.value.to_token_stream().to_string().replace('"', ""),
            };
            let key = meta.path().to_token_stream().to_string();
            options.entry(key).and_modify(|values| *values += &format!(" {value}")).or_insert(value);
        }
    }
    options
}

fn serialised_name(name: &syn::Ident, options: &Options, case: Option<&String>) -> String {
    if let Some(name) = options.get("rename") {
        return name.clone();
    }
    let name = name.to_string().replace("r#", "");
    match case.map(String::as_str) {
        None => name,
        Some("snake_case") => {
            let separate = |ch: char| ch.is_uppercase().then_some('_').into_iter().chain(ch.to_lowercase());
            String::from_iter(name.chars().flat_map(separate)).trim_start_matches('_').to_owned()
        }
        Some(case) => format!("{case}({name})"),
    }
}

fn join(parts: impl Iterator<Item = String>, separator: &str) -> String {
    Vec::from_iter(parts).join(separator)
}
