//! Any workload of the list as the requests, responses and guarantees of a mode. Real servers and the services of tests have these.

mod call;
mod choice;
mod contents;
mod exchange;
mod observers;

pub use self::call::{Answer, Call, sized};
pub use self::choice::{
    Calling, Choice, GUARANTEES, LAST_WRITE_WINS, REPLICAS_AGREE, built_in, check_choice, custom,
    kv_view, operations,
};
pub use self::contents::{Contents, damage, filled, padding};
pub use self::exchange::{Calls, Request, Response, outcome, steps};
pub use self::observers::{Look, Observers};
