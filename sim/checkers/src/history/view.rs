//! Views without the types of their protocol, so that all code which applies them is compiled once.

use std::any::Any;
use std::fmt::Display;
use std::sync::Arc;

/// A request or a response of any protocol.
pub trait Payload: Any + Display {}

impl<T: Any + Display> Payload for T {}

/// A request, and its response if it has one.
#[derive(Clone, Copy)]
pub struct Exchange<'a> {
    /// The request.
    pub request: &'a dyn Payload,
    /// The response.
    pub response: Option<&'a dyn Payload>,
}

impl<'a> Exchange<'a> {
    /// A request without a response.
    pub fn of(request: &'a dyn Payload) -> Exchange<'a> {
        let response = None;
        Exchange { request, response }
    }

    /// The same request without its response.
    #[must_use]
    pub fn unanswered(self) -> Exchange<'a> {
        Exchange::of(self.request)
    }

    /// The request and the response with their types; `None` if they are those of another protocol.
    pub(crate) fn typed<Q: Any, R: Any>(self) -> Option<(&'a Q, Option<&'a R>)> {
        let response = match self.response {
            Some(response) => Some((response as &dyn Any).downcast_ref()?),
            None => None,
        };
        Some(((self.request as &dyn Any).downcast_ref()?, response))
    }
}

type Translate<T> = dyn Fn(Exchange<'_>) -> Option<T> + Send + Sync;

/// The view that a guarantee names: it translates an operation into the terms of a checker, or leaves it out.
#[derive(Clone)]
pub struct AnyView<T> {
    translate: Arc<Translate<T>>,
    /// Address of the mode's function; 0 for a view that is derived from another.
    address: usize,
}

/// A view that only selects operations.
pub type Selection = AnyView<()>;

impl<T: 'static> AnyView<T> {
    /// The view of a mode. Protocols with the same requests and responses share this code.
    pub fn new<Q: Any, R: Any>(view: fn(&Q, Option<&R>) -> Option<T>) -> AnyView<T> {
        let translate = move |exchange: Exchange<'_>| {
            let (request, response) = exchange.typed()?;
            view(request, response)
        };
        AnyView {
            translate: Arc::new(translate),
            address: view as usize,
        }
    }

    /// Translates an operation.
    pub fn apply(&self, exchange: Exchange<'_>) -> Option<T> {
        (self.translate)(exchange)
    }

    /// Whether it translates an operation.
    pub(crate) fn selects(&self, exchange: Exchange<'_>) -> bool {
        self.apply(exchange).is_some()
    }

    /// Whether both are known to be the same function. The compiler may merge equal functions, which then do the same, or duplicate one.
    pub(crate) fn is(&self, other: &AnyView<T>) -> bool {
        self.address != 0 && self.address == other.address
    }

    /// The operations whose translation a function accepts.
    pub(crate) fn filter(self, accepts: fn(T) -> bool) -> Selection {
        Selection::by(move |exchange| self.apply(exchange).is_some_and(accepts))
    }
}

impl Selection {
    /// The operations that a function accepts.
    pub(crate) fn by(accepts: impl Fn(Exchange<'_>) -> bool + Send + Sync + 'static) -> Selection {
        AnyView {
            translate: Arc::new(move |exchange| accepts(exchange).then_some(())),
            address: 0,
        }
    }

    /// The operations whose request a function of a mode accepts.
    pub(crate) fn by_request<Q: Any>(accepts: fn(&Q) -> bool) -> Selection {
        Selection::by(move |exchange| {
            (exchange.request as &dyn Any)
                .downcast_ref()
                .is_some_and(accepts)
        })
    }
}
