//! Reads the macro calls that declare formats. They are recognised by their syntax, so their names don't matter.

use super::workspace::is_released;
use quote::ToTokens;
use syn::parse::{ParseStream, Peek};
use syn::{Attribute, DeriveInput, Field, Ident, LitInt, Macro, Token, Type, parse_quote, token};

/// An enum with named values, or the structs of a playbook's sections.
pub fn declared_types(call: &Macro) -> Vec<DeriveInput> {
    if let Ok(declaration) = call.parse_body() {
        return vec![declaration];
    }
    parse_repeated(call, |input| {
        let attributes = input.call(Attribute::parse_outer)?;
        input.parse::<Ident>()?;
        input.parse::<Token![:]>()?;
        let name: Ident = input.parse()?;
        skip_to(input, token::Brace)?;

        let entries;
        syn::braced!(entries in input);
        let fields = entries.parse_terminated(parse_entry, Token![;])?.into_iter().flatten();
        Ok(Some(
            parse_quote!(#(#attributes)* #[derive(Serialize, Deserialize)] struct #name { #(#fields),* }),
        ))
    })
}

/// The field of an entry in the table of keys, if it has one.
fn parse_entry(input: ParseStream) -> syn::Result<Option<Field>> {
    let mut attributes = input.call(Attribute::parse_outer)?;
    let Some(name) = input.parse::<Option<Ident>>()? else {
        return skip_to(input, Token![;]).map(|_| None);
    };
    skip_to(input, Token![:])?;
    input.parse::<Token![:]>()?;
    let ty: Type = input.parse()?;
    let options = skip_to(input, Token![;])?;

    if options.starts_with("asomitted") {
        let is_option = ty.to_token_stream().to_string().starts_with("Option");
        let is_unset = if is_option { "Option::is_none" } else { "Vec::is_empty" };
        attributes.push(parse_quote!(#[serde(default, skip_serializing_if = #is_unset)]));
    }
    if let Some((version, _)) = options.split_once(",since(").and_then(|(_, rest)| rest.split_once(')')) {
        let comment = format!("Since `{version}`");
        attributes.push(parse_quote!(#[doc = #comment]));
    }
    Ok(Some(parse_quote!(#(#attributes)* #name: #ty)))
}

/// Returns the skipped text, without spaces.
fn skip_to(input: ParseStream, end: impl Peek) -> syn::Result<String> {
    let mut text = String::new();
    while !input.peek(end) {
        text += &input
            .step(|cursor| cursor.token_tree().ok_or_else(|| cursor.error("it ends early")))?
            .to_string();
    }
    Ok(text.replace(' ', ""))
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
