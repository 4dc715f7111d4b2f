//! Access control lists (ACLs) in Kafka's terms, with the numbers that they have on the wire.

use std::{fmt, net::IpAddr, str::FromStr};

use ipnet::IpNet;

/// The only name of the cluster resource.
pub const CLUSTER: &str = "kafka-cluster";
/// Matches every resource name or host.
pub const WILDCARD: &str = "*";
/// Matches every principal.
pub const EVERYONE: &str = "User:*";
/// The principal of a connection that has not authenticated.
pub const ANONYMOUS: &str = "User:ANONYMOUS";
/// The code by which a filter matches every resource type, pattern type, operation or permission.
pub const ANY: i8 = 1;

macro_rules! wire_enum {
    ($(#[$doc:meta])* $name:ident { $($variant:ident = $code:literal),* }) => {
        $(#[$doc])*
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
        #[allow(missing_docs)]
        #[non_exhaustive]
        pub enum $name { $($variant = $code),* }

        impl $name {
            /// Every value.
            pub const VALUES: &[$name] = &[$($name::$variant),*];

            /// The value that has this number on the wire.
            pub fn from_code(code: i8) -> Option<$name> {
                Self::VALUES.iter().copied().find(|value| *value as i8 == code)
            }
        }

        impl fmt::Display for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.pad(match self { $($name::$variant => stringify!($variant)),* })
            }
        }

        impl FromStr for $name {
            type Err = String;

            fn from_str(text: &str) -> Result<$name, String> {
                parse(Self::VALUES, text)
            }
        }
    };
}

/// Accepts `DescribeConfigs`, `DESCRIBE_CONFIGS` and `describe-configs` alike.
fn parse<T: Copy + fmt::Display>(values: &[T], text: &str) -> Result<T, String> {
    let names: Vec<String> = values.iter().map(T::to_string).collect();
    let at = names.iter().position(|name| name.eq_ignore_ascii_case(&text.replace(['_', '-'], "")));
    at.map(|at| values[at]).ok_or_else(|| format!("use one of {}", names.join(", ")))
}

wire_enum! {
    /// What a principal does to a resource.
    Operation {
        All = 2, Read = 3, Write = 4, Create = 5, Delete = 6, Alter = 7, Describe = 8, ClusterAction = 9,
        DescribeConfigs = 10, AlterConfigs = 11, IdempotentWrite = 12, CreateTokens = 13, DescribeTokens = 14,
        TwoPhaseCommit = 15
    }
}

wire_enum! {
    /// The kind of a resource.
    ResourceType { Topic = 2, Group = 3, Cluster = 4, TransactionalId = 5, DelegationToken = 6, User = 7 }
}

wire_enum! {
    /// How an ACL's name is compared with a resource's.
    PatternType { Literal = 3, Prefixed = 4 }
}

wire_enum! {
    /// The effect of an ACL. A denial overrides any permission.
    Permission { Deny = 2, Allow = 3 }
}

impl ResourceType {
    /// The operations that apply to resources of this type.
    pub fn operations(self) -> &'static [Operation] {
        use Operation::*;
        match self {
            ResourceType::Topic => {
                &[Read, Write, Create, Delete, Alter, Describe, DescribeConfigs, AlterConfigs]
            }
            ResourceType::Group => &[Read, Delete, Describe, DescribeConfigs, AlterConfigs],
            ResourceType::Cluster => {
                &[Create, Alter, Describe, ClusterAction, DescribeConfigs, AlterConfigs, IdempotentWrite]
            }
            ResourceType::TransactionalId => &[Write, Describe, TwoPhaseCommit],
            ResourceType::DelegationToken => &[Describe],
            ResourceType::User => &[CreateTokens, DescribeTokens],
        }
    }
}

/// A rule that allows or denies an operation.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Acl {
    /// The kind of the resources.
    pub resource_type: ResourceType,
    /// A resource's name, a prefix, or [`WILDCARD`].
    pub name: String,
    /// Whether `name` is a prefix.
    pub pattern_type: PatternType,
    /// A principal such as `User:alice`, or [`EVERYONE`].
    pub principal: String,
    /// The client's IP address, or [`WILDCARD`].
    pub host: String,
    /// The operation.
    pub operation: Operation,
    /// Whether it is allowed or denied.
    pub permission: Permission,
}

impl Acl {
    /// Allows a principal an operation on one resource, from any host.
    pub fn allow(principal: &str, operation: Operation, resource_type: ResourceType, name: &str) -> Acl {
        Acl {
            resource_type,
            name: name.into(),
            pattern_type: PatternType::Literal,
            principal: principal.into(),
            host: WILDCARD.into(),
            operation,
            permission: Permission::Allow,
        }
    }

