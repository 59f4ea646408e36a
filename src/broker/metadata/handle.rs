//! The handle of the metadata, which makes changes one at a time and durably.

use std::fmt;
use std::sync::{Arc, OnceLock};

use tokio::sync::{Mutex, OwnedMutexGuard, watch};

use super::cluster_variables::ClusterVariable;
use super::directory::Directory;
use super::item::{Collection, Item};
use super::rules::{self, Change, DirectoryError};
use super::task_listeners;
use crate::partition::Partition;
use crate::partition::entry::Entry;
use crate::time::since_2024;
use crate::unavailable::Unavailable;
use beegate_engine::{ClusterVariables, Groups, TaskListener, VariableChange};
use beegate_model::{Key, PartitionId};
use beegate_runtime::{clock, task};

/// A copy of the metadata.
pub trait Mirror: Send + Sync {
    /// Receives a change once it is in the log.
    fn write(&self, entries: Arc<[Entry]>);

    /// Why it can take no more changes for the time being, if that is so.
    fn refusal(&self) -> Option<String>;
}

/// The metadata of a broker.
pub struct Metadata {
    /// The partition whose log holds them; `None` without a data directory.
    log: Option<Partition>,
    directory: watch::Sender<Arc<Directory>>,
    mirror: OnceLock<Arc<dyn Mirror>>,
    /// The last key that was assigned. Whoever holds it may make a change.
    last_key: Arc<Mutex<Key>>,
}

/// The exclusive right to change the metadata.
pub struct Transaction {
    metadata: Arc<Metadata>,
    last_key: OwnedMutexGuard<Key>,
}

impl fmt::Debug for Metadata {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Metadata").finish_non_exhaustive()
    }
}

impl Metadata {
    /// Starts with the entries of a log.
    pub fn new(log: Option<Partition>, entries: &[Entry]) -> Arc<Self> {
        let mut directory = Directory::default();
        directory.apply(entries);
        let has_key =
            |entry: &&Entry| matches!(&*entry.table, "authorizations" | "batch-operations");
        let keys = entries.iter().filter(has_key).filter_map(|entry| entry.id.parse().ok());
        Arc::new(Self {
            log,
            directory: watch::Sender::new(Arc::new(directory)),
            mirror: OnceLock::new(),
            last_key: Arc::new(Mutex::new(Key(keys.max().unwrap_or_default()))),
        })
    }

    /// Passes all later changes to `mirror`. Only the first call has an effect.
    pub fn mirror_to(&self, mirror: Arc<dyn Mirror>) {
        self.mirror.get_or_init(|| mirror);
    }

    /// The directory, with every acknowledged change. A change copies it while somebody holds it, so
    /// do not keep it across an `await`.
    pub fn current(&self) -> Arc<Directory> {
        Arc::clone(&self.directory.borrow())
    }

    /// Watches the directory.
    pub fn subscribe(&self) -> watch::Receiver<Arc<Directory>> {
        self.directory.subscribe()
    }

    /// The global task listeners, in call order.
    pub fn task_listeners(&self) -> Vec<TaskListener> {
        task_listeners::all(&self.current())
    }

    /// All groups, as engines need them.
    pub fn groups(&self) -> Groups {
        let mut groups = Groups::default();
        for id in self.current().items(Collection::Groups).map(Item::id) {
            groups.set(&id, self.group_name(&id).as_deref());
        }
        groups
    }

    /// The present name of a group; `None` if there is no such group.
    pub fn group_name(&self, id: &str) -> Option<String> {
        match self.current().get(Collection::Groups, id)? {
            Item::Container(group) => Some(group.name.clone().unwrap_or_else(|| id.to_owned())),
            _ => None,
        }
    }

    /// All cluster variables, as engines need them.
    pub fn cluster_variables(&self) -> ClusterVariables {
        let mut variables = ClusterVariables::default();
        for item in self.current().items(Collection::Variables) {
            if let Item::Variable(ClusterVariable { tenant, name, .. }) = item {
                variables.apply(&self.cluster_variable(tenant.clone(), name.clone()));
            }
        }
        variables
    }

    /// The present value of one cluster variable, as engines need it.
    pub fn cluster_variable(&self, tenant: Option<String>, name: String) -> VariableChange {
        let id = ClusterVariable::id(tenant.as_deref(), &name);
        let (value, has_secrets) = match self.current().get(Collection::Variables, &id) {
            Some(Item::Variable(variable)) => (variable.to_msgpack(), variable.has_secrets),
            _ => (None, false),
        };
        VariableChange { tenant, name, value, has_secrets }
    }

    /// Waits until earlier changes are complete.
    ///
    /// # Errors
    /// The log cannot be written at the moment.
    pub async fn begin(self: &Arc<Self>) -> Result<Transaction, Unavailable> {
        self.log
            .as_ref()
            .map_or(Ok(()), Partition::check_writable)
            .map_err(Unavailable::Storage)?;
        let last_key = Arc::clone(&self.last_key).lock_owned().await;
        Ok(Transaction { metadata: Arc::clone(self), last_key })
    }

    /// Makes a change to the directory, and returns the key of a new authorization.
    pub async fn change(self: &Arc<Self>, mut change: Change) -> Result<Key, DirectoryError> {
        let mut transaction = self.begin().await?;
        let mut key = Key::NONE;
        if let Change::Create(Item::Authorization(authorization)) = &mut change {
            key = transaction.next_key();
            authorization.key = key;
        }
        let mut entries = rules::entries(&self.current(), &change)?;
        if let Change::Create(Item::User(user)) = &change {
            entries.extend(rules::read_self(
                &self.current(),
                &user.username,
                transaction.next_key(),
            ));
        }
        transaction.commit(entries).await?;
        Ok(key)
    }

    fn publish(&self, entries: Arc<[Entry]>) {
        if entries.iter().any(Directory::holds) {
            self.directory.send_modify(|directory| Arc::make_mut(directory).apply(&entries));
        }
        if let Some(mirror) = self.mirror.get() {
            mirror.write(entries);
        }
    }
}

impl Transaction {
    /// A new unique key. Two high bits distinguish it from the engine's keys.
    pub fn next_key(&mut self) -> Key {
        let now = Key::new(PartitionId(1), 3 << 49 | since_2024(clock::wall()));
        *self.last_key = Key(now.0.max(self.last_key.0 + 1));
        *self.last_key
    }

    /// Writes entries to the log, then publishes them.
    ///
    /// # Errors
    /// The log cannot be written, or the mirror is full. Nothing was changed.
    pub async fn commit(self, entries: Vec<Entry>) -> Result<(), Unavailable> {
        if entries.is_empty() {
            return Ok(());
        }
        if let Some(reason) = self.metadata.mirror.get().and_then(|mirror| mirror.refusal()) {
            return Err(Unavailable::Search(reason));
        }
        // In a task, because what the log has must be published even if the caller goes away.
        let commit = task::spawn(async move {
            let transaction = self;
            let entries = Arc::from(entries);
            if let Some(log) = &transaction.metadata.log {
                log.store(Arc::clone(&entries)).await.map_err(Unavailable::Storage)?;
            }
            transaction.metadata.publish(entries);
            Ok(())
        });
        commit.await.map_err(|_| Unavailable::ShuttingDown)?
    }

    /// Empties the directory, after a purge has deleted its entries from the log.
    pub fn clear(self) {
        if let Some(mirror) = self.metadata.mirror.get() {
            mirror.write(Directory::default().to_entries().into());
        }
        self.metadata.directory.send_modify(|directory| Arc::make_mut(directory).clear());
    }
}
