//! The keys of a broker or controller.

use super::{Check::*, Key, Kind::*, Subject::*, row};

/// Ottla's own keys.
#[rustfmt::skip]
pub(in crate::config) const OTTLA: &[Key] = &[
    row("cluster.id", String, Some(""), Any, false)
        .effect(Node, "The id of the cluster that this node must belong to; the node refuses a log directory with another \
            id. If it is not set, a new cluster generates one."),
    row("ottla.audit.file", String, Some(""), Any, false)
        .effect(Authorization, "The file to which audit events are appended as JSON lines. Without it, a node that has an authorizer or \
            a secured listener writes them to its log."),
    row("ottla.balancer.absent.ms", Long, Some("900000"), AtLeast(1000), true)
        .effect(Replication, "How long a broker or disk must be away before the balancer rebuilds its replicas elsewhere."),
    row("ottla.balancer.bytes.per.second", Long, Some("52428800"), AtLeast(1024), true)
        .effect(Replication, "While the balancer is on, each broker's throttle for the reassignments and the moves between disks \
            that have none of their own."),
    row("ottla.balancer.disk.percent", Int, Some("80"), Between(10, 100), true)
        .effect(Replication, "The balancer moves replicas off a disk that is fuller than this. It fills no disk to within 5 \
            points of it."),
    row("ottla.balancer.enable", Boolean, Some("false"), Any, true)
        .effect(Replication, "Whether replicas move by themselves: away from absent brokers and disks, off disks that fill up, \
            and into more racks. Set it on all nodes."),
    row("ottla.balancer.pause", Boolean, Some("false"), Any, true)
        .effect(Replication, "Keeps the balancer from starting moves, for maintenance. A dynamic value for one broker pauses it \
            for the whole cluster."),
    row("ottla.console.allow.anonymous", Boolean, Some("false"), Any, false)
        .effect(Console, "Serves the console without a sign-in, also on an address that other hosts can reach. Every visitor then \
            acts as the principal of `ottla.console.client.config`, or as `User:ANONYMOUS`."),
    row("ottla.console.client.config", String, Some(""), Any, false)
        .effect(Console, "A client properties file with which the console connects to the cluster. Without it, the console uses \
            this node's listener and truststore, but never its credentials."),
    row("ottla.console.connect.url", String, Some(""), Any, false)
        .effect(Console, "The URL of a Connect worker whose connectors the console shows."),
    row("ottla.console.hosts", List, Some(""), Any, false)
        .effect(Console, "Further host names under which browsers reach the console. IP addresses and `localhost` are always \
            accepted. So are this machine's name and the advertised names, unless the address is a loopback one."),
    row("ottla.console.mode", String, Some("read-write"), OneOf(&["read-write", "read-only", "off"]), false)
        .effect(Console, "Whether the console at `/` of `ottla.http.listener` may change things, only shows them, or is off."),
    row("ottla.console.registry.url", String, Some(""), Any, false)
        .effect(Console, "The URL of the schema registry that the console uses. The default is this node's own registry."),
    row("ottla.controller.allow.anonymous", Boolean, Some("false"), Any, false)
        .effect(Encryption, "Lets a secured node start with a controller listener that other hosts can reach without \
            authentication. Anyone who reaches it can take over the cluster."),
    row("ottla.cores", Int, Some("0"), Between(0, 1024), false)
        .effect(Node, "The number of threads that serve connections. 0 starts one for each available CPU core."),
    row("ottla.demotion.enable", Boolean, Some("true"), Any, true)
        .effect(Replication, "Whether a slow or silent broker, disk or link is taken out of the write path. With `false` it is \
            only reported. The active controller's value counts."),
    row("ottla.demotion.latency.ms", Int, Some("100"), Between(10, 60000), true)
        .effect(Replication, "The lasting delay of syncs, pings or timers from which a broker, disk or link counts as slow. A \
            peer is silent after 20 times as long, but no sooner than after 2 s. Set it on all nodes."),
    row("ottla.demotion.recovery.ms", Int, Some("20000"), AtLeast(1000), true)
        .effect(Replication, "How long a demoted broker, disk or link must be well before it returns; a quarter of it after a \
            silence. Each relapse within ten minutes doubles it, up to 32 times the value."),
    row("ottla.disk.stall.ms", Int, Some("2000"), AtLeast(100), false)
        .effect(Durability, "How long a disk may complete no sync before other brokers lead its partitions. A second is added for \
            each 8 MiB, and for each 50 files, that are waiting."),
    row("ottla.form.cluster", Boolean, Some("true"), Any, false)
        .effect(Node, "Whether a node without metadata may help to form a new cluster. With `false` it only joins an existing \
            one, so that controllers which have all lost their disks wait instead of starting an empty cluster."),
    row("ottla.format.directory", Boolean, Some("true"), Any, false)
        .effect(Node, "Whether the node may format an empty log directory at startup. Set it to `false` after the first \
            start, so that an unmounted disk stops the node from starting without its data."),
    row("ottla.groups.max", Int, Some("200000"), AtLeast(1), false)
        .effect(Groups, "The maximum number of groups, divided evenly among the partitions of `__consumer_offsets`. A \
            partition that has reached its share rejects new groups."),
    row("ottla.http.listener", String, Some("127.0.0.1:9644"), Any, false)
        .effect(Network, "The `host:port` of the HTTP server for the console, metrics and health probes. An empty value \
            turns the server off."),
    row("ottla.http.security.listener", String, Some(""), Any, false)
        .effect(Authentication, "The name of a listener whose TLS configuration and users the HTTP server shares. Reading metrics then \
            needs `Describe` on the cluster. Without it, a node with an authorizer leaves names out unless the scraper logs in."),
    row("ottla.journal.bytes", Long, Some("536870912"), AtLeast(0), false)
        .effect(Durability, "The largest size of each of the two journal files, with which one sync covers many partitions. A file \
            grows beyond 128 MiB only under a high load on many partitions, and takes at most 1/64 of its volume. 0 turns the journal off, so that each partition is synced separately."),
    row("ottla.journal.buffer.bytes", Long, Some("67108864"), AtLeast(0), false)
        .effect(Durability, "The node's memory for small batches that are in a journal, and not yet in their segments. The default is \
            at most 1/16 of a cgroup's memory limit. 0 writes each batch to its segment at once."),
    row("ottla.journal.min.partitions", Int, Some("4"), AtLeast(1), false)
        .effect(Durability, "The number of partitions that must wait for a sync at the same time before the journal is used."),
    row("ottla.kubernetes.node", String, Some(""), Any, false)
        .effect(Node, "The Kubernetes node on which this broker's pod runs. Unless `broker.rack` is set, the broker reads its \
            rack from a label of that node, with the pod's service account."),
    row("ottla.kubernetes.rack.label", String, Some("topology.kubernetes.io/zone"), Any, false)
        .effect(Node, "The label of `ottla.kubernetes.node` that names the rack."),
    row("ottla.lazy.partitions", Int, Some("1024"), AtLeast(0), false)
        .effect(Node, "The number of partitions above which a broker opens logs in the background after a start, and writes no \
            index, snapshot or epoch file for logs under 4 KiB."),
    row("ottla.link.old.secret", Password, None, Any, false)
        .effect(Encryption, "A second secret with which the credentials of links can be decrypted, while `ottla.link.secret` changes."),
    row("ottla.link.secret", Password, None, Any, false)
        .effect(Encryption, "The secret with which the credentials of links are encrypted in the metadata: at least 32 random \
            characters, the same on all nodes. Without it, a link cannot be given credentials."),
    row("ottla.node.advertised.listeners", List, Some(""), Any, false)
        .effect(Network, "Advertised addresses of single brokers, as in `0@EXTERNAL://a.example.com:9094`, for a file that all \
            nodes share. A broker adds the entries with its id to `advertised.listeners`, and must have one."),
    row("ottla.node.principal", String, Some(""), Any, false)
        .effect(Authorization, "The principal of each node, with `{id}` in place of its id, as in `User:CN=node-{id}`. These principals \
            are super users, and only they can replicate, vote or register, each under its own id."),
    row("ottla.scram.initial.users", Password, None, Any, false)
        .effect(Authentication, "The SCRAM users that a controller creates if the cluster has never had any, as in \
            `SCRAM-SHA-512=[name=admin,password=secret]`, separated by semicolons."),
    row("ottla.remote.backup.all.topics", Boolean, Some("false"), Any, true)
        .effect(Tiering, "Also uploads the topics that are not tiered, including compacted ones, so that a restore brings the \
            whole cluster back. Their records stay on the disks. All brokers need the same value. Unless set, it is on in a \
            cluster that has begun to use an empty store at format version 7 or later."),
    row("ottla.remote.backup.interval.ms", Long, Some("60000"), AtLeast(100), false)
        .effect(Tiering, "How often a restore point with the metadata and the groups' offsets is written to the object \
            store."),
    row("ottla.remote.backup.retention.ms", Long, Some("86400000"), AtLeast(0), false)
        .effect(Tiering, "How far back `ottla restore --until` can go. Deleted records stay in the object store for this \
            long."),
    row("ottla.remote.cache.bytes", Long, Some("268435456"), AtLeast(0), false)
        .effect(Tiering, "The memory for records and indexes that were read from the object store. The default is at most an \
            eighth of the cgroup's memory limit."),
    row("ottla.remote.scrub.interval.ms", Long, Some("86400000"), AtLeast(1000), false)
        .effect(Tiering, "How often a leader checks that all objects of a partition exist, and uploads missing ones again."),
    row("ottla.remote.storage.access.key.id", Password, None, Any, false)
        .effect(Tiering, "The access key of an `s3://` store, or the account of an `az://` store. Without it, the credentials \
            come from the provider's usual sources."),
    row("ottla.remote.storage.credentials.file", String, Some(""), Any, false)
        .effect(Tiering, "A file with the store's credentials, which is read again when it changes: an AWS credentials file, a \
            Google service account's key, or an Azure connection string."),
    row("ottla.remote.storage.endpoint", String, Some(""), Any, false)
        .effect(Tiering, "The `http://` or `https://` address of the store, if it is not the provider's own."),
    row("ottla.remote.storage.region", String, Some(""), Any, false)
        .effect(Tiering, "The region of an `s3://` store."),
    row("ottla.remote.storage.secret.access.key", Password, None, Any, false)
        .effect(Tiering, "The secret of `ottla.remote.storage.access.key.id`."),
    row("ottla.remote.storage.url", String, Some(""), Any, false)
        .effect(Tiering, "The object store for tiered topics: `s3://BUCKET/PREFIX`, `gs://BUCKET/PREFIX`, `az://CONTAINER/PREFIX` \
            or `file:///DIRECTORY`. All brokers of a cluster must name the same one, and no other cluster may use it."),
    row("ottla.remote.upload.max.delay.ms", Long, Some("600000"), AtLeast(1), false)
        .effect(Tiering, "The active segment of a tiered partition is closed and uploaded once its oldest record has waited \
            this long. This bounds what a restore from the object store loses."),
    row("ottla.scrub.interval.ms", Long, Some("86400000"), AtLeast(0), false)
        .effect(Durability, "How often the broker reads all its logs in the background to find corruption. 0 turns scrubbing off."),
    row("ottla.security.migration", String, Some("off"), OneOf(&["off", "prepare", "switch"]), false)
        .effect(Encryption, "For securing a running cluster. Unless it is `off`, TLS listeners also accept plaintext connections, \
            which may do everything. With `prepare`, this node still connects to other nodes in plaintext."),
    row("ottla.service.memory.max.bytes", Long, Some("1073741824"), AtLeast(67_108_864), false)
        .effect(Node, "The memory that the schema registry and the console may each use. Each runs in a child process, which is \
            restarted if it needs more. The default is at most a quarter of the cgroup's memory limit."),
    row("ottla.validate.compressed", Boolean, Some("true"), Any, false)
        .effect(Records, "Whether the broker decompresses every compressed batch to validate its records, as Kafka does. With \
            `false`, it trusts their headers. That saves CPU, but a faulty producer can then evade the bounds on timestamps, or stop consumers."),
    row("sasl.oauthbearer.groups.claim.name", String, Some(""), Any, false)
        .effect(Authorization, "The claim of a token that lists its user's groups, such as `groups` or `realm_access.roles`. \
            ACLs and `super.users` name them as `Group:NAME`."),
    row("schema.registry.allow.anonymous", Boolean, Some("false"), Any, false)
        .effect(Schemas, "Lets the schema registry start without authentication on an address that other hosts can reach."),
    row("schema.registry.client.config", String, Some(""), Any, false)
        .effect(Schemas, "A client properties file with which the schema registry connects to the cluster. Without it, the \
            registry connects as this node does to other brokers."),
    row("schema.registry.compatibility.level", String, Some("BACKWARD"), Any, false)
        .effect(Schemas, "The compatibility level of subjects for which none has been set through the REST API."),
    row("schema.registry.group.id", String, Some("schema-registry"), Any, false)
        .effect(Schemas, "The group of a Confluent Schema Registry on the same topic. While it has members, this registry only reads."),
    row("schema.registry.listeners", String, Some(""), Any, false)
        .effect(Schemas, "The URLs at which this node serves the schema registry, such as `http://127.0.0.1:8081`. An empty \
            value turns the registry off."),
    row("schema.registry.security.listener", String, Some(""), Any, false)
        .effect(Schemas, "The listener whose certificate and users the schema registry shares. The default is the first one \
            with SASL, or else the first one with TLS."),
    row("schema.registry.topic", String, Some("_schemas"), Any, false)
        .effect(Schemas, "The compacted topic in which the schema registry stores its state. The first change creates it."),
];

