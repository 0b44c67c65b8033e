//! Compares the values in responses with those that were written.

use netsplit_histories::Datum;

use super::Client;
use crate::clients::{Answer, Call};
use crate::system::shared::Run;

impl Client {
    /// The answer with the name of a value in place of its content, or with a damaged value.
    pub(super) fn compared(&self, run: &mut Run, call: Option<&Call>, answer: Answer) -> Answer {
        let (contents, client) = (&mut run.calls.0.contents, &self.system.client);
        let mut read = |call: &Call, found| match found {
            Datum::Text(text) if client.is_driver && call.stored().is_some() => {
                contents.read_filled(&text)
            }
            found => contents.read_padded(call, found, &client.padded),
        };
        match (answer, call) {
            (Answer::Done(found), Some(call)) if call.returns_value() => {
                Answer::Done(read(call, found))
            }
            (Answer::Mismatch(found), Some(call)) => {
                Answer::Mismatch(found.map(|found| read(call, found)))
            }
            (answer, _) => answer,
        }
    }
}
