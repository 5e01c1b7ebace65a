//! The driver's requests, as boxed futures without type parameters.
//!
//! An `async fn` is compiled again in every crate that awaits it, and the driver's are large. These are compiled once. The box also
//! keeps their kilobytes out of the futures that wait for a permit.

use futures_util::future::BoxFuture;
use scylla::client::session::Session;
use scylla::client::session_builder::SessionBuilder;
use scylla::errors::{ExecutionError, NewSessionError, PrepareError};
use scylla::response::query_result::QueryResult;
use scylla::response::{PagingState, PagingStateResponse};
use scylla::serialize::row::SerializeRow;
use scylla::statement::Statement;
use scylla::statement::batch::Batch;
use scylla::statement::prepared::PreparedStatement;

/// The bound values of one statement.
pub(super) type Values<'a> = &'a (dyn SerializeRow + Sync);
pub(super) type Request<'a, T = QueryResult> = BoxFuture<'a, Result<T, ExecutionError>>;

pub(super) fn connect(builder: SessionBuilder) -> BoxFuture<'static, Result<Session, NewSessionError>> {
    Box::pin(async move { builder.build().await })
}

pub(super) fn prepare(
    session: &Session,
    text: String,
) -> BoxFuture<'_, Result<PreparedStatement, PrepareError>> {
    Box::pin(session.prepare(text))
}

pub(super) fn query(session: &Session, statement: Statement) -> Request<'_> {
    Box::pin(session.query_unpaged(statement, ()))
}

/// For writes and transactions. Reads are paged.
pub(super) fn execute<'a>(
    session: &'a Session,
    statement: &'a PreparedStatement,
    values: Values<'a>,
) -> Request<'a> {
    Box::pin(session.execute_unpaged(statement, values))
}

pub(super) fn execute_page<'a>(
    session: &'a Session,
    statement: &'a PreparedStatement,
    values: Values<'a>,
    paging: PagingState,
) -> Request<'a, (QueryResult, PagingStateResponse)> {
    Box::pin(session.execute_single_page(statement, values, paging))
}

pub(super) fn batch<'a>(session: &'a Session, batch: &'a Batch, values: Vec<Values<'a>>) -> Request<'a> {
    Box::pin(session.batch(batch, values))
}
