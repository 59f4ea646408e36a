//! Server reflection: `grpc.reflection.v1.ServerReflection` and the older `v1alpha`. The JVM
//! gateway has no reflection, so it is served only if `grpc.reflection` enables it.

use std::convert::Infallible;

use futures::future::BoxFuture;
use http::{Request, Response};
use tonic::body::Body;
use tonic_reflection::server::{Builder, Error};
use tower::ServiceExt as _;
use tower::util::BoxCloneSyncService;

use beegate_proto::{fleet as fleet_proto, gateway as proto};

/// The path prefix of its rpcs.
pub const V1: &str = "/grpc.reflection.v1.ServerReflection/";
/// The path prefix that older tools use.
pub const V1ALPHA: &str = "/grpc.reflection.v1alpha.ServerReflection/";

/// Maximum request size in bytes. A request holds only a name.
const REQUEST_BYTES_MAX: usize = 16 * 1024;

/// The response future of tonic's services.
pub(super) type ResponseFuture = BoxFuture<'static, Result<Response<Body>, Infallible>>;

type Service = BoxCloneSyncService<Request<Body>, Response<Body>, Infallible>;

/// Both versions of the service.
#[derive(Clone, Debug)]
pub struct Reflection {
    v1: Service,
    v1alpha: Service,
}

impl Reflection {
    /// Describes the gateway, health and reflection services, and the fleet service if it is
    /// enabled.
    ///
    /// # Errors
    /// The embedded descriptors cannot be decoded.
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
        let v1 = builder().build_v1()?.max_decoding_message_size(REQUEST_BYTES_MAX);
        let v1alpha = builder().build_v1alpha()?.max_decoding_message_size(REQUEST_BYTES_MAX);
        Ok(Self { v1: BoxCloneSyncService::new(v1), v1alpha: BoxCloneSyncService::new(v1alpha) })
    }

    /// Whether the path belongs to a reflection service.
    pub fn serves(path: &str) -> bool {
        path.starts_with(V1) || path.starts_with(V1ALPHA)
    }

    /// Handles a call to a reflection service.
    pub fn call(&self, request: Request<Body>) -> ResponseFuture {
        let service = if request.uri().path().starts_with(V1) { &self.v1 } else { &self.v1alpha };
        Box::pin(service.clone().oneshot(request))
    }
}
