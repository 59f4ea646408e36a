//! The requests of the parties and their responses, over gRPC and REST.

use anyhow::{Context as _, Result, ensure};
use beegate_proto::gateway as pb;
use bytes::{Buf as _, Bytes, BytesMut};
use http::Response;
use http_body_util::BodyExt as _;
use hyper::body::Incoming;
use prost::Message;
use serde::Deserialize;
use serde_json::json;

use super::brokers::JOB_TIMEOUT_MS;
use super::draw::Protocol;

/// The length of the flag and the size before a gRPC message.
const PREFIX: usize = 5;

#[derive(Clone)]
pub struct Call {
    pub path: String,
    pub body: Bytes,
}

/// One long string, which is the cheapest to translate.
pub fn variables(bytes: usize) -> String {
    format!(r#"{{"v":"{}"}}"#, "x".repeat(bytes))
}

impl Call {
    pub fn poll(protocol: Protocol, job_type: &str, batch: usize, wait_ms: i64) -> Self {
        if protocol != Protocol::Grpc {
            let poll = json!({
                "type": job_type, "worker": "worker", "timeout": JOB_TIMEOUT_MS,
                "maxJobsToActivate": batch, "requestTimeout": wait_ms,
            });
            return Self::rest("jobs/activation", poll.to_string());
        }
        let poll = pb::ActivateJobsRequest {
            r#type: job_type.to_owned(),
            worker: "worker".to_owned(),
            timeout: JOB_TIMEOUT_MS,
            max_jobs_to_activate: batch as i32,
            request_timeout: wait_ms,
            ..Default::default()
        };
        Self::grpc("ActivateJobs", &poll)
    }

    pub fn stream(job_type: &str) -> Self {
        let stream = pb::StreamActivatedJobsRequest {
            r#type: job_type.to_owned(),
            worker: "worker".to_owned(),
            timeout: JOB_TIMEOUT_MS,
            ..Default::default()
        };
        Self::grpc("StreamActivatedJobs", &stream)
    }

    pub fn result(protocol: Protocol, job_key: i64, payload: usize) -> Self {
        let variables = variables(payload);
        if protocol != Protocol::Grpc {
            let body = format!(r#"{{"variables":{variables}}}"#);
            return Self::rest(&format!("jobs/{job_key}/completion"), body);
        }
        Self::grpc(
            "CompleteJob",
            &pb::CompleteJobRequest { job_key, variables, ..Default::default() },
        )
    }

    pub fn message(protocol: Protocol, partition: u16, payload: usize) -> Self {
        // The hash of one character is its code, and that of `0` is a multiple of three.
        let key = (partition - 1).to_string();
        let variables = variables(payload);
        if protocol != Protocol::Grpc {
            let body =
                format!(r#"{{"name":"paid","correlationKey":"{key}","variables":{variables}}}"#);
            return Self::rest("messages/publication", body);
        }
        let message = pb::PublishMessageRequest {
            name: "paid".to_owned(),
            correlation_key: key,
            variables,
            ..Default::default()
        };
        Self::grpc("PublishMessage", &message)
    }

    fn grpc(rpc: &str, message: &impl Message) -> Self {
        let length = (message.encoded_len() as u32).to_be_bytes();
        let body = [&[0], &length[..], &message.encode_to_vec()].concat().into();
        Self { path: format!("/gateway_protocol.Gateway/{rpc}"), body }
    }

    fn rest(path: &str, body: String) -> Self {
        Self { path: format!("/v2/{path}"), body: body.into() }
    }
}

/// Reads a response to its end, and passes on each gRPC message, or the body of a REST response.
pub async fn read(
    protocol: Protocol,
    response: Response<Incoming>,
    mut receive: impl FnMut(Bytes) -> Result<()>,
) -> Result<()> {
    let (head, mut body) = response.into_parts();
    if protocol != Protocol::Grpc {
        return receive(body.collect().await?.to_bytes());
    }
    let mut end = head.headers;
    let mut buffer = BytesMut::new();
    while let Some(frame) = body.frame().await {
        match frame?.into_data() {
            Ok(data) => buffer.extend_from_slice(&data),
            Err(frame) => end = frame.into_trailers().unwrap_or_default(),
        }
        while let Some(length) = buffer.get(1..PREFIX).map(|mut size| size.get_u32() as usize)
            && buffer.len() >= PREFIX + length
        {
            buffer.advance(PREFIX);
            receive(buffer.split_to(length).freeze())?;
        }
    }
    let status = end.get("grpc-status").context("no gRPC status")?.to_str()?;
    let message = end.get("grpc-message").map_or(Ok(""), |text| text.to_str())?;
    ensure!(status == "0", "gRPC status {status}: {}", message.replace("%20", " "));
    Ok(())
}

/// The keys of the jobs in a response to a poll.
pub fn polled_keys(protocol: Protocol, message: Bytes) -> Result<Vec<i64>> {
    #[derive(Deserialize)]
    struct Batch {
        jobs: Vec<Job>,
    }
    #[derive(Deserialize)]
    #[serde(rename_all = "camelCase")]
    struct Job {
        job_key: i64,
    }
    Ok(if protocol == Protocol::Grpc {
        pb::ActivateJobsResponse::decode(message)?.jobs.iter().map(|job| job.key).collect()
    } else {
        serde_json::from_slice::<Batch>(&message)?.jobs.iter().map(|job| job.job_key).collect()
    })
}

/// The key of the job in a message of a stream.
pub fn pushed_key(message: Bytes) -> Result<i64> {
    Ok(pb::ActivatedJob::decode(message)?.key)
}
