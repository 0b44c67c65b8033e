//! Seeded numbers and digests. Both are part of what a seed means, so neither may ever change.

/// The generator SplitMix64.
#[derive(Clone, Debug, Default)]
pub(crate) struct Random(u64);

impl Random {
    /// The generator for one purpose.
    pub(crate) fn keyed(seed: u64, purpose: &str) -> Self {
        Self(
            Digest::default()
                .word(seed)
                .bytes(purpose.as_bytes())
                .value(),
        )
    }

    pub(crate) fn next(&mut self) -> u64 {
        self.0 = self.0.wrapping_add(0x9e37_79b9_7f4a_7c15);
        scramble(self.0)
    }

    pub(crate) fn below(&mut self, bound: u64) -> u64 {
        if bound > 1 { self.next() % bound } else { 0 }
    }

    /// True once in `times`, and never if that is 0.
    pub(crate) fn once_in(&mut self, times: u64) -> bool {
        times > 0 && self.below(times) == 0
    }

    pub(crate) fn pick<T: Copy, const N: usize>(&mut self, choices: [T; N]) -> T {
        choices[self.below(N as u64) as usize]
    }

    pub(crate) fn bytes(&mut self, length: usize) -> Vec<u8> {
        std::iter::repeat_with(|| self.next().to_le_bytes())
            .flatten()
            .take(length)
            .collect()
    }
}

fn scramble(value: u64) -> u64 {
    let value = (value ^ (value >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
    let value = (value ^ (value >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
    value ^ (value >> 31)
}

/// A hash of 64 bits that tells accidents apart, not attacks.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Digest(u64);

impl Digest {
    #[must_use]
    pub(crate) fn word(self, word: u64) -> Self {
        Self(
            (self.0.rotate_left(23) ^ word)
                .wrapping_add(1)
                .wrapping_mul(0x2545_f491_4f6c_dd1d),
        )
    }

    #[must_use]
    pub(crate) fn bytes(self, bytes: &[u8]) -> Self {
        let (words, rest) = bytes.as_chunks();
        let digest = words
            .iter()
            .fold(self, |digest, word| digest.word(u64::from_le_bytes(*word)));
        rest.iter()
            .fold(digest, |digest, byte| digest.word(u64::from(*byte)))
            .word(bytes.len() as u64)
    }

    pub(crate) fn value(self) -> u64 {
        scramble(self.0)
    }
}
