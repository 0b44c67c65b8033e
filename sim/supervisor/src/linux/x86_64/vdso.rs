//! The shared object that takes the place of the kernel's vDSO, so that a guest reads the simulated clock without a stop.

use super::CLOCK_CELLS;
use crate::linux::tracee::bytes_of;

/// Each reading of the clock is at least this much later than the one before.
pub(crate) const CLOCK_STEP_NS: u8 = 50;
/// A call that Linux does not have. The clock makes it at every 256th reading within a step, or a loop that waits for a time would never end.
pub(crate) const SYS_CLOCK_POLLED: i64 = 1000;
/// A bit for each clock that shows the date: `CLOCK_REALTIME`, its coarse and alarm forms, and `CLOCK_TAI`.
pub(crate) const WALL_CLOCKS: u32 = 1 | 1 << 5 | 1 << 8 | 1 << 11;

/// Leaves the monotonic time in `rax` and the address of the cells in `r8`.
#[rustfmt::skip]
fn read_clock() -> Vec<u8> {
    let call = [
        &[0xb8][..], &(SYS_CLOCK_POLLED as u32).to_le_bytes(), // mov eax, SYS_CLOCK_POLLED
        &[0x0f, 0x05],                                         // syscall
    ].concat();
    [
        &[0x49, 0xb8][..], &CLOCK_CELLS.to_le_bytes(), // mov r8, CLOCK_CELLS
        &[0x41, 0xfe, 0x40, 16],                       // inc byte [r8 + reads]
        &[0x75, call.len() as u8], &call,              // jnz over the call
        &[0x49, 0x8b, 0x40, 24],                       // mov rax, [r8 + last]
        &[0x48, 0x83, 0xc0, CLOCK_STEP_NS],            // add rax, CLOCK_STEP_NS
        &[0x49, 0x3b, 0x00],                           // cmp rax, [r8 + now]
        &[0x49, 0x0f, 0x42, 0x00],                     // cmovb rax, [r8 + now]
        &[0x49, 0x89, 0x40, 24],                       // mov [r8 + last], rax
    ].concat()
}

/// `add rax, [r8 + lead]`
const ADD_WALL_LEAD: [u8; 4] = [0x49, 0x03, 0x40, 8];
/// `xor eax, eax; ret`
const RETURN_ZERO: [u8; 3] = [0x31, 0xc0, 0xc3];

/// Leaves the quotient of `rax` in `rax`, and the remainder in `rdx`.
#[rustfmt::skip]
fn divide(divisor: u32) -> Vec<u8> {
    [
        &[0x31, 0xd2][..],               // xor edx, edx
        &[0xb9], &divisor.to_le_bytes(), // mov ecx, divisor
        &[0x48, 0xf7, 0xf1],             // div rcx
    ].concat()
}

/// Runs `code` unless the first argument is a null pointer.
#[rustfmt::skip]
fn unless_null(code: &[u8]) -> Vec<u8> {
    [
        &[0x48, 0x85, 0xff][..],         // test rdi, rdi
        &[0x74, code.len() as u8], code, // jz over the code
    ].concat()
}

#[rustfmt::skip]
fn clock_gettime() -> Vec<u8> {
    let add_if_wall = [
        &[0xb9][..], &WALL_CLOCKS.to_le_bytes(),            // mov ecx, WALL_CLOCKS
        &[0x0f, 0xa3, 0xf9],                                // bt ecx, edi
        &[0x73, ADD_WALL_LEAD.len() as u8], &ADD_WALL_LEAD, // jnc over the addition
    ].concat();
    // The clocks 2 and 3, and those with a negative id, show the processor time at the start of this step.
    let used = [
        0x49, 0x8b, 0x40, 16, // mov rax, [r8 + reads]
        0x30, 0xc0,           // xor al, al
    ];
    [
        &read_clock()[..],
        &add_if_wall,
        &[0x83, 0xff, 31],                              // cmp edi, 31
        &[0x77, 8],                                     // ja to `used`
        &[0x8d, 0x4f, 0xfe],                            // lea ecx, [rdi - 2]
        &[0x83, 0xf9, 1],                               // cmp ecx, 1
        &[0x77, used.len() as u8], &used,               // ja over it
        &divide(1_000_000_000),
        &[0x48, 0x89, 0x06],                            // mov [rsi], rax
        &[0x48, 0x89, 0x56, 8],                         // mov [rsi + 8], rdx
        &RETURN_ZERO,
    ].concat()
}

fn gettimeofday() -> Vec<u8> {
    let store = [
        0x48, 0x89, 0x07, // mov [rdi], rax
        0x48, 0x89, 0x57, 8, // mov [rdi + 8], rdx
    ];
    [
        &read_clock()[..],
        &ADD_WALL_LEAD,
        &divide(1000),
        &divide(1_000_000),
        &unless_null(&store),
        &RETURN_ZERO,
    ]
    .concat()
}

