//! Watches the clock of a broker that `beegate dev --gateways` runs in another process.

use std::time::Duration;

use http::Request;
use parking_lot::Mutex;

use beegate_config::Config;
use beegate_rest_model::tree::ClockStatus;
use beegate_tls::{Egress, HttpClient};

const INTERVAL: Duration = Duration::from_secs(2);
const RESPONSE_MAX: usize = 4 << 10;

/// Keeps the notice of a stopped clock up to date. A broker that cannot be asked gives none, because
/// the probe of the REST API reports that.
pub(super) async fn watch(config: &Config, notice: &Mutex<Option<String>>) {
    let (Some(_), [broker]) = (config.broker.dev_cluster, &config.rest.reads_from[..]) else {
        return;
    };
    let ca_file = &config.rest.reads_ca_file;
    let client = HttpClient::trusting("rest.reads_ca_file", ca_file, INTERVAL, Egress::Direct);
    let Ok(client) = client else { return };
    loop {
        let current = ask(&client, broker).await;
        *notice.lock() = current;
        tokio::time::sleep(INTERVAL).await;
    }
}

async fn ask(client: &HttpClient, broker: &str) -> Option<String> {
    let mut request = Request::default();
    *request.uri_mut() = format!("{broker}/v2/clock/status").parse().ok()?;
    let response = client.fetch(request, INTERVAL, RESPONSE_MAX).await.ok()?;
    serde_json::from_slice::<ClockStatus>(response.body()).ok()?.stopped_clock
}
