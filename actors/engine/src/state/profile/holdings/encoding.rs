//! Each name and day is coded against the one before it. The evicted time comes last, if there is one.

use super::{Holdings, ProductReports, Report, ReportKind};
use crate::state::encoding::compact::{Input, put_count, put_signed, put_text};
use crate::state::section::{SectionBytes, SectionFormat};
use playbook::base::timestamp::{DAY_MS, HOUR_MS};
use playbook::base::unreadable::Unreadable;
use playbook::{Name, Timestamp};

// A report begins with a byte of its kind and these flags.
const KIND_MASK: u8 = 0x0f;
const IS_DATE: u8 = 0x10;
const HAS_END: u8 = 0x20;
const HAS_NEXT: u8 = 0x40;
/// Since `ClusterVersion::V7`.
const IS_RUNNING: u8 = 0x80;

/// A duration is written in the first of these that divides it.
const UNITS_MS: [i64; 4] = [DAY_MS, HOUR_MS, 1000, 1];

impl SectionFormat for Holdings {
    fn encode_section(&self, out: &mut Vec<u8>) {
        let mut previous_product = "";
        let mut previous_day = 0;
        put_count(out, self.products.len());
        for (product, reports) in &self.products {
            put_text(out, product, previous_product);
            reports.write(out, &mut previous_day);
            previous_product = product;
        }

        if let Some(until) = self.evicted_until {
            put_duration(out, until.ms());
        }
    }

    fn decode_section(section: &SectionBytes) -> Result<Self, Unreadable> {
        let mut input = Input::new(section, "holdings");
        let mut previous_day = 0;
        let mut products: Vec<(Name, ProductReports)> = Vec::new();
        for _ in 0..input.count()? {
            let product = input.text(products.last().map_or("", |(product, _)| product))?;
            products.push((product.into(), ProductReports::read(&mut input, &mut previous_day)?));
        }

        let evicted_until =
            if input.is_at_end() { None } else { Some(Timestamp::from_ms(read_duration(&mut input)?)) };
        if !input.is_at_end() {
            return Err(input.corrupt_error());
        }
        Ok(Holdings { products: products.into_iter().collect(), evicted_until, ..Holdings::default() })
    }
}

impl ProductReports {
    fn write(&self, out: &mut Vec<u8>, previous_day: &mut i64) {
        let flag = |bit: u8, is_set: bool| if is_set { bit } else { 0 };
        for (ix, report) in self.0.iter().enumerate() {
            let flags = flag(IS_DATE, report.is_date)
                | flag(HAS_END, report.end.is_some())
                | flag(IS_RUNNING, report.is_running)
                | flag(HAS_NEXT, ix + 1 < self.0.len());
            out.push(report.kind as u8 | flags);

            let day = i64::from(report.day);
            put_signed(out, day - *previous_day);
            put_duration(out, report.at.ms() - day * DAY_MS);
            if let Some(end) = report.end {
                put_duration(out, end.since_ms(report.at));
            }
            *previous_day = day;
        }
    }

    fn read(input: &mut Input<'_>, previous_day: &mut i64) -> Result<Self, Unreadable> {
        let mut reports = ProductReports::default();
        loop {
            let head = input.byte()?;
            let kind =
                ReportKind::NAMES.get(usize::from(head & KIND_MASK)).ok_or_else(|| input.corrupt_error())?.1;

            *previous_day = previous_day.saturating_add(input.signed()?);
            let day = i32::try_from(*previous_day).map_err(|_| input.corrupt_error())?;
            let at = Timestamp::from_ms((*previous_day * DAY_MS).saturating_add(read_duration(input)?));
            let end = if head & HAS_END == 0 { None } else { Some(at.plus_ms(read_duration(input)?)) };

            reports.0.push(Report {
                at,
                kind,
                end,
                day,
                is_date: head & IS_DATE != 0,
                is_running: head & IS_RUNNING != 0,
            });
            if head & HAS_NEXT == 0 {
                return Ok(reports);
            }
        }
    }
}

fn put_duration(out: &mut Vec<u8>, ms: i64) {
    let unit = UNITS_MS.iter().take_while(|unit_ms| ms % **unit_ms != 0).count();
    put_signed(out, (ms / UNITS_MS[unit]) << 2 | unit as i64);
}

fn read_duration(input: &mut Input<'_>) -> Result<i64, Unreadable> {
    let coded = input.signed()?;
    Ok((coded >> 2).saturating_mul(UNITS_MS[(coded & 3) as usize]))
}
