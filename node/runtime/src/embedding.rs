//! What a program that embeds nodes, such as the demo, supplies while they run: the console's banner, a tour and pages of its own.
//!
//! None of it is stored or replicated. The nodes of one process share the handle.

use parking_lot::RwLock;
use playbook::base::customer_id::CustomerId;
use serde::{Deserialize, Serialize};
use std::sync::Arc;
use std::sync::mpsc::{Receiver, SyncSender, sync_channel};

/// The erased ids that may wait for the embedding program. It misses further ones.
const ERASURES_MAX: usize = 16_384;

/// The shared handle. By default it supplies nothing.
#[derive(Clone, Debug, Default)]
pub struct Embedding(Arc<RwLock<Supplied>>);

#[derive(Debug, Default)]
struct Supplied {
    banner: Option<Banner>,
    tour: Arc<Tour>,
    pages: Option<Arc<dyn Pages>>,
    erasures: Option<SyncSender<CustomerId>>,
}

/// What the console serves below `/console/demo/`, to users who may see customers.
pub trait Pages: std::fmt::Debug + Send + Sync {
    /// The resource with this name, for a request with these query parameters.
    fn get(&self, name: &str, parameter: &dyn Fn(&str) -> String) -> Option<Resource>;
}

/// A response of [`Pages`].
pub enum Resource {
    /// Trusted HTML, which the console puts into its layout.
    Page {
        title: &'static str,
        html: &'static str,
    },
    File {
        content_type: &'static str,
        body: String,
    },
}

/// A line at the top of every page, after the option `console_banner`.
#[derive(Clone, Debug, PartialEq)]
pub struct Banner {
    pub text: String,
    /// The finished share of some work, from 0 to 1.
    pub progress: Option<f64>,
}

/// A guide to the console's pages.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Tour {
    /// The links that Home lists.
    pub stops: Vec<TourStop>,
    pub notes: Vec<PageNote>,
}

/// One link of a [`Tour`].
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct TourStop {
    pub title: String,
    /// What to look for on the page.
    pub text: String,
    /// The page's path, with any query and fragment.
    pub link: String,
}

/// What the node can't know itself, shown at the top of a page.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct PageNote {
    /// The page's path, without a query.
    pub path: String,
    pub title: String,
    pub text: String,
    pub tables: Vec<NoteTable>,
}

/// A table of a [`PageNote`]. The first column names the rows, and the others hold figures.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct NoteTable {
    pub columns: Vec<String>,
    pub rows: Vec<NoteRow>,
}

/// A row of a [`NoteTable`].
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct NoteRow {
    pub cells: Vec<String>,
    /// The page that the first cell links to.
    pub link: Option<String>,
    /// A warning beside the first cell.
    pub warning: Option<String>,
}

impl Embedding {
    pub fn banner(&self) -> Option<Banner> {
        self.0.read().banner.clone()
    }

    pub fn set_banner(&self, banner: Option<Banner>) {
        self.0.write().banner = banner;
    }

    pub fn tour(&self) -> Arc<Tour> {
        Arc::clone(&self.0.read().tour)
    }

    pub fn set_tour(&self, tour: Tour) {
        self.0.write().tour = Arc::new(tour);
    }

    pub fn pages(&self) -> Option<Arc<dyn Pages>> {
        self.0.read().pages.clone()
    }

    pub fn set_pages(&self, pages: Arc<dyn Pages>) {
        self.0.write().pages = Some(pages);
    }

    /// Receives the ids of erased customers, some more than once, so that the program's calls do not create them again.
    pub fn watch_erasures(&self) -> Receiver<CustomerId> {
        let (sender, receiver) = sync_channel(ERASURES_MAX);
        self.0.write().erasures = Some(sender);
        receiver
    }

    /// Passes the ids to the receiver of [`Embedding::watch_erasures`], if there is one.
    pub fn report_erasure(&self, ids: &[CustomerId]) {
        if let Some(sender) = &self.0.read().erasures {
            ids.iter().for_each(|id| drop(sender.try_send(id.clone())));
        }
    }
}
