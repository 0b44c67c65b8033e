//! Registers and key-value stores.
//!
//! `register` converts the operations to calls for [`linearizable`](netsplit_checkers::linearizable), with the help of `notation`, `appends`
//! and `order`, and `minimize` drops responses as long as the checker still reports a violation. `initial` has the initial values, and
//! `register_op` the types that these modules share.

mod appends;
pub(super) mod initial;
pub(super) mod minimize;
pub(super) mod notation;
pub(super) mod order;
pub(super) mod register;
pub(super) mod register_op;
