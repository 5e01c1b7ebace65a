//! Gradient-boosted trees over binary features ([`crate::binary_features`]).
//!
//! Each tree fits the residuals of the previous ones (Friedman 2001), with second-order steps (Chen and Guestrin 2016). A row is
//! a bit set, so a split tests one bit and a histogram holds one sum per feature. Training is deterministic.

use serde::{Deserialize, Serialize};

/// Questions that a row can answer.
pub const QUESTIONS_MAX: usize = 512;
const WORD: usize = u64::BITS as usize;

/// The questions that are answered with yes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub struct Answers([u64; QUESTIONS_MAX / WORD]);

impl Answers {
    /// Answers a question with yes.
    pub fn insert(&mut self, question: u16) {
        self.0[usize::from(question) / WORD] |= 1 << (usize::from(question) % WORD);
    }

    /// Whether a question is answered with yes.
    pub fn has(&self, question: u16) -> bool {
        self.0[usize::from(question) / WORD] >> (usize::from(question) % WORD) & 1 == 1
    }

    /// Calls `each` with every question that is answered with yes.
    pub(super) fn each(&self, mut each: impl FnMut(usize)) {
        for (word, bits) in self.0.iter().enumerate() {
            let mut bits = *bits;
            while bits != 0 {
                each(word * WORD + bits.trailing_zeros() as usize);
                bits &= bits - 1;
            }
        }
    }
}

impl FromIterator<u16> for Answers {
    fn from_iter<I: IntoIterator<Item = u16>>(questions: I) -> Self {
        let mut answers = Answers::default();
        questions.into_iter().for_each(|one| answers.insert(one));
        answers
    }
}

/// What is still to be explained of rows: the slope of the loss, and its curvature.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub struct Rest {
    /// By how much, and which way, more would be better.
    pub slope: f64,
    /// How fast that changes; of squared errors 1 a row.
    pub curvature: f64,
}

impl Rest {
    fn plus(self, other: Rest) -> Rest {
        Rest { slope: self.slope + other.slope, curvature: self.curvature + other.curvature }
    }

    fn minus(self, other: Rest) -> Rest {
        Rest { slope: self.slope - other.slope, curvature: self.curvature - other.curvature }
    }
}

/// How trees grow.
#[derive(Clone, Copy, Debug)]
pub struct Growth {
    /// Questions from the root to a leaf at most.
    pub depth: usize,
    /// The part of its correction that a tree makes.
    pub rate: f64,
    /// Holds every correction near zero.
    pub ridge: f64,
    /// Curvature on each side of a question at least.
    pub side_min: f64,
    /// What a split has to take from the sum of squared errors at least.
    pub gain_min: f64,
}

/// A point of a tree: a question with a point for each answer, or a leaf.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
struct TreeNode {
    question: u16,
    /// Where a no leads; a yes leads to the point behind it. 0: this is a leaf.
    no: u16,
    /// The prediction for rows that reach this node.
    value: f32,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Tree(Vec<TreeNode>);

impl Tree {
    /// Grows a tree that explains as much of `rest` as it can. There are so many questions.
    pub fn grow(rows: &[Answers], rest: &[Rest], questions: usize, growth: Growth) -> Tree {
        let leaf = |sum: Rest| {
            let value = growth.rate * sum.slope / (sum.curvature + growth.ridge);
            TreeNode { question: 0, no: 0, value: value as f32 }
        };
        let all = rest.iter().fold(Rest::default(), |sum, one| sum.plus(*one));
        let mut nodes = vec![leaf(all)];
        let mut place = vec![0_u16; rows.len()];
        // The lowest points so far, with the sums of their rows.
        let mut lowest = vec![(0_usize, all)];
        for _ in 0..growth.depth {
            let yes = sums_of_yes(rows, rest, &place, lowest[0].0, lowest.len() * questions, questions);
            let mut below = Vec::new();
            for ((node, all), yes) in lowest.iter().zip(yes.chunks(questions.max(1))) {
                let Some((question, yes)) = best_split(*all, yes, growth) else { continue };
                (nodes[*node].question, nodes[*node].no) = (question as u16, nodes.len() as u16);
                for side in [all.minus(yes), yes] {
                    below.push((nodes.len(), side));
                    nodes.push(leaf(side));
                }
            }
            if below.is_empty() {
                break;
            }
            for (row, place) in rows.iter().zip(&mut place) {
                let node = nodes[usize::from(*place)];
                if node.no > 0 {
                    *place = node.no + u16::from(row.has(node.question));
                }
            }
            lowest = below;
        }
        Tree(nodes)
    }

