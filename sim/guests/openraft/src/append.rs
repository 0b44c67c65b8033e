//! The response to an append, in a form that can be sent: openraft leaves that to the network.

use openraft::raft::{AppendError, AppendResult, ConflictHint};
use serde::{Deserialize, Serialize};

use crate::types::{LogId, Types, Vote};

/// The response as openraft takes it.
pub(crate) type AppendResponse = AppendResult<Types>;

#[derive(Serialize, Deserialize)]
pub(crate) enum SentAppendResponse {
    Matching(Option<LogId>),
    Conflict(LogId, Option<Vec<LogId>>),
    HigherVote(Vote),
}

impl From<AppendResponse> for SentAppendResponse {
    fn from(response: AppendResponse) -> Self {
        match response {
            Ok(last) => Self::Matching(last),
            Err(AppendError::Conflict { log_id, hint }) => {
                Self::Conflict(log_id, hint.map(|hint| hint.log_ids))
            }
            Err(AppendError::HigherVote(vote)) => Self::HigherVote(vote),
        }
    }
}

impl From<SentAppendResponse> for AppendResponse {
    fn from(sent: SentAppendResponse) -> Self {
        match sent {
            SentAppendResponse::Matching(last) => Ok(last),
            SentAppendResponse::Conflict(log_id, hint) => Err(AppendError::Conflict {
                log_id,
                hint: hint.map(ConflictHint::new),
            }),
            SentAppendResponse::HigherVote(vote) => Err(AppendError::HigherVote(vote)),
        }
    }
}
