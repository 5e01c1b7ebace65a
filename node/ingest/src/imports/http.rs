//! The routes that take rows: a whole file, or a part of one that has passed its [check](checks).

pub(crate) mod checks;
pub(crate) mod corrections;
pub(crate) mod parts;

use super::apply::aliases::ALIAS_LINES;
use super::apply::consents::ConsentLines;
use super::apply::order_owners::{SEARCHED_LINES_MAX, add_customers, order_without_customer};
use super::apply::purchases::{PURCHASE_LINES, count_unknown_customers};
use super::apply::relay::distribute;
use super::apply::responses::RESPONSE_LINES;
use super::apply::tag_lines::TagLines;
use super::apply::tally::ImportTally;
use super::apply::{CONTACT_LINES, ImportLines, RowTally};
use super::event_history;
use super::hold::narrow_hold;
use super::pipeline::Arrival;
use super::read::rows::{ImportRows, unclear_table};
use super::read::sample::{self, IDENTIFYING_EVENTS, is_guarded};
use super::read::{self, Contents, Upload};
use super::record::{files, history};
use crate::events::EventTally;
use crate::lines::{Line, take_batch};
use actix_web::{HttpMessage, HttpRequest, web};
use engine::profile::undated;
use futures_util::future::join;
use node_api::event::EventsAnswer;
use node_api::import::{ImportAnswer, ImportQuery};
use node_api::import_checks::{CheckQuery, ImportCheckAnswer, ImportSample};
use node_api::import_history::import_name;
use node_runtime::blocking::spawn_blocking;
use node_runtime::random;
use node_tables::fields::RowKind;
use node_tables::mapping::Mapping;
use node_tables::row::Reject;
use node_web::Core;
use node_web::bulk::while_awaited;
use node_web::error::Problem;
use node_web::event_days::while_loading;
use node_web::import_problems::refusal;
use node_web::masks::TagMask;
use node_web::reply::ApiResult;

/// `POST /v1/imports/tags`
pub async fn tags(
    request: HttpRequest,
    core: web::Data<Core>,
    query: web::Query<ImportQuery>,
    payload: web::Payload,
) -> ApiResult<ImportAnswer> {
    Door { request: &request, core: &core, query: &query, kind: RowKind::Tags }
        .answer(payload, TagLines::new(core.node.playbook()))
        .await
}

/// `POST /v1/imports/aliases`
pub async fn aliases(
    request: HttpRequest,
    core: web::Data<Core>,
    query: web::Query<ImportQuery>,
    payload: web::Payload,
) -> ApiResult<ImportAnswer> {
    Door { request: &request, core: &core, query: &query, kind: RowKind::Aliases }
        .answer(payload, ALIAS_LINES)
        .await
}

/// `POST /v1/imports/contacts`
pub async fn contacts(
    request: HttpRequest,
    core: web::Data<Core>,
    query: web::Query<ImportQuery>,
    payload: web::Payload,
) -> ApiResult<ImportAnswer> {
    Door { request: &request, core: &core, query: &query, kind: RowKind::Contacts }
        .answer(payload, CONTACT_LINES)
        .await
}

/// `POST /v1/imports/responses`
pub async fn responses(
    request: HttpRequest,
    core: web::Data<Core>,
    query: web::Query<ImportQuery>,
    payload: web::Payload,
) -> ApiResult<ImportAnswer> {
    Door { request: &request, core: &core, query: &query, kind: RowKind::Responses }
        .answer(payload, RESPONSE_LINES)
        .await
}

/// `POST /v1/imports/purchases`
pub async fn purchases(
    request: HttpRequest,
    core: web::Data<Core>,
    query: web::Query<ImportQuery>,
    payload: web::Payload,
) -> ApiResult<ImportAnswer> {
    Door { request: &request, core: &core, query: &query, kind: RowKind::Purchases }
        .answer(payload, PURCHASE_LINES)
        .await
}

/// `POST /v1/imports/consents`: applied once the whole body has arrived.
pub async fn consents(
    request: HttpRequest,
    core: web::Data<Core>,
    query: web::Query<ImportQuery>,
    payload: web::Payload,
) -> ApiResult<ImportAnswer> {
    let marker = Some(undated::marker(query.part_of.unwrap_or_else(random::nonce)));
    let format = ConsentLines::new((core.clock)(), marker, core.node.playbook(), query.mapping.clone())?;
    Door { request: &request, core: &core, query: &query, kind: RowKind::Consents }
        .answer(payload, format)
        .await
}

/// `POST /v1/imports/events`: like a stream to `POST /v1/events`, but also accepts tables.
pub async fn events(
    request: HttpRequest,
    core: web::Data<Core>,
    query: web::Query<ImportQuery>,
    payload: web::Payload,
) -> ApiResult<EventsAnswer> {
    let mut tally =
        EventTally::for_import(event_history::requested(&core, query.history, query.only.as_deref())?);
    Door { request: &request, core: &core, query: &query, kind: RowKind::Events }
        .import(payload, &mut tally)
        .await?;
    tally.into_response()
}

/// One request with rows.
struct Door<'a> {
    request: &'a HttpRequest,
    core: &'a Core,
    query: &'a ImportQuery,
    kind: RowKind,
}

