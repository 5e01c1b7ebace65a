//! The routes of the TM Forum's APIs, as [`crate::http::routes`] has its own. Their shapes are in the official descriptions, and not in ours.

use super::{
    catalogue, customers, hubs, import_jobs, messages, privacy, privacy_listener, products, recommendations,
};
use crate::access::rights::Right;
use crate::http::routes::{Method, PLAIN, Route, SchemaWriter, shape};
use actix_web::web;
use serde_json::{Map, Value as Json};

/// Every attribute of a resource may stand in the query.
const ANY: Option<SchemaWriter> = Some(shape::<Map<String, Json>>);

/// All of them.
pub const TMF_ROUTES: &[Route] = &[
    Route {
        method: Method::Post,
        path: "/tmf-api/recommendationManagement/v4/queryProductRecommendation",
        operation: "createQueryProductRecommendation",
        right: Right::Decide,
        summary: "Ask for the next best action.",
        handler: || web::post().to(recommendations::create),
        ..PLAIN
    },
    Route {
        method: Method::Get,
        path: "/tmf-api/recommendationManagement/v4/queryProductRecommendation",
        operation: "listQueryProductRecommendations",
        right: Right::SeeCustomer,
        summary: "What was recommended, as a list.",
        query: ANY,
        handler: || web::get().to(recommendations::list),
        ..PLAIN
    },
    Route {
        method: Method::Get,
        path: "/tmf-api/recommendationManagement/v4/queryProductRecommendation/{id}",
        operation: "retrieveQueryProductRecommendation",
        right: Right::SeeCustomer,
        summary: "What was recommended, by the id.",
        query: ANY,
        handler: || web::get().to(recommendations::show),
        ..PLAIN
    },
    Route {
        method: Method::Post,
        path: "/tmf-api/communicationManagement/v4/communicationMessage",
        operation: "createCommunicationMessage",
        right: Right::Ingest,
        summary: "Note a message that another tool sends.",
        handler: || web::post().to(messages::create),
        ..PLAIN
    },
    Route {
        method: Method::Get,
        path: "/tmf-api/communicationManagement/v4/communicationMessage",
        operation: "listCommunicationMessages",
        right: Right::SeeCustomer,
        summary: "What was sent to customers, as a list.",
        query: ANY,
        handler: || web::get().to(messages::list),
        ..PLAIN
    },
    Route {
        method: Method::Get,
        path: "/tmf-api/communicationManagement/v4/communicationMessage/{id}",
        operation: "retrieveCommunicationMessage",
        right: Right::SeeCustomer,
        summary: "What was sent to customers, by the id.",
        query: ANY,
        handler: || web::get().to(messages::show),
        ..PLAIN
    },
    Route {
        method: Method::Patch,
        path: "/tmf-api/communicationManagement/v4/communicationMessage/{id}",
        operation: "patchCommunicationMessage",
        right: Right::Respond,
        summary: "Tell what became of a message.",
        handler: || web::patch().to(messages::update),
        ..PLAIN
    },
    Route {
        method: Method::Delete,
        path: "/tmf-api/communicationManagement/v4/communicationMessage/{id}",
        operation: "deleteCommunicationMessage",
        right: Right::Ingest,
        summary: "List another tool's message no longer.",
        handler: || web::delete().to(messages::remove),
        ..PLAIN
    },
    Route {
        method: Method::Post,
        path: "/tmf-api/privacyManagement/v4/partyPrivacyProfile",
        operation: "createPartyPrivacyProfile",
        right: Right::Consents,
        summary: "Note what a customer consented to.",
        handler: || web::post().to(privacy::create),
        ..PLAIN
    },
    Route {
        method: Method::Get,
        path: "/tmf-api/privacyManagement/v4/partyPrivacyProfile",
        operation: "listPartyPrivacyProfiles",
        right: Right::SeeCustomer,
        summary: "What customers consented to, as a list.",
        query: ANY,
        handler: || web::get().to(privacy::list),
        ..PLAIN
    },
    Route {
        method: Method::Get,
        path: "/tmf-api/privacyManagement/v4/partyPrivacyProfile/{id}",
        operation: "retrievePartyPrivacyProfile",
        right: Right::SeeCustomer,
        summary: "What customers consented to, by the id.",
        query: ANY,
        handler: || web::get().to(privacy::show),
        ..PLAIN
    },
    Route {
        method: Method::Patch,
        path: "/tmf-api/privacyManagement/v4/partyPrivacyProfile/{id}",
        operation: "patchPartyPrivacyProfile",
        right: Right::Consents,
        summary: "Change some consents.",
        handler: || web::patch().to(privacy::update),
        ..PLAIN
    },
    Route {
        method: Method::Delete,
        path: "/tmf-api/privacyManagement/v4/partyPrivacyProfile/{id}",
        operation: "deletePartyPrivacyProfile",
        right: Right::Consents,
        summary: "Withdraw every consent.",
        handler: || web::delete().to(privacy::remove),
        ..PLAIN
    },
    Route {
        method: Method::Get,
        path: "/tmf-api/privacyManagement/v4/partyPrivacyProfileSpecification",
        operation: "listPartyPrivacyProfileSpecifications",
        right: Right::SeePlaybooks,
        summary: "What can be consented to, as a list.",
        query: ANY,
        handler: || web::get().to(privacy::specifications),
        ..PLAIN
    },
    Route {
        method: Method::Get,
        path: "/tmf-api/privacyManagement/v4/partyPrivacyProfileSpecification/{id}",
        operation: "retrievePartyPrivacyProfileSpecification",
        right: Right::SeePlaybooks,
        summary: "What can be consented to, by the id.",
        query: ANY,
        handler: || web::get().to(privacy::show_specification),
        ..PLAIN
    },
    Route {
        method: Method::Post,
        path: "/tmf-api/customerManagement/v4/customer",
        operation: "createTmfCustomer",
        right: Right::Ingest,
        summary: "Note a customer, and tags.",
        handler: || web::post().to(customers::create),
        ..PLAIN
    },
    Route {
        method: Method::Get,
        path: "/tmf-api/customerManagement/v4/customer",
        operation: "listTmfCustomers",
        right: Right::SeeCustomer,
        summary: "Customers with their tags, as a list.",
        query: ANY,
        handler: || web::get().to(customers::list),
        ..PLAIN
    },
    Route {
        method: Method::Get,
        path: "/tmf-api/customerManagement/v4/customer/{id}",
        operation: "retrieveTmfCustomer",
        right: Right::SeeCustomer,
        summary: "Customers with their tags, by the id.",
        query: ANY,
        handler: || web::get().to(customers::show),
        ..PLAIN
    },
    Route {
        method: Method::Patch,
        path: "/tmf-api/customerManagement/v4/customer/{id}",
        operation: "patchTmfCustomer",
        right: Right::Ingest,
        summary: "Change some tags.",
        handler: || web::patch().to(customers::update),
        ..PLAIN
    },
    Route {
        method: Method::Delete,
        path: "/tmf-api/customerManagement/v4/customer/{id}",
        operation: "deleteTmfCustomer",
        right: Right::Erase,
        summary: "Erase a customer.",
        handler: || web::delete().to(customers::remove),
        ..PLAIN
    },
    Route {
        method: Method::Post,
        path: "/tmf-api/productInventory/v4/product",
        operation: "createProduct",
        right: Right::Ingest,
        summary: "Note a product of a customer.",
        handler: || web::post().to(products::create),
        ..PLAIN
    },
    Route {
        method: Method::Get,
        path: "/tmf-api/productInventory/v4/product",
        operation: "listProducts",
        right: Right::SeeCustomer,
        summary: "What customers own, as a list.",
        query: ANY,
        handler: || web::get().to(products::list),
        ..PLAIN
    },
    Route {
        method: Method::Get,
        path: "/tmf-api/productInventory/v4/product/{id}",
        operation: "retrieveProduct",
        right: Right::SeeCustomer,
        summary: "What customers own, by the id.",
        query: ANY,
        handler: || web::get().to(products::show),
        ..PLAIN
    },
    Route {
        method: Method::Patch,
        path: "/tmf-api/productInventory/v4/product/{id}",
        operation: "patchProduct",
        right: Right::Ingest,
        summary: "Change a product.",
        handler: || web::patch().to(products::update),
        ..PLAIN
    },
    Route {
        method: Method::Delete,
        path: "/tmf-api/productInventory/v4/product/{id}",
        operation: "deleteProduct",
        right: Right::Ingest,
        summary: "End a product.",
        handler: || web::delete().to(products::remove),
        ..PLAIN
    },
    Route {
        method: Method::Post,
        path: "/tmf-api/productInventory/v4/listener/{id}",
        operation: "hearOfProduct",
        right: Right::Ingest,
        summary: "Hear an inventory's event.",
        handler: || web::post().to(products::listen),
        ..PLAIN
    },
    Route {
        method: Method::Post,
        path: "/tmf-api/privacyManagement/v4/listener/{id}",
        operation: "hearOfPartyPrivacyProfile",
        right: Right::Consents,
        summary: "Hear a consent platform's event.",
        handler: || web::post().to(privacy_listener::listen),
        ..PLAIN
    },
    Route {
        method: Method::Post,
        path: "/tmf-api/productCatalogManagement/v4/listener/{id}",
        operation: "hearOfCatalogue",
        right: Right::Publish,
        summary: "Hear a catalogue's event.",
        handler: || web::post().to(catalogue::listen),
        ..PLAIN
    },
    Route {
        method: Method::Post,
        path: "/tmf-api/productCatalogManagement/v4/importJob",
        operation: "createImportJob",
        right: Right::Publish,
        summary: "Take a file into the catalogue.",
        handler: || web::post().to(import_jobs::create),
        ..PLAIN
    },
    Route {
        method: Method::Get,
        path: "/tmf-api/productCatalogManagement/v4/importJob",
        operation: "listImportJobs",
        right: Right::Publish,
        summary: "The latest imports, as a list.",
        query: ANY,
        handler: || web::get().to(import_jobs::list),
        ..PLAIN
    },
    Route {
        method: Method::Get,
        path: "/tmf-api/productCatalogManagement/v4/importJob/{id}",
        operation: "retrieveImportJob",
        right: Right::Publish,
        summary: "How an import is.",
        query: ANY,
        handler: || web::get().to(import_jobs::show),
        ..PLAIN
    },
    Route {
        method: Method::Delete,
        path: "/tmf-api/productCatalogManagement/v4/importJob/{id}",
        operation: "deleteImportJob",
        right: Right::Publish,
        summary: "List an import no longer.",
        handler: || web::delete().to(import_jobs::remove),
        ..PLAIN
    },
    Route {
        method: Method::Post,
        path: "/tmf-api/{api}/v4/hub",
        operation: "registerListener",
        right: Right::Operate,
        summary: "Be told of what happens.",
        handler: || web::post().to(hubs::create),
        ..PLAIN
    },
    Route {
        method: Method::Delete,
        path: "/tmf-api/{api}/v4/hub/{id}",
        operation: "unregisterListener",
        right: Right::Operate,
        summary: "Be told no longer.",
        handler: || web::delete().to(hubs::remove),
        ..PLAIN
    },
    // Last, since `{kind}` would stand for the paths above too.
    Route {
        method: Method::Post,
        path: "/tmf-api/productCatalogManagement/v4/{kind}",
        operation: "createInCatalogue",
        right: Right::Publish,
        summary: "Add an offering, a price, a specification or a category.",
        handler: || web::post().to(catalogue::create),
        ..PLAIN
    },
    Route {
        method: Method::Get,
        path: "/tmf-api/productCatalogManagement/v4/{kind}",
        operation: "listCatalogue",
        right: Right::SeePlaybooks,
        summary: "Those of one kind, the playbook's too, as a list.",
        query: ANY,
        handler: || web::get().to(catalogue::list),
        ..PLAIN
    },
    Route {
        method: Method::Get,
        path: "/tmf-api/productCatalogManagement/v4/{kind}/{id}",
        operation: "retrieveFromCatalogue",
        right: Right::SeePlaybooks,
        summary: "One of them, by the id.",
        query: ANY,
        handler: || web::get().to(catalogue::show),
        ..PLAIN
    },
    Route {
        method: Method::Patch,
        path: "/tmf-api/productCatalogManagement/v4/{kind}/{id}",
        operation: "patchInCatalogue",
        right: Right::Publish,
        summary: "Change one of them.",
        handler: || web::patch().to(catalogue::update),
        ..PLAIN
    },
    Route {
        method: Method::Delete,
        path: "/tmf-api/productCatalogManagement/v4/{kind}/{id}",
        operation: "deleteFromCatalogue",
        right: Right::Publish,
        summary: "Take one of them away.",
        handler: || web::delete().to(catalogue::remove),
        ..PLAIN
    },
];
