//! A data type of one's own as a guarantee: a queue, a lock, a counter.
//!
//! A [`SequentialModel`] says what each operation does when one runs after another. The checker looks for an order of the
//! operations that respects real time and explains every response: linearizability, as for the registers of
//! [`Guarantee::Linearizable`], but for any data type.
//!
//! ```
//! # use netsplit::{Never, Protocol};
//! use netsplit::{Guarantee, SequentialChecker, SequentialModel};
//! # use netsplit::kv::{Request, Response};
//! # #[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
//! # struct Lock;
//! # impl Protocol for Lock {
//! #     type Message = Never;
//! #     type Timer = ();
//! #     type Record = Never;
//! #     type Request = Request;
//! #     type Response = Response;
//! #     type Note = Never;
//! #     type Options = ();
//! # }
//!
//! /// A lock for each key: a put takes it, and a delete gives it back.
//! struct Mutex;
//!
//! impl SequentialModel<Lock> for Mutex {
//!     type State = bool; // whether it is taken
//!
//!     fn object(request: &Request) -> Option<u64> {
//!         Some(u64::from(request.key().0))
//!     }
//!
//!     fn apply(taken: &bool, request: &Request, _: Option<&Response>) -> Option<bool> {
//!         match request {
//!             Request::Put(..) if !taken => Some(true),
//!             Request::Delete(_) if *taken => Some(false),
//!             _ => None,
//!         }
//!     }
//! }
//!
//! let guarantee: Guarantee<Lock> = Guarantee::Sequential(SequentialChecker::of::<Mutex>());
//! assert_eq!(guarantee.name(), "sequential_model");
//! ```

use std::any::Any;
use std::cmp::Ordering;
use std::hash::{Hash, Hasher};
use std::rc::Rc;

#[cfg(doc)]
use crate::Guarantee;
use crate::process::Protocol;

/// A data type, by what its operations do when one runs after another.
///
/// A model does not see which client invoked an operation. Where that matters, the request carries it: a lock is taken with a
/// token ([`OpArgs::value`](crate::OpArgs::value), unique in the run) and given back with the same one
/// ([`OpArgs::known`](crate::OpArgs::known)).
pub trait SequentialModel<P: Protocol> {
    /// State of one object. The default is the initial one.
    type State: Clone + Ord + Hash + Default + 'static;

    /// The object that a request is about; `None` if the model does not have this operation. Objects are checked one by one, which
    /// is much faster than all at once.
    fn object(request: &P::Request) -> Option<u64>;

    /// The state after an operation; `None` if it cannot have this response in this state. Without a response it is not known
    /// whether the operation takes effect: this is the state if it does.
    fn apply(
        state: &Self::State,
        request: &P::Request,
        response: Option<&P::Response>,
    ) -> Option<Self::State>;

    /// Place of an operation in the order that the system claims, if its response tells, such as its index in a log. Operations
    /// must take effect in this order; those with the same place, in the order of their invocations. Default: none.
    /// So give no place to a read that reports the revision of a write: it may have been invoked before that write.
    ///
    /// Without places the checker tries all orders. They are too many if the state remembers the order for long, as a queue does in
    /// which dozens of values wait: the verdict is then unknown.
    fn position(_request: &P::Request, _response: &P::Response) -> Option<u64> {
        None
    }
}

/// Checker of a [`SequentialModel`]. It holds the functions of the model without its types, so the search is compiled once.
#[derive(Clone, Copy, Debug)]
#[non_exhaustive]
pub struct SequentialChecker<P: Protocol> {
    /// [`SequentialModel::object`].
    pub object: ObjectOf<P>,
    /// [`SequentialModel::position`].
    pub position: PositionOf<P>,
    /// The initial state.
    pub initial: fn() -> ModelState,
    /// [`SequentialModel::apply`].
    pub apply: Apply<P>,
}

// With these aliases, the derived traits ask nothing of requests and responses.
type ObjectOf<P> = fn(&<P as Protocol>::Request) -> Option<u64>;
type PositionOf<P> = fn(&<P as Protocol>::Request, &<P as Protocol>::Response) -> Option<u64>;
type Apply<P> = fn(
    &ModelState,
    &<P as Protocol>::Request,
    Option<&<P as Protocol>::Response>,
) -> Option<ModelState>;

impl<P: Protocol> SequentialChecker<P> {
    /// The checker of this model.
    pub const fn of<M: SequentialModel<P>>() -> SequentialChecker<P> {
        SequentialChecker {
            object: M::object,
            position: M::position,
            initial: || ModelState(Rc::new(M::State::default())),
            apply: |state, request, response| {
                let state = (&*state.0 as &dyn Any).downcast_ref()?;
                Some(ModelState(Rc::new(M::apply(state, request, response)?)))
            },
        }
    }
}

/// A [`SequentialModel::State`] of any model. It compares and hashes as that does.
#[derive(Clone)]
pub struct ModelState(Rc<dyn AnyState>);

trait AnyState: Any {
    fn compare(&self, other: &dyn Any) -> Ordering;
    fn hash_into(&self, hasher: &mut dyn Hasher);
}

impl<T: Any + Ord + Hash> AnyState for T {
    fn compare(&self, other: &dyn Any) -> Ordering {
        Some(self).cmp(&other.downcast_ref())
    }

    fn hash_into(&self, mut hasher: &mut dyn Hasher) {
        self.hash(&mut hasher);
    }
}

impl Ord for ModelState {
    fn cmp(&self, other: &ModelState) -> Ordering {
        (*self.0).compare(&*other.0)
    }
}

impl PartialOrd for ModelState {
    fn partial_cmp(&self, other: &ModelState) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl PartialEq for ModelState {
    fn eq(&self, other: &ModelState) -> bool {
        self.cmp(other).is_eq()
    }
}

impl Eq for ModelState {}

impl Hash for ModelState {
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        (*self.0).hash_into(hasher);
    }
}
