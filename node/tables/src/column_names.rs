//! The names that shops and billing systems give to their columns.

use crate::currency::currency_of_column;
use crate::fields::RowKind;
use crate::id_column::{ID_NAMES, POSSIBLE_NAMES};

/// Each field with its names as [`letters`] writes them, the most reliable first.
type Synonyms = &'static [(&'static str, &'static str)];

const PRODUCT_IDS: &str = "sku productid productcode productno productnumber productsku variantsku lineitemsku itemsku itemid \
    itemcode itemno itemnumber articleid articleno articlenumber artikelnummer artikelnr artnr stockcode offerid asin ean gtin upc isbn";
const TITLES: &str = "title name productname producttitle productdisplayname itemname prodname bezeichnung artikelname titel product";

/// Stems of the words for a plan, and for a price that recurs.
pub const PLAN_STEMS: &str = "plan tarif taryf forfait abonn subscription suscrip assinatura postpaid monthly mensu mensal monat \
    тариф";

const PURCHASE_FIELDS: Synonyms = &[
    ("product", PRODUCT_IDS),
    ("product", "item article artikel offer productname itemname lineitemname"),
    (
        "at",
        "orderdate purchasedate purchasedat orderedat orderedon invoicedate transactiondate date createdat created paidat \
        startdate start timestamp datetime time bestelldatum kaufdatum datum",
    ),
    ("ended_at", "enddate endedon end validto expiresat enddatum"),
];

/// `value` stands for the value in the active KPI, and `currency` is only checked.
const PRODUCT_FIELDS: Synonyms = &[
    ("title", TITLES),
    ("title", "description productdescription"),
    (
        "family",
        "family category productcategory categoryname productcategoryname categories producttype kategorie warengruppe",
    ),
    ("group", "group productgroup department maincategory abteilung"),
    ("owner", "partner"),
    (
        "price",
        "price unitprice sellingprice salesprice variantprice retailprice regularprice listprice grossprice productprice \
        monthlyprice saleprice preis verkaufspreis prix precio",
    ),
    ("currency", "currency currencycode währung"),
    ("value", "value margin profit marge deckungsbeitrag"),
    ("valid.from", "validfrom availablefrom startdate from gültigab"),
    ("valid.to", "validto validuntil availableuntil availableto enddate to gültigbis"),
    ("content.default.text", "text shortdescription description productdescription beschreibung"),
    ("content.default.image_url", "image imageurl imagelink imagesrc imgurl picture photo bild bildurl"),
    ("content.default.url", "url link producturl productlink"),
];

/// The attributes that messages need.
const ATTRIBUTES: Synonyms = &[
    (
        "phone",
        "phone phonenumber telephone msisdn mobile mobilenumber telefon telefonnummer rufnummer handy mobilnummer",
    ),
    ("email", "email emailaddress emailadresse mail mailaddress"),
    ("first_name", "firstname givenname vorname"),
    ("language", "language preferredlanguage lang locale sprache"),
    ("born_on", "dateofbirth birthdate birthday geburtsdatum"),
];

/// The recipes' id for the attribute in a column with a usual name.
pub fn usual_attribute(column: &str) -> Option<&'static str> {
    let key = letters(column);
    ATTRIBUTES.iter().find(|(_, names)| names.split(' ').any(|name| name == key)).map(|(id, _)| *id)
}

/// A name in lower case, without punctuation or a currency: `price` for `Price (EUR)`. A percentage is no amount, so `%` stays.
pub(crate) fn letters(name: &str) -> String {
    let kept = String::from_iter(name.to_lowercase().chars().filter(|ch| ch.is_alphanumeric() || *ch == '%'));
    let currency = currency_of_column(name).unwrap_or_default().to_lowercase();
    kept.strip_suffix(&currency).unwrap_or(&kept).to_owned()
}

/// `noSMS_flag` has the words `no`, `sms` and `flag`.
pub fn split_words(name: &str) -> Vec<String> {
    let mut spaced = String::new();
    for (previous, ch) in " ".chars().chain(name.chars()).zip(name.chars()) {
        if previous.is_lowercase() && ch.is_uppercase() {
            spaced.push(' ');
        }
        spaced.extend(ch.to_lowercase());
    }
    spaced.split(|ch: char| !ch.is_alphanumeric()).map(str::to_owned).collect()
}

/// Whether the [`letters`] of a name contain one of these parts, which are separated by spaces.
pub fn has_part(name: &str, parts: &str) -> bool {
    let key = letters(name);
    parts.split_whitespace().any(|part| key.contains(part))
}

/// Whether a word of a name begins with one of these stems, which are separated by spaces.
pub fn has_stem(name: &str, stems: &str) -> bool {
    split_words(name).iter().any(|word| stems.split_whitespace().any(|stem| word.starts_with(stem)))
}

/// The pairs of a field and a name for it.
pub(crate) fn synonyms(kind: RowKind) -> impl Iterator<Item = (&'static str, &'static str)> {
    let fields = match kind {
        RowKind::Purchases => PURCHASE_FIELDS,
        RowKind::Products | RowKind::Offers => PRODUCT_FIELDS,
        _ => &[],
    };
    fields.iter().flat_map(|(field, names)| names.split(' ').map(move |name| (*field, name)))
}

/// The columns that may hold the ids, the most likely first. An order's id is never among them.
pub(crate) fn id_candidates(header: &[String], kind: RowKind) -> Vec<usize> {
    let keys = Vec::from_iter(header.iter().map(|name| letters(name)));
    let mut names = vec![kind.customer_field()];
    if matches!(kind, RowKind::Products | RowKind::Offers) {
        names.extend(PRODUCT_IDS.split(' ').chain(["code", "handle", "uniqid"]).chain(TITLES.split(' ')));
    } else {
        names.extend(ID_NAMES.into_iter().chain([
            "kunde",
            "subscriber",
            "memberid",
            "buyerid",
            "user",
            "client",
        ]));
        // Where a customer has many rows, `id` numbers the rows.
        names.extend(POSSIBLE_NAMES.into_iter().filter(|name| *name != "id" || kind == RowKind::Tags));
        names.extend(["customeremail", "customerphone"]);
    }
    names.iter().filter_map(|name| keys.iter().position(|key| key == name)).collect()
}

/// Whether a line with this cell is likely to be the header.
pub(crate) fn is_usual_name(name: &str, kind: RowKind) -> bool {
    let key = letters(name);
    ID_NAMES.contains(&key.as_str()) || synonyms(kind).any(|(_, synonym)| synonym == key)
}

pub(crate) fn is_order_name(name: &str) -> bool {
    has_part(name, "order invoice transaction receipt purchase basket bestell auftrag rechnung")
}