    /// What it says of a row.
    pub fn value(&self, row: &Answers) -> f64 {
        let mut node = self.0[0];
        while node.no > 0 {
            node = self.0[usize::from(node.no + u16::from(row.has(node.question)))];
        }
        f64::from(node.value)
    }

    /// Calls `each` with every feature on the row's path and its contribution to the prediction. Returns the root's value.
    pub fn parts(&self, row: &Answers, mut each: impl FnMut(u16, f64)) -> f64 {
        let mut node = self.0[0];
        while node.no > 0 {
            let next = self.0[usize::from(node.no + u16::from(row.has(node.question)))];
            each(node.question, f64::from(next.value) - f64::from(node.value));
            node = next;
        }
        f64::from(self.0[0].value)
    }

    /// Whether it was grown for so many questions and leads from its root to leaves alone: a table may come from anywhere.
    pub fn is_sound(&self, questions: usize) -> bool {
        let leads_on = |(ix, node): (usize, &TreeNode)| {
            let (no, question) = (usize::from(node.no), usize::from(node.question));
            node.value.is_finite() && (no == 0 || no > ix && no + 1 < self.0.len() && question < questions)
        };
        !self.0.is_empty() && self.0.iter().enumerate().all(leads_on)
    }
}

/// For each of the lowest points and each question the sum over the rows that answer yes; `first` is the first of those points.
fn sums_of_yes(
    rows: &[Answers],
    rest: &[Rest],
    place: &[u16],
    first: usize,
    sums: usize,
    questions: usize,
) -> Vec<Rest> {
    let mut yes = vec![Rest::default(); sums];
    for ((row, rest), place) in rows.iter().zip(rest).zip(place) {
        let Some(at) = usize::from(*place).checked_sub(first) else { continue };
        let sums = &mut yes[at * questions..][..questions];
        row.each(|question| sums[question] = sums[question].plus(*rest));
    }
    yes
}

/// The question that explains most, and the sum of the rows that answer yes.
fn best_split(all: Rest, yes: &[Rest], growth: Growth) -> Option<(usize, Rest)> {
    let explained = |sum: Rest| sum.slope * sum.slope / (sum.curvature + growth.ridge);
    let mut best = (explained(all) * (1.0 + 1e-9) + growth.gain_min, None);
    for (question, yes) in yes.iter().enumerate() {
        let no = all.minus(*yes);
        let parted = explained(*yes) + explained(no);
        if yes.curvature.min(no.curvature) >= growth.side_min && parted > best.0 {
            best = (parted, Some((question, *yes)));
        }
    }
    best.1
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Question 0 counts only where question 1 is answered with no: a sum of questions can't say that.
    #[test]
    fn trees_find_an_interaction_of_two_features() {
        let rows: Vec<Answers> =
            (0..800_u16).map(|n| (0..3).filter(|bit| n >> bit & 1 == 1).collect()).collect();
        let truth = |row: &Answers| if row.has(0) && !row.has(1) { 3.0 } else { -1.0 };
        let growth = Growth { depth: 2, rate: 0.5, ridge: 1.0, side_min: 5.0, gain_min: 0.0 };
        let (mut told, mut trees) = (vec![0.0; rows.len()], Vec::new());
        for _ in 0..20 {
            let rest = |(row, told): (&Answers, &f64)| Rest { slope: truth(row) - told, curvature: 1.0 };
            let rest: Vec<Rest> = rows.iter().zip(&told).map(rest).collect();
            let tree = Tree::grow(&rows, &rest, 3, growth);
            rows.iter().zip(&mut told).for_each(|(row, told)| *told += tree.value(row));
            trees.push(tree);
        }
        for (row, told) in rows.iter().zip(&told) {
            assert!((told - truth(row)).abs() < 0.01, "{told} for {}", truth(row));
            let mut parts = 0.0;
            for tree in &trees {
                let mut owed = 0.0;
                parts += tree.parts(row, |_, part| owed += part) + owed;
            }
            assert!((parts - told).abs() < 1e-6, "parts add up");
        }
        assert!(trees.iter().all(|tree| tree.is_sound(3)) && !trees[0].is_sound(1));
    }
}
