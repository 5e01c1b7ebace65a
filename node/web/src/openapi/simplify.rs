//! Rewrites schemas into the subset of OpenAPI 3.1 that all client generators support.

use serde_json::{Map, Value as Json, json};

/// Rewrites a schema and its subschemas.
pub fn simplify_schema(schema: &mut Json) {
    match schema {
        Json::Bool(true) => *schema = json!({}),
        Json::Object(fields) => {
            // A boolean `additionalProperties` is valid in OpenAPI too.
            let additional =
                fields.get_mut("additionalProperties").filter(|additional| !additional.is_boolean());
            additional.into_iter().for_each(simplify_schema);
            fields.get_mut("items").into_iter().for_each(simplify_schema);
            for combinator in ["anyOf", "oneOf", "allOf"] {
                let subschemas = fields.get_mut(combinator).and_then(Json::as_array_mut);
                subschemas.into_iter().flatten().for_each(simplify_schema);
            }
            let properties = fields.get_mut("properties").and_then(Json::as_object_mut);
            properties.into_iter().flat_map(Map::values_mut).for_each(simplify_schema);
            rewrite(fields);
        }
        _ => {}
    }
}

fn rewrite(fields: &mut Map<String, Json>) {
    // A default makes a field look as if it were always present.
    fields.remove("default");
    if let Some(constant) = fields.remove("const") {
        fields.insert("enum".into(), json!([constant]));
    }
    merge_string_variants(fields);
    normalise_integer_format(fields);
}

/// Merges a `oneOf` of individually documented strings into one `enum`.
fn merge_string_variants(fields: &mut Map<String, Json>) {
    let Some(Json::Array(variants)) = fields.get("oneOf") else { return };
    let is_string_enum = |variant: &Json| variant["type"] == "string" && variant["enum"].is_array();
    if !variants.iter().all(is_string_enum) {
        return;
    }
    let values: Vec<Json> =
        variants.iter().flat_map(|variant| variant["enum"].as_array().cloned().unwrap_or_default()).collect();
    let variant_docs = variants.iter().filter_map(|variant| {
        let doc = variant["description"].as_str()?;
        Some(format!("\n* `{}`: {doc}", variant["enum"][0].as_str()?))
    });
    let description = fields.get("description").and_then(Json::as_str).unwrap_or_default();
    let description = format!("{description}{}", variant_docs.collect::<String>());
    fields.remove("oneOf");
    fields.insert("type".into(), json!("string"));
    fields.insert("enum".into(), Json::Array(values));
    fields.insert("description".into(), json!(description.trim()));
}

/// Removes `null` from a nullable schema.
pub fn without_null(schema: &Json) -> Json {
    if let Some([inner, null]) = schema["anyOf"].as_array().map(Vec::as_slice)
        && null["type"] == "null"
    {
        return inner.clone();
    }
    let mut schema = schema.clone();
    if let Some([kind, null]) = schema["type"].as_array().map(Vec::as_slice)
        && null == "null"
    {
        schema["type"] = kind.clone();
    }
    schema
}

/// OpenAPI has only signed 32-bit and 64-bit integers.
fn normalise_integer_format(fields: &mut Map<String, Json>) {
    let format = fields.get("format").and_then(Json::as_str);
    let supported = match format {
        Some("int8" | "int16" | "int32" | "uint8" | "uint16") => "int32",
        Some("int" | "int64" | "uint" | "uint32" | "uint64") => "int64",
        _ => return,
    };
    fields.insert("format".into(), json!(supported));
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn schemas_are_rewritten_to_the_portable_subset() {
        let check = |mut schema: Json, expected: Json| {
            simplify_schema(&mut schema);
            assert_eq!(schema, expected);
        };
        check(json!(true), json!({}));
        check(
            json!({"type": ["integer", "null"], "format": "uint64", "minimum": 0, "default": null}),
            json!({"type": ["integer", "null"], "format": "int64", "minimum": 0}),
        );
        check(
            json!({"description": "Who.", "oneOf": [
                {"type": "string", "const": "customer", "description": "The customer."},
                {"type": "string", "const": "agent", "description": "An agent."}
            ]}),
            json!({"description": "Who.\n* `customer`: The customer.\n* `agent`: An agent.", "type": "string",
                   "enum": ["customer", "agent"]}),
        );
        check(
            json!({"properties": {"of": {"const": "all"}}, "additionalProperties": false}),
            json!({"properties": {"of": {"enum": ["all"]}}, "additionalProperties": false}),
        );
        check(json!({"type": "array", "items": true}), json!({"type": "array", "items": {}}));
    }

    #[test]
    fn values_are_distinguished_from_null() {
        let reference = json!({"$ref": "#/components/schemas/StageWord"});
        assert_eq!(without_null(&json!({"anyOf": [reference, {"type": "null"}]})), reference);
        assert_eq!(without_null(&reference), reference);
        let text = json!({"type": "string", "minLength": 1});
        assert_eq!(without_null(&json!({"type": ["string", "null"], "minLength": 1})), text);
        assert_eq!(without_null(&text), text);
    }
}
