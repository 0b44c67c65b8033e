//! What the runs of a thread keep for its later runs, such as copies of booted servers. It changes no result.
//!
//! Only a thread that makes many similar runs keeps anything. On any other, a run that is repeated is really repeated.

use std::any::Any;
use std::cell::RefCell;
use std::rc::Rc;

thread_local! {
    /// At most one value of each type.
    static KEPT: RefCell<Option<Vec<Rc<dyn Any>>>> = const { RefCell::new(None) };
}

/// Lets the runs of this thread keep things, until it ends or [`forget`]s them.
pub fn allow() {
    KEPT.with_borrow_mut(|kept| {
        kept.get_or_insert_default();
    });
}

/// Drops all that this thread has kept, and keeps no more.
pub fn forget() {
    KEPT.take();
}

/// The value of this type, if this thread keeps things.
pub fn get<T: Any + Default>() -> Option<Rc<T>> {
    KEPT.with_borrow_mut(|kept| {
        let kept = kept.as_mut()?;
        let found = kept.iter().find_map(|it| it.clone().downcast().ok());
        found.or_else(|| kept.push_mut(Rc::new(T::default())).clone().downcast().ok())
    })
}
