//! Assembles programs that write to the file `f` through a shared mapping, which safe Rust cannot do.

use nix::libc;

/// Where the program is, and where the first two pages of the file are.
const BASE: u32 = 0x40_0000;
const MAPPING: u32 = 0x1000_0000;
/// The size of the ELF header with its one program header. The name of the file follows, and then the code.
const HEADERS: u32 = 64 + 56;
const NAME: &[u8] = b"f\0";

#[derive(Clone, Copy)]
pub(crate) enum Act {
    /// Puts a byte at an offset of the mapping.
    Store(u32, u8),
    /// Writes the byte `f` to an offset of the file, through its descriptor.
    Write(u32),
    /// Prints the first four bytes of the mapping.
    Print,
    /// As the first act, maps the pages for reading only.
    MapReadOnly,
    /// Maps a private copy of them, or shared memory, in their place.
    MapPrivate,
    MapMemory,
    /// Waits for two seconds.
    Sleep,
    /// Makes them writable by `mprotect`, or read-only again.
    Protect(bool),
    /// Puts four bytes from `rdrand` at the start of the mapping.
    Rdrand,
    Msync,
    Fsync,
    /// Forks, and goes on in the child while the parent waits.
    Fork,
}

fn call(number: i64, arguments: &[u32]) -> Vec<u8> {
    // `mov` of a constant to eax, edi, esi, edx, r10d, r8d and r9d.
    let moves: [&[u8]; 7] = [
        b"\xb8",
        b"\xbf",
        b"\xbe",
        b"\xba",
        b"\x41\xba",
        b"\x41\xb8",
        b"\x41\xb9",
    ];
    let values = [&[number as u32], arguments, &[0; 6]].concat();
    let moves = moves
        .iter()
        .zip(values)
        .map(|(to, value)| [to, &value.to_le_bytes()[..]].concat());
    moves.flatten().chain(*b"\x0f\x05").collect()
}

/// A static executable for x86-64.
pub(crate) fn program(acts: &[Act]) -> Vec<u8> {
    let (name, file, exit) = (BASE + HEADERS, 9, call(libc::SYS_exit_group, &[]));
    let protection = (libc::PROT_READ | libc::PROT_WRITE) as u32;
    let flags = (libc::MAP_SHARED | libc::MAP_FIXED) as u32;
    let map = |protection| call(libc::SYS_mmap, &[MAPPING, 8192, protection, flags, file]);
    let map_as = |kind| {
        let flags = (kind | libc::MAP_FIXED) as u32;
        call(libc::SYS_mmap, &[MAPPING, 8192, protection, flags, file])
    };
    let is_writable = !matches!(acts.first(), Some(Act::MapReadOnly));
    let mut code = [
        call(libc::SYS_close, &[0]),
        call(libc::SYS_open, &[name, libc::O_RDWR as u32]),
        call(libc::SYS_dup2, &[0, file]),
        if is_writable {
            map(protection)
        } else {
            Vec::new()
        },
    ]
    .concat();
    for act in acts {
        code.extend(match *act {
            // `mov byte [address], value`
            Act::Store(at, byte) => {
                [b"\xc6\x04\x25", &(MAPPING + at).to_le_bytes()[..], &[byte]].concat()
            }
            Act::Write(at) => call(libc::SYS_pwrite64, &[file, name, 1, at]),
            Act::Print => call(libc::SYS_write, &[1, MAPPING, 4]),
            Act::MapReadOnly => map(libc::PROT_READ as u32),
            Act::MapPrivate => map_as(libc::MAP_PRIVATE),
            Act::MapMemory => map_as(libc::MAP_SHARED | libc::MAP_ANONYMOUS),
            Act::Sleep => call(libc::SYS_poll, &[0, 0, 2000]),
            Act::Protect(true) => call(libc::SYS_mprotect, &[MAPPING, 8192, protection]),
            Act::Protect(false) => {
                call(libc::SYS_mprotect, &[MAPPING, 8192, libc::PROT_READ as u32])
            }
            // `rdrand r9d` and `mov [address], r9d`
            Act::Rdrand => [
                &b"\x41\x0f\xc7\xf1\x44\x89\x0c\x25"[..],
                &MAPPING.to_le_bytes(),
            ]
            .concat(),
            Act::Msync => call(libc::SYS_msync, &[MAPPING, 8192, libc::MS_SYNC as u32]),
            Act::Fsync => call(libc::SYS_fsync, &[file]),
            Act::Fork => {
                let parent = [call(libc::SYS_wait4, &[u32::MAX]), exit.clone()].concat();
                // `test eax, eax`, and `jz` over the parent's part.
                let skip = vec![0x85, 0xc0, 0x74, parent.len() as u8];
                [call(libc::SYS_fork, &[]), skip, parent].concat()
            }
        });
    }
    code.extend(exit);
    executable(code)
}

/// The file of a static executable with this machine code.
pub(crate) fn executable(code: Vec<u8>) -> Vec<u8> {
    let (base, start) = (u64::from(BASE), u64::from(HEADERS) + NAME.len() as u64);
    let size = start + code.len() as u64;
    let header = [
        0x0001_0102_464c_457f,
        0,
        0x0001_003e_0002,
        base + start,
        64,
        0,
        0x0038_0040 << 32,
        1,
    ];
    let segment = [0x0005_0000_0001, 0, base, base, size, size, 4096];
    let headers = header.into_iter().chain(segment).flat_map(u64::to_le_bytes);
    headers.chain(NAME.iter().copied()).chain(code).collect()
}
