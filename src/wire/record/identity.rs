//! Users and their permissions (brokers 8.6 and 8.7).

use super::define::record;
use super::property::Symbol;

record! {
    /// A user.
    pub struct UserRecord {
        user_key: i64 = "userKey" or -1;
        username: String = "username";
        name: String = "name" or String::new();
        email: String = "email" or String::new();
        /// A bcrypt hash.
        password: String = "password" or String::new();
        user_type: Symbol = "userType" or Symbol::Borrowed("REGULAR");
    }

    /// A permission on a set of resources.
    pub struct Permission {
        permission_type: Symbol = "permissionType";
        resource_ids: Vec<String> = "resourceIds" or Vec::new();
    }

    /// Permissions that are granted to an owner, or revoked.
    pub struct AuthorizationRecord {
        /// `ADD` or `REMOVE`.
        action: Symbol = "action";
        owner_type: Symbol = "ownerType" or Symbol::Borrowed("UNSPECIFIED");
        owner_key: i64 = "ownerKey";
        resource_type: Symbol = "resourceType";
        permissions: Vec<Permission> = "permissions" or Vec::new();
    }
}
