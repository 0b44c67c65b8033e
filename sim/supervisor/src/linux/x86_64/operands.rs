//! The memory that an instruction may change.

use iced_x86::{Decoder, DecoderOptions, Mnemonic, OpKind, Register};

use super::{PAGE_SIZE, Registers};
use crate::linux::tracee::Tracee;

const LONGEST_INSTRUCTION: u64 = 15;
/// No operand is longer than that of `xsave`.
const LONGEST_OPERAND: u64 = 3 * PAGE_SIZE;
/// `enter` pushes at most so many bytes.
const LONGEST_PUSH: u64 = 256;

impl Registers {
    /// The value of a register in an address. None for one of vectors, or for a part of one.
    #[rustfmt::skip]
    fn in_address(&self, register: Register) -> Option<u64> {
        let all = &self.0;
        let general = [
            all.rax, all.rcx, all.rdx, all.rbx, all.rsp, all.rbp, all.rsi, all.rdi,
            all.r8, all.r9, all.r10, all.r11, all.r12, all.r13, all.r14, all.r15,
        ];
        match register {
            Register::FS => Some(all.fs_base),
            Register::GS => Some(all.gs_base),
            Register::CS | Register::DS | Register::ES | Register::SS => Some(0),
            _ => general.get((register as usize).checked_sub(Register::RAX as usize)?).copied(),
        }
    }
}

impl Tracee {
    /// At least the pages that the next instruction of a thread can change. None if its operands do not tell.
    pub(crate) fn pages_in_reach(&self, registers: &Registers) -> Option<Vec<u64>> {
        let (place, stack) = (registers.instruction_pointer(), registers.stack_pointer());
        // The next page may not exist.
        let lengths = [LONGEST_INSTRUCTION, PAGE_SIZE - place % PAGE_SIZE];
        let code = (lengths.iter()).find_map(|length| self.read(place, *length as usize).ok())?;
        let instruction = Decoder::with_ip(64, &code, place, DecoderOptions::NONE).decode();
        let mut addresses = vec![stack.wrapping_sub(LONGEST_PUSH), stack];
        match instruction.mnemonic() {
            Mnemonic::INVALID => return None,
            Mnemonic::Lea | Mnemonic::Nop => return Some(Vec::new()),
            // The number of the bit can lead anywhere.
            Mnemonic::Bts | Mnemonic::Btr | Mnemonic::Btc
                if instruction
                    .op_kinds()
                    .eq([OpKind::Memory, OpKind::Register]) =>
            {
                return None;
            }
            _ => {}
        }
        for operand in 0..instruction.op_count() {
            let address = instruction
                .virtual_address(operand, 0, |register, _, _| registers.in_address(register))?;
            let offsets = (0..=LONGEST_OPERAND).step_by(PAGE_SIZE as usize);
            addresses.extend(offsets.map(|offset| address.wrapping_add(offset)));
        }
        Some(
            addresses
                .iter()
                .map(|address| address & !(PAGE_SIZE - 1))
                .collect(),
        )
    }
}
