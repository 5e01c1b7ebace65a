//! The kinds of catalogue resources, their validation and their defaults. Unknown attributes are preserved.

use playbook::Timestamp;
use serde::{Deserialize, Serialize};
use serde_json::value::RawValue;
use serde_json::{Value as Json, json};

/// The states in which an offering is sold.
pub(super) const ON_SALE_STATES: [&str; 2] = ["Active", "Launched"];
const RESOURCE_BYTES_MAX: usize = 64 << 10;
/// Equal to the limit for offer ids.
const ID_BYTES_MAX: usize = 128;

/// Attribute paths, their validator, and a description of the expected value.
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

playbook::string_enum! {
    /// The type of a resource. Referenced kinds sort before the kinds that refer to them.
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
    pub fn parse(name: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|kind| kind.as_str().eq_ignore_ascii_case(name))
    }

    /// Whether decisions use this resource.
    pub fn is_on_sale(self, resource: &Json) -> bool {
        match self {
            Self::Offering => {
                matches_any(&resource["lifecycleStatus"], &ON_SALE_STATES) && resource["isSellable"] != false
            }
            Self::Price => !matches_any(&resource["lifecycleStatus"], &["Retired", "Obsolete", "Rejected"]),
            Self::Category | Self::Specification => false,
        }
    }

    /// Validates a resource and fills in the defaults for this kind.
    ///
    /// # Errors
    /// Names the invalid attribute and the expected value.
    pub fn normalize(self, resource: &mut Json) -> Result<(), String> {
        if resource["name"].as_str().is_none_or(|name| name.trim().is_empty()) {
            return Err("name is missing: a text".to_owned());
        }
        for (paths, is_valid, expected) in SHAPES {
            let is_invalid = |path: &&&str| resource.pointer(path).is_some_and(|value| !is_valid(value));
            if let Some(path) = paths.iter().find(is_invalid) {
                return Err(format!("{} must be {expected}", path[1..].replace('/', ".")));
            }
        }
        // An offering goes on sale only on explicit request.
        let is_draft = self == Self::Offering && resource["isSellable"] != true;
        set_default(&mut resource["lifecycleStatus"], json!(if is_draft { "In design" } else { "Active" }));
        set_default(&mut resource["@type"], json!(type_name(self.as_str())));
        match self {
            Self::Offering if resource["isBundle"] == true => {
                set_default(&mut resource["bundledProductOffering"], json!([]));
            }
            Self::Offering => {
                let offering_id = resource["id"].clone();
                set_default(&mut resource["productSpecification"]["id"], offering_id);
                set_default(&mut resource["isBundle"], json!(false));
            }
            Self::Price => {
                let recurs = resource.get("recurringChargePeriodType").is_some();
                set_default(&mut resource["priceType"], json!(if recurs { "recurring" } else { "oneTime" }));
            }
            Self::Category | Self::Specification => {}
        }
        Ok(())
    }
}

/// Validates the client-supplied id, if any.
pub fn parse_id(id: Option<&Json>) -> Result<Option<&str>, String> {
    let is_valid = |id: &&str| (1..=ID_BYTES_MAX).contains(&id.len()) && !id.chars().any(char::is_control);
    let error = || format!("id must be a text of 1 to {ID_BYTES_MAX} bytes without control characters");
    id.filter(|id| !id.is_null()).map(|id| id.as_str().filter(is_valid).ok_or_else(error)).transpose()
}

pub(super) fn check_size(resource: &RawValue) -> Result<(), String> {
    if resource.get().len() <= RESOURCE_BYTES_MAX {
        Ok(())
    } else {
        Err(format!("it has more than {RESOURCE_BYTES_MAX} bytes; omit attachments"))
    }
}

/// `ProductOffering` for `productOffering`.
pub fn type_name(name: &str) -> String {
    name.chars().take(1).map(|first| first.to_ascii_uppercase()).chain(name.chars().skip(1)).collect()
}

/// Whether a value equals one of `names`, ignoring case.
pub fn matches_any(value: &Json, names: &[&str]) -> bool {
    value.as_str().is_some_and(|text| names.iter().any(|name| name.eq_ignore_ascii_case(text.trim())))
}

fn set_default(attribute: &mut Json, value: Json) {
    if attribute.is_null() {
        *attribute = value;
    }
}
