//! Checks the mapping of the purchases, and declares the outcomes that it can feed.

use super::{Inputs, Setup, history};
use node_tables::export::Export;
use node_tables::mapping::Mapping;
use node_tables::proposal::ProposedMapping;

impl Setup {
    /// Returns the playbook's section.
    pub(super) fn add_purchases(
        &mut self,
        export: &Export,
        mapping: &mut ProposedMapping,
        inputs: &Inputs,
    ) -> String {
        self.report("purchases", export, mapping);
        let passed_ends = mapping.warn_of_passed_ends(export, inputs.now);
        self.warnings.extend(passed_ends.map(|warning| format!("purchases: {warning}")));

        let stated = Mapping { currency: Some(self.currency.clone()), ..Mapping::default() };
        match history::check(export, mapping, stated) {
            Ok(table) => mapping.add_settings(table.settled_formats),
            Err(error) => self.warnings.push(format!("before you import the purchases: {error}")),
        }

        let (mut gain, mut loss) = ("", "");
        let mut section =
            "\n# Campaigns are measured by the purchases that you import, among their recipients and their control groups.\n".to_owned();
        if mapping.column_of("amount").is_some() {
            (gain, loss) = (
                ", amount: data.amount, worth: data.amount",
                ", amount: data.amount, worth: \"-data.amount\"",
            );
            section += "# `worth` adds up to the net value. For a margin of a third, divide it by 3 in each outcome.\n";
        } else {
            self.notes
                .push("purchases: no column has the amount of a line, so reports show no revenue".to_owned());
        }

        section += &format!("outcomes:\n  - {{id: purchase, from: purchases{gain}}}\n");
        if mapping.can_take_back() {
            section += &format!("  - {{id: refund, from: refunds{loss}, better: less}}\n");
        } else {
            self.notes.push("purchases: no column marks refunds, so reports deduct none".to_owned());
        }
        section
    }
}