impl Door<'_> {
    async fn answer(&self, payload: web::Payload, format: impl ImportLines) -> ApiResult<ImportAnswer> {
        let mut tally = ImportTally::new(format);
        let ImportCheckAnswer { notes, hold, .. } = self.import(payload, &mut tally).await?;
        (tally.response.notes, tally.response.hold) = (notes, hold);
        tally.into_response()
    }

    /// Returns the verdict, with the hold if that remains. The import is listed even if it fails half-way.
    async fn import(
        &self,
        payload: web::Payload,
        tally: &mut impl RowTally,
    ) -> Result<ImportCheckAnswer, Problem> {
        let started_at = (self.core.clock)();
        let import = async {
            let (upload, pump) = read::open(self.request, self.core, payload, self.query, self.kind).await?;
            join(self.run(upload, tally), pump).await.0
        };

        let source = format!("HTTP {}", started_at.ms());
        let is_file = self.kind == RowKind::Events && !self.request.content_type().contains("json");
        let result =
            while_loading(self.core, &source, is_file, while_awaited(self.core, self.request, import)).await;
        history::record_request(
            self.core,
            self.request,
            self.query,
            started_at,
            tally.counts(),
            result.is_ok(),
        );
        result
    }

    async fn run(&self, upload: Upload, tally: &mut impl RowTally) -> Result<ImportCheckAnswer, Problem> {
        let Upload { mut contents, mapping, description, ignored } = upload;
        tally.set_detected_format(description, ignored);

        let mut arrival = None;
        let mut verdict = ImportCheckAnswer::default();
        if is_guarded(self.kind) && self.query.checked.is_none() {
            let judged;
            (judged, contents) = self.describe(contents, mapping).await?;
            verdict = arrival.insert(judged).admit(self.core).await?;
        }
        if let (Some(hold), Contents::File { file, .. }) = (&verdict.hold, &mut contents) {
            narrow_hold(self.core, hold, ImportRows::open(file).map_err(unclear_table)?).await?;
        }
        if let Some(file) = &verdict.stopped {
            return Err(refusal(file));
        }
        if self.query.dry_run {
            if self.kind == RowKind::Purchases {
                tally.set_unknown_customers(
                    Box::pin(count_unknown_customers(self.core, contents.into_batches()?)).await?,
                );
            }
            return Ok(verdict);
        }
        if verdict.is_history && self.query.history.is_none() {
            tally.treat_as_history();
        }

        let content = arrival.as_ref().map(|arrival| &arrival.sample.content).or(self.query.checked.as_ref());
        self.apply(contents, content.filter(|_| self.kind == RowKind::Events), tally).await?;
        if let Some(arrival) = arrival.filter(|_| !tally.has_failures()) {
            arrival.finish(self.core, verdict.hold.take().as_deref(), tally.counts().read()).await?;
        }
        Ok(verdict)
    }

    async fn describe(&self, contents: Contents, mapping: Mapping) -> Result<(Arrival, Contents), Problem> {
        let kind = self.kind;
        let is_brief = matches!(contents, Contents::File { is_large: false, .. });
        let (mut sample, contents) = match contents {
            Contents::Stream(mut batches) => {
                let is_table = batches.is_table;
                let mut sample = sample::of_stream(batches.hold_back(self.core).await?, kind, is_table);
                // A feed's small batches are no files, and remembering each would fill the store.
                if !is_table && sample.row_count < IDENTIFYING_EVENTS as u64 {
                    sample.content.clear();
                }
                (sample, Contents::Stream(batches))
            }
            Contents::File { file, content_hash, is_large } => {
                let take = move || sample::of_file(&file, kind, &mapping).map(|sample| (sample, file));
                let taken = spawn_blocking(take)
                    .await
                    .map_err(|error| Problem::internal("internal", error.to_string()))?;
                let (sample, file) = taken.map_err(unclear_table)?;
                let content = if kind == RowKind::Events { sample.content } else { content_hash.clone() };
                (ImportSample { content, ..sample }, Contents::File { file, content_hash, is_large })
            }
        };

        sample.name = import_name(self.query.source.as_deref().unwrap_or("HTTP"));
        let ImportQuery { force, dry_run, ref only, .. } = *self.query;
        let options = CheckQuery { force, strict: false, dry_run, only: only.clone() };
        let mask = Some(TagMask::from_request(self.request, self.core));
        Ok((Arrival { kind, sample, options, folder: None, mask, truncation: None, is_brief }, contents))
    }

    /// `content` is remembered with the first row that is applied, so that a file of which all was rejected can be sent again.
    async fn apply(
        &self,
        contents: Contents,
        mut content: Option<&String>,
        tally: &mut impl RowTally,
    ) -> Result<(), Problem> {
        let mut batches = contents.into_batches()?;
        // Each search for the customers of returns reads all customers, so those lines wait for the end.
        let mut ownerless = Vec::new();

        while let Some(batch) = batches.next(self.core).await? {
            let mut lines = Vec::with_capacity(batch.len());
            for row in batch {
                match row {
                    Ok(line)
                        if self.kind == RowKind::Purchases && order_without_customer(&line).is_some() =>
                    {
                        ownerless.push(line);
                    }
                    Ok(line) => lines.push(line),
                    Err(reject) if reject.code == Reject::FILTERED => {}
                    Err(reject) => tally.reject(self.core, reject),
                }
            }
            distribute(self.core, lines, tally).await?;
            if ownerless.len() >= SEARCHED_LINES_MAX {
                self.apply_ownerless(std::mem::take(&mut ownerless), tally).await?;
            }

            if let Some(content) = content.take_if(|_| tally.counts().applied > 0) {
                for key in event_history::file_keys(&import_name(content), self.query.only.as_deref()) {
                    files::remember(self.core, &key, (self.core.clock)()).await?;
                }
            }
        }
        self.apply_ownerless(ownerless, tally).await
    }

    async fn apply_ownerless(&self, mut lines: Vec<Line>, tally: &mut impl RowTally) -> Result<(), Problem> {
        Box::pin(add_customers(self.core, &mut lines)).await?;
        let mut lines = lines.into_iter().peekable();
        while lines.peek().is_some() {
            Box::pin(distribute(self.core, take_batch(&mut lines), tally)).await?;
        }
        Ok(())
    }
}
