//! How to end a job stream so that its client reopens it. No status suits all libraries.

use tonic::Status;

use beegate_actors::gateway::EndReason;

/// A client's gRPC library.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Library {
    /// Camunda's clients reopen a stream only after an error.
    Java,
    /// pyzeebe exits on UNAUTHENTICATED, and gives up at the tenth UNAVAILABLE of its life.
    Python,
    /// Camunda's SDK never reopens a stream.
    Node,
    /// The Go client, for one, reopens a stream however it ended.
    Other,
}

impl Library {
    pub fn of(user_agent: Option<&[u8]>) -> Self {
        let names =
            [("grpc-java", Self::Java), ("grpc-python", Self::Python), ("grpc-node", Self::Node)];
        let agent = user_agent.and_then(|agent| str::from_utf8(agent).ok()).unwrap_or_default();
        let known = names.into_iter().find(|(name, _)| agent.contains(name));
        known.map_or(Self::Other, |(_, library)| library)
    }

    /// The status of a stream that its session has ended, or without a reason the gateway.
    pub fn end_of_stream(self, reason: Option<EndReason>) -> Result<(), Status> {
        match (self, reason) {
            (Self::Java, None) => Err(Status::unavailable("The gateway has ended this stream")),
            (Self::Python, _) | (_, None) => Ok(()),
            (_, Some(EndReason::Unauthenticated(why))) => Err(Status::unauthenticated(why)),
            (_, Some(EndReason::Unavailable(why))) => Err(Status::unavailable(why)),
        }
    }
}

#[cfg(test)]
mod tests {
    use tonic::Code::{self, Unauthenticated, Unavailable};

    use super::*;

    #[test]
    fn each_library_gets_a_status_after_which_it_reopens_its_stream() {
        for (agent, at_shutdown, at_expiry) in [
            ("camunda-client-java/8.9.0 grpc-java-netty/1.79.0", Unavailable, Unauthenticated),
            ("grpc-python-asyncio/1.86.1", Code::Ok, Code::Ok),
            ("zeebe-client-go/8.5.0 grpc-go/1.62.1", Code::Ok, Unauthenticated),
        ] {
            let library = Library::of(Some(agent.as_bytes()));
            let code =
                |reason| library.end_of_stream(reason).map_or_else(|end| end.code(), |()| Code::Ok);
            let expired = Some(EndReason::Unauthenticated(String::new()));
            assert_eq!((code(None), code(expired)), (at_shutdown, at_expiry), "{agent}");
        }
    }
}
