//! Fills the directory at startup and after a purge: default roles, configured users and
//! administrators.
//!
//! What an administrator can revoke is created once and marked, so that a restart does not restore
//! it. The mark goes when the configuration no longer has the item.
//!
//! The configuration's own users and memberships also have a [seeded mark](Item::seeded_mark). They
//! are deleted when they leave it, and such a user gets the password that changes there.

use std::collections::BTreeSet;
use std::sync::Arc;

use super::defaults::{self, ADMIN};
use crate::metadata::{
    Change, Collection, Container, Directory, DirectoryError, Entity, EntityType, Item, Membership,
    Metadata, User,
};
use beegate_auth::fingerprint;
use beegate_config::Broker;
use beegate_model::event;

fn membership(owner: Entity, member: Entity) -> Item {
    Item::Membership(Membership { owner, member })
}

/// The revocable items of a configuration, each after those that it refers to.
fn configured(config: &Broker) -> Vec<Item> {
    let mut items: Vec<_> = defaults::memberships().map(Item::Membership).collect();
    for user in &config.callers.initial_users {
        let password_hash = Some(user.password_hash.to_string());
        items.push(Item::User(User {
            username: user.name.clone(),
            password_hash,
            ..User::default()
        }));
        for id in &user.tenants {
            let tenant = EntityType::Tenant.with_id(id);
            items.push(Item::Container(Container::new(tenant.clone(), id)));
            items.push(membership(tenant, EntityType::User.with_id(&user.name)));
        }
    }
    let users = config.admin_users.iter().map(|name| EntityType::User.with_id(name));
    let clients = config.admin_clients.iter().map(|id| EntityType::Client.with_id(id));
    items.extend(
        users.chain(clients).map(|member| membership(EntityType::Role.with_id(ADMIN), member)),
    );
    items
}

/// The memberships that an earlier release, which kept no marks, has already created: those of its
/// stored users in tenants.
fn provisioned_unmarked(directory: &Directory, items: &[Item]) -> BTreeSet<String> {
    let has_marks = directory.items(Collection::Provisioned).next().is_some();
    if has_marks || !directory.contains(&EntityType::Role.with_id(ADMIN)) {
        return BTreeSet::new();
    }
    let is_of_stored_user = |item: &&Item| {
        matches!(item, Item::Membership(Membership { owner, member })
            if owner.kind == EntityType::Tenant
                && member.kind == EntityType::User
                && directory.contains(member))
    };
    items.iter().filter(is_of_stored_user).map(Item::address).collect()
}

/// Creates the default roles that are missing and the configured items that are new, and deletes
/// those that the configuration has lost.
///
/// # Errors
/// A change cannot be stored.
pub async fn provision(metadata: &Arc<Metadata>, config: &Broker) -> Result<(), DirectoryError> {
    let items = configured(config);
    let unmarked = provisioned_unmarked(&metadata.current(), &items);
    let roles = defaults::roles().map(Item::Container);
    for item in roles.chain(defaults::authorizations().into_iter().map(Item::Authorization)) {
        create(metadata, item).await?;
    }
    withdraw(metadata, config, &items).await?;
    for item in &items {
        let is_marked = metadata.current().get(Collection::Provisioned, &item.address()).is_some();
        if !is_marked && !unmarked.contains(&item.address()) {
            create(metadata, item.clone()).await?;
        }
        if let Item::User(user) = item {
            update_password(metadata, user).await?;
        }
    }
    // One commit, before the ports serve. If a kill prevents it, nothing has been revoked yet.
    let transaction = metadata.begin().await?;
    let addresses = due_marks(&metadata.current(), &items);
    let marks: BTreeSet<_> =
        metadata.current().items(Collection::Provisioned).map(Item::id).collect();
    let new = addresses.difference(&marks).map(|item| Item::Provisioned(item.clone()).to_entry());
    let old = marks.difference(&addresses).filter(|mark| is_decided_by(config, mark));
    let old = old.map(|mark| Item::Provisioned(mark.clone()).to_deletion());
    Ok(transaction.commit(new.chain(old).collect()).await?)
}

