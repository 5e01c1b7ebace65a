//! The console's components, for a page that is written to a file.

pub use crate::chart::{Annotation, Point, annotated_columns};
pub use crate::formatting::{format_count, format_decimal, format_number, percent, with_code_spans};
pub use crate::ui::{Header, Tone, card, figure, notice};

use crate::{assets, layout};
use maud::{Html, html};

/// A whole page that contains its styles, and has no menu and no script.
pub fn document(title: &str, body: &Html) -> String {
    layout::document(title, &assets::inline_styles(), false, &html! {}, body).into_string()
}