/// The rates of a reassignment.
#[rustfmt::skip]
pub(in crate::config) const THROTTLES: &[Key] = &[
    row("follower.replication.throttled.rate", Long, None, AtLeast(0), true)
        .effect(Replication, "The maximum rate at which this broker fetches data for its replicas that are catching up. It applies \
            to the replicas in each topic's `follower.replication.throttled.replicas`."),
    row("leader.replication.throttled.rate", Long, None, AtLeast(0), true)
        .effect(Replication, "The maximum rate at which this broker sends data to followers that are catching up. It applies to \
            the replicas in each topic's `leader.replication.throttled.replicas`."),
    row("replica.alter.log.dirs.io.max.bytes.per.second", Long, None, AtLeast(0), true)
        .effect(Replication, "The maximum rate at which this broker copies replicas between its log directories."),
];

/// Keys that Kafka has added since 4.4.
#[rustfmt::skip]
pub(in crate::config) const NEWER: &[Key] = &[
    row("group.share.max.release.backoff.ms", Int, Some("60000"), AtLeast(0), false)
        .effect(Queues, "The highest value to which a group can set `share.release.backoff.ms` and \
            `share.release.backoff.max.ms`."),
];

/// Keys that Kafka or its authorizer reads, and that are not in its table of broker settings.
#[rustfmt::skip]
pub(in crate::config) const INTERNAL: &[Key] = &[
    row("allow.everyone.if.no.acl.found", String, None, Any, false)
        .effect(Authorization, "With `true`, a resource that no ACL covers is open to every client. Otherwise only super users may use \
            it."),
    row("confluent.schema.registry.url", String, None, Any, false)
        .effect(Schemas, "Not supported: brokers read `schema.registry.topic` in their own cluster. While it is set, topics that \
            validate schema ids accept no record with an id."),
    row("super.users", String, None, Any, false)
        .effect(Authorization, "The principals to which ACLs do not apply, separated by semicolons. Include the principals of the nodes, \
            unless `ottla.node.principal` covers them."),
    row("producer.id.expiration.check.interval.ms", Int, Some("600000"), AtLeast(1), false)
        .effect(Transactions, "The longest time between two checks for producer ids that are past `producer.id.expiration.ms`."),
];

