//! The machine code that suspends and resumes the *visitor*: the code that runs on the stack of an area.
//!
//! A suspended visitor is six registers and a return address on its stack. Any process that has the area can resume it.
//! A guest can be killed at any instruction, so each change of [`Journey::place`] is one instruction, which also tells the old place.

use std::arch::naked_asm;
use std::cell::{Cell, UnsafeCell};
use std::mem::offset_of;
use std::ptr;

use libc::user_regs_struct;

use crate::visit::{Calls, Host, NEVER, Vectors};

/// The visitor runs in its own process, or is suspended on its way.
pub(crate) const HOME: u64 = 0;
/// It runs in the process of its host.
pub(crate) const VISITING: u64 = 1;
/// It is suspended, and a thread of its host runs.
pub(crate) const WAITING: u64 = 2;

/// A call that Linux does not have. It stops the host when the visitor leaves.
const SYS_LEAVE: u32 = 1001;
/// The parts of the state that `xsave` keeps: x87, SSE, AVX and the three of AVX-512.
const VECTOR_PARTS: u32 = 0b1110_0111;
/// All instructions of [`copy`] lie within so many bytes.
pub(crate) const COPY_BYTES: u64 = 21;

/// Where the visitor of an area is, and what the machine code needs.
#[repr(C)]
pub(crate) struct Journey {
    /// Those of the host's thread. They come first, so a stack pointer at the journey pops them.
    pub(crate) registers: Cell<user_regs_struct>,
    pub(crate) place: Cell<u64>,
    /// The address of [`entry`], for trampolines.
    pub(crate) entry: u64,
    pub(crate) visitor_stack: Cell<u64>,
    pub(crate) home_stack: Cell<u64>,
    /// Where the vector registers of the host's thread are kept.
    pub(crate) vectors: Cell<*mut Vectors>,
    /// The same if [`arrive`] has to save them, and else null.
    pub(crate) unsaved: Cell<*mut Vectors>,
    pub(crate) calls: Cell<*const Calls>,
    /// The process that it visits, or wants to. Null at home.
    pub(crate) host: Cell<*const Host>,
    /// The status of the stop that has ended its wait, or 0.
    pub(crate) status: Cell<i32>,
    /// Its own vector registers, while it is fetched home.
    pub(crate) own_vectors: UnsafeCell<Vectors>,
}

pub(crate) const NO_REGISTERS: user_regs_struct = {
    // SAFETY: The structure has only numbers.
    let zeros: user_regs_struct = unsafe { std::mem::zeroed() };
    // The segments and flags are those of every 64-bit process.
    user_regs_struct {
        cs: 0x33,
        ss: 0x2b,
        eflags: 0x202,
        orig_rax: u64::MAX,
        ..zeros
    }
};

impl Journey {
    pub(crate) fn new() -> Self {
        Self {
            registers: Cell::new(NO_REGISTERS),
            place: Cell::new(HOME),
            entry: entry as *const () as u64,
            visitor_stack: Cell::new(0),
            home_stack: Cell::new(0),
            vectors: Cell::new(ptr::null_mut()),
            unsaved: Cell::new(ptr::null_mut()),
            calls: Cell::new(ptr::null()),
            host: Cell::new(ptr::null()),
            status: Cell::new(0),
            own_vectors: UnsafeCell::new(Vectors::ZEROS),
        }
    }
}

