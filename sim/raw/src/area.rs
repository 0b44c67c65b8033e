//! The memory that a thread shares with its guests: a header, a stack and a heap, at the same address in all their processes.
//!
//! Code in a guest's process has no thread-local storage. It finds the area by its stack pointer.

use std::arch::asm;
use std::fs::File;
use std::ops::Range;
use std::os::fd::{AsRawFd, FromRawFd};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Mutex, PoisonError};
use std::{mem, ptr};

use crate::heap::Blocks;
use crate::switch::Journey;

/// The addresses of all areas. Linux puts neither a program nor a library here, however it randomises.
pub const AREAS: Range<u64> = 0x6800_0000_0000..0x6c00_0000_0000;
/// Only the pages in use take memory.
const AREA_BYTES: u64 = 1 << 34;
/// The offsets of the page below the stack, and of the end of the stack, where the heap begins.
const GUARD: u64 = 1 << 16;
pub(crate) const STACK_END: u64 = 8 << 20;

/// The bit of `AT_HWCAP2` that allows `wrfsbase`: Linux 5.9 or later.
const FSGSBASE: libc::c_ulong = 2;

static IS_ALLOWED: AtomicBool = AtomicBool::new(false);
/// The areas whose threads have ended, and the address of the next new one. None is ever unmapped, since its blocks may live on.
static SPARE: Mutex<(Vec<u64>, u64)> = Mutex::new((Vec::new(), AREAS.start));

thread_local! {
    static OWN: Option<Lease> = Lease::take();
}

/// The header of an area. Zeros are a valid one.
#[repr(C)]
pub(crate) struct Area {
    /// Room for a signal that comes while the stack pointer is in the journey.
    _room: [u8; 1 << 15],
    pub(crate) journey: Journey,
    pub(crate) blocks: Blocks,
    file: Option<&'static File>,
}

/// The right of one thread to use the area at this address.
struct Lease(u64);

impl Lease {
    fn take() -> Option<Self> {
        let (spare, next) = &mut *SPARE.lock().unwrap_or_else(PoisonError::into_inner);
        let new = || {
            let address = mem::replace(next, *next + AREA_BYTES);
            AREAS.contains(&address).then(|| map(address)).flatten()
        };
        spare.pop().or_else(new).map(Self)
    }
}

impl Drop for Lease {
    fn drop(&mut self) {
        let mut spare = SPARE.lock().unwrap_or_else(PoisonError::into_inner);
        spare.0.push(self.0);
    }
}

/// Makes an area, unless a limit of the machine forbids it.
fn map(address: u64) -> Option<u64> {
    let mut limit = libc::rlimit {
        rlim_cur: 0,
        rlim_max: 0,
    };
    // SAFETY: The kernel writes to a live local.
    unsafe { libc::getrlimit(libc::RLIMIT_FSIZE, &raw mut limit) };
    // A file beyond that limit would end the process.
    (limit.rlim_cur >= AREA_BYTES).then_some(())?;
    // SAFETY: The name is a C string.
    let descriptor = unsafe { libc::memfd_create(c"area".as_ptr(), libc::MFD_CLOEXEC) };
    // SAFETY: The descriptor is new, and has no other owner.
    let file = (descriptor >= 0).then(|| unsafe { File::from_raw_fd(descriptor) })?;
    file.set_len(AREA_BYTES).ok()?;
    let (wanted, length) = (address as *mut libc::c_void, AREA_BYTES as usize);
    let protection = libc::PROT_READ | libc::PROT_WRITE;
    let flags = libc::MAP_SHARED | libc::MAP_FIXED_NOREPLACE;
    // SAFETY: The flags forbid it to replace a mapping.
    let mapped = unsafe { libc::mmap(wanted, length, protection, flags, file.as_raw_fd(), 0) };
    (mapped == wanted).then_some(())?;
    // SAFETY: The page lies in the new mapping, between the header and the stack.
    unsafe { libc::mprotect((address + GUARD) as _, 4096, libc::PROT_NONE) };
    let header = Area {
        _room: [0; _],
        journey: Journey::new(),
        blocks: Blocks::new(address + STACK_END..address + AREA_BYTES),
        file: Some(Box::leak(Box::new(file))),
    };
    // SAFETY: The mapping is new, aligned, and longer than a header.
    unsafe { ptr::write(mapped.cast(), header) };
    Some(address)
}

impl Area {
    /// The area in which an address of this process lies, if any.
    ///
    /// # Safety
    /// Something must be mapped at the address. Only the thread with the lease may use the cells of the area.
    #[inline]
    pub(crate) unsafe fn around(address: u64) -> Option<&'static Self> {
        let header = (address & !(AREA_BYTES - 1)) as *const Self;
        // SAFETY: Nothing but areas is mapped in this range, each begins with its header, and none is ever unmapped.
        AREAS.contains(&address).then(|| unsafe { &*header })
    }

    /// The area on whose stack the caller runs, if any.
    #[inline]
    pub(crate) fn current() -> Option<&'static Self> {
        let stack_pointer: u64;
        // SAFETY: It only reads a register.
        unsafe {
            asm!("mov {}, rsp", out(reg) stack_pointer, options(nomem, nostack, preserves_flags));
        }
        // SAFETY: The stack is mapped, and only the thread with the lease switches to it.
        unsafe { Self::around(stack_pointer) }
    }

    /// The area of this thread, which gets one now if visits are allowed.
    pub(crate) fn own() -> Option<&'static Self> {
        IS_ALLOWED.load(Ordering::Relaxed).then_some(())?;
        let address = OWN.try_with(|it| Some(it.as_ref()?.0)).ok()??;
        // SAFETY: The thread has its lease.
        unsafe { Self::around(address) }
    }

    pub(crate) fn address(&self) -> u64 {
        ptr::from_ref(self) as u64
    }
}

/// Lets [`within`](crate::within) use shared memory, if the processor and the kernel can. Visits also need [`Heap`](crate::Heap) as the
/// global allocator.
///
/// A visited process can write to that memory, and so damage its visitor. So this is for a program that confirms a failure without visits.
pub fn allow_visits() {
    // SAFETY: The call only reads the auxiliary vector.
    let features = unsafe { libc::getauxval(libc::AT_HWCAP2) };
    let is_possible = features & FSGSBASE != 0 && is_x86_feature_detected!("xsave");
    IS_ALLOWED.store(is_possible, Ordering::Relaxed);
}

/// The file and the addresses that a process must map to be visited by the caller, if that runs [`within`](crate::within) an area.
pub fn shared_memory() -> Option<(&'static File, Range<u64>)> {
    let area = Area::current()?;
    Some((area.file?, area.address()..area.address() + AREA_BYTES))
}
