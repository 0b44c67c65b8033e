//! Halves of a TCP stream.

use std::fmt;
use std::io;
use std::net::SocketAddr;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};

use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};

use super::connection::RECEIVE_BUFFER;
use super::tcp::TcpStream;
use crate::vectored::vectored_writes;

/// Borrowed half for reading, from [`TcpStream::split`].
#[derive(Debug)]
pub struct ReadHalf<'a>(&'a TcpStream);

/// Borrowed half for writing, from [`TcpStream::split`].
#[derive(Debug)]
pub struct WriteHalf<'a>(&'a TcpStream);

/// Half for reading, from [`TcpStream::into_split`].
#[derive(Debug)]
pub struct OwnedReadHalf(TcpStream);

/// Half for writing, from [`TcpStream::into_split`]. When it is dropped, the other side reads the end of the data.
#[derive(Debug)]
pub struct OwnedWriteHalf {
    stream: TcpStream,
    shuts_down: bool,
}

/// Error of halves that belong to different streams.
#[derive(Debug)]
pub struct ReuniteError(pub OwnedReadHalf, pub OwnedWriteHalf);

impl fmt::Display for ReuniteError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("tried to reunite halves that are not from the same socket")
    }
}

impl std::error::Error for ReuniteError {}

impl TcpStream {
    /// Splits the stream into halves that borrow it.
    pub fn split(&mut self) -> (ReadHalf<'_>, WriteHalf<'_>) {
        (ReadHalf(self), WriteHalf(self))
    }

    /// Splits the stream into halves for two tasks. The end of the write half ends the data, as [`AsyncWrite::poll_shutdown`]
    /// does.
    #[must_use]
    pub fn into_split(self) -> (OwnedReadHalf, OwnedWriteHalf) {
        let handle = Arc::clone(&self.handle);
        let write = OwnedWriteHalf {
            stream: TcpStream { handle },
            shuts_down: true,
        };
        (OwnedReadHalf(self), write)
    }
}

impl OwnedReadHalf {
    /// Joins the halves of a stream again.
    ///
    /// # Errors
    /// If they belong to different streams.
    pub fn reunite(self, mut write: OwnedWriteHalf) -> Result<TcpStream, ReuniteError> {
        if !Arc::ptr_eq(&self.0.handle, &write.stream.handle) {
            return Err(ReuniteError(self, write));
        }
        write.shuts_down = false;
        Ok(self.0)
    }
}

impl OwnedWriteHalf {
    /// Joins the halves of a stream again.
    ///
    /// # Errors
    /// If they belong to different streams.
    pub fn reunite(self, read: OwnedReadHalf) -> Result<TcpStream, ReuniteError> {
        read.reunite(self)
    }

    /// Drops the half without ending the data.
    pub fn forget(mut self) {
        self.shuts_down = false;
    }
}

impl Drop for OwnedWriteHalf {
    fn drop(&mut self) {
        if self.shuts_down {
            self.stream.handle.shutdown();
        }
    }
}

macro_rules! half {
    ($type:ty, $stream:tt) => {
        impl AsRef<TcpStream> for $type {
            fn as_ref(&self) -> &TcpStream {
                &self.$stream
            }
        }

        impl $type {
            /// Own address.
            ///
            /// # Errors
            /// If the connection is gone.
            pub fn local_addr(&self) -> io::Result<SocketAddr> {
                self.$stream.local_addr()
            }

            /// Address of the other side.
            ///
            /// # Errors
            /// If the connection is gone.
            pub fn peer_addr(&self) -> io::Result<SocketAddr> {
                self.$stream.peer_addr()
            }
        }
    };
}

macro_rules! read_half {
    ($type:ty) => {
        half!($type, 0);

        impl $type {
            /// Reads without taking what it reads.
            ///
            /// # Errors
            /// As a read.
            pub async fn peek(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
                self.0.peek(buffer).await
            }
        }

        impl AsyncRead for $type {
            fn poll_read(
                self: Pin<&mut Self>,
                cx: &mut Context<'_>,
                into: &mut ReadBuf<'_>,
            ) -> Poll<io::Result<()>> {
                self.0.handle.poll_read(Some(cx.waker()), into)
            }
        }
    };
}

macro_rules! write_half {
    ($type:ty, $stream:tt) => {
        half!($type, $stream);

        impl AsyncWrite for $type {
            fn poll_write(
                self: Pin<&mut Self>,
                cx: &mut Context<'_>,
                data: &[u8],
            ) -> Poll<io::Result<usize>> {
                self.$stream.handle.poll_write(Some(cx.waker()), data)
            }

            vectored_writes!(RECEIVE_BUFFER as usize);

            fn poll_flush(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<io::Result<()>> {
                Poll::Ready(Ok(()))
            }

            fn poll_shutdown(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<io::Result<()>> {
                self.$stream.handle.shutdown();
                Poll::Ready(Ok(()))
            }
        }
    };
}

read_half!(ReadHalf<'_>);
read_half!(OwnedReadHalf);
write_half!(WriteHalf<'_>, 0);
write_half!(OwnedWriteHalf, stream);
