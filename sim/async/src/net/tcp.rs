//! TCP sockets.

use std::future::poll_fn;
use std::io::{self, ErrorKind};
use std::net::SocketAddr;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, Waker};

use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};

use super::address::{ToSocketAddrs, try_each};
use super::connection::{Connection, ConnectionId, Phase, RECEIVE_BUFFER};
use super::network::Listener;
pub use super::split::{OwnedReadHalf, OwnedWriteHalf, ReadHalf, ReuniteError, WriteHalf};
use crate::context::{is_write_delayed, system, try_system};
use crate::errno::os_error;
use crate::message::Message;
use crate::vectored::vectored_writes;
use crate::waiter::add_waker;

/// Setters of options that the simulation does not have.
macro_rules! ignored_options {
    ($($name:ident($type:ty);)+) => { $(
        /// Does nothing.
        ///
        /// # Errors
        /// Never; tokio's can fail.
        pub fn $name(&self, _: $type) -> io::Result<()> {
            Ok(())
        }
    )+ };
}
pub(super) use ignored_options;

/// Connection that is closed when its last handle is dropped.
#[derive(Debug)]
pub(super) struct Handle(ConnectionId);

impl Drop for Handle {
    fn drop(&mut self) {
        try_system(|system| system.network.close(self.0, &mut system.random));
    }
}

fn closed() -> io::Error {
    os_error(ErrorKind::NotConnected)
}

impl Handle {
    /// Polls the connection, unless it is gone.
    pub(super) fn with_connection<T>(
        &self,
        poll: impl FnOnce(&mut Connection) -> Poll<io::Result<T>>,
    ) -> Poll<io::Result<T>> {
        system(|system| {
            let connection = system.network.connections.get_mut(self.0);
            poll(connection.ok_or_else(closed)?)
        })
    }

    /// Reads what has arrived. If nothing has, `waker` is woken when it does.
    #[inline]
    pub(super) fn poll_read(
        &self,
        waker: Option<&Waker>,
        into: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        system(|system| {
            let connection = system.network.connections.get_mut(self.0);
            let connection = connection.ok_or_else(closed)?;
            let Some(result) = connection.read(into, &mut system.random) else {
                waker.inspect(|waker| connection.reader.wait(waker));
                return Poll::Pending;
            };
            if let Some(bytes) = connection.take_unreported() {
                system.network.push(self.0, Message::Window(bytes));
            }
            Poll::Ready(result)
        })
    }

    fn poll_peek(&self, cx: &Context<'_>, into: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        self.with_connection(|connection| {
            let Some(result) = connection.peek(into) else {
                connection.reader.wait_shared(cx.waker());
                return Poll::Pending;
            };
            Poll::Ready(result)
        })
    }

    /// Writes as much as the peer has room for. If it has none, `waker` is woken when it has.
    #[inline]
    pub(super) fn poll_write(&self, waker: Option<&Waker>, data: &[u8]) -> Poll<io::Result<usize>> {
        if waker.is_some_and(is_write_delayed) {
            return Poll::Pending;
        }
        system(|system| {
            let connection = system.network.connections.get_mut(self.0);
            let connection = connection.ok_or_else(closed)?;
            let Some(room) = connection.room() else {
                waker.inspect(|waker| connection.writer.wait(waker));
                return Poll::Pending;
            };
            let Ok(room) = room else {
                return Poll::Ready(connection.discard_write(data.len()));
            };
            let length = room.min(data.len());
            let pieces = connection.split_write(&data[..length], &mut system.random);
            let peer = connection.peer;
            let mut pieces = pieces.into_iter().filter(|piece| !piece.is_empty());
            let mut copy_next = || pieces.next().map(|piece| connection.copy_to_send(piece));
            if let (Some(first), second) = (copy_next(), copy_next()) {
                system.network.push_or_join(peer, first, &mut system.random);
                if let Some(second) = second {
                    system.network.push_to(peer, Message::Data(second));
                }
            }
            Poll::Ready(Ok(length))
        })
    }

    pub(super) fn shutdown(&self) {
        try_system(|system| system.network.finish(self.0));
    }

    fn access<T>(&self, access: impl FnOnce(&mut Connection) -> T) -> io::Result<T> {
        system(|system| {
            let connection = system.network.connections.get_mut(self.0);
            connection.map(access).ok_or_else(closed)
        })
    }

    pub(super) fn local_addr(&self) -> io::Result<SocketAddr> {
        self.access(|connection| connection.local)
    }

    pub(super) fn peer_addr(&self) -> io::Result<SocketAddr> {
        self.access(|connection| (!connection.is_closed()).then_some(connection.remote))?
            .ok_or_else(closed)
    }
}

/// TCP connection to another process.
///
/// If the other process dies, reads find the end of the data, now and then after one `ConnectionReset`, and writes soon fail with
/// `BrokenPipe`. If its machine loses power or the network is cut, they wait. As on Linux, `TimedOut` comes only when written bytes
/// have not arrived for 15 minutes.
#[derive(Debug)]
pub struct TcpStream {
    pub(super) handle: Arc<Handle>,
}

impl TcpStream {
    fn new(id: ConnectionId) -> TcpStream {
        TcpStream {
            handle: Arc::new(Handle(id)),
        }
    }

    /// Connects to a node, as in `TcpStream::connect("n2:8080")`.
    ///
    /// # Errors
    /// `ConnectionRefused` if no process listens there; `HostUnreachable` if the scenario has no such node; `NotFound` and `InvalidInput`
    /// for a wrong address; `AddrNotAvailable` if no port is free.
    pub async fn connect<A: ToSocketAddrs>(address: A) -> io::Result<TcpStream> {
        let mut last = io::Error::new(ErrorKind::InvalidInput, "there is no address");
        for address in address.to_addresses()? {
            match TcpStream::connect_from(0, address).await {
                Ok(stream) => return Ok(stream),
                Err(error) => last = error,
            }
        }
        Err(last)
    }

