//! Reads the macro calls that declare formats. They are recognised by their syntax, so their names don't matter.

use super::workspace::is_released;
use syn::parse::ParseStream;
use syn::{Attribute, DeriveInput, FieldsNamed, Ident, LitInt, Macro, Token, parse_quote};

/// An enum with named values, or the structs of a playbook's sections.
pub fn declared_types(call: &Macro) -> Vec<DeriveInput> {
    if let Ok(declaration) = call.parse_body() {
        return vec![declaration];
    }
    parse_repeated(call, |input| {
        let attributes = input.call(Attribute::parse_outer)?;
        let name: Ident = input.parse()?;
        let fields: FieldsNamed = input.parse()?;
        Ok(Some(parse_quote!(#(#attributes)* #[derive(Serialize, Deserialize)] struct #name #fields)))
    })
}

/// The released rows of a table of `NUMBER => field,`.
pub fn snapshot_sections(call: &Macro) -> Vec<(u8, Ident)> {
    parse_repeated(call, |input| {
        let attributes = input.call(Attribute::parse_outer)?;
        let number = input.parse::<LitInt>()?.base10_parse()?;
        input.parse::<Token![=>]>()?;
        let field = input.parse()?;
        input.parse::<Option<Token![,]>>()?;
        Ok(is_released(&attributes).then_some((number, field)))
    })
}

/// Returns nothing if the call has another syntax.
fn parse_repeated<T>(call: &Macro, parse: fn(ParseStream) -> syn::Result<Option<T>>) -> Vec<T> {
    let parse_all = |input: ParseStream| {
        let mut items = Vec::new();
        while !input.is_empty() {
            items.extend(parse(input)?);
        }
        Ok(items)
    };
    call.parse_body_with(parse_all).unwrap_or_default()
}