/// Kafka's keys.
#[rustfmt::skip]
pub(in crate::config) const KAFKA: &[Key] = &[
    row("add.partitions.to.txn.retry.backoff.max.ms", Int, Some("100"), AtLeast(0), false),
    row("add.partitions.to.txn.retry.backoff.ms", Int, Some("20"), AtLeast(1), false),
    row("advertised.listeners", List, None, Any, false)
        .effect(Network, "The addresses that clients and other nodes are told to connect to, each as `NAME://host:port`. Set \
            it when they cannot use the addresses in `listeners`, as with containers or NAT."),
    row("alter.config.policy.class.name", Class, None, Any, false),
    row("alter.log.dirs.replication.quota.window.num", Int, Some("11"), AtLeast(1), false),
    row("alter.log.dirs.replication.quota.window.size.seconds", Int, Some("1"), AtLeast(1), false),
    row("authorizer.class.name", String, Some(""), Any, false)
        .effect(Authorization, "Set it to `org.apache.kafka.metadata.authorizer.StandardAuthorizer` to enforce ACLs. Without it, every \
            client that can connect may do everything."),
    row("auto.create.topics.enable", Boolean, Some("true"), Any, false)
        .effect(Topics, "Whether a missing topic is created when a client asks for its metadata and allows creation, as most \
            producers do."),
    row("auto.leader.rebalance.enable", Boolean, Some("true"), Any, false)
        .effect(Replication, "Whether the controller periodically returns the leadership of each partition to its preferred \
            replica, if that replica is in sync."),
    row("background.threads", Int, Some("10"), AtLeast(1), true),
    row("broker.heartbeat.interval.ms", Int, Some("2000"), Any, false)
        .effect(Quorum, "How often a broker sends a heartbeat to the active controller. Keep it well below \
            `broker.session.timeout.ms`."),
    row("broker.id", Int, Some("-1"), Any, false)
        .effect(Node, "The older name of `node.id`. If both are set, they must be equal."),
    row("broker.rack", String, None, Any, false)
        .effect(Node, "The rack or availability zone of this broker. The replicas of a new partition are spread over as \
            many racks as possible."),
    row("broker.session.timeout.ms", Int, Some("9000"), Any, false)
        .effect(Quorum, "The controller fences a broker that has sent no heartbeat for this long, and elects new leaders for \
            its partitions."),
    row("client.quota.callback.class", Class, None, Any, false),
    row("compression.gzip.level", Int, Some("-1"), Level, true)
        .effect(Records, "The level that the broker uses when it recompresses a batch with gzip. -1 selects the codec's \
            default."),
    row("compression.lz4.level", Int, Some("9"), Between(1, 17), true),
    row("compression.type", String, Some("producer"), OneOf(&["uncompressed", "zstd", "lz4", "snappy", "gzip", "producer"]), true)
        .effect(Records, "The codec of stored batches. `producer` stores them as they arrive; any other value makes the broker \
            recompress those that use a different codec."),
    row("compression.zstd.level", Int, Some("3"), Between(-131072, 22), true)
        .effect(Records, "The level that the broker uses when it recompresses a batch with zstd. Higher levels save space and \
            cost more CPU."),
    row("config.providers", List, Some(""), Any, true).read_at_start(),
    row("connection.failed.authentication.delay.ms", Int, Some("100"), AtLeast(0), false)
        .effect(Authentication, "How long the node waits before it reports a failed authentication and closes the connection."),
    row("connections.max.idle.ms", Long, Some("600000"), Any, false)
        .effect(Network, "The broker closes a connection that has been idle for this long. A negative value keeps idle \
            connections open."),
    row("connections.max.reauth.ms", Long, Some("0"), Any, false)
        .effect(Authentication, "How long a SASL session lasts before the client must authenticate again. With 0, it lasts until its token \
            expires, its SCRAM user is deleted, or that user's password has been replaced for an hour."),
    row("controlled.shutdown.enable", Boolean, Some("true"), Any, false),
    row("controller.listener.names", List, None, Any, false).ottla_default("CONTROLLER")
        .effect(Quorum, "The names of the listeners that carry the traffic of the controller quorum."),
    row("controller.quorum.append.linger.ms", Int, Some("25"), AtLeast(0), false),
    row("controller.quorum.auto.join.enable", Boolean, Some("false"), Any, false)
        .effect(Quorum, "Whether a controller that is not a voter adds itself to the voters, for example after its disk was \
            replaced. Turn it off before you remove that voter."),
    row("controller.quorum.bootstrap.servers", List, Some(""), Any, false)
        .effect(Quorum, "The `host:port` addresses of the controllers, through which a node finds the quorum. A new cluster \
            forms once all of them are running."),
    row("controller.quorum.election.backoff.max.ms", Int, Some("1000"), AtLeast(0), false),
    row("controller.quorum.election.timeout.ms", Int, Some("1000"), AtLeast(0), false)
        .effect(Quorum, "How long a candidate waits for a majority of votes before it tries again. The actual wait is \
            randomized to avoid repeated ties."),
    row("controller.quorum.fetch.max.bytes", Int, Some("1048576"), AtLeast(1), false),
    row("controller.quorum.fetch.snapshot.max.bytes", Int, Some("1048576"), AtLeast(1), false),
    row("controller.quorum.fetch.timeout.ms", Int, Some("2000"), AtLeast(0), false)
        .effect(Quorum, "A voter that has not heard from the active controller for about this long starts an election."),
    row("controller.quorum.request.timeout.ms", Int, Some("2000"), AtLeast(0), false),
    row("controller.quorum.retry.backoff.ms", Int, Some("20"), AtLeast(0), false),
    row("controller.quorum.voters", List, Some(""), Any, false)
        .effect(Quorum, "The initial voters of the quorum, each as `id@host:port`. It is an alternative to \
            `controller.quorum.bootstrap.servers`."),
    row("controller.quota.window.num", Int, Some("11"), AtLeast(1), false)
        .effect(Quotas, "An idle client saves up its `controller_mutation_rate` for this many windows."),
    row("controller.quota.window.size.seconds", Int, Some("1"), AtLeast(1), false)
        .effect(Quotas, "The length of one window of the controller mutation quota."),
    row("controller.socket.timeout.ms", Int, Some("30000"), Any, false),
    row("cordoned.log.dirs", List, Some(""), Any, true)
        .effect(Node, "The entries of `log.dirs` that get no new replicas, or `*` for all. They still get those that have no \
            other place."),
    row("create.topic.policy.class.name", Class, None, Any, false),
    row("default.replication.factor", Int, Some("1"), Any, false)
        .effect(Topics, "The replication factor of a topic that is created without one. Unless set, it is 3, or the number \
            of registered brokers if that is lower. Give brokers and controllers the same value."),
    row("delegation.token.expiry.check.interval.ms", Long, Some("3600000"), AtLeast(1), false),
    row("delegation.token.expiry.time.ms", Long, Some("86400000"), AtLeast(1), false),
    row("delegation.token.max.lifetime.ms", Long, Some("604800000"), AtLeast(1), false),
    row("delegation.token.secret.key", Password, None, Any, false),
    row("delete.records.purgatory.purge.interval.requests", Int, Some("1"), Any, false),
    row("delete.topic.enable", Boolean, Some("true"), Any, false)
        .effect(Topics, "Whether topics can be deleted. With `false`, every request to delete one is rejected."),
    row("early.start.listeners", List, None, Any, false),
    row("errors.deadletterqueue.auto.create.topics.enable", Boolean, Some("false"), Any, true)
        .effect(Queues, "Whether the broker creates the dead-letter topic that a share group names, if it is missing."),
    row("errors.deadletterqueue.topic.name.prefix", String, Some("dlq."), Any, true)
        .effect(Queues, "The prefix that the name of a share group's dead-letter topic must have. If it is empty, any name is \
            allowed."),
    row("fetch.max.bytes", Int, Some("57671680"), AtLeast(1024), false)
        .effect(Network, "The maximum amount of record data in a fetch response, whatever the client asks for. The first batch \
            is returned even if it is larger."),
    row("fetch.purgatory.purge.interval.requests", Int, Some("1000"), Any, false),
    row("follower.fetch.last.tiered.offset.enable", Boolean, Some("false"), Any, true),
    row("group.consumer.assignment.interval.ms", Int, Some("1000"), AtLeast(0), true)
        .effect(Groups, "In the consumer protocol, the minimum time between two computations of a group's assignment. Changes \
            within that time are handled together."),
    row("group.consumer.assignors", List, Some("uniform,range"), SomeOf(&["uniform", "range"]), false)
        .effect(Groups, "The assignors available in the consumer protocol. A group uses the one that most members request, or \
            else the first in this list."),
    row("group.consumer.heartbeat.interval.ms", Int, Some("5000"), AtLeast(1), false)
        .effect(Groups, "In the consumer protocol, how often members send a heartbeat. They learn of a new assignment from \
            its response."),
    row("group.consumer.max.assignment.interval.ms", Int, Some("15000"), AtLeast(0), false)
        .effect(Groups, "The highest value to which a group can set its own `consumer.assignment.interval.ms`."),
    row("group.consumer.max.heartbeat.interval.ms", Int, Some("15000"), AtLeast(1), false)
        .effect(Groups, "The highest value to which a group can set its own `consumer.heartbeat.interval.ms`."),
    row("group.consumer.max.session.timeout.ms", Int, Some("60000"), AtLeast(1), false)
        .effect(Groups, "The highest value to which a group can set its own `consumer.session.timeout.ms`."),
    row("group.consumer.max.size", Int, Some("2147483647"), AtLeast(1), false)
        .effect(Groups, "The maximum number of members of a group that uses the consumer protocol."),
    row("group.consumer.migration.policy", String, Some("bidirectional"), Any, false)
        .effect(Groups, "Whether a group with members may change its protocol: `upgrade` (classic to consumer), `downgrade`, \
            `bidirectional` or `disabled`."),
    row("group.consumer.min.assignment.interval.ms", Int, Some("0"), AtLeast(0), false)
        .effect(Groups, "The lowest value to which a group can set its own `consumer.assignment.interval.ms`."),
    row("group.consumer.min.heartbeat.interval.ms", Int, Some("5000"), AtLeast(1), false)
        .effect(Groups, "The lowest value to which a group can set its own `consumer.heartbeat.interval.ms`."),
    row("group.consumer.min.session.timeout.ms", Int, Some("45000"), AtLeast(1), false)
        .effect(Groups, "The lowest value to which a group can set its own `consumer.session.timeout.ms`."),
    row("group.consumer.session.timeout.ms", Int, Some("45000"), AtLeast(1), false)
        .effect(Groups, "In the consumer protocol, a member that sends no heartbeat for this long is removed, and its \
            partitions go to the other members."),
    row("group.coordinator.append.linger.ms", Int, Some("-1"), AtLeast(-1), false),
    row("group.coordinator.background.threads", Int, Some("2"), AtLeast(1), false),
    row("group.coordinator.cached.buffer.max.bytes", Int, Some("1048588"), AtLeast(524288), true),
    row("group.coordinator.rebalance.protocols", List, Some("classic,consumer,streams"), OneOf(&["consumer", "classic", "share", "streams"]), false)
        .effect(Groups, "The enabled group protocols; leave out `consumer` or `streams` to turn it off. `classic` is always \
            served, and `share` has no effect."),
    row("group.coordinator.threads", Int, Some("4"), AtLeast(1), false),
    row("group.initial.rebalance.delay.ms", Int, Some("3000"), Any, false)
        .effect(Groups, "How long an empty classic group waits for more members after the first one joins, so that consumers \
            that start together cause one rebalance."),
    row("group.max.session.timeout.ms", Int, Some("1800000"), Any, false)
        .effect(Groups, "The longest `session.timeout.ms` that a member of a classic group may request."),
    row("group.max.size", Int, Some("2147483647"), AtLeast(1), false)
        .effect(Groups, "The maximum number of members of a classic group."),
    row("group.min.session.timeout.ms", Int, Some("6000"), Any, false)
        .effect(Groups, "The shortest `session.timeout.ms` that a member of a classic group may request."),
    row("group.share.assignment.interval.ms", Int, Some("1000"), AtLeast(0), true)
        .effect(Queues, "In a share group, the minimum time between two computations of the assignment."),
    row("group.share.assignors", List, Some("simple"), Any, false),
    row("group.share.delivery.count.limit", Int, Some("5"), Between(2, 10), false)
        .effect(Queues, "The maximum number of deliveries of a record. After the last one, the record is archived, with a dead \
            letter unless those are turned off."),
    row("group.share.heartbeat.interval.ms", Int, Some("5000"), AtLeast(1), false)
        .effect(Queues, "How often the members of a share group send a heartbeat."),
    row("group.share.max.assignment.interval.ms", Int, Some("15000"), AtLeast(0), false)
        .effect(Queues, "The highest value to which a group can set its own `share.assignment.interval.ms`."),
    row("group.share.max.delivery.count.limit", Int, Some("10"), Between(5, 1000), false)
        .effect(Queues, "The highest value to which a group can set its own `share.delivery.count.limit`."),
    row("group.share.max.heartbeat.interval.ms", Int, Some("15000"), AtLeast(1), false)
        .effect(Queues, "The highest value to which a group can set its own `share.heartbeat.interval.ms`."),
    row("group.share.max.partition.max.record.locks", Int, Some("4000"), Between(2000, 10000), false)
        .effect(Queues, "The highest value to which a group can set its own `share.partition.max.record.locks`."),
    row("group.share.max.record.lock.duration.ms", Int, Some("60000"), Between(30000, 43200000), false)
        .effect(Queues, "The highest value to which a group can set its own `share.record.lock.duration.ms`."),
    row("group.share.max.session.timeout.ms", Int, Some("60000"), AtLeast(1), false)
        .effect(Queues, "The highest value to which a group can set its own `share.session.timeout.ms`."),
    row("group.share.max.share.sessions", Int, Some("2000"), AtLeast(1), false)
        .effect(Queues, "The maximum number of share sessions on this broker. A member has one on each broker that it fetches \
            from."),
    row("group.share.max.size", Int, Some("200"), Between(1, 1000), false)
        .effect(Queues, "The maximum number of members of a share group."),
    row("group.share.min.assignment.interval.ms", Int, Some("0"), AtLeast(0), false)
        .effect(Queues, "The lowest value to which a group can set its own `share.assignment.interval.ms`."),
    row("group.share.min.delivery.count.limit", Int, Some("2"), Between(1, 5), false)
        .effect(Queues, "The lowest value to which a group can set its own `share.delivery.count.limit`."),
    row("group.share.min.heartbeat.interval.ms", Int, Some("5000"), AtLeast(1), false)
        .effect(Queues, "The lowest value to which a group can set its own `share.heartbeat.interval.ms`."),
    row("group.share.min.partition.max.record.locks", Int, Some("100"), Between(100, 2000), false)
        .effect(Queues, "The lowest value to which a group can set its own `share.partition.max.record.locks`."),
    row("group.share.min.record.lock.duration.ms", Int, Some("15000"), Between(1000, 30000), false)
        .effect(Queues, "The lowest value to which a group can set its own `share.record.lock.duration.ms`."),
    row("group.share.min.session.timeout.ms", Int, Some("45000"), AtLeast(1), false)
        .effect(Queues, "The lowest value to which a group can set its own `share.session.timeout.ms`."),
    row("group.share.partition.max.record.locks", Int, Some("2000"), Between(100, 10000), false)
        .effect(Queues, "The maximum number of records that a share group has in flight in one partition. Further records wait \
            until earlier ones are finished."),
    row("group.share.record.lock.duration.ms", Int, Some("30000"), Between(1000, 3600000), false)
        .effect(Queues, "How long a member has to acknowledge a record or renew its lock. After that, the record is delivered \
            again."),
    row("group.share.session.timeout.ms", Int, Some("45000"), AtLeast(1), false)
        .effect(Queues, "A member of a share group that sends no heartbeat for this long is removed."),
    row("group.streams.assignment.interval.ms", Int, Some("1000"), AtLeast(0), true)
        .effect(Groups, "In a streams group, the minimum time between two computations of the assignment."),
    row("group.streams.assignors", List, Some("sticky"), Any, false),
    row("group.streams.heartbeat.interval.ms", Int, Some("5000"), AtLeast(1), false)
        .effect(Groups, "How often the members of a streams group send a heartbeat."),
    row("group.streams.initial.rebalance.delay.ms", Int, Some("3000"), AtLeast(0), false)
        .effect(Groups, "How long an empty streams group waits for more members before its first assignment."),
    row("group.streams.max.assignment.interval.ms", Int, Some("15000"), AtLeast(0), false)
        .effect(Groups, "The highest value to which a group can set its own `streams.assignment.interval.ms`."),
    row("group.streams.max.heartbeat.interval.ms", Int, Some("15000"), AtLeast(1), false)
        .effect(Groups, "The highest value to which a group can set its own `streams.heartbeat.interval.ms`."),
    row("group.streams.max.session.timeout.ms", Int, Some("60000"), AtLeast(1), false)
        .effect(Groups, "The highest value to which a group can set its own `streams.session.timeout.ms`."),
    row("group.streams.max.size", Int, Some("2147483647"), AtLeast(1), false)
        .effect(Groups, "The maximum number of members of a streams group."),
    row("group.streams.max.standby.replicas", Int, Some("2"), AtLeast(0), false)
        .effect(Groups, "The highest value to which a group can set its own `streams.num.standby.replicas`."),
    row("group.streams.min.assignment.interval.ms", Int, Some("0"), AtLeast(0), false)
        .effect(Groups, "The lowest value to which a group can set its own `streams.assignment.interval.ms`."),
    row("group.streams.min.heartbeat.interval.ms", Int, Some("5000"), AtLeast(1), false)
        .effect(Groups, "The lowest value to which a group can set its own `streams.heartbeat.interval.ms`."),
    row("group.streams.min.session.timeout.ms", Int, Some("45000"), AtLeast(1), false)
        .effect(Groups, "The lowest value to which a group can set its own `streams.session.timeout.ms`."),
    row("group.streams.num.standby.replicas", Int, Some("0"), AtLeast(0), false)
        .effect(Groups, "In a streams group, how many other instances keep a copy of each task's state."),
    row("group.streams.rack.aware.assignment.tags", List, Some(""), Any, false),
    row("group.streams.session.timeout.ms", Int, Some("45000"), AtLeast(1), false)
        .effect(Groups, "A member of a streams group that sends no heartbeat for this long is removed, and its tasks go to the others."),
    row("group.streams.topology.description.plugin.class", Class, None, Any, false),
    row("initial.broker.registration.timeout.ms", Int, Some("60000"), Any, false),
    row("inter.broker.listener.name", String, None, Any, false)
        .effect(Network, "The listener that brokers use to reach each other, mainly for replication. If it is not set, they \
            use the one named `PLAINTEXT`."),
    row("kafka.metrics.polling.interval.secs", Int, Some("10"), AtLeast(1), false),
    row("kafka.metrics.reporters", List, Some(""), Any, false),
    row("leader.imbalance.check.interval.seconds", Long, Some("300"), AtLeast(1), false)
        .effect(Replication, "How often the controller returns leadership to preferred replicas, if `auto.leader.rebalance.enable` \
            is on."),
    row("listener.security.protocol.map", String, Some("SASL_SSL:SASL_SSL,PLAINTEXT:PLAINTEXT,SSL:SSL,SASL_PLAINTEXT:SASL_PLAINTEXT"), Any, true).read_at_start()
        .effect(Network, "The security protocol of each listener, as `NAME:PROTOCOL`. The protocols are `PLAINTEXT`, `SSL`, \
            `SASL_PLAINTEXT` and `SASL_SSL`."),
    row("listeners", List, Some("PLAINTEXT://:9092"), Any, true).ottla_default("PLAINTEXT://127.0.0.1:9092").read_at_start()
        .effect(Network, "The addresses to listen on, each as `NAME://host:port`. An empty host or `0.0.0.0` means all \
            interfaces."),
    row("log.cleaner.backoff.ms", Long, Some("15000"), AtLeast(0), true)
        .effect(Compaction, "How long the log cleaner pauses before it looks again for partitions to compact."),
    row("log.cleaner.dedupe.buffer.size", Long, Some("134217728"), Any, true)
        .effect(Compaction, "The memory for the log cleaner's table of keys, which needs 24 bytes for each key. Keys that do not \
            fit are left for later runs. The default is at most a sixteenth of the cgroup's memory limit."),
    row("log.cleaner.delete.retention.ms", Long, Some("86400000"), AtLeast(0), true)
        .effect(Compaction, "The minimum time that a tombstone stays after compaction first reaches it. A consumer \
            that falls further behind can miss the deletion."),
    row("log.cleaner.enable", Boolean, Some("true"), Any, false)
        .effect(Compaction, "Whether this broker compacts logs. With `false`, compacted topics grow without bound, including the \
            internal ones."),
    row("log.cleaner.io.buffer.load.factor", Double, Some("0.9"), Any, true),
    row("log.cleaner.io.buffer.size", Int, Some("524288"), AtLeast(0), true),
    row("log.cleaner.io.max.bytes.per.second", Double, Some("1.7976931348623157E308"), Any, true)
        .effect(Compaction, "The maximum rate at which compaction reads; by default there is no limit. Values below 65536 count \
            as 65536."),
    row("log.cleaner.max.compaction.lag.ms", Long, Some("9223372036854775807"), AtLeast(1), true)
        .effect(Compaction, "A partition with uncompacted records older than this is compacted whatever its dirty ratio. An idle \
            partition rolls its segment for that."),
    row("log.cleaner.min.cleanable.ratio", Double, Some("0.5"), Between(0, 1), true)
        .effect(Compaction, "A partition is compacted when more than this share of its compactable bytes has never been \
            compacted. A lower value saves disk space and costs more I/O."),
    row("log.cleaner.min.compaction.lag.ms", Long, Some("0"), AtLeast(0), true)
        .effect(Compaction, "Records younger than this are not compacted, so a consumer that lags by less sees every update."),
    row("log.cleaner.threads", Int, Some("1"), AtLeast(0), true),
    row("log.cleanup.policy", List, Some("delete"), OneOf(&["compact", "delete"]), true)
        .effect(Retention, "How old records are removed: `delete` removes segments by age or size, `compact` keeps the latest \
            record of each key, and `compact,delete` does both."),
    row("log.dir", List, Some("/tmp/kafka-logs"), Any, false)
        .effect(Node, "The data directory, used only if `log.dirs` is not set."),
    row("log.dir.failure.timeout.ms", Long, Some("30000"), AtLeast(1), false),
    row("log.dirs", List, None, Any, false).ottla_default("./ottla-data")
        .effect(Node, "The directories that hold this node's data, usually one for each disk. A new node keeps its metadata in \
            the first."),
    row("log.flush.interval.messages", Long, Some("9223372036854775807"), AtLeast(1), true).ottla_default("1")
        .effect(Durability, "The number of records after which a partition is synced to disk. With 1, records are synced before \
            they are acknowledged; with more, a power loss can lose acknowledged records."),
    row("log.flush.interval.ms", Long, None, Any, true)
        .effect(Durability, "The longest time that a record stays in the page cache before a sync starts. It matters only if \
            `log.flush.interval.messages` is above 1."),
    row("log.flush.offset.checkpoint.interval.ms", Int, Some("60000"), AtLeast(0), false)
        .effect(Durability, "How often the logs are checkpointed at least. A restart after a crash checks the records after the \
            last checkpoint."),
    row("log.flush.scheduler.interval.ms", Long, Some("9223372036854775807"), Any, false)
        .effect(Durability, "The longest time before records are synced, used only if `log.flush.interval.ms` is not set."),
    row("log.flush.start.offset.checkpoint.interval.ms", Int, Some("60000"), AtLeast(0), false),
    row("log.index.interval.bytes", Int, Some("4096"), AtLeast(0), true)
        .effect(Segments, "The amount of record data between two index entries. A smaller value makes indexes larger and the \
            scan for an offset shorter."),
    row("log.index.size.max.bytes", Int, Some("10485760"), AtLeast(4), true)
        .effect(Segments, "The maximum size of a segment's offset index or time index; a full index rolls the segment. Values \
            below 1024 count as 1024."),
    row("log.local.retention.bytes", Long, Some("-2"), AtLeast(-2), true)
        .effect(Tiering, "The default of a topic's `local.retention.bytes`."),
    row("log.local.retention.ms", Long, Some("-2"), AtLeast(-2), true)
        .effect(Tiering, "The default of a topic's `local.retention.ms`."),
    row("log.message.timestamp.after.max.ms", Long, Some("3600000"), AtLeast(0), true)
        .effect(Records, "With `CreateTime`, a timestamp further ahead of the broker's clock than this is rejected with \
            `INVALID_TIMESTAMP`."),
    row("log.message.timestamp.before.max.ms", Long, Some("9223372036854775807"), AtLeast(0), true)
        .effect(Records, "With `CreateTime`, a timestamp further behind the broker's clock than this is rejected with \
            `INVALID_TIMESTAMP`."),
    row("log.message.timestamp.type", String, Some("CreateTime"), OneOf(&["CreateTime", "LogAppendTime"]), true)
        .effect(Records, "Whether records keep the producer's timestamp (`CreateTime`) or get the time at which the leader \
            appends them (`LogAppendTime`)."),
    row("log.preallocate", Boolean, Some("false"), Any, true),
    row("log.remote.copy.lag.bytes", Long, Some("-1"), AtLeast(-1), true),
    row("log.remote.copy.lag.ms", Long, Some("0"), AtLeast(-1), true),
    row("log.retention.bytes", Long, Some("-1"), Any, true)
        .effect(Retention, "Under the `delete` policy, the oldest segments of each partition are deleted as long as this much \
            data remains. -1 means no size limit."),
    row("log.retention.check.interval.ms", Long, Some("300000"), AtLeast(1), false)
        .effect(Retention, "How often the broker looks for segments that have exceeded their retention time or size."),
    row("log.retention.hours", Int, Some("168"), Age, false)
        .effect(Retention, "The retention time in hours, used only if neither `log.retention.ms` nor `log.retention.minutes` is \
            set. -1 means no time limit."),
    row("log.retention.minutes", Int, None, Age, false)
        .effect(Retention, "The retention time in minutes, used only if `log.retention.ms` is not set. -1 means no time limit."),
    row("log.retention.ms", Long, None, Age, true)
        .effect(Retention, "Under the `delete` policy, a segment is deleted once its newest record is older than this, by both its \
            timestamp and its arrival. -1 means no time limit."),
    row("log.roll.hours", Int, Some("168"), AtLeast(1), false)
        .effect(Segments, "The age in hours at which a segment is rolled, used only if `log.roll.ms` is not set."),
    row("log.roll.jitter.hours", Int, Some("0"), AtLeast(0), false)
        .effect(Segments, "The jitter of segment rolling in hours, used only if `log.roll.jitter.ms` is not set."),
    row("log.roll.jitter.ms", Long, None, Any, true)
        .effect(Segments, "Each segment rolls earlier than `log.roll.ms` by a varying time of up to this much, so that \
            partitions do not all roll at once."),
    row("log.roll.ms", Long, None, AtLeast(1), true)
        .effect(Segments, "A write rolls a new segment if its timestamp is more than this much later than that of the active \
            segment's first batch."),
    row("log.segment.bytes", Int, Some("1073741824"), AtLeast(1048576), true)
        .effect(Segments, "The size at which a partition rolls a new segment. Retention and compaction work on whole segments, \
            so smaller ones free disk space sooner."),
    row("log.segment.delete.delay.ms", Long, Some("60000"), AtLeast(0), true)
        .effect(Segments, "How long the files of a deleted segment stay on disk before they are removed."),
    row("max.connection.creation.rate", Int, Some("2147483647"), AtLeast(0), true)
        .effect(Quotas, "The most new connections per second. Further ones wait to be accepted. Listeners that only nodes use are \
            exempt, unless they have their own value."),
    row("max.connections", Int, Some("2147483647"), AtLeast(0), true)
        .effect(Network, "The maximum number of open connections. A few more are accepted from other nodes and from \
            administration tools."),
    row("max.connections.per.ip", Int, Some("2147483647"), AtLeast(0), true)
        .effect(Network, "The maximum number of open connections from one IP address."),
    row("max.connections.per.ip.overrides", String, Some(""), Any, true)
        .effect(Network, "Addresses with another limit than `max.connections.per.ip`, as in `10.0.0.7:200,10.0.0.8:0`."),
    row("max.decompressed.message.bytes", Int, Some("2147483639"), Between(1, 2147483639), true),
    row("max.incremental.fetch.session.cache.slots", Int, Some("1000"), AtLeast(0), false)
        .effect(Network, "The maximum number of fetch sessions that the broker caches. A client without a session must list \
            all its partitions in every fetch."),
    row("max.request.partition.size.limit", Int, Some("2000"), AtLeast(1), false)
        .effect(Network, "The maximum number of partitions in one DescribeTopicPartitions response. Clients get the rest with \
            further requests."),
    row("message.max.bytes", Int, Some("1048588"), AtLeast(0), true)
        .effect(Records, "The maximum size of a record batch, after compression. A larger one is rejected with \
            `MESSAGE_TOO_LARGE`."),
    row("metadata.log.dir", String, None, Any, false)
        .effect(Node, "The directory in which a new node keeps its metadata, if `log.dirs` has several entries. It gets \
            replicas only if it is one of them."),
    row("metadata.log.max.record.bytes.between.snapshots", Long, Some("20971520"), AtLeast(1), false)
        .effect(Quorum, "A node writes a new metadata snapshot once the metadata log has grown by this many bytes."),
    row("metadata.log.max.snapshot.interval.ms", Long, Some("3600000"), AtLeast(0), false)
        .effect(Quorum, "A node writes a new metadata snapshot after this long if the metadata has changed. 0 turns off \
            snapshots by time."),
    row("metadata.log.segment.bytes", Int, Some("1073741824"), AtLeast(8388608), false)
        .effect(Quorum, "The size at which the metadata log rolls a new segment."),
    row("metadata.log.segment.ms", Long, Some("604800000"), Any, false)
        .effect(Quorum, "The age at which the metadata log rolls a new segment."),
    row("metadata.max.idle.interval.ms", Int, Some("500"), AtLeast(0), false),
    row("metadata.max.retention.bytes", Long, Some("104857600"), Any, false)
        .effect(Quorum, "Above this size, old metadata snapshots and log segments are deleted, provided that a newer snapshot \
            covers them. -1 means no size limit."),
    row("metadata.max.retention.ms", Long, Some("604800000"), Any, false)
        .effect(Quorum, "After this long, old metadata snapshots and log segments are deleted, provided that a newer snapshot \
            covers them. -1 means no time limit."),
    row("metric.reporters", List, Some("org.apache.kafka.common.metrics.JmxReporter"), Any, true).read_at_start(),
    row("metrics.num.samples", Int, Some("2"), AtLeast(1), false),
    row("metrics.recording.level", String, Some("INFO"), Any, false),
    row("metrics.sample.window.ms", Long, Some("30000"), AtLeast(1), false),
    row("min.insync.replicas", Int, Some("1"), AtLeast(1), true)
        .effect(Durability, "The number of replicas that must be in sync to commit a record, or all replicas of a partition that \
            has fewer. Below it, `acks=all` writes are rejected and consumers see no new records. Unless set, it is 2 for \
            a partition with three or more replicas."),
    row("node.id", Int, None, AtLeast(0), false).ottla_default("1")
        .effect(Node, "The id of this node, unique in the cluster. It is stored in the log directory and cannot change \
            afterwards."),
    row("num.io.threads", Int, Some("8"), AtLeast(1), true),
    row("num.network.threads", Int, Some("3"), AtLeast(1), true),
    row("num.partitions", Int, Some("1"), AtLeast(1), false)
        .effect(Topics, "The number of partitions of a topic that is created without one. Give brokers and controllers the \
            same value."),
    row("num.recovery.threads.per.data.dir", Int, Some("2"), AtLeast(1), true),
    row("num.replica.alter.log.dirs.threads", Int, None, Any, false),
    row("num.replica.fetchers", Int, Some("1"), AtLeast(1), true),
    row("offset.metadata.max.bytes", Int, Some("4096"), Any, false)
        .effect(Groups, "The maximum size of the metadata string that a client can commit with an offset."),
    row("offsets.commit.timeout.ms", Int, Some("5000"), AtLeast(1), false)
        .effect(Groups, "How long the group coordinator waits for a write, such as an offset commit, to be replicated before \
            the request fails."),
    row("offsets.load.buffer.size", Int, Some("5242880"), AtLeast(1), false),
    row("offsets.retention.check.interval.ms", Long, Some("600000"), AtLeast(1), false)
        .effect(Groups, "How often the group coordinator removes expired offsets."),
    row("offsets.retention.minutes", Int, Some("10080"), AtLeast(1), false)
        .effect(Groups, "How long committed offsets are retained for topics that no member subscribes to. The time counts \
            from the commit or from the last change of the group's members, whichever is later."),
    row("offsets.topic.compression.codec", Int, Some("0"), Any, false),
    row("offsets.topic.num.partitions", Int, Some("50"), AtLeast(1), false)
        .effect(Groups, "The number of partitions with which `__consumer_offsets` is created. Changing it later does not \
            alter the topic."),
    row("offsets.topic.replication.factor", Short, Some("3"), AtLeast(1), false)
        .effect(Groups, "The replication factor with which `__consumer_offsets` is created. The default is lowered to fit a \
            smaller cluster; with an explicit value, groups are unavailable until there are that many brokers."),
    row("offsets.topic.segment.bytes", Int, Some("104857600"), AtLeast(1), false)
        .effect(Groups, "The segment size with which `__consumer_offsets` is created. The effective size is between 1 and 4 \
            MiB, so that a new coordinator loads quickly."),
    row("principal.builder.class", Class, Some("org.apache.kafka.common.security.authenticator.DefaultKafkaPrincipalBuilder"), Any, true).read_at_start(),
    row("process.roles", List, None, OneOf(&["broker", "controller", "auto"]), false).ottla_default("broker,controller")
        .effect(Node, "Whether this node is a `broker`, which stores partitions and serves clients, a `controller`, which \
            maintains the cluster's metadata, or both. With `auto` it is a broker, and also a controller if \
            `controller.quorum.voters` names it."),
    row("producer.id.expiration.ms", Int, Some("86400000"), AtLeast(1), true)
        .effect(Records, "How long a partition remembers the sequence numbers of an idle producer. Keep it above the \
            producers' `delivery.timeout.ms`, or a late retry can be stored twice."),
    row("producer.purgatory.purge.interval.requests", Int, Some("1000"), Any, false),
    row("queued.max.request.bytes", Long, Some("-1"), Any, false),
    row("queued.max.requests", Int, Some("500"), AtLeast(1), false),
    row("quota.window.num", Int, Some("11"), AtLeast(1), false)
        .effect(Quotas, "An idle client saves up its quota for this many windows less one, and may then use it in a burst."),
    row("quota.window.size.seconds", Int, Some("1"), AtLeast(1), false)
        .effect(Quotas, "The length of one quota window. It is also the longest delay for exceeding `request_percentage` or a \
            connection rate."),
    row("remote.fetch.max.wait.ms", Int, Some("500"), AtLeast(1), true),
    row("remote.list.offsets.request.timeout.ms", Long, Some("30000"), AtLeast(1), true)
        .effect(Tiering, "How long a lookup by time may search the object store, unless the request has its own timeout."),
    row("remote.log.index.file.cache.total.size.bytes", Long, Some("1073741824"), AtLeast(1), true),
    row("remote.log.manager.copier.thread.pool.size", Int, Some("10"), AtLeast(1), true)
        .effect(Tiering, "The number of segments that a broker uploads at the same time."),
    row("remote.log.manager.copy.max.bytes.per.second", Long, Some("9223372036854775807"), AtLeast(1), true)
        .effect(Tiering, "The rate at which a broker may upload to the object store."),
    row("remote.log.manager.copy.quota.window.num", Int, Some("11"), AtLeast(1), false),
    row("remote.log.manager.copy.quota.window.size.seconds", Int, Some("1"), AtLeast(1), false),
    row("remote.log.manager.expiration.thread.pool.size", Int, Some("10"), AtLeast(1), true),
    row("remote.log.manager.fetch.max.bytes.per.second", Long, Some("9223372036854775807"), AtLeast(1), true)
        .effect(Tiering, "The rate at which a broker may read records from the object store."),
    row("remote.log.manager.fetch.quota.window.num", Int, Some("11"), AtLeast(1), false),
    row("remote.log.manager.fetch.quota.window.size.seconds", Int, Some("1"), AtLeast(1), false),
    row("remote.log.manager.follower.thread.pool.size", Int, Some("2"), AtLeast(1), true),
    row("remote.log.manager.task.interval.ms", Long, Some("30000"), AtLeast(1), false),
    row("remote.log.manager.thread.pool.size", Int, Some("2"), AtLeast(1), false),
    row("remote.log.metadata.custom.metadata.max.bytes", Int, Some("128"), AtLeast(0), false),
    row("remote.log.metadata.manager.class.name", String, Some("org.apache.kafka.server.log.remote.metadata.storage.TopicBasedRemoteLogMetadataManager"), Any, false),
    row("remote.log.metadata.manager.class.path", String, None, Any, false),
    row("remote.log.metadata.manager.impl.prefix", String, Some("rlmm.config."), Any, false),
    row("remote.log.metadata.manager.listener.name", String, None, Any, false),
    row("remote.log.reader.max.pending.tasks", Int, Some("100"), AtLeast(1), false),
    row("remote.log.reader.threads", Int, Some("10"), AtLeast(1), true),
    row("remote.log.storage.manager.class.name", String, None, Any, false),
    row("remote.log.storage.manager.class.path", String, None, Any, false),
    row("remote.log.storage.manager.impl.prefix", String, Some("rsm.config."), Any, false),
    row("remote.log.storage.system.enable", Boolean, Some("false"), Any, false)
        .effect(Tiering, "Whether topics may be tiered. Set it on all nodes, including controllers. Brokers also need \
            `ottla.remote.storage.url`."),
    row("replica.fetch.backoff.ms", Int, Some("1000"), AtLeast(0), false),
    row("replica.fetch.max.bytes", Int, Some("1048576"), AtLeast(0), false)
        .effect(Replication, "How much data a follower requests for each partition in one fetch. A larger batch is still \
            replicated."),
    row("replica.fetch.min.bytes", Int, Some("1"), Any, false)
        .effect(Replication, "How much data the leader waits for before it responds to a follower's fetch, for at most \
            `replica.fetch.wait.max.ms`."),
    row("replica.fetch.response.max.bytes", Int, Some("10485760"), AtLeast(0), false)
        .effect(Replication, "How much data a follower requests in one fetch, over all partitions. A larger batch is still \
            replicated."),
    row("replica.fetch.wait.max.ms", Int, Some("500"), Any, false)
        .effect(Replication, "How long the leader may hold a follower's fetch while it waits for records. Keep it well below \
            `replica.lag.time.max.ms`."),
    row("replica.high.watermark.checkpoint.interval.ms", Long, Some("5000"), Any, false)
        .effect(Replication, "How often the high watermarks of the partitions are written to disk."),
    row("replica.lag.time.max.ms", Long, Some("30000"), Any, false)
        .effect(Replication, "A follower that has not caught up for this long is removed from the in-sync replicas. Until then, it \
            delays `acks=all` writes."),
    row("replica.selector.class", String, None, Any, false)
        .effect(Replication, "With `org.apache.kafka.common.replica.RackAwareReplicaSelector`, consumers that set `client.rack` \
            read from an in-sync replica in their rack. Other values have no effect."),
    row("replica.socket.receive.buffer.bytes", Int, Some("65536"), Any, false),
    row("replica.socket.timeout.ms", Int, Some("30000"), Any, false)
        .effect(Replication, "How long a follower waits for a complete fetch response. It reconnects sooner if nothing at all \
            arrives for `replica.fetch.wait.max.ms` plus 2.5 seconds."),
    row("replication.quota.window.num", Int, Some("11"), AtLeast(1), false),
    row("replication.quota.window.size.seconds", Int, Some("1"), AtLeast(1), false),
    row("request.timeout.ms", Int, Some("30000"), Any, false),
    row("sasl.client.callback.handler.class", Class, None, Any, false),
    row("sasl.enabled.mechanisms", List, Some("GSSAPI"), Any, true)
        .effect(Authentication, "The mechanisms that a SASL listener accepts: any of `PLAIN`, `SCRAM-SHA-256`, `SCRAM-SHA-512`, \
            `OAUTHBEARER` and `GSSAPI` (Kerberos)."),
    row("sasl.jaas.config", Password, None, Any, true)
        .effect(Authentication, "The users of PLAIN, as options `user_NAME`, and the `username` and `password` with which this node \
            authenticates to other nodes. For Kerberos, the node's `keyTab` and `principal`."),
    row("sasl.kerberos.kinit.cmd", String, Some("/usr/bin/kinit"), Any, true),
    row("sasl.kerberos.min.time.before.relogin", Long, Some("60000"), Any, true),
    row("sasl.kerberos.principal.to.local.rules", List, Some("DEFAULT"), Any, true)
        .effect(Authentication, "The rules that turn a Kerberos principal into a user name. `DEFAULT` takes the first component \
            of a principal in the default realm."),
    row("sasl.kerberos.service.name", String, None, Any, true)
        .effect(Authentication, "The first component of the other nodes' Kerberos principals, usually `kafka`."),
    row("sasl.kerberos.ticket.renew.jitter", Double, Some("0.05"), Any, true),
    row("sasl.kerberos.ticket.renew.window.factor", Double, Some("0.8"), Any, true),
    row("sasl.login.callback.handler.class", Class, None, Any, false)
        .effect(Authentication, "Optional. Only Kafka's `OAuthBearerLoginCallbackHandler` is accepted, and its behaviour is built in."),
    row("sasl.login.class", Class, None, Any, false),
    row("sasl.login.connect.timeout.ms", Int, None, Any, false),
    row("sasl.login.read.timeout.ms", Int, None, Any, false),
    row("sasl.login.refresh.buffer.seconds", Short, Some("300"), Any, true),
    row("sasl.login.refresh.min.period.seconds", Short, Some("60"), Any, true),
    row("sasl.login.refresh.window.factor", Double, Some("0.8"), Any, true),
    row("sasl.login.refresh.window.jitter", Double, Some("0.05"), Any, true),
    row("sasl.login.retry.backoff.max.ms", Long, Some("10000"), Any, false),
    row("sasl.login.retry.backoff.ms", Long, Some("100"), Any, false),
    row("sasl.mechanism.controller.protocol", String, Some("GSSAPI"), Any, false)
        .effect(Authentication, "The mechanism with which this node authenticates to controllers, if their listener uses SASL."),
    row("sasl.mechanism.inter.broker.protocol", String, Some("GSSAPI"), Any, true)
        .effect(Authentication, "The mechanism with which this node authenticates to brokers, if the inter-broker listener uses SASL."),
    row("sasl.oauthbearer.allow.unverified.audience", Boolean, Some("false"), Any, false),
    row("sasl.oauthbearer.allow.unverified.issuer", Boolean, Some("false"), Any, false),
    row("sasl.oauthbearer.assertion.algorithm", String, Some("RS256"), Any, false),
    row("sasl.oauthbearer.assertion.claim.aud", String, None, Any, false),
    row("sasl.oauthbearer.assertion.claim.exp.seconds", Int, Some("300"), Between(0, 86400), false),
    row("sasl.oauthbearer.assertion.claim.iss", String, None, Any, false),
    row("sasl.oauthbearer.assertion.claim.jti.include", Boolean, Some("false"), Any, false),
    row("sasl.oauthbearer.assertion.claim.nbf.seconds", Int, Some("60"), Between(0, 3600), false),
    row("sasl.oauthbearer.assertion.claim.sub", String, None, Any, false),
    row("sasl.oauthbearer.assertion.file", String, None, Any, false),
    row("sasl.oauthbearer.assertion.private.key.file", String, None, Any, false),
    row("sasl.oauthbearer.assertion.private.key.passphrase", Password, None, Any, false),
    row("sasl.oauthbearer.assertion.template.file", String, None, Any, false),
    row("sasl.oauthbearer.client.credentials.client.id", String, None, Any, false)
        .effect(Authentication, "The client id with which this node requests its own token."),
    row("sasl.oauthbearer.client.credentials.client.secret", Password, None, Any, false)
        .effect(Authentication, "The secret with which this node requests its own token."),
    row("sasl.oauthbearer.clock.skew.seconds", Int, Some("30"), Any, false)
        .effect(Authentication, "How far the clock of the token issuer may differ from this node's."),
    row("sasl.oauthbearer.expected.audience", List, Some(""), Any, false)
        .effect(Authentication, "A token's `aud` claim must contain one of these values. Required for OAUTHBEARER."),
    row("sasl.oauthbearer.expected.issuer", String, None, Any, false)
        .effect(Authentication, "A token's `iss` claim must have this value. Required for OAUTHBEARER."),
    row("sasl.oauthbearer.jwks.endpoint.refresh.ms", Long, Some("3600000"), Any, false)
        .effect(Authentication, "How often the node fetches the issuer's keys again. A token with an unknown key id makes it do so \
            sooner."),
    row("sasl.oauthbearer.jwks.endpoint.retry.backoff.max.ms", Long, Some("10000"), Any, false),
    row("sasl.oauthbearer.jwks.endpoint.retry.backoff.ms", Long, Some("100"), Any, false),
    row("sasl.oauthbearer.jwks.endpoint.url", String, None, Any, false)
        .effect(Authentication, "The `https:`, `http:` or `file:` URL of the token issuer's public keys. Required for OAUTHBEARER."),
    row("sasl.oauthbearer.jwt.retriever.class", Class, Some("org.apache.kafka.common.security.oauthbearer.DefaultJwtRetriever"), Any, false),
    row("sasl.oauthbearer.jwt.validator.class", Class, Some("org.apache.kafka.common.security.oauthbearer.DefaultJwtValidator"), Any, false),
    row("sasl.oauthbearer.scope", String, None, Any, false)
        .effect(Authentication, "The scope that this node requests for its own token."),
    row("sasl.oauthbearer.scope.claim.name", String, Some("scope"), Any, false),
    row("sasl.oauthbearer.sub.claim.name", String, Some("sub"), Any, false)
        .effect(Authentication, "The claim of a token that holds the user's name."),
    row("sasl.oauthbearer.token.endpoint.url", String, None, Any, false)
        .effect(Authentication, "Where this node gets its own token, if nodes authenticate to each other with OAUTHBEARER."),
    row("sasl.server.callback.handler.class", Class, None, Any, false)
        .effect(Authentication, "Optional. Only Kafka's `OAuthBearerValidatorCallbackHandler` is accepted, and its behaviour is built in."),
    row("sasl.server.max.receive.size", Int, Some("524288"), Any, false)
        .effect(Authentication, "The largest request, in bytes, that a client may send before it has authenticated."),
    row("security.inter.broker.protocol", String, Some("PLAINTEXT"), OneOf(&["PLAINTEXT", "SSL", "SASL_PLAINTEXT", "SASL_SSL"]), false)
        .effect(Network, "Selects the listener of this name for replication. Use either this or `inter.broker.listener.name`."),
    row("security.providers", String, None, Any, false),
    row("share.coordinator.append.linger.ms", Int, Some("-1"), AtLeast(-1), false),
    row("share.coordinator.cached.buffer.max.bytes", Int, Some("1048588"), AtLeast(524288), true),
    row("share.coordinator.load.buffer.size", Int, Some("5242880"), AtLeast(1), false),
    row("share.coordinator.snapshot.update.records.per.snapshot", Int, Some("500"), Between(0, 500), false)
        .effect(Queues, "How many updates of a share partition's state are written before the next snapshot of it."),
    row("share.coordinator.state.topic.compression.codec", Int, Some("0"), Any, false),
    row("share.coordinator.state.topic.min.isr", Short, Some("2"), AtLeast(1), false)
        .effect(Queues, "The `min.insync.replicas` with which `__share_group_state` is created."),
    row("share.coordinator.state.topic.num.partitions", Int, Some("50"), AtLeast(1), false)
        .effect(Queues, "The number of partitions with which `__share_group_state` is created. Changing it later does not \
            alter the topic."),
    row("share.coordinator.state.topic.replication.factor", Short, Some("3"), AtLeast(1), false)
        .effect(Queues, "The replication factor with which `__share_group_state` is created. The default is lowered to fit a \
            smaller cluster; with an explicit value, share groups are unavailable until there are that many brokers."),
    row("share.coordinator.state.topic.segment.bytes", Int, Some("104857600"), AtLeast(1), false)
        .effect(Queues, "The segment size with which `__share_group_state` is created. The effective size is between 1 and 4 \
            MiB, so that a new coordinator loads quickly."),
    row("share.coordinator.threads", Int, Some("1"), AtLeast(1), false),
    row("share.coordinator.write.timeout.ms", Int, Some("5000"), AtLeast(1), false)
        .effect(Queues, "How long the share coordinator waits for a write, such as an acknowledgement, to be replicated before \
            the request fails."),
    row("share.fetch.purgatory.purge.interval.requests", Int, Some("1000"), Any, false),
    row("socket.connection.setup.timeout.max.ms", Long, Some("30000"), Any, false),
    row("socket.connection.setup.timeout.ms", Long, Some("10000"), Any, false),
    row("socket.listen.backlog.size", Int, Some("50"), AtLeast(1), false),
    row("socket.receive.buffer.bytes", Int, Some("102400"), Any, false),
    row("socket.request.max.bytes", Int, Some("104857600"), AtLeast(1), false)
        .effect(Network, "The maximum size of a request. The broker closes a connection that sends a larger one."),
    row("socket.send.buffer.bytes", Int, Some("102400"), Any, false),
    row("ssl.allow.dn.changes", Boolean, Some("false"), Any, false)
        .effect(Encryption, "Whether a key store that is set at run time for a listener between nodes may have another subject."),
    row("ssl.allow.san.changes", Boolean, Some("false"), Any, false),
    row("ssl.cipher.suites", List, Some(""), Any, true)
        .effect(Encryption, "The allowed cipher suites, by their IANA names. By default, all suites with AES-GCM or ChaCha20 and \
            forward secrecy."),
    row("ssl.client.auth", String, Some("none"), OneOf(&["required", "requested", "none"]), true)
        .effect(Encryption, "Whether clients must present a certificate. With `requested`, a client without one is `User:ANONYMOUS`. \
            A `SASL_SSL` listener uses only a value that has its prefix."),
    row("ssl.enabled.protocols", List, Some("TLSv1.2,TLSv1.3"), Any, true)
        .effect(Encryption, "The allowed TLS versions. Versions before 1.2 are never used."),
    row("ssl.endpoint.identification.algorithm", String, Some("https"), Any, true)
        .effect(Encryption, "With `https`, this node checks that another node's certificate names the host that it connects to. An \
            empty value turns that check off."),
    row("ssl.engine.factory.class", Class, None, Any, true),
    row("ssl.key.password", Password, None, Any, true)
        .effect(Encryption, "The password of an encrypted PEM key, or of the key in a JKS store if it is not the store's."),
    row("ssl.keymanager.algorithm", String, Some("SunX509"), Any, true),
    row("ssl.keystore.certificate.chain", Password, None, Any, true)
        .effect(Encryption, "The node's certificate chain as PEM text, instead of a key store file."),
    row("ssl.keystore.key", Password, None, Any, true)
        .effect(Encryption, "The node's private key as PEM text, instead of a key store file."),
    row("ssl.keystore.location", String, None, Any, true)
        .effect(Encryption, "The PEM, PKCS#12 or JKS file with the node's private key and certificate chain. It is reloaded when it \
            changes. With a listener's prefix, the settings of both stores can change at run time."),
    row("ssl.keystore.password", Password, None, Any, true)
        .effect(Encryption, "The password of a PKCS#12 or JKS key store."),
    row("ssl.keystore.type", String, Some("JKS"), Any, true)
        .effect(Encryption, "`PEM`, `PKCS12` or `JKS`. The format is recognized from the contents, whatever this says."),
    row("ssl.principal.mapping.rules", String, Some("DEFAULT"), Any, false)
        .effect(Authentication, "Rules that turn the subject of a client's certificate into a user name. `DEFAULT` uses the whole \
            subject."),
    row("ssl.protocol", String, Some("TLSv1.3"), Any, true),
    row("ssl.provider", String, None, Any, true),
    row("ssl.secure.random.implementation", String, None, Any, true),
    row("ssl.trustmanager.algorithm", String, Some("PKIX"), Any, true),
    row("ssl.truststore.certificates", Password, None, Any, true)
        .effect(Encryption, "The trusted certificates as PEM text, instead of a trust store file."),
    row("ssl.truststore.location", String, None, Any, true)
        .effect(Encryption, "The PEM, PKCS#12 or JKS file with the authorities that sign the certificates of clients and other nodes. It \
            is reloaded when it changes."),
    row("ssl.truststore.password", Password, None, Any, true)
        .effect(Encryption, "The password of a PKCS#12 or JKS trust store."),
    row("ssl.truststore.type", String, Some("JKS"), Any, true)
        .effect(Encryption, "The same as `ssl.keystore.type`, for the trust store."),
    row("telemetry.max.bytes", Int, Some("1048576"), AtLeast(1), false),
    row("transaction.abort.timed.out.transaction.cleanup.interval.ms", Int, Some("10000"), AtLeast(1), false)
        .effect(Transactions, "How often the transaction coordinator looks for transactions that have timed out, and aborts them."),
    row("transaction.max.timeout.ms", Int, Some("900000"), AtLeast(1), false)
        .effect(Transactions, "The longest `transaction.timeout.ms` that a producer may request. A longer one is rejected with \
            `INVALID_TRANSACTION_TIMEOUT`."),
    row("transaction.partition.verification.enable", Boolean, Some("true"), Any, true),
    row("transaction.remove.expired.transaction.cleanup.interval.ms", Int, Some("3600000"), AtLeast(1), false)
        .effect(Transactions, "The longest time between two checks for transactional ids that are past \
            `transactional.id.expiration.ms`."),
    row("transaction.state.log.load.buffer.size", Int, Some("5242880"), AtLeast(1), false),
    row("transaction.state.log.min.isr", Int, Some("2"), AtLeast(1), false)
        .effect(Transactions, "The `min.insync.replicas` with which `__transaction_state` is created."),
    row("transaction.state.log.num.partitions", Int, Some("50"), AtLeast(1), false)
        .effect(Transactions, "The number of partitions with which `__transaction_state` is created. Changing it later does not \
            alter the topic."),
    row("transaction.state.log.replication.factor", Short, Some("3"), AtLeast(1), false)
        .effect(Transactions, "The replication factor with which `__transaction_state` is created. The default is lowered to fit a \
            smaller cluster; with an explicit value, transactions are unavailable until there are that many \
            brokers."),
    row("transaction.state.log.segment.bytes", Int, Some("104857600"), AtLeast(1), false)
        .effect(Transactions, "The segment size with which `__transaction_state` is created. The effective size is between 1 and 4 \
            MiB, so that a new coordinator loads quickly."),
    row("transaction.two.phase.commit.enable", Boolean, Some("false"), Any, false),
    row("transactional.id.expiration.ms", Int, Some("604800000"), AtLeast(1), false)
        .effect(Transactions, "The coordinator forgets a transactional id that has no open transaction and has not been used for \
            this long."),
    row("unclean.leader.election.enable", Boolean, Some("false"), Any, true)
        .effect(Durability, "Whether an out-of-sync replica may become leader when no replica with all committed records is \
            available. The partition then comes back sooner, but can lose acknowledged records."),
];
