//! The allocator: code on the stack of an area gets memory of that area, and all other code that of the system.
//!
//! An area has a list of free blocks for each power of two. It takes no lock, since its user can be killed with a guest.

use std::alloc::{GlobalAlloc, Layout, System};
use std::cell::Cell;
use std::ops::Range;
use std::ptr;
use std::sync::atomic::{AtomicU64, Ordering};

use crate::area::Area;
use crate::go_home;

/// Blocks have from 16 bytes to 1 MiB. Larger ones are the system's, which gives them back to the kernel.
const SMALLEST: usize = 16;
const CLASSES: usize = 21;
const PAGE: usize = 4096;

/// The global allocator of a program whose supervisor visits its guests.
pub struct Heap;

/// The heap of an area. A free block begins with the address of the next one, or 0.
pub(crate) struct Blocks {
    free: [Cell<u64>; CLASSES],
    /// Those that were freed from another stack, perhaps by another thread.
    returned: [AtomicU64; CLASSES],
    next: Cell<u64>,
    end: u64,
}

/// The power of two of the block for a layout, unless that is too large.
#[inline]
fn class(layout: Layout) -> Option<usize> {
    let size = layout.size().max(layout.align()).max(SMALLEST);
    let class = (size - 1).ilog2() as usize + 1;
    (class < CLASSES && layout.align() <= PAGE).then_some(class)
}

impl Blocks {
    pub(crate) fn new(addresses: Range<u64>) -> Self {
        Self {
            free: Default::default(),
            returned: Default::default(),
            next: Cell::new(addresses.start),
            end: addresses.end,
        }
    }

    #[inline]
    fn take(&self, class: usize) -> Option<*mut u8> {
        let mut block = self.free[class].get();
        if block == 0 {
            block = self.returned[class].swap(0, Ordering::Acquire);
        }
        if block != 0 {
            // SAFETY: A free block begins with its link.
            self.free[class].set(unsafe { *(block as *const u64) });
            return Some(block as _);
        }
        let size = 1 << class;
        let block = self.next.get().next_multiple_of(size.min(PAGE as u64));
        (block + size <= self.end).then(|| {
            self.next.set(block + size);
            block as _
        })
    }

    /// # Safety
    /// The block must be one of this class from this heap, and unused. With `is_own`, the caller must run on the stack of this area.
    #[inline]
    unsafe fn give(&self, block: *mut u8, class: usize, is_own: bool) {
        let link = |next: u64| {
            // SAFETY: The block is unused, aligned, and has room for a link.
            unsafe { *block.cast() = next };
            block as u64
        };
        if is_own {
            self.free[class].set(link(self.free[class].get()));
        } else {
            self.returned[class].update(Ordering::Release, Ordering::Relaxed, link);
        }
    }
}

/// The area of a block, unless that is the system's.
#[inline]
fn owner(block: *mut u8) -> Option<&'static Area> {
    // SAFETY: A block is mapped. The callers use the cells of its area only from the stack of that.
    unsafe { Area::around(block as u64) }
}

#[inline]
fn from_area(layout: Layout) -> Option<*mut u8> {
    let area = Area::current()?;
    let block = class(layout).and_then(|it| area.blocks.take(it));
    if block.is_none() {
        go_home();
    }
    block
}

// SAFETY: A block has the size and the alignment of its class, and is in no list while it is in use. The address of a block tells
// whose it is.
unsafe impl GlobalAlloc for Heap {
    #[inline]
    unsafe fn alloc(&self, layout: Layout) -> *mut u8 {
        // SAFETY: The caller's promises are those that the system needs.
        from_area(layout).unwrap_or_else(|| unsafe { System.alloc(layout) })
    }

    #[inline]
    unsafe fn alloc_zeroed(&self, layout: Layout) -> *mut u8 {
        let Some(block) = from_area(layout) else {
            // SAFETY: As in `alloc`.
            return unsafe { System.alloc_zeroed(layout) };
        };
        // SAFETY: The block is new, and at least so long.
        unsafe { block.write_bytes(0, layout.size()) };
        block
    }

    #[inline]
    unsafe fn dealloc(&self, block: *mut u8, layout: Layout) {
        let Some(area) = owner(block) else {
            go_home();
            // SAFETY: The system has made the block with this layout.
            return unsafe { System.dealloc(block, layout) };
        };
        let is_own = Area::current().is_some_and(|it| ptr::eq(it, area));
        // SAFETY: The area has made the block, so its layout has a class.
        class(layout).inspect(|class| unsafe { area.blocks.give(block, *class, is_own) });
    }

    #[inline]
    unsafe fn realloc(&self, block: *mut u8, layout: Layout, size: usize) -> *mut u8 {
        // SAFETY: The caller promises a size that is valid with this alignment.
        let wanted = unsafe { Layout::from_size_align_unchecked(size, layout.align()) };
        match owner(block) {
            Some(_) if class(wanted) == class(layout) => return block,
            None if Area::current().is_none() || class(wanted).is_none() => {
                go_home();
                // SAFETY: The system has made the block with this layout.
                return unsafe { System.realloc(block, layout, size) };
            }
            _ => {}
        }
        // SAFETY: The size is not 0, by the caller's promise.
        let new = unsafe { self.alloc(wanted) };
        if !new.is_null() {
            // SAFETY: Both blocks are so long, and one is new.
            unsafe { ptr::copy_nonoverlapping(block, new, size.min(layout.size())) };
            // SAFETY: The caller gives the old block up.
            unsafe { self.dealloc(block, layout) };
        }
        new
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{AREAS, allow_visits, within};

    #[global_allocator]
    static HEAP: Heap = Heap;

    fn is_shared(bytes: &[u8]) -> bool {
        AREAS.contains(&(bytes.as_ptr() as u64))
    }

    #[test]
    fn blocks_move_between_the_heaps_and_keep_their_bytes() {
        allow_visits();
        if Area::own().is_none() {
            return eprintln!("skipped: this machine allows no visits");
        }
        let mut bytes = vec![7_u8; 100];
        assert!(!is_shared(&bytes));
        within(|| bytes.resize(1000, 7));
        assert!(is_shared(&bytes));
        let place = bytes.as_ptr() as u64;
        let grown = std::thread::spawn(move || {
            bytes.resize(5000, 7);
            bytes
        });
        assert!(
            grown
                .join()
                .is_ok_and(|it| !is_shared(&it) && it == [7; 5000])
        );
        let (again, large) = within(|| (vec![0_u8; 600], vec![0_u8; 2 << 20]));
        assert_eq!((again.as_ptr() as u64, &again[..]), (place, &[0; 600][..]));
        assert!(!is_shared(&large));
    }

    #[test]
    fn panic_on_the_shared_stack_reaches_the_caller() {
        allow_visits();
        let panic = std::panic::catch_unwind(|| within(|| std::panic::resume_unwind(Box::new(7))));
        assert_eq!(
            panic.err().and_then(|it| it.downcast().ok()),
            Some(Box::new(7))
        );
        assert_eq!(within(|| within(|| 1) + 1), 2);
    }
}
