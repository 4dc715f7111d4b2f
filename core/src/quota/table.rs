//! The configured quotas, and which of them applies to a client.

use std::{collections::BTreeMap, net::IpAddr};

use ottla_base::quota::{Entity, QuotaKind, Selector};

use crate::shared_map::SharedMap;

/// All quotas of a cluster.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Quotas(SharedMap<Entity, BTreeMap<QuotaKind, f64>>);

/// The quota that applies to a client.
#[derive(Clone, Debug, PartialEq)]
pub struct Applicable {
    /// The limit per second.
    pub rate: f64,
    /// The clients that share it. A default gives each name a quota of its own.
    pub shared_by: Entity,
}

impl Quotas {
    /// Each entity with its quotas.
    pub fn entities(&self) -> &SharedMap<Entity, BTreeMap<QuotaKind, f64>> {
        &self.0
    }

    /// Sets a quota, or removes it.
    pub fn set(&mut self, entity: &Entity, kind: QuotaKind, rate: Option<f64>) {
        let rates = self.0.get_or_default(entity.clone());
        match rate {
            Some(rate) => rates.insert(kind, rate),
            None => rates.remove(&kind),
        };
        if rates.is_empty() {
            self.0.remove(entity);
        }
    }

    /// The most specific quota of a client. The user counts before the client id, and a name before the default.
    pub fn of_client(&self, kind: QuotaKind, user: &str, client_id: &str) -> Option<Applicable> {
        // Each candidate is the selector to look up, and the selector of those who then share the quota.
        let candidates = |name: &str| {
            let named = || Selector::Named(name.into());
            [(named(), named()), (Selector::Default, named()), (Selector::Absent, Selector::Absent)]
        };
        let entity =
            |user: &Selector, client_id| Entity { user: user.clone(), client_id, ip: Selector::Absent };
        candidates(user).iter().find_map(|(user, sharing_user)| {
            candidates(client_id).into_iter().find_map(|(client_id, sharing_client)| {
                let rate = *self.0.get(&entity(user, client_id))?.get(&kind)?;
                Some(Applicable { rate, shared_by: entity(sharing_user, sharing_client) })
            })
        })
    }

    /// The connection rate of an address.
    pub fn of_address(&self, host: &str) -> Option<Applicable> {
        let entity = |ip| Entity { ip, ..Entity::default() };
        let name = host.parse::<IpAddr>().map_or_else(|_| host.into(), |ip| ip.to_string());
        let shared_by = entity(Selector::Named(name));
        let rates = self.0.get(&shared_by).or_else(|| self.0.get(&entity(Selector::Default)))?;
        Some(Applicable { rate: *rates.get(&QuotaKind::Connection)?, shared_by })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_most_specific_quota_applies() {
        let (user, users) = (("user", Some("u")), ("user", None));
        let (client, clients) = (("client-id", Some("c")), ("client-id", None));
        let both = "user=u,client-id=c";
        let weakest_first = [
            (vec![clients], "client-id=c"),
            (vec![client], "client-id=c"),
            (vec![users], "user=u"),
            (vec![users, clients], both),
            (vec![users, client], both),
            (vec![user], "user=u"),
            (vec![user, clients], both),
            (vec![user, client], both),
        ];
        let mut quotas = Quotas::default();
        for (rate, (components, shared_by)) in (1..).map(f64::from).zip(weakest_first) {
            quotas.set(&Entity::from_components(components).unwrap(), QuotaKind::Fetch, Some(rate));
            let found = quotas.of_client(QuotaKind::Fetch, "u", "c").unwrap();
            assert_eq!((found.rate, &*found.shared_by.to_string()), (rate, shared_by));
        }
        assert_eq!(quotas.of_client(QuotaKind::Produce, "u", "c"), None);
    }
}
