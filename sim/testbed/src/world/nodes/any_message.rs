//! Message of any protocol, for code that only needs its kind and size: streams and clogged links.

use std::any::Any;
use std::fmt::{self, Display};

use netsplit::{Kinds, NodeId, Size};

use crate::journal::{self, MessageId};

/// Message of any protocol.
trait Message: Display + Any + Send + Sync {
    /// Name of the kind.
    fn name(&self) -> &'static str;
    /// Its id in the journal.
    fn id(&self) -> MessageId;
    /// A copy in a box of its own.
    fn copy(&self) -> Box<dyn Message>;
}

/// Content of a box: a message, or `None` while the box is empty, and its id.
struct Content<T>(Option<T>, MessageId);

impl<T: Display> Display for Content<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.iter().try_for_each(|message| message.fmt(f))
    }
}

impl<T: Clone + Kinds + Display + Any + Send + Sync> Message for Content<T> {
    fn copy(&self) -> Box<dyn Message> {
        Box::new(Content(self.0.clone(), self.1))
    }

    fn id(&self) -> MessageId {
        self.1
    }

    fn name(&self) -> &'static str {
        let message = self.0.as_ref();
        message.map_or("", |message| T::KINDS[message.kind()])
    }
}

impl Clone for Box<dyn Message> {
    fn clone(&self) -> Self {
        self.copy()
    }
}

/// Empty boxes. Each message on a stream needs one, and to allocate it takes several times as long as to use one again.
pub(crate) struct Boxes<T>(Vec<Box<Content<T>>>);

/// Largest number of empty boxes that are kept.
const MAX_EMPTY: usize = 1024;

impl<T> Default for Boxes<T> {
    fn default() -> Boxes<T> {
        Boxes(Vec::new())
    }
}

/// Boxed message with its kind and size.
#[derive(Clone)]
pub(crate) struct AnyMessage {
    pub(crate) kind: u32,
    pub(crate) bytes: u32,
    message: Box<dyn Message>,
}

impl AnyMessage {
    #[inline]
    pub(crate) fn new<T: Clone + Kinds + Size + Display + Send + Sync + 'static>(
        id: MessageId,
        message: T,
        boxes: &mut Boxes<T>,
    ) -> AnyMessage {
        let (kind, bytes) = (message.kind() as u32, message.size() as u32);
        let message = match boxes.0.pop() {
            Some(mut empty) => {
                empty.0 = Some(message);
                empty.1 = id;
                empty
            }
            None => Box::new(Content(Some(message), id)),
        };
        AnyMessage {
            kind,
            bytes,
            message,
        }
    }

    /// The message, if it has this type.
    pub(crate) fn get<T: 'static>(&self) -> Option<&T> {
        let content: &dyn Any = &*self.message;
        content.downcast_ref::<Content<T>>()?.0.as_ref()
    }

    /// Changes the message if it has this type, and returns whether it has.
    pub(crate) fn change<T: Size + 'static>(&mut self, change: impl FnOnce(&mut T)) -> bool {
        let content: &mut dyn Any = &mut *self.message;
        let Some(Content(Some(message), _)) = content.downcast_mut::<Content<T>>() else {
            return false;
        };
        change(message);
        self.bytes = message.size() as u32;
        true
    }

    /// Name of the kind.
    pub(crate) fn name(&self) -> &'static str {
        self.message.name()
    }

    /// Its id in the journal.
    pub(crate) fn id(&self) -> MessageId {
        self.message.id()
    }

    /// The message for the journal, with the other end of its link.
    pub(crate) fn with_peer(&self, peer: NodeId) -> journal::Message<'_> {
        let (id, content) = (self.id(), self);
        journal::Message { id, peer, content }
    }

    /// Unboxes the message.
    ///
    /// # Panics
    /// If it belongs to another protocol.
    #[inline]
    pub(crate) fn unbox<T: 'static>(self, boxes: &mut Boxes<T>) -> T {
        let message: Box<dyn Any> = self.message;
        let content = message.downcast::<Content<T>>().ok();
        let mut content = content.expect("a run has one protocol");
        let message = content.0.take().expect("the box is full");
        if boxes.0.len() < MAX_EMPTY {
            boxes.0.push(content);
        }
        message
    }
}

impl Display for AnyMessage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.message.fmt(f)
    }
}
