//! The keys of `orders` and `vouchers`.

use super::declare::{keys, maps};
use super::fields::Fields;
use super::journeys::{TRANSLATION, Translation};
use super::policy::CAP_WINDOW;
use super::{Located, Text};
use playbook::base::value::Value;
use std::collections::BTreeMap;

maps! {
    /// An order.
    ORDER: Order, named("order") => finish_order {
        /// Offers and steps name it with `order`.
        id: Text = Text, required;
        /// A channel of kind `http`, `webhook`, `file` or `kafka`. Required without `voucher`.
        to: Option<Text> as omitted = Text, title("channel"), names("channels");
        /// Instead of `to`: the customer gets a code of this entry of `vouchers`.
        voucher: Option<Text> as omitted = Text, title("pool"), names("vouchers");
        /// Additional fields. Unknown values are omitted.
        data: BTreeMap<String, Text> = Map(&Expression), title("map of formulas");
        /// Whether the system has to report success, or only take the order.
        done_when: Option<Text> = OneOf(&["reported", "taken"]) => "reported";
        /// A taken order fails without a report in this time, 90 days at most.
        report_within: Option<Text> = Text, title("duration") => "7d";
        /// The cost of one order, for reports and `budget`. It reads the same values as `data`, except private tags.
        cost: Option<Text> as omitted = Expression, title("formula");
        /// The most orders for one customer, such as `{count: 3, window: {calendar: day}}`.
        limit: Option<OrderLimit> as omitted = Object(&ORDER_LIMIT);
        /// The highest total `cost` for all customers, such as `{amount: 5000, window: {calendar: month}}`.
        budget: Option<OrderBudget> as omitted = Object(&ORDER_BUDGET);
        /// Refuse an acceptance if its offer no longer applies. On by default.
        recheck: Option<Located<bool>> as omitted = Flag;
        /// After a definite failure, return the stock, cancel the price plan and lift the acceptance's suppression. On by default.
        release_on_failure: Option<Located<bool>> as omitted = Flag;
        /// A service message that is sent once when the order is done.
        on_done: Option<Box<OrderText>> as omitted = Object(&ORDER_TEXT);
        /// A service message that is sent once when it has definitely failed.
        on_failed: Option<Box<OrderText>> as omitted = Object(&ORDER_TEXT);
    }

    ORDER_TEXT: OrderText {
        /// A channel, or `preferred`.
        channel: Text = Text, required, title("channel"), names("channels");
        /// As `content` of a message step. It reads the order's `data` as `order.FIELD`.
        content: Located<Value> = Any, required, title("map");
        /// Translations of `content`.
        variants: Vec<Translation> = List(&Object(&TRANSLATION));
    }

    ORDER_LIMIT: OrderLimit => finish_limit {
        /// The number of orders, 100 at most.
        count: Located<i64> = Int, required, min(0), max(100);
        /// Orders count at the time of their triggering events. Without a window, the limit never resets.
        ("window") = Object(&CAP_WINDOW);
        calendar: Option<Text>;
        rolling: Option<Text>;
    }

    ORDER_BUDGET: OrderBudget => finish_budget {
        /// In the tenant's currency.
        amount: Located<f64> = Number, required;
        /// Orders count when they are placed. Without a window, the budget never resets.
        ("window") = Object(&BUDGET_WINDOW);
        calendar: Option<Text>;
    }

    /// A pool of codes.
    VOUCHER: Voucher, named("pool"), label("a voucher pool") {
        /// Orders name it with `voucher`.
        id: Text = Text, required;
        /// With fewer codes left, operators are warned.
        warn_below: Option<Located<i64>> = Int, min(0) => 100;
    }
}

keys! {
    BUDGET_WINDOW {
        /// A calendar unit in the tenant's zone.
        "calendar" = OneOf(&["day", "week", "month", "quarter"]), required;
    }
}

fn finish_order(order: &mut Order, fields: &mut Fields<'_>) -> Option<()> {
    if order.voucher.is_none() && fields.node("to").is_none() {
        fields.report_missing("to");
    }
    (order.to.is_some() || order.voucher.is_some()).then_some(())
}

fn finish_limit(limit: &mut OrderLimit, fields: &mut Fields<'_>) -> Option<()> {
    [limit.calendar, limit.rolling] = fields.flatten("window");
    Some(())
}

fn finish_budget(budget: &mut OrderBudget, fields: &mut Fields<'_>) -> Option<()> {
    [budget.calendar] = fields.flatten("window");
    Some(())
}
