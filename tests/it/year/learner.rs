//! Compares what the models have learned from with the books, once all response windows have closed.

use super::books::{Message, Status};
use super::site::count;
use super::world::{DAY, World};

/// The longest response window, and the day for which a message may be queued.
const REPEAT_HOURS: u64 = 15 * DAY;
/// The learner's sample reaches back at least this far.
const SAMPLE_HOURS: u64 = 185 * DAY;

pub fn check(world: &World) {
    let books = &world.books;
    let offers = books.messages.iter().filter(|message| message.has_offer());
    let impressions = Vec::from_iter(offers.chain(&books.app_impressions));
    // An offer that is presented again while it is still open gives no second example.
    let may_be_repeat = |new: &Message| {
        let is_earlier = |old: &&&Message| {
            old.person == new.person
                && old.offer == new.offer
                && (old.hour..=old.hour + REPEAT_HOURS).contains(&new.hour)
        };
        impressions.iter().filter(is_earlier).count() > 1
    };
    let certain = Vec::from_iter(impressions.iter().copied().filter(|message| {
        message.hour + SAMPLE_HOURS > world.hour
            && !books.is_erased(message.person)
            && world.catalogue.item("offers", &message.offer).is_object()
            && !may_be_repeat(message)
    }));
    let accepted =
        |messages: &[&Message]| messages.iter().filter(|message| message.status == Status::Accepted).count();
    let learning = world.site.get("/v1/learning");
    let model = &learning["model"];
    for (field, [low, high]) in [
        ("weighted_impressions", [certain.len(), impressions.len()]),
        ("weighted_acceptances", [accepted(&certain), accepted(&impressions)]),
    ] {
        let shown = count(&model[field]) as usize;
        let sampling_error = 2 * high.isqrt();
        let comparison = format!("the learner's {field}: {shown}, the books have {low} to {high}");
        world.log(&comparison);
        world
            .discrepancies
            .require(low <= shown + sampling_error && shown <= high + sampling_error, comparison);
    }
    let counted = count(&learning["accepted"]) as usize;
    world.discrepancies.compare("acceptances in the priors", &counted, &accepted(&impressions));
}
