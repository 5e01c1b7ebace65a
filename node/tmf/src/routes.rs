//! The route table of the TM Forum APIs, analogous to [`node_web::routes`]. Their schemas are in the official specifications, not in
//! Rapport's OpenAPI document.

use super::{
    catalogue, customers, hubs, import_jobs, messages, privacy, privacy_listener, products, recommendations,
};
use node_web::limits::{BodyLimit, ByteLimit, Limits};
use node_web::route;
use node_web::routes::Route;

/// A stored resource is at most 64 KiB, which keeps it within the body limits. Query items are limited to the page size, since each id can
/// cost a turn.
const LIMITS: Limits = Limits {
    body: BodyLimit::Json { bytes: ByteLimit::Body, values_max: 64 << 10, items_max: 10_000 },
    query_items_max: 1_000,
};

/// Routes by collection. Each has its method, the rest of its path, its handler, right, operation id, summary and options.
macro_rules! collections {
    ($($collection:literal {
        $($method:ident $($rest:literal)? => $handler:path, $right:ident, $operation:literal, $summary:literal
            $(, $option:ident)?;)+
    })+) => {
        &[$($(
            route!($method, concat!($collection $(, $rest)?), $operation, $right, $handler)
                .limits(LIMITS)
                .summary($summary)
                $(.$option())?,
        )+)+]
    };
}

pub const TMF_ROUTES: &[Route] = collections! {
    "/tmf-api/recommendationManagement/v4/queryProductRecommendation" {
        Post => recommendations::create, Decide, "createQueryProductRecommendation",
            "Request the next best action.";
        Get => recommendations::list, SeeCustomer, "listQueryProductRecommendations",
            "List recommendations.", partial;
        Get "/{id}" => recommendations::show, SeeCustomer, "retrieveQueryProductRecommendation",
            "Get a recommendation by id.";
    }
    "/tmf-api/communicationManagement/v4/communicationMessage" {
        Post => messages::create, Ingest, "createCommunicationMessage",
            "Record a message that another tool sends.";
        Get => messages::list, SeeCustomer, "listCommunicationMessages",
            "List messages sent to customers.", partial;
        Get "/{id}" => messages::show, SeeCustomer, "retrieveCommunicationMessage", "Get a message by id.";
        Patch "/{id}" => messages::update, Respond, "patchCommunicationMessage", "Update a message's state.";
        Delete "/{id}" => messages::remove, Ingest, "deleteCommunicationMessage",
            "Remove another tool's message from the list.";
    }
    "/tmf-api/privacyManagement/v4/partyPrivacyProfile" {
        Post => privacy::create, Consents, "createPartyPrivacyProfile", "Record a customer's consents.";
        Get => privacy::list, SeeCustomer, "listPartyPrivacyProfiles",
            "List privacy profiles.", partial;
        Get "/{id}" => privacy::show, SeeCustomer, "retrievePartyPrivacyProfile",
            "Get a privacy profile by id.";
        Patch "/{id}" => privacy::update, Consents, "patchPartyPrivacyProfile", "Change some consents.";
        Delete "/{id}" => privacy::remove, Consents, "deletePartyPrivacyProfile", "Withdraw every consent.";
    }
    "/tmf-api/privacyManagement/v4/partyPrivacyProfileSpecification" {
        Get => privacy::specifications, SeePlaybooks, "listPartyPrivacyProfileSpecifications",
            "List privacy profile specifications.";
        Get "/{id}" => privacy::show_specification, SeePlaybooks, "retrievePartyPrivacyProfileSpecification",
            "Get a privacy profile specification by id.";
    }
    "/tmf-api/customerManagement/v4/customer" {
        Post => customers::create, Ingest, "createTmfCustomer", "Create a customer with tags.";
        Get => customers::list, SeeCustomer, "listTmfCustomers",
            "List customers with their tags.", partial;
        Get "/{id}" => customers::show, SeeCustomer, "retrieveTmfCustomer",
            "Get a customer and its tags by id.";
        Patch "/{id}" => customers::update, Ingest, "patchTmfCustomer", "Change some tags.";
        Delete "/{id}" => customers::remove, Erase, "deleteTmfCustomer", "Erase a customer.";
    }
    "/tmf-api/productInventory/v4/product" {
        Post => products::create, Ingest, "createProduct", "Record a customer's product.";
        Get => products::list, SeeCustomer, "listProducts",
            "List customers' products.", partial;
        Get "/{id}" => products::show, SeeCustomer, "retrieveProduct", "Get a product by id.";
        Patch "/{id}" => products::update, Ingest, "patchProduct", "Change a product.";
        Delete "/{id}" => products::remove, Ingest, "deleteProduct", "End a product.";
    }
    "/tmf-api/productInventory/v4/listener" {
        Post "/{id}" => products::listen, Ingest, "hearOfProduct", "Receive a product inventory event.";
    }
    "/tmf-api/privacyManagement/v4/listener" {
        Post "/{id}" => privacy_listener::listen, Consents, "hearOfPartyPrivacyProfile",
            "Receive a consent platform event.";
    }
    "/tmf-api/productCatalogManagement/v4/listener" {
        Post "/{id}" => catalogue::listen, Publish, "hearOfCatalogue", "Receive a catalogue event.";
    }
    "/tmf-api/productCatalogManagement/v4/importJob" {
        Post => import_jobs::create, Publish, "createImportJob", "Import a file into the catalogue.";
        Get => import_jobs::list, Publish, "listImportJobs", "List the latest import jobs.";
        Get "/{id}" => import_jobs::show, Publish, "retrieveImportJob", "Get an import job's status.";
        Delete "/{id}" => import_jobs::remove, Publish, "deleteImportJob", "Delete an import job.";
    }
    "/tmf-api/{api}/v4/hub" {
        Post => hubs::create, Operate, "registerListener", "Register a listener for notifications.";
        Get => hubs::list, Operate, "listListeners", "List the hubs of an API.";
        Delete "/{id}" => hubs::remove, Operate, "unregisterListener", "Unregister a listener.";
    }
    // Must be last, since `{kind}` also matches the paths above.
    "/tmf-api/productCatalogManagement/v4/{kind}" {
        Post => catalogue::create, Publish, "createInCatalogue",
            "Add an offering, a price, a specification or a category.";
        Get => catalogue::list, SeePlaybooks, "listCatalogue",
            "List the resources of one kind, including the playbook's.";
        Get "/{id}" => catalogue::show, SeePlaybooks, "retrieveFromCatalogue",
            "Get a catalogue resource by id.";
        Patch "/{id}" => catalogue::update, Publish, "patchInCatalogue", "Update a catalogue resource.";
        Delete "/{id}" => catalogue::remove, Publish, "deleteFromCatalogue", "Delete a catalogue resource.";
    }
};
