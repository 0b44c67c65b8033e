//! Operations that a key-value mode offers to workloads.

use super::Request;
use crate::mode::{Mode, OpKind, Operation};

/// Operations `get`, `put`, `delete` and `cas`, for modes whose requests include these.
///
/// A store without `cas` takes the first three: `kv::operations().split_at(3).0`.
pub const fn operations<M: Mode<Request: From<Request>>>() -> [Operation<M>; 4] {
    [
        Operation {
            name: "get",
            about: "read a key",
            does: OpKind::Read,
            request: |_, ask| Request::Get(ask.key).into(),
        },
        Operation {
            name: "put",
            about: "write a key",
            does: OpKind::Write,
            request: |_, ask| Request::Put(ask.key, ask.value).into(),
        },
        Operation {
            name: "delete",
            about: "delete a key",
            does: OpKind::Write,
            request: |_, ask| Request::Delete(ask.key).into(),
        },
        Operation {
            name: "cas",
            about: "compare and set: write a key if it still holds what was seen last",
            does: OpKind::Write,
            request: |_, ask| Request::Cas(ask.key, ask.known, ask.value).into(),
        },
    ]
}
