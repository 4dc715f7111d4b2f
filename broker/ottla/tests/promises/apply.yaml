# Every key of a file of `ottla apply`. Only add to this file, and keep `ignore.users` last.
topics:
  - name: orders
    partitions: 3
    replicationFactor: 1
    config: &shared {retention.ms: 60000, cleanup.policy: "compact,delete", preallocate: false}
  - {"name": "payments", "config": *shared}
users:
  - name: existing
  - {name: billing, passwordFile: password}
  - {name: shipping, passwordEnv: PASSWORD, mechanisms: [SCRAM-SHA-256, SCRAM-SHA-512]}
acls:
  - {principal: billing, producer: true, topics: [orders], transactionalIds: [billing], prefixed: true}
  - {principal: "User:shipping", permission: allow, consumer: true, topics: ["*"], groups: [shipping], host: "*"}
  - {principal: "*", permission: deny, operations: [All], cluster: true, host: 192.0.2.1}
  - principal: existing
    operations: [Read, Write, Create, Delete, Alter, Describe, DescribeConfigs, AlterConfigs]
    topics: [orders]
  - {principal: existing, operations: [ClusterAction, IdempotentWrite], cluster: true}
quotas:
  - {user: billing, clientId: app, rates: {producer_byte_rate: 1.5MB, consumer_byte_rate: 1000}}
  - {defaultUser: true, defaultClientId: true, rates: {request_percentage: 50, controller_mutation_rate: 5}}
  - {ip: 192.0.2.1, rates: {connection_creation_rate: 10}}
  - {defaultIp: true, rates: {connection_creation_rate: 100}}
ignore:
  topics: [scratch, "test-*"]
  users:
    - "User:admin"
