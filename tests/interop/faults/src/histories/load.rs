//! What the clients of a history do.

use std::sync::Arc;
use std::time::Duration;

use futures::future::join_all;
use rand::{random_bool, random_range};
use tokio_util::task::TaskTracker;

use super::calls::{Api, Clients, any_gateway};
use super::history::Command;
use super::models::{LIMITED, MESSAGE, ORDER, PAID, PAUSED, PROTECTED, QUICK};

pub async fn sleep(millis: u64) {
    tokio::time::sleep(Duration::from_millis(millis)).await;
}

/// Starts an operation every `interval` milliseconds, without waiting for earlier ones.
pub async fn generate(clients: Arc<Clients>, tasks: TaskTracker, count: u64, interval: u64) {
    for _ in 0..count {
        tasks.spawn(operation(Arc::clone(&clients)));
        if random_bool(0.2) {
            let clients = Arc::clone(&clients);
            let id = format!("id-{}", clients.number());
            tasks.spawn(async move { clients.send(&id, &Command::create(PROTECTED)).await });
        }
        sleep(interval).await;
    }
}

async fn operation(clients: Arc<Clients>) {
    let id = &format!("id-{}", clients.number());
    let quick = |keyed, awaits| Command::Create { process: QUICK.to_owned(), keyed, awaits };
    let eager = [0, 0, random_range(0..200), random_range(0..5_000)];
    match random_range(0..100) {
        0..20 => order(&clients, id).await,
        20..30 => attempt(&clients, id, &quick(true, random_bool(0.3)), &eager).await,
        // A whole fault fits between these two attempts.
        30..60 => {
            attempt(&clients, id, &quick(true, false), &[0, random_range(7_000..12_000)]).await
        }
        60..67 => attempt(&clients, id, &Command::Publish { name: MESSAGE }, &eager).await,
        67..72 => attempt(&clients, id, &Command::Signal, &[0]).await,
        72..74 => attempt(&clients, id, &Command::Deploy, &[0]).await,
        74..80 => attempt(&clients, id, &quick(false, true), &[0]).await,
        80..93 => attempt(&clients, id, &Command::create(LIMITED), &[0]).await,
        _ => {
            let created = clients.send(id, &Command::create(PAUSED)).await;
            if let Some(instance) = created.instance.filter(|_| random_bool(0.5)) {
                clients.send(id, &Command::Cancel { instance }).await;
            }
        }
    }
}

/// Creates an order and pays for it, sometimes in advance too.
async fn order(clients: &Clients, id: &str) {
    let payment = Command::Publish { name: PAID };
    if random_bool(0.3) {
        clients.send(id, &payment).await;
    }
    if !clients.send(id, &Command::create(ORDER)).await.outcome.denies_effect() {
        sleep(random_range(0..1_000)).await;
        clients.send(id, &payment).await;
    }
}

/// Sends a command after each of these delays, whatever becomes of the other attempts.
async fn attempt(clients: &Clients, id: &str, command: &Command, delays: &[u64]) {
    let after = |delay| async move {
        sleep(delay).await;
        clients.send_to(any_gateway(), Api::any(), id, command).await
    };
    join_all(delays.iter().copied().map(after)).await;
}
