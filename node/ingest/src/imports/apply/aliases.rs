//! The lines of an import of aliases. Each takes several turns, and repeating it completes one that was interrupted.

use super::{BadLine, ByCustomer, Change, ImportTally, ObjectLines, parse_customer_id};
use crate::imports::apply::relay::ImportFormat;
use actors::serving::identity::{self, IdentityChange};
use engine::turn::Reply;
use futures_util::{StreamExt, stream};
use node_api::identity::AliasBody;
use node_api::import::AliasLine;
use node_customers::recycled_numbers;
use node_runtime::call_error::CallError;
use node_runtime::routing::id_normalisation::{is_unknown_id, lookup_command};
use node_tables::cell_values::is_corrupt_customer_id;
use node_tables::row::lost_digits_message;
use node_web::Core;
use playbook::Name;
use playbook::base::command_error::CommandError;
use playbook::base::customer_id::CustomerId;
use std::sync::Arc;

/// Customers whose aliases are added at once, so that their turns share commits.
const CUSTOMERS_IN_PARALLEL: usize = 64;

pub(crate) const ALIAS_LINES: ObjectLines<AliasLine, NewAlias> =
    ObjectLines { format: ImportFormat::Aliases, validate };

#[derive(Clone)]
pub(crate) struct NewAlias {
    alias: CustomerId,
    line: Option<Name>,
}

enum AliasOutcome {
    Unchanged,
    Added { is_new_customer: bool },
}

impl Change for NewAlias {
    async fn apply_all<F>(core: &Core, changes: ByCustomer<Self>, tally: &mut ImportTally<F>) {
        let tasks = changes.into_iter().map(|(customer, aliases)| async move {
            let mut results = Vec::new();
            for (index, alias) in aliases {
                results.push((index, Box::pin(add(core, &customer, alias)).await));
            }
            (customer, results)
        });
        let mut completed = stream::iter(tasks).buffer_unordered(CUSTOMERS_IN_PARALLEL);
        while let Some((customer, results)) = completed.next().await {
            for (index, result) in results {
                match result {
                    Ok(Ok(AliasOutcome::Unchanged)) => tally.response.unchanged += 1,
                    Ok(Ok(AliasOutcome::Added { is_new_customer })) => {
                        tally.response.applied += 1;
                        tally.response.created += u64::from(is_new_customer);
                    }
                    Ok(Err(refusal)) => tally.add(index, &customer, Ok(Reply::Refused(refusal))),
                    Err(error) => tally.add(index, &customer, Err(error)),
                }
            }
        }
    }
}

fn validate(AliasLine { customer, alias, line }: AliasLine) -> Result<(CustomerId, NewAlias), BadLine> {
    let invalid = |code, detail| BadLine { customer: Some(customer.clone()), code, detail };
    if is_corrupt_customer_id(&alias) {
        return Err(invalid("id_lost_digits", lost_digits_message(&alias)));
    }
    let detail = "alias must be 1 to 128 bytes without control characters";
    let alias = CustomerId::new(&alias).ok_or_else(|| invalid("bad_alias", detail.to_owned()))?;
    let line = AliasBody { line }.into_line().map_err(|error| invalid(error.code, error.detail))?;
    Ok((parse_customer_id(&customer)?, NewAlias { alias, line }))
}

/// Checks for a conflict before anything is written, so that a file with swapped columns creates no customers.
async fn add(core: &Core, customer: &CustomerId, new: NewAlias) -> IdentityChange<AliasOutcome, CallError> {
    let admitted = core.router.admit_bulk().await?;
    let customer = admitted.resolve_id(customer).await?;
    let alias = admitted.resolve_id(&new.alias).await?;
    let target = identity::call(&admitted, &customer, Arc::new(lookup_command())).await?;
    let owner = identity::call(&admitted, &alias, Arc::new(lookup_command())).await?;
    if !is_unknown_id(&owner) && owner.customer != target.customer {
        return Ok(Err(if owner.customer == alias {
            let detail = "the alias is a customer of its own; check the columns, or merge the two customers";
            CommandError { code: "alias_is_customer", detail: detail.to_owned() }
        } else {
            let detail = "the alias belongs to another customer; remove or retire it there first";
            CommandError { code: "alias_taken", detail: detail.to_owned() }
        }));
    }
    Ok(match identity::import_alias(&admitted, &customer, &alias, new.line).await? {
        Ok(added) if added.response.revision == target.revision => Ok(AliasOutcome::Unchanged),
        Ok(_) => {
            recycled_numbers::reassign(core, &alias).await?;
            Ok(AliasOutcome::Added { is_new_customer: is_unknown_id(&target) })
        }
        Err(refusal) if refusal.code == "alias_is_merged" => Ok(AliasOutcome::Unchanged),
        Err(refusal) => Err(refusal),
    })
}
