//! Rewrites schemas into the subset of OpenAPI 3.1 that all client generators support.

use serde_json::{Map, Value as Json, json};

/// Rewrites a schema and all that lie within.
pub fn make_plain(schema: &mut Json) {
    match schema {
        Json::Bool(true) => *schema = json!({}),
        Json::Object(fields) => {
            // Whether there may be other fields is a truth in OpenAPI as well.
            let others = fields.get_mut("additionalProperties").filter(|others| !others.is_boolean());
            others.into_iter().for_each(make_plain);
            fields.get_mut("items").into_iter().for_each(make_plain);
            for several in ["anyOf", "oneOf", "allOf"] {
                let ways = fields.get_mut(several).and_then(Json::as_array_mut);
                ways.into_iter().flatten().for_each(make_plain);
            }
            let properties = fields.get_mut("properties").and_then(Json::as_object_mut);
            properties.into_iter().flat_map(Map::values_mut).for_each(make_plain);
            rewrite(fields);
        }
        _ => {}
    }
}

fn rewrite(fields: &mut Map<String, Json>) {
    // A default makes a field look as if it were always there.
    fields.remove("default");
    if let Some(word) = fields.remove("const") {
        fields.insert("enum".into(), json!([word]));
    }
    join_words(fields);
    write_width(fields);
}

/// Words that are described one by one are one list of words.
fn join_words(fields: &mut Map<String, Json>) {
    let Some(Json::Array(ways)) = fields.get("oneOf") else { return };
    let is_word = |way: &Json| way["type"] == "string" && way["enum"].is_array();
    if !ways.iter().all(is_word) {
        return;
    }
    let words: Vec<Json> =
        ways.iter().flat_map(|way| way["enum"].as_array().cloned().unwrap_or_default()).collect();
    let meanings = ways.iter().filter_map(|way| {
        let meaning = way["description"].as_str()?;
        Some(format!("\n* `{}`: {meaning}", way["enum"][0].as_str()?))
    });
    let description = fields.get("description").and_then(Json::as_str).unwrap_or_default();
    let description = format!("{description}{}", meanings.collect::<String>());
    fields.remove("oneOf");
    fields.insert("type".into(), json!("string"));
    fields.insert("enum".into(), Json::Array(words));
    fields.insert("description".into(), json!(description.trim()));
}

/// The schema of something, from that of the same or null.
pub fn without_null(schema: &Json) -> Json {
    if let Some([something, null]) = schema["anyOf"].as_array().map(Vec::as_slice)
        && null["type"] == "null"
    {
        return something.clone();
    }
    let mut schema = schema.clone();
    if let Some([kind, null]) = schema["type"].as_array().map(Vec::as_slice)
        && null == "null"
    {
        schema["type"] = kind.clone();
    }
    schema
}

/// OpenAPI knows whole numbers of 32 and of 64 bits, with a sign.
fn write_width(fields: &mut Map<String, Json>) {
    let format = fields.get("format").and_then(Json::as_str);
    let plain = match format {
        Some("int8" | "int16" | "int32" | "uint8" | "uint16") => "int32",
        Some("int" | "int64" | "uint" | "uint32" | "uint64") => "int64",
        _ => return,
    };
    fields.insert("format".into(), json!(plain));
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_can_be_said_in_several_ways_is_said_in_the_plain_one() {
        let check = |mut schema: Json, expected: Json| {
            make_plain(&mut schema);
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
        let word = json!({"$ref": "#/components/schemas/StageWord"});
        assert_eq!(without_null(&json!({"anyOf": [word, {"type": "null"}]})), word);
        assert_eq!(without_null(&word), word);
        let text = json!({"type": "string", "minLength": 1});
        assert_eq!(without_null(&json!({"type": ["string", "null"], "minLength": 1})), text);
        assert_eq!(without_null(&text), text);
    }
}
