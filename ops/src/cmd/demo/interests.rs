//! What customers may be interested in. Each interest has a partner, its product families, and attributes that hint at it.

use super::subscribers::Persona::{self, Family, Prepaid, Professional, Senior, Streamer, Traveller};

/// The product families of each interest.
pub const FAMILIES_PER_INTEREST: usize = 5;

pub struct Interest {
    pub topic: &'static str,
    pub partner: &'static str,
    /// The customers among whom it is most common.
    pub personas: [Persona; 2],
    /// One product of each family, with its typical price (EUR).
    pub products: [(&'static str, u32); FAMILIES_PER_INTEREST],
}

#[rustfmt::skip]
pub const INTERESTS: [Interest; 24] = [
    interest("gadgets", "Voltmarket", [Streamer, Professional],
        [("power bank", 60), ("wireless earbuds", 90), ("e-reader", 130), ("tablet", 240), ("charging dock", 50)]),
    interest("camping", "Pinecamp", [Family, Traveller],
        [("tent", 190), ("sleeping bag", 90), ("camping stove", 60), ("cool box", 80), ("hammock", 45)]),
    interest("cooking", "Panfolk", [Family, Senior],
        [("chef's knife", 80), ("cast-iron pot", 120), ("stand mixer", 230), ("air fryer", 110), ("pasta maker", 60)]),
    interest("football", "Cornerflag", [Streamer, Prepaid],
        [("football boots", 110), ("match ball", 45), ("garden goal", 90), ("team jersey", 70), ("goalkeeper gloves", 50)]),
    interest("running", "Stridehouse", [Professional, Streamer],
        [("running shoes", 120), ("GPS watch", 210), ("running jacket", 90), ("hydration vest", 70), ("massage gun", 110)]),
    interest("cycling", "Spokeworks", [Professional, Family],
        [("bike helmet", 80), ("bike computer", 170), ("pannier set", 100), ("bike lights", 50), ("indoor trainer", 260)]),
    interest("hiking", "Ridgegear", [Traveller, Senior],
        [("hiking boots", 150), ("daypack", 80), ("trekking poles", 60), ("rain shell", 140), ("head torch", 45)]),
    interest("coffee", "Beanery Lane", [Professional, Traveller],
        [("espresso machine", 280), ("coffee grinder", 110), ("pour-over set", 50), ("milk frother", 55), ("coffee tasting box", 40)]),
    interest("gardening", "Greenplot", [Senior, Family],
        [("raised bed", 120), ("hedge trimmer", 110), ("watering system", 80), ("cold frame", 90), ("pruning set", 45)]),
    interest("woodwork", "Benchcraft", [Senior, Family],
        [("cordless drill", 130), ("workbench", 190), ("chisel set", 60), ("orbital sander", 80), ("jigsaw", 100)]),
    interest("dogs", "Pawpost", [Family, Senior],
        [("dog bed", 80), ("dog tracker", 60), ("dog harness", 40), ("travel crate", 110), ("dog food box", 55)]),
    interest("books", "Inkharbour", [Senior, Professional],
        [("crime collection", 50), ("reading lamp", 70), ("audiobook pass", 90), ("classics box set", 80), ("bookcase", 150)]),
    interest("film", "Reelroom", [Streamer, Prepaid],
        [("projector", 270), ("soundbar", 180), ("cinema pass", 100), ("streaming stick", 50), ("projector screen", 90)]),
    interest("music", "Stagedoor", [Streamer, Prepaid],
        [("festival pass", 160), ("turntable", 190), ("studio headphones", 140), ("acoustic guitar", 170), ("party speaker", 120)]),
    interest("gaming", "Pixelport", [Streamer, Prepaid],
        [("game controller", 60), ("gaming headset", 90), ("gaming chair", 210), ("mechanical keyboard", 110), ("handheld console", 230)]),
    interest("photography", "Lensyard", [Traveller, Senior],
        [("tripod", 90), ("action camera", 220), ("camera bag", 70), ("photo book", 45), ("instant camera", 85)]),
    interest("fashion", "Hemline Row", [Streamer, Prepaid],
        [("trainers", 100), ("denim jacket", 85), ("sunglasses", 90), ("leather bag", 150), ("wool coat", 190)]),
    interest("beauty", "Dewdrop", [Prepaid, Professional],
        [("hair dryer", 110), ("skincare set", 65), ("perfume", 80), ("electric shaver", 100), ("spa day", 130)]),
    interest("toys", "Tumbletown", [Family, Senior],
        [("building set", 70), ("balance bike", 90), ("wooden railway", 65), ("trampoline", 220), ("board game box", 45)]),
    interest("languages", "Wordbridge", [Traveller, Prepaid],
        [("Spanish course", 110), ("Italian course", 110), ("French course", 110), ("tutoring pack", 170), ("pocket translator", 130)]),
    interest("sightseeing", "Citystay", [Traveller, Professional],
        [("hotel weekend", 220), ("cabin suitcase", 130), ("rail pass", 180), ("museum pass", 60), ("lounge pass", 90)]),
    interest("swimming", "Tidewater", [Traveller, Family],
        [("wetsuit", 140), ("snorkel set", 50), ("paddle board", 270), ("pool pass", 120), ("dry bag", 40)]),
    interest("cars", "Roadcrate", [Professional, Prepaid],
        [("dash cam", 110), ("roof box", 260), ("car care kit", 45), ("jump starter", 80), ("tyre inflator", 55)]),
    interest("yoga", "Stillpoint", [Professional, Streamer],
        [("yoga mat", 60), ("studio pass", 130), ("yoga retreat", 250), ("meditation cushion", 50), ("yoga outfit", 75)]),
];

const fn interest(
    topic: &'static str,
    partner: &'static str,
    personas: [Persona; 2],
    products: [(&'static str, u32); FAMILIES_PER_INTEREST],
) -> Interest {
    Interest { topic, partner, personas, products }
}
