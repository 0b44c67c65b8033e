//! The threads of a server: one accepts connections, and one for each connection answers its requests.

use std::net::TcpListener;
use std::sync::{Mutex, Once};
use std::{io, process, thread};

use crate::bug::{Bug, CRASH_DELAY};
use crate::http::{BAD_GATEWAY, Connection, Response, UNAVAILABLE};
use crate::store::Store;

enum Role<'a> {
    Primary(Mutex<Store>),
    /// A follower has the address of the primary.
    Follower(&'a str),
}

/// Serves until the process ends. A server without the address of a primary is the primary.
pub(crate) fn serve(address: &str, primary: Option<&str>, bug: Option<Bug>) -> io::Result<()> {
    let role = &match primary.filter(|_| bug != Some(Bug::Unreplicated)) {
        Some(primary) => Role::Follower(primary),
        None => Role::Primary(Mutex::new(Store::open(bug)?)),
    };
    let listener = TcpListener::bind(address)?;
    thread::scope(|scope| {
        loop {
            let (stream, _) = listener
                .accept()
                .unwrap_or_else(|error| crate::fail(&error));
            scope.spawn(move || answer_requests(Connection::new(stream), role, bug));
        }
    })
}

/// Answers the requests of a client until its connection ends.
fn answer_requests(mut client: Connection, role: &Role<'_>, bug: Option<Bug>) {
    let mut upstream = None;
    while let Ok(request) = client.next_request() {
        let response = match role {
            Role::Follower(primary) => forward(&request, primary, &mut upstream),
            Role::Primary(store) => {
                let mut store = store.lock().expect("no thread panics");
                // After an error of the disk, the state in memory may be ahead of the log, so the server must not go on.
                (store.execute(&request)).unwrap_or_else(|error| crate::fail(&error))
            }
        };
        if client.respond(&response).is_err() {
            return;
        }
        if bug == Some(Bug::Crashes) {
            abort_later();
        }
    }
}

/// Passes a request on to the primary, and keeps the connection if it works. A request is never sent twice, since the primary may
/// have executed it.
fn forward(request: &str, primary: &str, upstream: &mut Option<Connection>) -> Response {
    let Some(mut connection) = upstream.take().or_else(|| Connection::open(primary).ok()) else {
        return Response::new(UNAVAILABLE, "null");
    };
    let Ok(response) = connection.ask(request) else {
        return Response::new(BAD_GATEWAY, "null");
    };
    *upstream = Some(connection);
    response
}

fn abort_later() {
    static TIMER: Once = Once::new();
    TIMER.call_once(|| {
        thread::spawn(|| {
            thread::sleep(CRASH_DELAY);
            process::abort()
        });
    });
}
