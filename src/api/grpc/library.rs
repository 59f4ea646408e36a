//! What a user agent says about the client of a job stream: whether its workers poll, and after
//! which status it reopens the stream.

use tonic::Status;

use beegate_actors::gateway::EndReason;

/// A client's gRPC library.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Library {
    /// Camunda's clients for Java and C# reopen a stream only after an error.
    JavaOrDotNet,
    /// pyzeebe exits on UNAUTHENTICATED, and gives up at the tenth UNAVAILABLE of its life.
    Python,
    /// Camunda's SDK reopens a stream only from 8.8.19 on, and does not name its version.
    Node,
    /// Camunda's client reopens any stream, but after UNAUTHENTICATED it passes on an empty job.
    Go,
    Other,
}

impl Library {
    pub fn of(user_agent: Option<&[u8]>) -> Self {
        let names = [
            ("grpc-java", Self::JavaOrDotNet),
            ("grpc-dotnet", Self::JavaOrDotNet),
            ("grpc-csharp", Self::JavaOrDotNet),
            ("zeebe-client-go", Self::Go),
            ("grpc-python", Self::Python),
            ("grpc-node", Self::Node),
        ];
        let agent = text(user_agent);
        let known = names.into_iter().find(|(name, _)| agent.contains(name));
        known.map_or(Self::Other, |(_, library)| library)
    }

    /// The status of a stream that its session has ended, or without a reason the gateway.
    pub fn end_of_stream(self, reason: Option<EndReason>) -> Result<(), Status> {
        match (self, reason) {
            (Self::JavaOrDotNet, None) => {
                Err(Status::unavailable("The gateway has ended this stream"))
            }
            (Self::Python, _) | (Self::Go, Some(EndReason::Unauthenticated(_))) | (_, None) => {
                Ok(())
            }
            (_, Some(EndReason::Unauthenticated(why))) => Err(Status::unauthenticated(why)),
            (_, Some(EndReason::Unavailable(why))) => Err(Status::unavailable(why)),
        }
    }
}

/// Whether the library's workers poll beside their streams. pyzeebe and the Node SDK name only their
/// gRPC library.
pub fn workers_poll(user_agent: Option<&[u8]>) -> bool {
    let names = ["camunda-client-", "zeebe-client-", "grpc-python-asyncio", "grpc-node"];
    names.iter().any(|name| text(user_agent).contains(name))
}

/// Whether PERMISSION_DENIED does lasting harm. pyzeebe exits for all its job types, and the Node SDK
/// never reopens the stream.
pub fn never_recovers(user_agent: Option<&[u8]>) -> bool {
    let agent = text(user_agent);
    agent.contains("grpc-python") || agent.contains("grpc-node")
}

fn text(user_agent: Option<&[u8]>) -> &str {
    user_agent.and_then(|agent| str::from_utf8(agent).ok()).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use tonic::Code::{self, Unauthenticated, Unavailable};

    use super::*;

    #[test]
    fn a_generated_client_is_not_expected_to_poll() {
        for agent in ["grpc-java-netty/1.79.0", "grpc-go/1.62.1", "grpc-python/1.86.1", ""] {
            assert!(!workers_poll(Some(agent.as_bytes())), "{agent}");
        }
    }

    #[test]
    fn each_library_gets_a_status_after_which_it_reopens_its_stream() {
        for (agent, at_shutdown, at_expiry) in [
            ("camunda-client-java/8.9.0 grpc-java-netty/1.79.0", Unavailable, Unauthenticated),
            ("grpc-python-asyncio/1.86.1", Code::Ok, Code::Ok),
            ("zeebe-client-go/8.5.0 grpc-go/1.62.1", Code::Ok, Code::Ok),
            ("grpc-dotnet/2.71.0 zeebe-client-csharp/2.10.0", Unavailable, Unauthenticated),
        ] {
            let library = Library::of(Some(agent.as_bytes()));
            let code =
                |reason| library.end_of_stream(reason).map_or_else(|end| end.code(), |()| Code::Ok);
            let expired = Some(EndReason::Unauthenticated(String::new()));
            assert_eq!((code(None), code(expired)), (at_shutdown, at_expiry), "{agent}");
            assert!(workers_poll(Some(agent.as_bytes())), "{agent}");
        }
    }
}
