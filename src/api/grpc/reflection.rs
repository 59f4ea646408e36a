//! `grpc.reflection.v1.ServerReflection` and its older `v1alpha`, for tools that ask a server what
//! it serves. The JVM gateway has none, so it is served only where `grpc.reflection` asks for it.

use std::convert::Infallible;

use futures::future::BoxFuture;
use http::{Request, Response};
use tonic::body::Body;
use tonic_reflection::server::{Builder, Error};
use tower::ServiceExt as _;
use tower::util::BoxCloneSyncService;

use super::{fleet_proto, proto};

/// Where its calls go.
pub const V1: &str = "/grpc.reflection.v1.ServerReflection/";
/// Where those of older tools go.
pub const V1ALPHA: &str = "/grpc.reflection.v1alpha.ServerReflection/";

/// Largest question, in bytes: a name.
const QUESTION_MAX: usize = 16 * 1024;

/// What the library's services answer, sooner or later.
pub(super) type Answering = BoxFuture<'static, Result<Response<Body>, Infallible>>;

type Service = BoxCloneSyncService<Request<Body>, Response<Body>, Infallible>;

/// Both services.
#[derive(Clone, Debug)]
pub struct Reflection {
    v1: Service,
    v1alpha: Service,
}

impl Reflection {
    /// Tells of the gateway's service, of the fleet's where that is served, of health, and of itself.
    ///
    /// # Errors
    /// When the compiled-in descriptors cannot be read.
    pub fn new(fleet: bool) -> Result<Self, Error> {
        let builder = || {
            let builder = Builder::configure()
                .register_encoded_file_descriptor_set(proto::FILE_DESCRIPTOR_SET)
                .register_encoded_file_descriptor_set(tonic_health::pb::FILE_DESCRIPTOR_SET);
            match fleet {
                true => {
                    builder.register_encoded_file_descriptor_set(fleet_proto::FILE_DESCRIPTOR_SET)
                }
                false => builder,
            }
        };
        let v1 = builder().build_v1()?.max_decoding_message_size(QUESTION_MAX);
        let v1alpha = builder().build_v1alpha()?.max_decoding_message_size(QUESTION_MAX);
        Ok(Self { v1: BoxCloneSyncService::new(v1), v1alpha: BoxCloneSyncService::new(v1alpha) })
    }

    /// Whether the path is one of its own.
    #[must_use]
    pub fn serves(path: &str) -> bool {
        path.starts_with(V1) || path.starts_with(V1ALPHA)
    }

    /// Answers a call of such a path.
    pub fn call(&self, request: Request<Body>) -> Answering {
        let service = if request.uri().path().starts_with(V1) { &self.v1 } else { &self.v1alpha };
        Box::pin(service.clone().oneshot(request))
    }
}
