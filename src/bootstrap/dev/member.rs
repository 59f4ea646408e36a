//! What a process does as a member of `beegate dev --brokers N`: it reports to the supervisor,
//! follows its orders, and ends with it.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use tokio::sync::mpsc;

use beegate_actors::gateway::Gateway;
use beegate_admin::{ClockNotice, Diagnosis};
use beegate_broker::Node;
use beegate_cli::dev::{Addresses, Urls};
use beegate_cli::dev_cluster::messages::{Order, Report};
use beegate_cli::output::{print, warn};
use beegate_config::Config;
use beegate_model::{BrokerId, PartitionId};
use beegate_runtime::os;
use beegate_runtime::subsystem::{Fatal, Subsystem};

/// How often the state is compared with the last report.
const INTERVAL: Duration = Duration::from_millis(50);

/// The connection to the supervisor.
pub(super) struct Member {
    orders: mpsc::UnboundedReceiver<Order>,
}

impl Member {
    /// From here on, the process ends with its supervisor.
    pub(super) fn attach() -> io::Result<Self> {
        os::resume_when_orphaned()?;
        let (sender, orders) = mpsc::unbounded_channel();
        let subsystem = Subsystem::essential("the supervisor's orders", Fatal::of_process());
        subsystem.start_thread("orders", move || read_orders(&sender))?;
        Ok(Self { orders })
    }

    /// Reports until the runtime ends: about the broker if there is one, or else about the gateway.
    pub(super) fn start(
        mut self,
        config: &Config,
        addresses: Addresses,
        gateway: Gateway,
        diagnosis: Arc<Diagnosis>,
        broker: Option<Arc<Node>>,
        clock_notice: Option<ClockNotice>,
    ) {
        let mut report = listeners(config, addresses, broker.as_deref());
        let subsystem = Subsystem::essential("the reports to the supervisor", Fatal::of_process());
        actix_rt::spawn(subsystem.run(async move {
            let mut reported = Report::default();
            loop {
                while let Ok(order) = self.orders.try_recv() {
                    follow(order, &gateway, &diagnosis, broker.as_deref(), &mut report).await;
                }
                match &broker {
                    Some(node) => observe_broker(node, &mut report),
                    None => observe_gateway(&gateway, &mut report),
                }
                report.stopped_clock = clock_notice.as_ref().and_then(|notice| notice());
                if report != reported {
                    print(serde_json::json!(report));
                    reported.clone_from(&report);
                }
                tokio::time::sleep(INTERVAL).await;
            }
        }));
    }
}

async fn follow(
    order: Order,
    gateway: &Gateway,
    diagnosis: &Diagnosis,
    node: Option<&Node>,
    report: &mut Report,
) {
    match (order, node) {
        (Order::HandOver { partition, broker }, Some(node)) => {
            node.hand_over(PartitionId(partition), BrokerId(broker.into())).unwrap_or_else(warn);
        }
        (Order::Panic(kind), _) => {
            let known = gateway.inject_panics(&kind).await.err();
            report.known_kinds = known.map(|kinds| kinds.into_iter().map(str::to_owned).collect());
            report.panic_orders += 1;
        }
        (Order::StoppedClock(notice), None) => {
            diagnosis.set_clock_notice(Box::new(move || notice.clone()))
        }
        (order, _) => warn(format!("unexpected order: {order:?}")),
    }
}

/// Standard input ends only if the supervisor has died, because it stops its members by signals.
fn read_orders(orders: &mpsc::UnboundedSender<Order>) {
    let mut temporary = None;
    for line in io::stdin().lines().map_while(Result::ok) {
        match serde_json::from_str(&line) {
            Ok(Order::CleanUp(folder)) => temporary = Some(folder),
            Ok(order) => orders.send(order).unwrap_or_else(warn),
            Err(error) => warn(format!("unknown order: {error}")),
        }
    }
    // All members try this at once, and nobody is left to read an error.
    let _removed = temporary.map(std::fs::remove_dir_all);
    #[expect(clippy::disallowed_methods, reason = "it must end even while it starts or hangs")]
    std::process::exit(1);
}

/// The part of a report that does not change.
fn listeners(config: &Config, addresses: Addresses, broker: Option<&Node>) -> Report {
    let internal = broker.map(|node| node.messenger.endpoint().advertised());
    let ports = [
        ("grpc.port", Some(addresses.grpc.port())),
        ("rest.port", addresses.rest.map(|address| address.port())),
        ("monitoring.port", addresses.monitoring.map(|address| address.port())),
        ("admin.port", addresses.admin.map(|address| address.port())),
        ("broker.command_port", broker.map(|node| node.command_address.port)),
        ("broker.internal_port", internal.map(|address| address.port)),
    ];
    Report {
        urls: Urls { internal: internal.map(ToString::to_string), ..Urls::new(config, addresses) },
        ports: ports.into_iter().filter_map(|(key, port)| Some((key.to_owned(), port?))).collect(),
        version: broker.map(|node| node.version.clone()).unwrap_or_default(),
        ..Report::default()
    }
}

fn observe_broker(node: &Node, report: &mut Report) {
    report.leaders = node.leaders().into_iter().map(|(id, leader)| (id.0, leader.0)).collect();
    let members = node.membership.members();
    report.peers = members.others.iter().map(|known| known.member.id.to_string()).collect();
}

fn observe_gateway(gateway: &Gateway, report: &mut Report) {
    let view = gateway.view();
    let fleet = gateway.fleet().view();
    let is_ready = !view.awaits_configuration && gateway.workers().has_rules();
    let partitions = view.partitions.iter().filter(|_| is_ready);
    report.leaders = partitions.filter_map(|it| Some((it.id.0, it.leader?.0))).collect();
    let usable = fleet.members.iter().filter(|member| member.is_usable());
    report.peers = usable.map(|member| member.announcement.member_id.clone()).collect();
    report.peers.extend(view.brokers.iter().map(|broker| broker.id.to_string()));
}
