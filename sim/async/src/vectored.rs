//! Vectored writes of files and streams.

use std::io::IoSlice;

/// Joins slices, up to a length of `most` bytes.
pub(crate) fn joined(slices: &[IoSlice<'_>], most: usize) -> Vec<u8> {
    let mut data = Vec::new();
    for slice in slices {
        data.extend_from_slice(&slice[..slice.len().min(most - data.len())]);
    }
    data
}

/// Methods of `AsyncWrite` that pass all slices to one `poll_write`, up to a number of bytes.
macro_rules! vectored_writes {
    ($most:expr) => {
        fn poll_write_vectored(
            self: Pin<&mut Self>,
            cx: &mut Context<'_>,
            slices: &[io::IoSlice<'_>],
        ) -> Poll<io::Result<usize>> {
            self.poll_write(cx, &crate::vectored::joined(slices, $most))
        }

        fn is_write_vectored(&self) -> bool {
            true
        }
    };
}

pub(crate) use vectored_writes;
