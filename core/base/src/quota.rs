//! The kinds of client quotas, and the entities that have them.

use std::fmt;

/// What a quota limits. Each is a rate per second on one broker.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[non_exhaustive]
pub enum QuotaKind {
    /// Bytes of produce requests.
    Produce,
    /// Bytes of fetched records.
    Fetch,
    /// Percent of one core's time.
    Request,
    /// Partitions created or deleted.
    Mutation,
    /// New connections from one address.
    Connection,
}

impl QuotaKind {
    /// Every kind.
    pub const VALUES: &[QuotaKind] =
        &[Self::Produce, Self::Fetch, Self::Request, Self::Mutation, Self::Connection];

    /// Kafka's key for the quota.
    pub fn key(self) -> &'static str {
        match self {
            QuotaKind::Produce => "producer_byte_rate",
            QuotaKind::Fetch => "consumer_byte_rate",
            QuotaKind::Request => "request_percentage",
            QuotaKind::Mutation => "controller_mutation_rate",
            QuotaKind::Connection => "connection_creation_rate",
        }
    }

    /// The kind that has this key.
    pub fn from_key(key: &str) -> Option<QuotaKind> {
        Self::VALUES.iter().copied().find(|kind| kind.key() == key)
    }
}

/// One component of an [`Entity`].
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum Selector {
    /// The entity does not have this component.
    #[default]
    Absent,
    /// Each name that has no quota of its own.
    Default,
    /// One name.
    Named(String),
}

/// Whom a quota applies to: a user, a client id, both, or an IP address.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Entity {
    /// The principal's name, without `User:`.
    pub user: Selector,
    /// The client's `client.id`.
    pub client_id: Selector,
    /// The client's address.
    pub ip: Selector,
}

impl Entity {
    /// Builds an entity from the types and names on the wire, where no name means the default.
    ///
    /// # Errors
    /// A type is unknown or repeated, or an address is combined with another component.
    pub fn from_components<'a>(
        components: impl IntoIterator<Item = (&'a str, Option<&'a str>)>,
    ) -> Result<Entity, String> {
        let mut entity = Entity::default();
        for (entity_type, name) in components {
            let selector = match entity_type {
                "user" => &mut entity.user,
                "client-id" => &mut entity.client_id,
                "ip" => &mut entity.ip,
                other => return Err(format!("'{other}' is not an entity type: use user, client-id or ip")),
            };
            let new = name.map_or(Selector::Default, |name| Selector::Named(name.into()));
            if std::mem::replace(selector, new) != Selector::Absent {
                return Err(format!("the entity type {entity_type} is given twice"));
            }
        }
        if entity.ip != Selector::Absent && 1 < entity.components().count() {
            return Err("an IP address cannot be combined with a user or a client id".into());
        }
        Ok(entity)
    }

    /// The types and names on the wire.
    pub fn components(&self) -> impl Iterator<Item = (&'static str, Option<&str>)> {
        [("user", &self.user), ("client-id", &self.client_id), ("ip", &self.ip)].into_iter().filter_map(
            |(entity_type, selector)| match selector {
                Selector::Absent => None,
                Selector::Default => Some((entity_type, None)),
                Selector::Named(name) => Some((entity_type, Some(name.as_str()))),
            },
        )
    }
}

impl fmt::Display for Entity {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let parts = self.components().map(|(kind, name)| format!("{kind}={}", name.unwrap_or("<default>")));
        f.pad(&parts.collect::<Vec<_>>().join(","))
    }
}