/// Whether an address or a mark has left the configuration if that lacks it. Modes without stored
/// users do not read `authentication.users`, so they decide only who has a role.
fn is_decided_by(config: &Broker, address: &str) -> bool {
    let in_role = format!("{}/[\"{}\"", Collection::Members.table(), EntityType::Role.name());
    config.callers.stored_users || address.starts_with(&in_role)
}

fn is_seeded(directory: &Directory, item: &Item) -> bool {
    directory.stored(&item.seeded_mark()).is_some()
}

/// The stored users and memberships that are the configuration's own.
fn seeded(directory: &Directory) -> impl Iterator<Item = &Item> {
    let stored = directory.items(Collection::Members).chain(directory.items(Collection::Users));
    stored.filter(|item| is_seeded(directory, item))
}

/// The mark that a user has had this password in the configuration.
fn password_mark(user: &User) -> String {
    let hash = user.password_hash.as_deref().unwrap_or_default();
    format!("password/{}/{}", user.username, fingerprint(hash))
}

/// The marks of a directory that has been provisioned with these items.
fn due_marks(directory: &Directory, items: &[Item]) -> BTreeSet<String> {
    let mut marks: BTreeSet<_> = items.iter().map(Item::address).collect();
    marks.extend(seeded(directory).map(|item| item.seeded_mark().id()));
    for item in items {
        let is_own = match (item, directory.stored(item)) {
            (Item::User(user), Some(Item::User(stored))) => {
                marks.insert(password_mark(user));
                // Hashes are salted, so a user that was created through the API has another.
                stored.password_hash == user.password_hash
            }
            (Item::Membership(_), Some(_)) => true,
            _ => false,
        };
        if is_own {
            marks.insert(item.seeded_mark().id());
        }
    }
    marks
}

/// Deletes the seeded users and memberships that are not among the configured `items`.
async fn withdraw(
    metadata: &Arc<Metadata>,
    config: &Broker,
    items: &[Item],
) -> Result<(), DirectoryError> {
    let addresses: BTreeSet<_> = items.iter().map(Item::address).collect();
    let (kept, lost): (Vec<_>, Vec<_>) =
        seeded(&metadata.current()).cloned().partition(|item| addresses.contains(&item.address()));
    for item in lost {
        if is_decided_by(config, &item.address()) {
            event!(Info, "seeded_item_deleted", item = format!("{:?}", item.address()));
            metadata.change(Change::Delete(item)).await?;
        }
    }
    // A user takes its memberships with it, also one that `broker.admin_users` still asks for.
    for item in kept {
        create(metadata, item).await?;
    }
    Ok(())
}

/// Creates an item, unless it exists or its tenant was deleted.
async fn create(metadata: &Arc<Metadata>, item: Item) -> Result<(), DirectoryError> {
    let address = item.address();
    match metadata.change(Change::Create(item)).await {
        Ok(_) | Err(DirectoryError::AlreadyExists) => Ok(()),
        Err(DirectoryError::NotFound) => {
            event!(
                Warn,
                "membership_not_created",
                item = format!("{address:?}"),
                cause = quoted("its tenant was deleted")
            );
            Ok(())
        }
        Err(error) => Err(error),
    }
}

