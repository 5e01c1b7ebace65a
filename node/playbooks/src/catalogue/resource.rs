//! A resource of the catalogue: its kinds, what it has to say, and what is filled in. Attributes that nobody here knows are kept.

use playbook::Timestamp;
use serde::{Deserialize, Serialize};
use serde_json::value::RawValue;
use serde_json::{Value as Json, json};

/// The states in which an offering is sold.
const SOLD: [&str; 2] = ["Active", "Launched"];
/// Bytes of a resource.
const BYTES_MAX: usize = 64 << 10;
/// As long as the id of an offer may be.
const ID_BYTES_MAX: usize = 128;

/// Attributes, how a sound one is known, and the same in words.
type AttributeShape = (&'static [&'static str], fn(&Json) -> bool, &'static str);

const SHAPES: [AttributeShape; 6] = [
    (&["/description", "/lifecycleStatus", "/priceType", "/version", "/@type"], Json::is_string, "a text"),
    (&["/isBundle", "/isSellable"], Json::is_boolean, "true or false"),
    (&["/validFor", "/productSpecification", "/price"], Json::is_object, "an object"),
    (&["/price/value"], Json::is_number, "a number"),
    (
        &["/lastUpdate", "/validFor/startDateTime", "/validFor/endDateTime"],
        |time| time.as_str().and_then(Timestamp::parse).is_some(),
        "a time with its offset, such as 2026-03-01T09:00:00Z",
    ),
    (
        &[
            "/bundledProductOffering",
            "/category",
            "/channel",
            "/prodSpecCharValueUse",
            "/productOfferingPrice",
            "/productOfferingRelationship",
            "/relatedParty",
        ],
        |list| list.as_array().is_some_and(|items| items.iter().all(Json::is_object)),
        "a list of objects",
    ),
];

playbook::word_enum! {
    /// What a resource is. What others refer to comes first.
    #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
    pub enum ResourceKind {
        Category = "category",
        Specification = "productSpecification",
        Price = "productOfferingPrice",
        Offering = "productOffering",
    }
}

impl ResourceKind {
    /// The kind that a path or a `@type` names.
    pub fn read(word: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|kind| kind.as_str().eq_ignore_ascii_case(word))
    }

    /// Whether decisions go by this resource.
    pub fn is_on_sale(self, resource: &Json) -> bool {
        match self {
            Self::Offering => {
                is_among(&resource["lifecycleStatus"], &SOLD) && resource["isSellable"] != false
            }
            Self::Price => !is_among(&resource["lifecycleStatus"], &["Retired", "Obsolete", "Rejected"]),
            Self::Category | Self::Specification => false,
        }
    }

    /// Fills in what every resource of this kind has.
    ///
    /// # Errors
    /// Which attribute is wrong, and what it has to be.
    pub fn complete(self, resource: &mut Json) -> Result<(), String> {
        if resource["name"].as_str().is_none_or(|name| name.trim().is_empty()) {
            return Err("name is missing: a text".to_owned());
        }
        for (paths, is_sound, words) in SHAPES {
            let is_wrong = |path: &&&str| resource.pointer(path).is_some_and(|value| !is_sound(value));
            if let Some(path) = paths.iter().find(is_wrong) {
                return Err(format!("{} must be {words}", path[1..].replace('/', ".")));
            }
        }
        // Nothing is offered to customers unless somebody says so.
        let is_draft = self == Self::Offering && resource["isSellable"] != true;
        fill(&mut resource["lifecycleStatus"], json!(if is_draft { "In design" } else { "Active" }));
        fill(&mut resource["@type"], json!(type_name(self.as_str())));
        match self {
            Self::Offering if resource["isBundle"] == true => {
                fill(&mut resource["bundledProductOffering"], json!([]));
            }
            Self::Offering => {
                let own = resource["id"].clone();
                fill(&mut resource["productSpecification"]["id"], own);
                fill(&mut resource["isBundle"], json!(false));
            }
            Self::Price => {
                let recurs = resource.get("recurringChargePeriodType").is_some();
                fill(&mut resource["priceType"], json!(if recurs { "recurring" } else { "oneTime" }));
            }
            Self::Category | Self::Specification => {}
        }
        Ok(())
    }
}

/// The id that a client has given, if any.
pub fn given_id(id: Option<&Json>) -> Result<Option<&str>, String> {
    let fits = |id: &&str| (1..=ID_BYTES_MAX).contains(&id.len()) && !id.chars().any(char::is_control);
    let wrong = || format!("id must be a text of 1 to {ID_BYTES_MAX} bytes without control characters");
    id.filter(|id| !id.is_null()).map(|id| id.as_str().filter(fits).ok_or_else(wrong)).transpose()
}

pub(super) fn check_size(resource: &RawValue) -> Result<(), String> {
    match resource.get().len() <= BYTES_MAX {
        true => Ok(()),
        false => Err(format!("it has more than {BYTES_MAX} bytes; omit attachments")),
    }
}

/// `ProductOffering` for `productOffering`.
pub fn type_name(word: &str) -> String {
    word.chars().take(1).map(|first| first.to_ascii_uppercase()).chain(word.chars().skip(1)).collect()
}

/// Whether a value is one of these words, in capitals or not.
pub fn is_among(value: &Json, words: &[&str]) -> bool {
    value.as_str().is_some_and(|text| words.iter().any(|word| word.eq_ignore_ascii_case(text.trim())))
}

fn fill(attribute: &mut Json, value: Json) {
    if attribute.is_null() {
        *attribute = value;
    }
}