/// Defines functions in machine code, which knows the offsets of a [`Journey`] and the macros `suspend` and `resume`.
macro_rules! routines {
    ($($(#[$doc:meta])* fn $name:ident($($argument:ident: $kind:ty),*) $(-> $result:ty)? { $($line:literal)* })*) => {$(
        $(#[$doc])*
        #[unsafe(naked)]
        pub(crate) unsafe extern "C" fn $name($($argument: $kind),*) $(-> $result)? {
            naked_asm!(
                "/* {place} {visitor} {home} {vectors} {unsaved} {calls} {own} {rip} {flags} {rsp} {fs} {gs} */",
                "/* {VISITING} {WAITING} {NEVER} {SYS_LEAVE} {PARTS} {arrive} {load} */",
                ".macro suspend; push rbp; push rbx; push r12; push r13; push r14; push r15; .endm",
                ".macro resume; pop r15; pop r14; pop r13; pop r12; pop rbx; pop rbp; ret; .endm",
                $($line,)*
                ".purgem suspend; .purgem resume",
                place = const offset_of!(Journey, place),
                visitor = const offset_of!(Journey, visitor_stack),
                home = const offset_of!(Journey, home_stack),
                vectors = const offset_of!(Journey, vectors),
                unsaved = const offset_of!(Journey, unsaved),
                calls = const offset_of!(Journey, calls),
                own = const offset_of!(Journey, own_vectors),
                rip = const offset_of!(user_regs_struct, rip),
                flags = const offset_of!(user_regs_struct, eflags),
                rsp = const offset_of!(user_regs_struct, rsp),
                fs = const offset_of!(user_regs_struct, fs_base),
                gs = const offset_of!(user_regs_struct, gs_base),
                VISITING = const VISITING,
                WAITING = const WAITING,
                NEVER = const NEVER,
                SYS_LEAVE = const SYS_LEAVE,
                PARTS = const VECTOR_PARTS,
                arrive = sym arrive,
                load = sym load,
            )
        }
    )*};
}

routines! {
    /// Suspends the caller, and resumes the code whose stack pointer is `to`.
    fn switch(from: *mut u64, to: u64) {
        "suspend"
        "mov [rdi], rsp"
        "mov rsp, rsi"
        "resume"
    }

    /// What a new visitor returns to. It calls the function in `r12` with the argument in `rbx`.
    fn begin() {
        "mov rdi, rbx"
        "call r12"
        "ud2"
    }

    /// Resumes the visitor in a host, whose `rbx` is the journey.
    fn arrive() {
        "mov rcx, [rbx + {unsaved}]"
        "jrcxz 2f"
        "mov eax, {PARTS}"
        "xor edx, edx"
        "xsave64 [rcx]"
        "2:"
        "mov rsp, [rbx + {visitor}]"
        "mov qword ptr [rbx + {place}], {VISITING}"
        "resume"
    }

    /// Suspends the visitor and stops its host, unless it is at home. A host that goes on from there resumes it.
    fn leave(journey: &Journey) {
        "suspend"
        "mov rbx, rdi"
        "mov [rbx + {visitor}], rsp"
        "xor eax, eax"
        "xchg [rbx + {place}], rax"
        "test eax, eax"
        "jz 2f"
        "mov eax, {SYS_LEAVE}"
        "syscall"
        "jmp {arrive}"
        "2:"
        "resume"
    }

    /// Suspends the visitor, and runs the thread in the journey. At home it does nothing.
    fn run_thread(journey: &Journey) {
        "suspend"
        "mov [rdi + {visitor}], rsp"
        "mov eax, 1"
        "xadd [rdi + {place}], rax"
        "test eax, eax"
        "jz 2f"
        "mov rax, [rdi + {fs}]"
        "wrfsbase rax"
        "mov rax, [rdi + {gs}]"
        "wrgsbase rax"
        "mov rsi, [rdi + {vectors}]"
        "jmp {load}"
        "2:"
        "mov [rdi + {place}], rax"
        "resume"
    }

    /// Suspends the caller, which is at home, and lets the visitor go on with the registers in the journey.
    fn continue_at_home(journey: &Journey) {
        "suspend"
        "mov [rdi + {home}], rsp"
        "lea rsi, [rdi + {own}]"
        "jmp {load}"
    }

    /// Loads all registers. Those of the journey end as the frame of an interrupt does.
    fn load(journey: &Journey, vectors: *const Vectors) {
        "mov eax, {PARTS}"
        "xor edx, edx"
        "xrstor64 [rsi]"
        "mov rsp, rdi"
        "pop r15; pop r14; pop r13; pop r12; pop rbp; pop rbx; pop r11; pop r10"
        "pop r9; pop r8; pop rax; pop rcx; pop rdx; pop rsi; pop rdi"
        "add rsp, 8"
        "iretq"
    }

    /// Takes the place of `syscall`: `rcx` is the address behind that, and `r11` the journey. It leaves the registers in the journey as
    /// the kernel would, and resumes the visitor. Any call that is not the visitor's goes to the real instruction.
    fn entry() {
        "mov [r11 + {rip}], rcx"
        "mov [r11 + {rsp}], rsp"
        "lea rsp, [r11 + {flags} + 8]"
        "pushfq"
        "cmp qword ptr [r11 + {place}], {WAITING}"
        "jne 2f"
        "cmp rax, 1023"
        "ja 2f"
        "mov rcx, [r11 + {calls}]"
        "movzx ecx, byte ptr [rcx + rax]"
        "cmp ecx, {NEVER}"
        "je 2f"
        "cmp edi, ecx"
        "jb 2f"
        "lea rsp, [r11 + {rip}]"
        "push rax; push rdi; push rsi; push rdx; push qword ptr [r11 + {rip}]; push -38; push r8; push r9"
        "push r10; push qword ptr [r11 + {flags}]; push rbx; push rbp; push r12; push r13; push r14; push r15"
        "rdfsbase rax"
        "mov [r11 + {fs}], rax"
        "rdgsbase rax"
        "mov [r11 + {gs}], rax"
        // Thread-local storage of the visitor then faults, and does not damage that of the host.
        "xor edx, edx"
        "wrfsbase rdx"
        "cld"
        "mov rcx, [r11 + {vectors}]"
        "mov eax, {PARTS}"
        "xsave64 [rcx]"
        "mov rsp, [r11 + {visitor}]"
        "mov qword ptr [r11 + {place}], {VISITING}"
        "resume"
        "2:"
        "popfq"
        "mov rsp, [r11 + {rsp}]"
        "mov rcx, [r11 + {rip}]"
        "lea rcx, [rcx - 2]"
        "jmp rcx"
    }

    /// Copies bytes within the host, and returns whether it has. A visitor that is fetched home from here goes on at [`copy_fails`].
    fn copy(to: u64, from: u64, journey: &Journey, length: usize) -> bool {
        "cmp qword ptr [rdx + {place}], {VISITING}"
        "sete al"
        "jne 2f"
        "rep movsb"
        "2:"
        "ret"
        ".fill 8, 1, 0xcc"
    }

    fn copy_fails() -> bool {
        "xor eax, eax"
        "ret"
    }
}