/// Stores a user's configured password, if that has changed. Releases that checked no passwords
/// stored none.
async fn update_password(metadata: &Arc<Metadata>, user: &User) -> Result<(), DirectoryError> {
    let item = Item::User(user.clone());
    let directory = metadata.current();
    let is_missing = directory.user(&user.username).is_some_and(|it| it.password_hash.is_none());
    let has_changed = is_seeded(&directory, &item)
        && directory.get(Collection::Provisioned, &password_mark(user)).is_none();
    drop(directory);
    if is_missing || has_changed {
        metadata.change(Change::Update(item)).await?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use std::num::NonZeroU32;

    use super::*;
    use beegate_config::Config;
    use beegate_model::DEFAULT_TENANT;

    /// The administrator `ann` with these tenants.
    fn config(tenants: &[&str]) -> Broker {
        let mut config = Config::defaults().broker;
        config.admin_users = vec!["ann".to_owned()];
        config.callers.stored_users = true;
        config.callers.initial_users = vec![beegate_config::User {
            name: "ann".to_owned(),
            password_hash: beegate_auth::hashed(b"secret", NonZeroU32::MIN).unwrap(),
            tenants: tenants.iter().map(|&id| id.to_owned()).collect(),
        }];
        config
    }

    fn ann_in(owner: EntityType, id: &str) -> Item {
        membership(owner.with_id(id), EntityType::User.with_id("ann"))
    }

    #[tokio::test]
    async fn nothing_that_was_revoked_returns() {
        let config = config(&["a"]);
        let items = configured(&config);
        let rpa =
            membership(EntityType::Tenant.with_id(DEFAULT_TENANT), EntityType::Role.with_id("rpa"));
        for expected in [rpa, ann_in(EntityType::Tenant, "a"), ann_in(EntityType::Role, ADMIN)] {
            assert!(items.iter().any(|item| item.address() == expected.address()), "{expected:?}");
        }
        for item in items {
            let metadata = Metadata::new(None, &[]);
            provision(&metadata, &config).await.unwrap();
            metadata.change(Change::Delete(item.clone())).await.unwrap();
            let memberships = metadata.current().memberships().count();
            provision(&metadata, &config).await.unwrap();
            assert!(metadata.current().stored(&item).is_none(), "{item:?}");
            assert_eq!(metadata.current().memberships().count(), memberships, "{item:?}");
        }
    }

    #[tokio::test]
    async fn what_the_configuration_gains_is_created() {
        let metadata = Metadata::new(None, &[]);
        let is_member = |id| metadata.current().stored(&ann_in(EntityType::Tenant, id)).is_some();
        provision(&metadata, &config(&["a"])).await.unwrap();
        metadata.change(Change::Delete(ann_in(EntityType::Tenant, "a"))).await.unwrap();
        provision(&metadata, &config(&["b"])).await.unwrap();
        assert_eq!((is_member("a"), is_member("b")), (false, true));
        provision(&metadata, &config(&["a", "b"])).await.unwrap();
        assert!(is_member("a"));
    }

    #[tokio::test]
    async fn a_tenant_that_was_revoked_in_an_earlier_release_does_not_return() {
        let config = config(&["a"]);
        let revoked = ann_in(EntityType::Tenant, "a");
        let stored = defaults::roles().map(Item::Container).chain(configured(&config));
        let stored = stored.filter(|item| item.address() != revoked.address());
        let metadata = Metadata::new(None, &Vec::from_iter(stored.map(|item| item.to_entry())));
        for _ in 0..2 {
            provision(&metadata, &config).await.unwrap();
            assert!(metadata.current().stored(&revoked).is_none());
        }
    }

    fn ann(password_hash: &str) -> Item {
        let password_hash = Some(password_hash.to_owned());
        Item::User(User { username: "ann".to_owned(), password_hash, ..User::default() })
    }

    fn without_users(config: &Broker) -> Broker {
        let mut config = config.clone();
        config.callers.initial_users.clear();
        config
    }

    /// Starts again with what the last start has stored.
    async fn restart(metadata: &Metadata, config: &Broker) -> Arc<Metadata> {
        let metadata = Metadata::new(None, &metadata.current().to_entries());
        provision(&metadata, config).await.unwrap();
        metadata
    }

    #[tokio::test]
    async fn what_the_configuration_loses_is_deleted() {
        let mut config = config(&["a", "b"]);
        let mut metadata = restart(&Metadata::new(None, &[]), &config).await;
        let items = [
            ann(""),
            ann_in(EntityType::Tenant, "a"),
            ann_in(EntityType::Tenant, "b"),
            ann_in(EntityType::Role, ADMIN),
        ];
        let mut stored_with = async |config: &Broker| {
            metadata = restart(&metadata, config).await;
            items.each_ref().map(|item| metadata.current().stored(item).is_some())
        };
        let mut with_tokens = without_users(&config);
        with_tokens.callers.stored_users = false;
        assert_eq!(stored_with(&with_tokens).await, [true; 4]);
        assert_eq!(stored_with(&without_users(&config)).await, [false, false, false, true]);
        assert_eq!(stored_with(&config).await, [true; 4]);
        config.callers.initial_users[0].tenants.pop();
        config.admin_users.clear();
        assert_eq!(stored_with(&config).await, [true, true, false, false]);
    }

    #[tokio::test]
    async fn a_user_that_the_api_has_created_stays_although_the_configuration_had_its_name() {
        let config = config(&[]);
        for was_seeded_before in [false, true] {
            let metadata = Metadata::new(None, &[]);
            if was_seeded_before {
                provision(&metadata, &config).await.unwrap();
                metadata.change(Change::Delete(ann(""))).await.unwrap();
            }
            metadata.change(Change::Create(ann("own"))).await.unwrap();
            let metadata = restart(&metadata, &config).await;
            let directory = restart(&metadata, &without_users(&config)).await.current();
            assert_eq!(directory.user("ann").unwrap().password_hash.as_deref(), Some("own"));
        }
    }

    #[tokio::test]
    async fn a_user_of_an_earlier_release_is_deleted_only_after_a_start_with_it() {
        let config = config(&["a"]);
        let mut entries =
            Vec::from_iter(defaults::roles().map(|it| Item::Container(it).to_entry()));
        for item in configured(&config) {
            entries.extend([item.to_entry(), Item::Provisioned(item.address()).to_entry()]);
        }
        let earlier = Metadata::new(None, &entries);
        let emptied = without_users(&config);
        assert!(restart(&earlier, &emptied).await.current().user("ann").is_some());
        let upgraded = restart(&earlier, &config).await;
        assert!(restart(&upgraded, &emptied).await.current().user("ann").is_none());
    }

    #[tokio::test]
    async fn a_start_with_tokens_restores_nothing_that_the_api_has_changed() {
        let config = config(&["a"]);
        let mut with_tokens = without_users(&config);
        with_tokens.callers.stored_users = false;
        with_tokens.admin_users.clear();
        let in_tenant = ann_in(EntityType::Tenant, "a");
        let in_role = ann_in(EntityType::Role, ADMIN);
        let metadata = restart(&Metadata::new(None, &[]), &config).await;
        metadata.change(Change::Update(ann("from the API"))).await.unwrap();
        metadata.change(Change::Delete(in_tenant.clone())).await.unwrap();
        let metadata = restart(&metadata, &with_tokens).await;
        assert!(metadata.current().stored(&in_role).is_none(), "it has left `admin_users`");
        let directory = restart(&metadata, &config).await.current();
        assert_eq!(directory.user("ann").unwrap().password_hash.as_deref(), Some("from the API"));
        assert!(directory.stored(&in_tenant).is_none());
        assert!(directory.stored(&in_role).is_some());
    }

    #[tokio::test]
    async fn the_password_that_was_changed_last_counts() {
        let first = config(&[]);
        let metadata = restart(&Metadata::new(None, &[]), &first).await;
        let password =
            |metadata: &Metadata| metadata.current().user("ann").unwrap().password_hash.clone();
        metadata.change(Change::Update(ann("from the API"))).await.unwrap();
        let metadata = restart(&metadata, &first).await;
        assert_eq!(password(&metadata).unwrap(), "from the API");
        let second = config(&[]);
        let configured = second.callers.initial_users[0].password_hash.to_string();
        assert_eq!(password(&*restart(&metadata, &second).await), Some(configured));
    }
}
