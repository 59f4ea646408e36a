//! Optional gRPC features, and the size of errors.

use futures::StreamExt as _;
use tonic_reflection::pb::{v1, v1alpha};

use super::*;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn reflection_lists_the_services_when_enabled() {
    let stage = stage(|config| config.grpc.reflection = true).await;
    let expected = ["gateway_protocol.Gateway", "grpc.health.v1.Health"];
    let has_all =
        |names: Vec<String>| expected.iter().all(|wanted| names.iter().any(|name| name == wanted));
    {
        use v1::server_reflection_client::ServerReflectionClient;
        use v1::server_reflection_request::MessageRequest;
        use v1::server_reflection_response::MessageResponse;
        let mut client = ServerReflectionClient::new(stage.channel.clone());
        let request = |query| v1::ServerReflectionRequest {
            host: String::new(),
            message_request: Some(query),
        };
        let queries = tokio_stream::iter([
            request(MessageRequest::ListServices(String::new())),
            request(MessageRequest::FileContainingSymbol("gateway_protocol.Gateway".to_owned())),
        ]);
        let mut responses = client.server_reflection_info(queries).await.unwrap().into_inner();
        let listed = responses.message().await.unwrap().unwrap().message_response.unwrap();
        let MessageResponse::ListServicesResponse(listed) = listed else { panic!("{listed:?}") };
        let names = listed.service.into_iter().map(|service| service.name).collect();
        assert!(has_all(names));
        let file = responses.message().await.unwrap().unwrap().message_response.unwrap();
        let MessageResponse::FileDescriptorResponse(file) = file else { panic!("{file:?}") };
        let file = prost_types::FileDescriptorProto::decode(&*file.file_descriptor_proto[0]);
        assert_eq!(file.unwrap().package(), "gateway_protocol");
    }
    {
        use v1alpha::server_reflection_client::ServerReflectionClient;
        use v1alpha::server_reflection_request::MessageRequest;
        use v1alpha::server_reflection_response::MessageResponse;
        let mut client = ServerReflectionClient::new(stage.channel.clone());
        let query = v1alpha::ServerReflectionRequest {
            host: "x".repeat(16_000),
            message_request: Some(MessageRequest::ListServices(String::new())),
        };
        // Together, these requests exceed the stream's window.
        let opened = client.server_reflection_info(tokio_stream::iter(vec![query; 70])).await;
        let mut last = opened.unwrap().into_inner().skip(69);
        let listed = harness::soon(last.next()).await.unwrap().unwrap();
        let Some(MessageResponse::ListServicesResponse(listed)) = listed.message_response else {
            panic!("{listed:?}")
        };
        let names = listed.service.into_iter().map(|service| service.name).collect();
        assert!(has_all(names));
    }
    // The rpcs are still served.
    assert!(stage.client().topology(pb::TopologyRequest {}).await.is_ok());
    assert_eq!(stage.fixture.metric("beegate_grpc_unknown_calls_total"), Some(0));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn reflection_is_off_by_default() {
    use v1::server_reflection_client::ServerReflectionClient;
    let stage = stage(|_| ()).await;
    let mut client = ServerReflectionClient::new(stage.channel.clone());
    let refused = client.server_reflection_info(tokio_stream::iter([])).await.unwrap_err();
    assert_eq!(refused.code(), Code::Unimplemented);
    let text = "Method not found: grpc.reflection.v1.ServerReflection/ServerReflectionInfo";
    assert_eq!(refused.message(), text);
    assert_eq!(stage.fixture.metric("beegate_grpc_unknown_calls_total"), Some(1));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn responses_are_compressed_only_if_both_sides_enable_it() {
    let encoding = async |compression: bool, accepts: bool| {
        let stage = stage(|config| config.grpc.compression = compression).await;
        let mut client = stage.client();
        if accepts {
            client = client.accept_compressed(CompressionEncoding::Gzip);
        }
        let response = client.topology(pb::TopologyRequest {}).await.unwrap();
        let named = response.metadata().get("grpc-encoding").unwrap().to_str().unwrap().to_owned();
        assert_eq!(response.into_inner().partitions_count, 3);
        stage.broker.state().add_job(1, &NO_VARIABLES);
        let mut polled = client.activate_jobs(activation(-1)).await.unwrap().into_inner();
        assert_eq!(polled.message().await.unwrap().unwrap().jobs.len(), 1);
        drop(polled);
        assert_eq!(stage.broker.state().failed, [], "the job was delivered");
        named
    };
    assert_eq!(encoding(false, true).await, "identity");
    assert_eq!(encoding(true, false).await, "identity");
    assert_eq!(encoding(true, true).await, "gzip");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_error_reaches_a_client_with_a_small_header_limit() {
    let stage = stage(|_| ()).await;
    let channel = Channel::builder(format!("http://{}", stage.fixture.grpc).parse().unwrap())
        .http2_max_header_list_size(8192)
        .connect()
        .await
        .unwrap();
    let mut client = GatewayClient::new(channel);
    for text in ["{\"a\":\u{e4}", "x", "{\""] {
        let variables = text.repeat(4_000_000 / text.len());
        let bad = pb::CompleteJobRequest { job_key: 1 << 51, variables, ..Default::default() };
        let refused = client.complete_job(bad).await.unwrap_err();
        assert_eq!(refused.code(), Code::InvalidArgument, "{refused}");
        assert!(refused.message().starts_with("Invalid JSON value: "), "{refused}");
        assert!(refused.message().len() < 3072, "{} bytes", refused.message().len());
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_version_is_one_that_clients_can_compare() {
    let stage = stage(|_| ()).await;
    let response = stage.client().topology(pb::TopologyRequest {}).await.unwrap().into_inner();
    let (numbers, _) =
        response.gateway_version.split_once(['-', '+']).unwrap_or((&response.gateway_version, ""));
    let numbers: Vec<u32> = numbers.split('.').map(|part| part.parse().unwrap()).collect();
    assert_eq!(numbers.len(), 3, "{}", response.gateway_version);
}
