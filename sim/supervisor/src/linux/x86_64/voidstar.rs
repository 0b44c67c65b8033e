//! The bytes of `libvoidstar.so`, which the SDKs of Antithesis load. They are assembled here, so that a build needs no C compiler.
//!
//! The library needs no other, has no variables and no relocations, and so suits glibc and musl alike. It speaks version 1 of the
//! instrumentation ABI, to which each SDK falls back that finds no `instrumentation_request_abi_version`.

use nix::libc;

use super::PAGE_SIZE;

/// A descriptor that no process has. A `write` to it is one message of an SDK, so the library opens nothing that a guest could close.
pub(crate) const SDK_DESCRIPTOR: u32 = 0x7fff_5d4b;

const NAME: &str = "libvoidstar.so";
const HEADER_BYTES: usize = 64;
const SEGMENT_BYTES: usize = 56;
const SEGMENTS: usize = 4;
const SYMBOL_BYTES: usize = 24;

/// The tags of the dynamic section, from elf(5).
const DT_HASH: u64 = 4;
const DT_STRTAB: u64 = 5;
const DT_SYMTAB: u64 = 6;
const DT_STRSZ: u64 = 10;
const DT_SYMENT: u64 = 11;
const DT_SONAME: u64 = 14;
/// `STB_GLOBAL` and `STT_FUNC`.
const GLOBAL_FUNCTION: u8 = 0x12;

/// Each piece of code with the names that it has.
#[rustfmt::skip]
fn functions() -> [(Vec<u8>, &'static [&'static str]); 4] {
    let call = |number: i64| [&[0xb8][..], &(number as u32).to_le_bytes(), &[0x0f, 0x05]].concat(); // mov eax, number; syscall
    let json_data = [
        &[0x48, 0x89, 0xf2][..],       // mov rdx, rsi
        &[0x48, 0x89, 0xfe],           // mov rsi, rdi
        &[0xbf], &SDK_DESCRIPTOR.to_le_bytes(), // mov edi, SDK_DESCRIPTOR
        &call(libc::SYS_write),
        &[0xc3],                       // ret
    ];
    let random = [
        &[0x50][..],                   // push rax
        &[0x48, 0x89, 0xe7],           // mov rdi, rsp
        &[0xbe, 8, 0, 0, 0],           // mov esi, 8
        &[0x31, 0xd2],                 // xor edx, edx
        &call(libc::SYS_getrandom),
        &[0x58],                       // pop rax
    ].concat();
    let returning = |end: &[u8]| [&random[..], end, &[0xc3]].concat();
    [
        (json_data.concat(), &["fuzz_json_data"]),
        (returning(&[]), &["fuzz_get_random"]),
        (returning(&[0x0f, 0xb6, 0xc0]), &["fuzz_getchar"]), // movzx eax, al
        // The 0 of `notify_coverage` says that an edge need not be reported again.
        (vec![0x31, 0xc0, 0xc3], &[    // xor eax, eax; ret
            "fuzz_flush", "fuzz_set_source_name", "fuzz_info_message", "fuzz_error_message", "fuzz_putchar",
            "init_coverage_module", "notify_coverage",
            "__sanitizer_cov_trace_pc_guard_init", "__sanitizer_cov_trace_pc_guard", "__sanitizer_cov_trace_pc_guard_internal",
            "__sanitizer_cov_pcs_init",
        ]),
    ]
}

/// Appends a part at a multiple of 16, and returns its offset, which is also its address.
fn append(file: &mut Vec<u8>, part: &[u8]) -> u64 {
    file.resize(file.len().next_multiple_of(16), 0);
    file.extend(part);
    (file.len() - part.len()) as u64
}

fn words(words: &[u64]) -> Vec<u8> {
    words.iter().flat_map(|word| word.to_le_bytes()).collect()
}

/// The header and the segments of a file that has its dynamic section at its end.
fn headers(dynamic: u64, length: u64) -> Vec<u8> {
    let mut header = b"\x7fELF\x02\x01\x01".to_vec();
    header.resize(16, 0);
    header.extend(
        [libc::ET_DYN, libc::EM_X86_64]
            .into_iter()
            .flat_map(u16::to_le_bytes),
    );
    header.extend(libc::EV_CURRENT.to_le_bytes());
    // No entry point, the place of the segments, no sections, no flags.
    header.extend(words(&[0, HEADER_BYTES as u64, 0]));
    header.extend([0; 4]);
    let sizes = [HEADER_BYTES, SEGMENT_BYTES, SEGMENTS, 64, 0, 0];
    header.extend(
        sizes
            .into_iter()
            .flat_map(|size| (size as u16).to_le_bytes()),
    );
    // Older releases of glibc write to the dynamic section, so it is mapped once more, on the next page.
    let (writable, size) = (libc::PF_R | libc::PF_W, length - dynamic);
    let segments: [_; SEGMENTS] = [
        (
            libc::PT_LOAD,
            libc::PF_R | libc::PF_X,
            [0, 0, dynamic, PAGE_SIZE],
        ),
        (
            libc::PT_LOAD,
            writable,
            [dynamic, dynamic + PAGE_SIZE, size, PAGE_SIZE],
        ),
        (
            libc::PT_DYNAMIC,
            writable,
            [dynamic, dynamic + PAGE_SIZE, size, 8],
        ),
        // Without it the loader would make all stacks executable, or refuse the library.
        (libc::PT_GNU_STACK, writable, [0, 0, 0, 16]),
    ];
    for (kind, flags, [offset, address, size, alignment]) in segments {
        header.extend([kind, flags].into_iter().flat_map(u32::to_le_bytes));
        header.extend(words(&[offset, address, address, size, size, alignment]));
    }
    header
}

pub(crate) fn library() -> Vec<u8> {
    let mut file = vec![0; HEADER_BYTES + SEGMENTS * SEGMENT_BYTES];
    let (mut names, mut symbols) = (format!("\0{NAME}\0"), vec![0; SYMBOL_BYTES]);
    for (code, own_names) in functions() {
        let address = append(&mut file, &code);
        for name in own_names {
            symbols.extend((names.len() as u32).to_le_bytes());
            // Any section but 0 says that the symbol is defined here.
            symbols.extend([GLOBAL_FUNCTION, 0, 1, 0]);
            symbols.extend(words(&[address, code.len() as u64]));
            names.extend([*name, "\0"]);
        }
    }
    // The table has one bucket, whose chain leads from the last symbol to the first.
    let count = (symbols.len() / SYMBOL_BYTES) as u32;
    let table = [1, count, count - 1, 0].into_iter().chain(0..count - 1);
    let table = Vec::from_iter(table.flat_map(u32::to_le_bytes));
    let dynamic = [
        [DT_HASH, append(&mut file, &table)],
        [DT_SYMTAB, append(&mut file, &symbols)],
        [DT_STRTAB, append(&mut file, names.as_bytes())],
        [DT_STRSZ, names.len() as u64],
        [DT_SYMENT, SYMBOL_BYTES as u64],
        [DT_SONAME, 1],
        [0, 0],
    ];
    let dynamic = append(&mut file, &words(dynamic.as_flattened()));
    let headers = headers(dynamic, file.len() as u64);
    file[..headers.len()].copy_from_slice(&headers);
    file
}