fn time() -> Vec<u8> {
    let store = [0x48, 0x89, 0x07]; // mov [rdi], rax
    let ret = [0xc3];
    [
        &read_clock()[..],
        &ADD_WALL_LEAD,
        &divide(1_000_000_000),
        &unless_null(&store),
        &ret,
    ]
    .concat()
}

/// Where the parts of the image begin.
const DYNAMIC: u64 = 0x100;
const HASH: u64 = 0x1a0;
const VERSIONS: u64 = 0x1c0;
const DEFINITION: u64 = 0x1e0;
const SYMBOLS: u64 = 0x200;
const STRINGS: u64 = 0x280;
const CODE: u64 = 0x300;

/// The names that the string table begins with, and where they are in it.
const FIRST_STRINGS: &[u8] = b"\0linux-vdso.so.1\0LINUX_2.6\0";
const FILE_NAME: u64 = 1;
const VERSION_NAME: u32 = 17;
/// The ELF hash of `LINUX_2.6`, and the number that this version has here.
const VERSION_HASH: u32 = 0x03ae_75f6;
const VERSION: u16 = 2;

fn halves(values: &[u16]) -> Vec<u8> {
    values.iter().flat_map(|half| half.to_le_bytes()).collect()
}

/// An ELF file of one loadable segment.
pub(super) fn image() -> Vec<u8> {
    let functions = [
        ("__vdso_clock_gettime", clock_gettime()),
        ("__vdso_gettimeofday", gettimeofday()),
        ("__vdso_time", time()),
    ];
    let (mut strings, mut symbols, mut code) = (FIRST_STRINGS.to_vec(), vec![0; 3], Vec::new());
    // One bucket, whose chain goes from the last symbol to the first.
    let count = functions.len() as u32;
    let hash: Vec<u8> = [1, count + 1, count, 0]
        .into_iter()
        .chain(0..count)
        .flat_map(u32::to_le_bytes)
        .collect();
    for (name, body) in functions {
        let (global_function, section) = (0x12, 1);
        symbols.extend([
            strings.len() as u64 | global_function << 32 | section << 48,
            CODE + code.len() as u64,
            body.len() as u64,
        ]);
        strings.extend(name.bytes().chain([0]));
        code.extend(body);
    }
    // An `Elf64_Verdef` of 20 bytes with one name, and the `Elf64_Verdaux` that has the name.
    let definition = [
        halves(&[1, 0, VERSION, 1]),
        [VERSION_HASH, 20, 0, VERSION_NAME, 0]
            .map(u32::to_le_bytes)
            .concat(),
    ]
    .concat();
    let dynamic = dynamic_section(strings.len() as u64);
    let mut image = headers(CODE + code.len() as u64, dynamic.len() as u64);
    let parts = [
        (DYNAMIC, dynamic),
        (HASH, hash),
        (VERSIONS, halves(&[0, VERSION, VERSION, VERSION])),
        (DEFINITION, definition),
        (SYMBOLS, bytes_of(&symbols)),
        (STRINGS, strings),
        (CODE, code),
    ];
    for (offset, part) in parts {
        image.resize(offset as usize, 0);
        image.extend(part);
    }
    image
}

#[rustfmt::skip]
fn dynamic_section(strings_size: u64) -> Vec<u8> {
    bytes_of(&[
        4, HASH,                 // DT_HASH
        5, STRINGS,              // DT_STRTAB
        6, SYMBOLS,              // DT_SYMTAB
        10, strings_size,        // DT_STRSZ
        11, 24,                  // DT_SYMENT
        14, FILE_NAME,           // DT_SONAME
        0x6fff_fff0, VERSIONS,   // DT_VERSYM
        0x6fff_fffc, DEFINITION, // DT_VERDEF
        0x6fff_fffd, 1,          // DT_VERDEFNUM
        0, 0,                    // DT_NULL
    ])
}

#[rustfmt::skip]
fn headers(size: u64, dynamic_size: u64) -> Vec<u8> {
    let (load, dynamic, readable, executable) = (1, 2, 4 << 32, 1 << 32);
    [
        b"\x7fELF\x02\x01\x01\0\0\0\0\0\0\0\0\0".to_vec(), // 64 bits, little-endian, version 1
        halves(&[3, 62, 1, 0]),                // a shared object for x86-64, version 1
        bytes_of(&[0, 64, 0]),                 // no entry point, program headers at 64, no sections
        halves(&[0, 0, 64, 56, 2, 64, 0, 0]),  // no flags; the sizes and numbers of headers
        bytes_of(&[load | readable | executable, 0, 0, 0, size, size, 4096]),
        bytes_of(&[dynamic | readable, DYNAMIC, DYNAMIC, DYNAMIC, dynamic_size, dynamic_size, 8]),
    ].concat()
}
