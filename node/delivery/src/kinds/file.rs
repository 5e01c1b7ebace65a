//! The kind `file`: one line of JSON or CSV for each message, with group commit. The attempts in flight share a write and its flushes.

use super::{ChannelKind, Outgoing, Probe, SendOutcome};
use engine::sending::dispatch_report::DispatchResult;
use futures_util::future::LocalBoxFuture;
use node_api::value::text_at;
use node_outbound::csv_file::append_rows;
use node_outbound::file::{self, append_line};
use node_tables::cells::single_line_cell;
use node_web::Core;
use playbook::{Destination, Name};
use serde_json::Value as Json;
use std::cell::RefCell;
use std::rc::Rc;
use std::sync::Arc;
use tokio::sync::{Mutex, oneshot};

#[derive(Default)]
struct FileChannel {
    path: String,
    /// The lines of the next write, at most one for each attempt in flight.
    pending_lines: RefCell<Vec<(Vec<u8>, oneshot::Sender<DispatchResult>)>>,
    writer: Mutex<()>,
}

pub(super) fn open(_: &Arc<Core>, _: &Name, destination: &Destination) -> Option<Rc<dyn ChannelKind>> {
    let Destination::File { path } = destination else { return None };
    Some(Rc::new(FileChannel { path: String::from(&**path), ..FileChannel::default() }))
}

impl ChannelKind for FileChannel {
    fn send<'a>(&'a self, outgoing: &'a Outgoing<'a>) -> LocalBoxFuture<'a, SendOutcome> {
        Box::pin(async move {
            let columns = &outgoing.adapter.csv_columns;
            let write = |lines: Vec<u8>| {
                if columns.is_empty() {
                    outgoing.transport.append(&self.path, lines, append_line)
                } else {
                    outgoing.transport.append(&self.path, to_csv(columns, &lines).into_bytes(), append_rows)
                }
            };
            match outgoing.json() {
                Ok(line) => self.append(line, write).await.into(),
                Err(failed) => failed,
            }
        })
    }

    fn test_connection<'a>(&'a self, probe: &'a Probe) -> LocalBoxFuture<'a, Result<String, String>> {
        Box::pin(async move {
            match probe.transport.append(&self.path, Vec::new(), file::check_writable).await {
                DispatchResult::NotSent { reason, .. } | DispatchResult::Doubtful { reason } => Err(reason),
                _ => Ok("the file can be written".to_owned()),
            }
        })
    }
}

impl FileChannel {
    /// Appends a line. The caller that gets the lock writes the lines of all waiting callers.
    async fn append(
        &self,
        line: Vec<u8>,
        write: impl AsyncFnOnce(Vec<u8>) -> DispatchResult,
    ) -> DispatchResult {
        let (sender, mut result_receiver) = oneshot::channel();
        self.pending_lines.borrow_mut().push((line, sender));
        let _writer = self.writer.lock().await;
        if let Ok(result) = result_receiver.try_recv() {
            return result;
        }
        // Lets the attempts that began with this one add their lines.
        tokio::task::yield_now().await;
        let (lines, senders): (Vec<_>, Vec<_>) = self.pending_lines.take().into_iter().unzip();
        let result = write(lines.join(&b'\n')).await;
        senders.into_iter().for_each(|sender| drop(sender.send(result.clone())));
        result
    }
}

/// Converts JSON lines to a table with a header.
fn to_csv(columns: &[Name], json_lines: &[u8]) -> String {
    let row = |cell: &dyn Fn(&str) -> String| {
        Vec::from_iter(columns.iter().map(|column| single_line_cell(&cell(column)))).join(",") + "\n"
    };
    let mut table = row(&|column| column.to_owned());
    for line in json_lines.split(|byte| *byte == b'\n') {
        let fields: Json = serde_json::from_slice(line).unwrap_or_default();
        table += &row(&|column| {
            let substitute = match column {
                // Erasure must also find a test message that has a customer's data.
                "customer" => text_at(&fields, "filled_for"),
                "contact_id" => text_at(&fields, "order_id"),
                _ => None,
            };
            substitute.or_else(|| text_at(&fields, column)).unwrap_or_default()
        });
    }
    table
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures_util::future::join_all;

    #[tokio::test]
    async fn lines_in_flight_share_one_write_and_its_result() {
        let channel = FileChannel::default();
        let writes = RefCell::new(Vec::new());
        for result in [DispatchResult::Doubtful { reason: "the disk is full".into() }, DispatchResult::Sent] {
            let write = |lines: Vec<u8>| {
                writes.borrow_mut().push(String::from_utf8(lines).unwrap());
                std::future::ready(result.clone())
            };
            let results = join_all(["1", "2", "3"].map(|line| channel.append(line.into(), write))).await;
            assert_eq!(results, vec![result; 3]);
            assert_eq!(writes.take(), ["1\n2\n3"]);
        }
    }
}