    /// Connects from a port, or from a free one if that is 0.
    pub(super) async fn connect_from(port: u16, address: SocketAddr) -> io::Result<TcpStream> {
        let id = system(|system| system.network.connect(port, address))?;
        let stream = TcpStream::new(id);
        poll_fn(|cx| {
            stream.handle.with_connection(|connection| {
                // A peer may have written and closed before this poll.
                if let Some(kind) = connection.error.filter(|it| *it != ErrorKind::BrokenPipe) {
                    return Poll::Ready(Err(os_error(kind)));
                }
                if connection.phase == Phase::Open {
                    return Poll::Ready(Ok(()));
                }
                connection.reader.wait(cx.waker());
                Poll::Pending
            })
        })
        .await?;
        Ok(stream)
    }

    /// Own address.
    ///
    /// # Errors
    /// If the connection is gone.
    pub fn local_addr(&self) -> io::Result<SocketAddr> {
        self.handle.local_addr()
    }

    /// Address of the other side.
    ///
    /// # Errors
    /// `NotConnected` after a reset, or after both sides have shut down.
    pub fn peer_addr(&self) -> io::Result<SocketAddr> {
        self.handle.peer_addr()
    }

    /// Reads without taking what it reads.
    ///
    /// # Errors
    /// As a read.
    pub async fn peek(&self, buffer: &mut [u8]) -> io::Result<usize> {
        let mut into = ReadBuf::new(buffer);
        poll_fn(|cx| self.handle.poll_peek(cx, &mut into)).await?;
        Ok(into.filled().len())
    }

    ignored_options! {
        set_ttl(u32);
    }

    /// Sets `TCP_NODELAY`. Writes leave at once either way.
    ///
    /// # Errors
    /// Never; tokio's can fail.
    pub fn set_nodelay(&self, nodelay: bool) -> io::Result<()> {
        self.handle
            .access(|connection| connection.nodelay = nodelay)
    }

    /// Whether `TCP_NODELAY` is set.
    ///
    /// # Errors
    /// Never; tokio's can fail.
    pub fn nodelay(&self) -> io::Result<bool> {
        self.handle.access(|connection| connection.nodelay)
    }
}

impl AsRef<TcpStream> for TcpStream {
    fn as_ref(&self) -> &TcpStream {
        self
    }
}

impl AsyncRead for TcpStream {
    #[inline]
    fn poll_read(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        into: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        self.handle.poll_read(Some(cx.waker()), into)
    }
}

impl AsyncWrite for TcpStream {
    #[inline]
    fn poll_write(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        data: &[u8],
    ) -> Poll<io::Result<usize>> {
        self.handle.poll_write(Some(cx.waker()), data)
    }

    vectored_writes!(RECEIVE_BUFFER as usize);

    fn poll_flush(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<io::Result<()>> {
        Poll::Ready(Ok(()))
    }

    fn poll_shutdown(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.handle.shutdown();
        Poll::Ready(Ok(()))
    }
}

/// Listening TCP socket.
#[derive(Debug)]
pub struct TcpListener {
    address: SocketAddr,
    /// `TCP_NODELAY`, which accepted streams inherit.
    nodelay: bool,
}

impl TcpListener {
    /// Listens on a port of this node, as in `TcpListener::bind("0.0.0.0:8080")`.
    ///
    /// # Errors
    /// `AddrInUse` if the port is taken; `AddrNotAvailable` if the address belongs to another node.
    pub async fn bind<A: ToSocketAddrs>(address: A) -> io::Result<TcpListener> {
        try_each(&address, |address| TcpListener::listen(address, false))
    }

    pub(super) fn listen(wanted: SocketAddr, nodelay: bool) -> io::Result<TcpListener> {
        let address = system(|system| {
            let address = system.network.bind_tcp(wanted)?;
            let listeners = &mut system.network.listeners;
            listeners.insert(address.port(), Listener::new(address.ip()));
            io::Result::Ok(address)
        })?;
        Ok(TcpListener { address, nodelay })
    }

    /// Waits for the next connection.
    ///
    /// # Errors
    /// Never; tokio's can fail.
    pub async fn accept(&self) -> io::Result<(TcpStream, SocketAddr)> {
        poll_fn(|cx| self.poll_accept(cx)).await
    }

    /// Polls for the next connection.
    ///
    /// # Errors
    /// Never; tokio's can fail.
    pub fn poll_accept(&self, cx: &mut Context<'_>) -> Poll<io::Result<(TcpStream, SocketAddr)>> {
        system(|system| {
            let listener = system.network.listeners.get_mut(&self.address.port());
            let listener = listener.ok_or_else(closed)?;
            let Some(id) = listener.backlog.pop_front() else {
                add_waker(&mut listener.waiting, cx.waker());
                return Poll::Pending;
            };
            let connection = system.network.connections.get_mut(id);
            let connection = connection.ok_or_else(closed)?;
            connection.nodelay = self.nodelay;
            Poll::Ready(Ok((TcpStream::new(id), connection.remote)))
        })
    }

    /// Address on which it listens.
    ///
    /// # Errors
    /// Never; tokio's can fail.
    pub fn local_addr(&self) -> io::Result<SocketAddr> {
        Ok(self.address)
    }
}

impl Drop for TcpListener {
    fn drop(&mut self) {
        try_system(|system| system.network.close_listener(self.address.port()));
    }
}
