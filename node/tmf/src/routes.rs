//! The routes of the TM Forum's APIs, as [`node_web::routes`] has its own. Their shapes are in the official descriptions, and not in ours.

use super::{
    catalogue, customers, hubs, import_jobs, messages, privacy, privacy_listener, products, recommendations,
};
use node_web::limits::{BodyLimit, ByteLimit, Limits};
use node_web::route;
use node_web::routes::Route;

/// Stored resources have at most 64 KiB, so fewer values and items than this. Each id in a query can cost a turn, and a page has 1,000.
const LIMITS: Limits = Limits {
    body: BodyLimit::Json { bytes: ByteLimit::Body, values_max: 64 << 10, items_max: 10_000 },
    query_items_max: 1_000,
};

const fn with_limits<const N: usize>(mut routes: [Route; N]) -> [Route; N] {
    let mut place = 0;
    while place < N {
        routes[place].limits = LIMITS;
        place += 1;
    }
    routes
}

pub const TMF_ROUTES: &[Route] = &with_limits([
    route!(
        Post,
        "/tmf-api/recommendationManagement/v4/queryProductRecommendation",
        "createQueryProductRecommendation",
        Decide,
        recommendations::create
    )
    .summary("Request the next best action."),
    route!(
        Get,
        "/tmf-api/recommendationManagement/v4/queryProductRecommendation",
        "listQueryProductRecommendations",
        SeeCustomer,
        recommendations::list
    )
    .summary("List recommendations."),
    route!(
        Get,
        "/tmf-api/recommendationManagement/v4/queryProductRecommendation/{id}",
        "retrieveQueryProductRecommendation",
        SeeCustomer,
        recommendations::show
    )
    .summary("Get a recommendation by id."),
    route!(
        Post,
        "/tmf-api/communicationManagement/v4/communicationMessage",
        "createCommunicationMessage",
        Ingest,
        messages::create
    )
    .summary("Record a message that another tool sends."),
    route!(
        Get,
        "/tmf-api/communicationManagement/v4/communicationMessage",
        "listCommunicationMessages",
        SeeCustomer,
        messages::list
    )
    .summary("List messages sent to customers."),
    route!(
        Get,
        "/tmf-api/communicationManagement/v4/communicationMessage/{id}",
        "retrieveCommunicationMessage",
        SeeCustomer,
        messages::show
    )
    .summary("Get a message by id."),
    route!(
        Patch,
        "/tmf-api/communicationManagement/v4/communicationMessage/{id}",
        "patchCommunicationMessage",
        Respond,
        messages::update
    )
    .summary("Update a message's state."),
    route!(
        Delete,
        "/tmf-api/communicationManagement/v4/communicationMessage/{id}",
        "deleteCommunicationMessage",
        Ingest,
        messages::remove
    )
    .summary("Remove another tool's message from the list."),
    route!(
        Post,
        "/tmf-api/privacyManagement/v4/partyPrivacyProfile",
        "createPartyPrivacyProfile",
        Consents,
        privacy::create
    )
    .summary("Record a customer's consents."),
    route!(
        Get,
        "/tmf-api/privacyManagement/v4/partyPrivacyProfile",
        "listPartyPrivacyProfiles",
        SeeCustomer,
        privacy::list
    )
    .summary("List privacy profiles."),
    route!(
        Get,
        "/tmf-api/privacyManagement/v4/partyPrivacyProfile/{id}",
        "retrievePartyPrivacyProfile",
        SeeCustomer,
        privacy::show
    )
    .summary("Get a privacy profile by id."),
    route!(
        Patch,
        "/tmf-api/privacyManagement/v4/partyPrivacyProfile/{id}",
        "patchPartyPrivacyProfile",
        Consents,
        privacy::update
    )
    .summary("Change some consents."),
    route!(
        Delete,
        "/tmf-api/privacyManagement/v4/partyPrivacyProfile/{id}",
        "deletePartyPrivacyProfile",
        Consents,
        privacy::remove
    )
    .summary("Withdraw every consent."),
    route!(
        Get,
        "/tmf-api/privacyManagement/v4/partyPrivacyProfileSpecification",
        "listPartyPrivacyProfileSpecifications",
        SeePlaybooks,
        privacy::specifications
    )
    .summary("List privacy profile specifications."),
    route!(
        Get,
        "/tmf-api/privacyManagement/v4/partyPrivacyProfileSpecification/{id}",
        "retrievePartyPrivacyProfileSpecification",
        SeePlaybooks,
        privacy::show_specification
    )
    .summary("Get a privacy profile specification by id."),
    route!(Post, "/tmf-api/customerManagement/v4/customer", "createTmfCustomer", Ingest, customers::create)
        .summary("Create a customer with tags."),
    route!(Get, "/tmf-api/customerManagement/v4/customer", "listTmfCustomers", SeeCustomer, customers::list)
        .summary("List customers with their tags."),
    route!(
        Get,
        "/tmf-api/customerManagement/v4/customer/{id}",
        "retrieveTmfCustomer",
        SeeCustomer,
        customers::show
    )
    .summary("Get a customer and its tags by id."),
    route!(
        Patch,
        "/tmf-api/customerManagement/v4/customer/{id}",
        "patchTmfCustomer",
        Ingest,
        customers::update
    )
    .summary("Change some tags."),
    route!(
        Delete,
        "/tmf-api/customerManagement/v4/customer/{id}",
        "deleteTmfCustomer",
        Erase,
        customers::remove
    )
    .summary("Erase a customer."),
    route!(Post, "/tmf-api/productInventory/v4/product", "createProduct", Ingest, products::create)
        .summary("Record a customer's product."),
    route!(Get, "/tmf-api/productInventory/v4/product", "listProducts", SeeCustomer, products::list)
        .summary("List customers' products."),
    route!(Get, "/tmf-api/productInventory/v4/product/{id}", "retrieveProduct", SeeCustomer, products::show)
        .summary("Get a product by id."),
    route!(Patch, "/tmf-api/productInventory/v4/product/{id}", "patchProduct", Ingest, products::update)
        .summary("Change a product."),
    route!(Delete, "/tmf-api/productInventory/v4/product/{id}", "deleteProduct", Ingest, products::remove)
        .summary("End a product."),
    route!(Post, "/tmf-api/productInventory/v4/listener/{id}", "hearOfProduct", Ingest, products::listen)
        .summary("Receive a product inventory event."),
    route!(
        Post,
        "/tmf-api/privacyManagement/v4/listener/{id}",
        "hearOfPartyPrivacyProfile",
        Consents,
        privacy_listener::listen
    )
    .summary("Receive a consent platform event."),
    route!(
        Post,
        "/tmf-api/productCatalogManagement/v4/listener/{id}",
        "hearOfCatalogue",
        Publish,
        catalogue::listen
    )
    .summary("Receive a catalogue event."),
    route!(
        Post,
        "/tmf-api/productCatalogManagement/v4/importJob",
        "createImportJob",
        Publish,
        import_jobs::create
    )
    .summary("Import a file into the catalogue."),
    route!(
        Get,
        "/tmf-api/productCatalogManagement/v4/importJob",
        "listImportJobs",
        Publish,
        import_jobs::list
    )
    .summary("List the latest import jobs."),
    route!(
        Get,
        "/tmf-api/productCatalogManagement/v4/importJob/{id}",
        "retrieveImportJob",
        Publish,
        import_jobs::show
    )
    .summary("Get an import job's status."),
    route!(
        Delete,
        "/tmf-api/productCatalogManagement/v4/importJob/{id}",
        "deleteImportJob",
        Publish,
        import_jobs::remove
    )
    .summary("Delete an import job."),
    route!(Post, "/tmf-api/{api}/v4/hub", "registerListener", Operate, hubs::create)
        .summary("Register a listener for notifications."),
    route!(Get, "/tmf-api/{api}/v4/hub", "listListeners", Operate, hubs::list)
        .summary("List the hubs of an API."),
    route!(Delete, "/tmf-api/{api}/v4/hub/{id}", "unregisterListener", Operate, hubs::remove)
        .summary("Unregister a listener."),
    // Last, since `{kind}` would stand for the paths above too.
    route!(
        Post,
        "/tmf-api/productCatalogManagement/v4/{kind}",
        "createInCatalogue",
        Publish,
        catalogue::create
    )
    .summary("Add an offering, a price, a specification or a category."),
    route!(
        Get,
        "/tmf-api/productCatalogManagement/v4/{kind}",
        "listCatalogue",
        SeePlaybooks,
        catalogue::list
    )
    .summary("List the resources of one kind, including the playbook's."),
    route!(
        Get,
        "/tmf-api/productCatalogManagement/v4/{kind}/{id}",
        "retrieveFromCatalogue",
        SeePlaybooks,
        catalogue::show
    )
    .summary("Get a catalogue resource by id."),
    route!(
        Patch,
        "/tmf-api/productCatalogManagement/v4/{kind}/{id}",
        "patchInCatalogue",
        Publish,
        catalogue::update
    )
    .summary("Update a catalogue resource."),
    route!(
        Delete,
        "/tmf-api/productCatalogManagement/v4/{kind}/{id}",
        "deleteFromCatalogue",
        Publish,
        catalogue::remove
    )
    .summary("Delete a catalogue resource."),
]);
