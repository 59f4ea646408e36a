//! Fills the directory at startup and after a purge: default roles, configured users and
//! administrators.
//!
//! What an administrator can revoke is created once and marked, so that a restart does not restore
//! it. The mark goes when the configuration no longer has the item.

use std::collections::BTreeSet;
use std::sync::Arc;

use super::defaults::{self, ADMIN};
use crate::metadata::{
    Change, Collection, Container, Directory, DirectoryError, Entity, EntityType, Item, Membership,
    Metadata, User,
};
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

/// Creates the default roles that are missing, and the configured items that are new.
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
    let addresses: BTreeSet<_> = items.iter().map(Item::address).collect();
    for item in items {
        let is_marked = metadata.current().get(Collection::Provisioned, &item.address()).is_some();
        if !is_marked && !unmarked.contains(&item.address()) {
            create(metadata, item.clone()).await?;
        }
        if let Item::User(user) = item {
            add_missing_password(metadata, user).await?;
        }
    }
    // One commit, before the ports serve. If a kill prevents it, nothing has been revoked yet.
    let transaction = metadata.begin().await?;
    let marks: BTreeSet<_> =
        metadata.current().items(Collection::Provisioned).map(Item::id).collect();
    let new = addresses.difference(&marks).map(|item| Item::Provisioned(item.clone()).to_entry());
    let old =
        marks.difference(&addresses).map(|item| Item::Provisioned(item.clone()).to_deletion());
    Ok(transaction.commit(new.chain(old).collect()).await?)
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

/// Releases that checked no passwords stored none.
async fn add_missing_password(metadata: &Arc<Metadata>, user: User) -> Result<(), DirectoryError> {
    let lacks_password = |stored: &User| stored.password_hash.is_none();
    let is_missing = metadata.current().user(&user.username).is_some_and(lacks_password);
    if is_missing {
        metadata.change(Change::Update(Item::User(user))).await?;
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
}