    /// Builds an ACL from its fields on the wire, unless a number is unknown or only valid in a filter.
    pub fn from_wire(
        (resource_type, name, pattern_type): (i8, &str, i8),
        (principal, host): (&str, &str),
        operation: i8,
        permission: i8,
    ) -> Option<Acl> {
        Some(Acl {
            resource_type: ResourceType::from_code(resource_type)?,
            name: name.into(),
            pattern_type: PatternType::from_code(pattern_type)?,
            principal: principal.into(),
            host: host.into(),
            operation: Operation::from_code(operation)?,
            permission: Permission::from_code(permission)?,
        })
    }

    /// Whether this ACL's pattern covers the resource with this name.
    pub fn covers(&self, name: &str) -> bool {
        match self.pattern_type {
            PatternType::Literal => self.name == name || self.name == WILDCARD,
            PatternType::Prefixed => name.starts_with(&self.name),
        }
    }
}

impl fmt::Display for Acl {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Acl { resource_type, name, pattern_type, principal, host, operation, permission } = self;
        let prefix = if *pattern_type == PatternType::Prefixed { "prefix " } else { "" };
        write!(f, "{permission} {principal} to {operation} {resource_type} {prefix}{name}")?;
        if host == WILDCARD { Ok(()) } else { write!(f, " from {host}") }
    }
}

/// How a filter's name selects ACLs.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum PatternFilter {
    /// ACLs with exactly this name, literal or prefixed.
    #[default]
    Any,
    /// All ACLs that apply to a resource of this name.
    Match,
    /// ACLs with exactly this name and pattern type.
    Is(PatternType),
}

impl PatternFilter {
    /// The number on the wire.
    pub fn code(self) -> i8 {
        match self {
            PatternFilter::Any => ANY,
            PatternFilter::Match => 2,
            PatternFilter::Is(pattern_type) => pattern_type as i8,
        }
    }

    /// The filter that has this number on the wire.
    pub fn from_code(code: i8) -> Option<PatternFilter> {
        let general =
            [PatternFilter::Any, PatternFilter::Match].into_iter().find(|filter| filter.code() == code);
        general.or(PatternType::from_code(code).map(PatternFilter::Is))
    }
}

/// Selects ACLs by the fields of [`Acl`]. A field that is `None` matches every value.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[allow(missing_docs)]
pub struct AclFilter {
    pub resource_type: Option<ResourceType>,
    pub name: Option<String>,
    pub pattern: PatternFilter,
    pub principal: Option<String>,
    pub host: Option<String>,
    pub operation: Option<Operation>,
    pub permission: Option<Permission>,
}

impl AclFilter {
    /// Whether this filter selects an ACL.
    pub fn matches(&self, acl: &Acl) -> bool {
        fn is<T: PartialEq>(wanted: &Option<T>, value: &T) -> bool {
            wanted.as_ref().is_none_or(|wanted| wanted == value)
        }
        let has_pattern = match self.pattern {
            PatternFilter::Any => is(&self.name, &acl.name),
            PatternFilter::Match => self.name.as_ref().is_none_or(|name| acl.covers(name)),
            PatternFilter::Is(pattern_type) => pattern_type == acl.pattern_type && is(&self.name, &acl.name),
        };
        has_pattern
            && is(&self.resource_type, &acl.resource_type)
            && is(&self.principal, &acl.principal)
            && is(&self.host, &acl.host)
            && is(&self.operation, &acl.operation)
            && is(&self.permission, &acl.permission)
    }
}

/// The filter that selects exactly this ACL.
impl From<Acl> for AclFilter {
    fn from(acl: Acl) -> AclFilter {
        AclFilter {
            resource_type: Some(acl.resource_type),
            name: Some(acl.name),
            pattern: PatternFilter::Is(acl.pattern_type),
            principal: Some(acl.principal),
            host: Some(acl.host),
            operation: Some(acl.operation),
            permission: Some(acl.permission),
        }
    }
}

/// The client addresses that an ACL names: one address, or a range such as `10.0.0.0/8` (KIP-1276).
#[doc(hidden)]
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Hosts {
    One(IpAddr),
    Range(IpNet),
}

impl Hosts {
    pub fn contains(self, address: IpAddr) -> bool {
        match self {
            Hosts::One(own) => own == address,
            Hosts::Range(range) => range.contains(&address),
        }
    }
}

impl FromStr for Hosts {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Hosts, Self::Err> {
        match (text.parse::<IpAddr>(), text.parse::<IpNet>()) {
            (Ok(address), _) => Ok(Hosts::One(address.to_canonical())),
            // A client never has an IPv4-mapped address.
            (_, Ok(range)) if range.addr() == range.addr().to_canonical() => Ok(Hosts::Range(range)),
            _ => Err("not an IP address, or a range such as 10.0.0.0/8"),
        }
    }
}

impl fmt::Display for Hosts {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Hosts::One(address) => address.fmt(f),
            Hosts::Range(range) => range.fmt(f),
        }
    }
}
