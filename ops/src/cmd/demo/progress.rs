//! Shows how far the history has come, in the terminal and in the console's banner.

use super::world::World;
use crate::output::{print_status, progress_bar};
use indicatif::ProgressBar;
use node::Embedding;
use node::embedding::Banner;

/// The number of lines that replace the bar in a log or a pipe.
const LINES: u32 = 10;

/// The progress of one history. Dropping it removes the bar and the banner.
pub struct Progress<'a> {
    world: &'a World,
    embedding: &'a Embedding,
    bar: ProgressBar,
}

impl<'a> Progress<'a> {
    pub fn new(world: &'a World, embedding: &'a Embedding) -> Self {
        Progress { world, embedding, bar: progress_bar(world.days.into(), "days") }
    }

    /// Prints a line above the bar.
    pub fn print(&self, text: &str) {
        self.bar.suspend(|| print_status(&text));
    }

    /// Shows the day that is being played, which counts from 0.
    pub fn show_day(&self, day: u32) {
        let days = self.world.days;
        let text = if day < days {
            format!("Playing day {} of {days}: {}.", day + 1, self.world.date(day))
        } else {
            "Playing today, and completing the reports.".to_owned()
        };

        self.bar.set_prefix(self.world.date(day).to_string());
        self.bar.set_position(day.into());
        if self.bar.is_hidden() && (day.is_multiple_of(days.div_ceil(LINES)) || day == days) {
            print_status(&text);
        }
        self.show_banner(day, text);
    }

    pub fn show_rest(&self, day: u32) {
        let text = format!("The history rests on {} while the phone is in use.", self.world.date(day));
        self.print(&text);
        self.show_banner(day, text);
    }

    fn show_banner(&self, day: u32, text: String) {
        let progress = Some(f64::from(day) / f64::from(self.world.days + 1));
        self.embedding.set_banner(Some(Banner { text, progress }));
    }
}

impl Drop for Progress<'_> {
    fn drop(&mut self) {
        self.bar.finish_and_clear();
        self.embedding.set_banner(None);
    }
}
