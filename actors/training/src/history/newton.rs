//! Newton's method for a few coefficients with independent normal priors.

const STEPS_MAX: usize = 12;
const HALVINGS_MAX: usize = 8;
/// A step that promises less log-posterior ends the search.
const GAIN_MIN: f64 = 0.05;

/// The mean and the standard deviation of a coefficient.
pub(super) type Prior = (f64, f64);

/// The log-posterior at some coefficients.
pub(super) struct Derivatives {
    pub value: f64,
    pub gradient: Vec<f64>,
    pub curvature: Vec<Vec<f64>>,
}

/// Returns the best coefficients and their log-posterior. `add_likelihood` adds the data's terms to the prior's.
pub(super) fn maximise(
    mut coefficients: Vec<f64>,
    priors: &[Prior],
    add_likelihood: &dyn Fn(&[f64], &mut Derivatives),
) -> (Vec<f64>, f64) {
    let evaluate = |coefficients: &[f64]| {
        let mut sums = Derivatives::of_prior(coefficients, priors);
        add_likelihood(coefficients, &mut sums);
        sums
    };

    let mut current = evaluate(&coefficients);
    for _ in 0..STEPS_MAX {
        let step = current.step();
        let gain: f64 =
            step.iter().zip(&current.gradient).map(|(step, gradient)| step * gradient / 2.0).sum();
        if gain < GAIN_MIN {
            break;
        }

        let mut tries = (0..HALVINGS_MAX).map(|halvings| {
            let next = Vec::from_iter(
                coefficients.iter().zip(&step).map(|(from, step)| from + step / f64::from(1 << halvings)),
            );
            (evaluate(&next), next)
        });
        let Some(better) = tries.find(|(next, _)| next.value > current.value) else { break };
        (current, coefficients) = better;
    }
    (coefficients, current.value)
}

impl Derivatives {
    fn of_prior(coefficients: &[f64], priors: &[Prior]) -> Derivatives {
        let zeros = vec![0.0; coefficients.len()];
        let mut sums =
            Derivatives { value: 0.0, curvature: vec![zeros.clone(); zeros.len()], gradient: zeros };
        for (ix, (coefficient, (mean, deviation))) in coefficients.iter().zip(priors).enumerate() {
            let precision = deviation.powi(-2);
            sums.value -= precision * (coefficient - mean).powi(2) / 2.0;
            sums.gradient[ix] = precision * (mean - coefficient);
            sums.curvature[ix][ix] = precision;
        }
        sums
    }

    /// Solves by Gauss-Jordan elimination. The prior keeps the pivots positive.
    fn step(&self) -> Vec<f64> {
        let (mut matrix, mut step) = (self.curvature.clone(), self.gradient.clone());
        for pivot in 0..step.len() {
            let pivot_row = matrix[pivot].clone();
            for row in (0..step.len()).filter(|row| *row != pivot) {
                let factor = matrix[row][pivot] / pivot_row[pivot];
                matrix[row].iter_mut().zip(&pivot_row).for_each(|(entry, other)| *entry -= factor * other);
                step[row] -= factor * step[pivot];
            }
        }
        step.iter().enumerate().map(|(ix, step)| step / matrix[ix][ix]).collect()
    }
}
