//! The block `rich_text`: a paragraph with `**bold**` and `[label](URL)`. Other Markdown stays literal.

use playbook::conditions::{Syntax, Token, tokens};
use playbook::placeholder::Piece;

/// The block's key.
pub const KEY: &str = "rich_text";
/// How a link's target may begin.
const LINK_STARTS: [&str; 5] = ["https://", "http://", "mailto:", "tel:", "{{"];

/// Converts the markup in a template whose literal text is already escaped.
pub fn to_html(escaped: &str) -> String {
    with_links(&with_bold(escaped))
}

fn with_bold(template: &str) -> String {
    let markers: Vec<usize> = mask(template).match_indices("**").map(|(offset, _)| offset).collect();
    let mut html = String::new();
    let mut copied = 0;
    for &[start, end] in markers.as_chunks().0 {
        html.extend([&template[copied..start], "<strong>", &template[start + 2..end], "</strong>"]);
        copied = end + 2;
    }
    html + &template[copied..]
}

fn with_links(template: &str) -> String {
    let masked = mask(template);
    let mut html = String::new();
    let mut copied = 0;
    let mut searched = 0;
    while let Some(middle) = masked[searched..].find("](").map(|offset| searched + offset)
        && let Some(end) = masked[middle..].find(')').map(|offset| middle + offset)
    {
        let url = &template[middle + 2..end];
        let is_url = LINK_STARTS.iter().any(|start| url.starts_with(start))
            && !masked[middle..end].contains([' ', '<']);
        if let Some(start) = masked[searched..middle].rfind('[').filter(|_| is_url) {
            let start = searched + start;
            html.extend([
                &template[copied..start],
                "<a href=\"",
                url,
                "\">",
                &template[start + 1..middle],
                "</a>",
            ]);
            copied = end + 1;
        }
        searched = end + 1;
    }
    html + &template[copied..]
}

/// The template with each byte of its placeholders and conditions replaced, so that markup is found only in literal text.
fn mask(template: &str) -> String {
    let masked = tokens(template, Syntax::Basic).into_iter().map(|token| match token {
        Token::Piece(Piece::Literal(literal)) => literal.to_owned(),
        Token::Piece(piece) => "x".repeat(piece.source().len()),
        Token::Tag { source, .. } => "x".repeat(source.len()),
    });
    masked.collect()
}
