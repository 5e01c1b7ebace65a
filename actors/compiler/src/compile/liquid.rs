//! Translates Liquid's conditions into rules, and recognises the merge tags of other tools.

/// The opening and closing delimiters of merge tags that are not ours.
const FOREIGN_DELIMITERS: [(&str, &str); 8] = [
    ("*|", "|*"),
    ("%%", "%%"),
    ("${", "}"),
    ("{!", "}"),
    ("{#", "#}"),
    ("<%", "%>"),
    ("[%", "%]"),
    ("[[", "]]"),
];
const MERGE_TAG_BYTES_MAX: usize = 80;
/// Layouts and HTML editors escape these characters, also inside a tag.
const ENTITIES: [(&str, &str); 5] =
    [("&lt;", "<"), ("&gt;", ">"), ("&quot;", "\""), ("&#39;", "'"), ("&amp;", "&")];

/// Rewrites `and`, `or`, `blank`, `nil` and bare attributes. `is_valid` reports whether a rule compiles, which reveals their types.
pub fn to_rule(condition: &str, is_valid: &dyn Fn(&str) -> bool) -> String {
    let condition = ENTITIES.iter().fold(condition.to_owned(), |text, (entity, ch)| text.replace(entity, ch));
    let mut rest = condition.as_str();
    let mut rule = String::new();
    let mut depth = 0;
    // Liquid has no precedence: `a and b or c` means `a and (b or c)`.
    while let Some((operand, operator, after)) = split_at_operator(rest) {
        rule += &format!("({}) {operator} (", operand_to_rule(operand.trim(), is_valid));
        rest = after;
        depth += 1;
    }
    format!("{rule}{}{}", operand_to_rule(rest.trim(), is_valid), ")".repeat(depth))
}

/// A merge tag of another tool in the text, such as `*|UNSUB|*`.
pub fn find_foreign_tag(text: &str) -> Option<&str> {
    text.match_indices(['*', '%', '$', '{', '<', '[']).find_map(|(start, _)| {
        let candidate = &text[start..text.floor_char_boundary(start + MERGE_TAG_BYTES_MAX)];
        let (open, close) = FOREIGN_DELIMITERS.into_iter().find(|(open, _)| candidate.starts_with(open))?;
        let (name, _) = candidate[open.len()..].split_once(close)?;
        let is_name = name.contains(|ch: char| ch.is_ascii_alphabetic()) && !name.contains('{');
        is_name.then(|| &candidate[..open.len() + name.len() + close.len()])
    })
}

/// Splits at the first `and` or `or` outside quotes and parentheses, and returns it as a rule's operator.
fn split_at_operator(text: &str) -> Option<(&str, &'static str, &str)> {
    let mut quote = None;
    let mut depth = 0_i32;
    for (at, ch) in text.char_indices() {
        match (quote, ch) {
            (Some(open), _) => quote = quote.filter(|_| open != ch),
            (None, '\'' | '"') => quote = Some(ch),
            (None, '(') => depth += 1,
            (None, ')') => depth -= 1,
            _ if depth == 0 && ch.is_ascii_whitespace() => {
                match text[at + 1..].split_once(char::is_whitespace) {
                    Some(("and", after)) => return Some((&text[..at], "&&", after)),
                    Some(("or", after)) => return Some((&text[..at], "||", after)),
                    _ => {}
                }
            }
            _ => {}
        }
    }
    None
}

fn operand_to_rule(operand: &str, is_valid: &dyn Fn(&str) -> bool) -> String {
    for (operator, negation) in [("==", "!"), ("!=", "")] {
        let Some((name, keyword)) = operand.split_once(operator) else { continue };
        let name = name.trim();
        let blank_values: &[&str] = match keyword.trim() {
            "blank" => &["''", "false"],
            "nil" => &[],
            _ => continue,
        };
        let tests =
            blank_values.iter().map(|value| format!("{name} != {value}")).filter(|test| is_valid(test));
        let is_present = tests.fold(format!("has({name})"), |rule, test| format!("{rule} && {test}"));
        return format!("{negation}({is_present})");
    }
    let is_name = operand.chars().all(|ch| ch.is_ascii_alphanumeric() || matches!(ch, '_' | '.'));
    if is_name && !is_valid(operand) { format!("has({operand})") } else { operand.to_owned() }
}
