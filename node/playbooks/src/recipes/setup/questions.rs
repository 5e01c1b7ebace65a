//! What the files leave open, and only their owner can declare. The command takes the answers as flags, and the console in a form.

use node_tables::TableError;
use node_tables::export::Role;

/// The answer that no column has what was asked for.
pub const NO_COLUMN: &str = "none";

playbook::string_enum! {
    /// Each is named after the flag of `rapport init`.
    #[derive(Clone, Copy, Debug, PartialEq, Eq)]
    pub enum Topic {
        /// The column of the customers with their ids.
        Id = "id",
        /// The table of products is one of plans.
        Plans = "plans",
        NoPlans = "no-plans",
        /// A category of the products whose rows are plans.
        PlanCategory = "plan-category",
        /// A column of the customers with a plan that they hold, or [`NO_COLUMN`].
        PlanColumn = "plan-column",
        PriceColumn = "price-column",
        /// What the prices of all plans pay for, or as `ID=PERIOD` that of one.
        Period = "period",
        PeriodColumn = "period-column",
        /// The column of the purchases with the day on which a plan is given up, or [`NO_COLUMN`].
        EndColumn = "end-column",
        /// A column of the purchases that refers to another file, although its numbers could match by chance.
        Link = "link",
    }
}

/// Keeps a question to a screen.
pub(super) const CHOICES_MAX: usize = 20;

/// A flag with its value, which may be empty.
pub type Answer = (Topic, String);

#[derive(Clone, Debug, Default)]
pub struct Answers(pub Vec<Answer>);

impl Answers {
    pub(super) fn about(&self, topic: Topic) -> impl Iterator<Item = &str> {
        self.0.iter().filter(move |(other, _)| *other == topic).map(|(_, value)| value.as_str())
    }

    pub(super) fn has(&self, topic: Topic) -> bool {
        self.about(topic).next().is_some()
    }

    /// The indexes of the columns that the answers about a topic name.
    pub(super) fn columns(&self, topic: Topic, names: &[String]) -> Result<Vec<usize>, TableError> {
        let position = |wanted: &str| {
            let found = names.iter().position(|name| name.to_lowercase() == wanted.to_lowercase());
            found.ok_or_else(|| {
                TableError::Format(format!("no column is called {wanted}; the file has {}", names.join(", ")))
            })
        };
        self.about(topic).filter(|name| *name != NO_COLUMN).map(position).collect()
    }
}

#[derive(Clone, Debug)]
pub struct Question {
    /// The file that it is about.
    pub role: Role,
    pub text: String,
    pub choices: Vec<Choice>,
    /// Whether several choices can hold together.
    pub allows_several: bool,
}

#[derive(Clone, Debug)]
pub struct Choice {
    pub label: String,
    pub answers: Vec<Answer>,
}

impl Choice {
    pub(super) fn new(label: impl Into<String>, topic: Topic, value: impl Into<String>) -> Choice {
        Choice { label: label.into(), answers: vec![(topic, value.into())] }
    }
}

/// Why the files give no playbook yet.
#[derive(Debug)]
pub enum SetupError {
    /// The file or its mapping must be changed.
    Unusable(Role, TableError),
    Open(Question),
}

impl SetupError {
    pub(super) fn of(role: Role) -> impl Fn(TableError) -> SetupError {
        move |error| SetupError::Unusable(role, error)
    }

    pub(super) fn new(role: Role, problem: impl Into<String>) -> SetupError {
        SetupError::Unusable(role, TableError::Format(problem.into()))
    }
}

/// Up to ten names, and the number of the others.
pub(super) fn list_some(names: impl IntoIterator<Item = String>) -> String {
    const SHOWN_MAX: usize = 10;

    let mut names = Vec::from_iter(names);
    let more = names.split_off(names.len().min(SHOWN_MAX)).len();
    names.join(", ") + &if more > 0 { format!(" and {more} more") } else { String::new() }
}
