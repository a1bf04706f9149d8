//! A logarithmic axis with round ticks.

const TICKS_MAX: usize = 12;

/// Powers of ten up to this exponent cover every `u64`.
const EXPONENT_MAX: i32 = 19;

pub(super) struct Axis {
    /// Round values, with `low < high`.
    low: f64,
    high: f64,
    /// The coordinates of `low` and `high`.
    ends: (f64, f64),
}

/// The multiples of each power of ten, rising from 1.
fn round_values(factors: &[f64]) -> impl Iterator<Item = f64> {
    (0..=EXPONENT_MAX)
        .flat_map(move |exponent| factors.iter().map(move |factor| factor * 10_f64.powi(exponent)))
}

impl Axis {
    const FACTORS: &[f64] = &[1.0, 2.0, 5.0];

    /// The shortest axis with a round value below and above all values; `None` without values.
    /// Values below 1 count as 1.
    pub(super) fn around(values: &[f64], ends: (f64, f64)) -> Option<Self> {
        let least = values.iter().copied().reduce(f64::min)?;
        let most = values.iter().copied().fold(1.0, f64::max);
        let low = round_values(Self::FACTORS).filter(|it| *it < least).fold(1.0, f64::max);
        let high = round_values(Self::FACTORS).find(|it| *it > most)?;
        Some(Self { low, high, ends })
    }

    pub(super) fn coordinate(&self, value: f64) -> f64 {
        let share = (value.max(self.low) / self.low).log(self.high / self.low);
        self.ends.0 + share * (self.ends.1 - self.ends.0)
    }

    pub(super) fn ticks(&self) -> Vec<f64> {
        let within = |factors| -> Vec<f64> {
            round_values(factors).filter(|value| (self.low..=self.high).contains(value)).collect()
        };
        let fine = within(Self::FACTORS);
        if fine.len() <= TICKS_MAX { fine } else { within(&[1.0]) }
    }
}
