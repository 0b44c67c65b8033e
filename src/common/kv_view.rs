//! The checkers' view of a key-value store that also takes requests of operators.

#[doc(hidden)]
pub use netsplit::kv;

/// Defines `view`, `observed_value`, `is_admin`, `admin_call` and `From<kv::Request>` for the enums of requests and responses.
///
/// Both enums have a variant `Store` with the type of [`netsplit::kv`]; every other request is an operator's. The visibility
/// is that of `view` and `observed_value`.
#[macro_export]
macro_rules! kv_view {
    ($visibility:vis $request:ident, $response:ident) => {
        impl From<$crate::kv_view::kv::Request> for $request {
            fn from(request: $crate::kv_view::kv::Request) -> $request {
                $request::Store(request)
            }
        }

        /// Operation on the key-value store as checkers see it; none for the request of an operator.
        $visibility fn view(request: &$request, response: Option<&$response>) -> Option<$crate::kv_view::kv::KvCall> {
            match (request, response) {
                ($request::Store(request), None) => $crate::kv_view::kv::view(request, None),
                ($request::Store(request), Some($response::Store(response))) => $crate::kv_view::kv::view(request, Some(response)),
                _ => None,
            }
        }

        /// Value of a key that a response shows.
        $visibility fn observed_value(
            request: &$request,
            response: &$response,
        ) -> Option<($crate::kv_view::kv::Key, Option<$crate::kv_view::kv::Value>)> {
            match (request, response) {
                ($request::Store(request), $response::Store(response)) => $crate::kv_view::kv::observed_value(request, response),
                _ => None,
            }
        }

        /// Whether a request is an operator's.
        pub fn is_admin(request: &$request) -> bool {
            !matches!(request, $request::Store(_))
        }

        /// Request of an operator as the checker of availability sees it: a read, as all clients are answered alike.
        pub fn admin_call(request: &$request, _: Option<&$response>) -> Option<$crate::kv_view::kv::KvCall> {
            use $crate::kv_view::kv;
            is_admin(request).then(|| kv::KvCall::new(kv::Request::Get(kv::Key(0)), None))
        }
    };
}
