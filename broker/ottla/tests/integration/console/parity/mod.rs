//! Makes generated changes in the console of one cluster, and with the shown commands in another. Both must stay equal.
//!
//! `FUZZ_SEED` repeats a run.

mod moves;
mod side;
mod stories;

use std::{
    collections::{BTreeMap, BTreeSet},
    time::{Duration, Instant, UNIX_EPOCH},
};

use ottla_client::{
    Client, ClientConfig,
    producer::{ProducerConfig, ProducerRecord},
    transaction::TransactionalProducer,
};
use ottla_harness::by_depth;
use ottla_net::env::TokioEnv;
use regex::Regex;

use self::{
    side::{Part, Side},
    stories::{Change, Draw},
};
use super::{Visited, unescaped};

type Story = fn(&mut Draw) -> Vec<Change>;

/// Each story, with the part of the state that it changes.
const STORIES: [(Story, Part); 9] = [
    (stories::topics, Part::Export),
    (stories::records, Part::Records),
    (stories::groups, Part::Groups),
    (stories::brokers, Part::Brokers),
    (stories::schemas, Part::Schemas),
    (stories::connectors, Part::Connectors),
    (stories::users, Part::Export),
    (stories::acls, Part::Export),
    (stories::quotas, Part::Export),
];
const ABORTS: [&str; 2] = ["abort-transaction", "abort-hanging"];
const NEED_SEVERAL_BROKERS: [&str; 3] = ["reassign", "cancel-reassignment", "elect-leaders"];
/// How often a story is drawn again because the console has refused a name.
const ATTEMPTS_MAX: usize = 10;
const EQUAL_WITHIN: Duration = Duration::from_secs(30);

/// What a list, a prefix or a wildcard would match if it were not taken literally.
const BYSTANDERS: &str = r#"
ottla topic create orders --partitions 2
seq 5 | ottla produce orders --partition 0
ottla group reset-offsets a --topic orders --to-earliest --execute
echo '"long"' | ottla schema register a - --type avro
ottla user create a
ottla acl allow a --operation read --topic a --topic b --group a
ottla acl allow a --operation read --topic a --group a --prefixed
"#;

/// The command in the report of a change.
fn shown_command(page: &Visited) -> String {
    let shown = Regex::new(r#"(?s)class="notice good".*?<div class="command"><pre>(.*?)</pre>"#).unwrap();
    let found = shown.captures(&page.body).unwrap_or_else(|| panic!("no command: {}", page.text()));
    unescaped(&found[1])
}

struct Pair {
    by_console: Side,
    by_command: Side,
    /// The routes that have made a change.
    succeeded: BTreeSet<&'static str>,
    passwords: BTreeMap<String, String>,
}

impl Pair {
    /// Returns whether the console has made the change. If not, no command runs, so a comparison shows any side effect.
    fn make(&mut self, change: &Change) -> bool {
        println!("{change:?}");
        let fields: Vec<(&str, &str)> =
            change.fields.iter().map(|(name, value)| (*name, value.as_str())).collect();
        let page = self.by_console.site.change(change.route, &fields);
        if !page.url.contains("done=") {
            assert!((400..500).contains(&page.status), "{}: {}", page.status, page.text());
            println!("  refused: {}", page.text());
            return false;
        }
        let mut line = self.by_command.redirected(&shown_command(&page), &self.by_console);
        if change.route == ABORTS[0] {
            // The other cluster's transaction has another start, which its confirmation names.
            let only = Regex::new("--only [0-9:]+").unwrap();
            let confirmation = self.by_command.site.post(change.route, &fields).text();
            line =
                only.replace(&line, only.find(&confirmation).expect("a transaction").as_str()).into_owned();
        }
        println!("  {line}");
        self.by_command.shell(&line, change.get("password"), change.get("settings"));
        if change.route == "delete-user" {
            self.passwords.remove(change.get("user"));
        } else if !change.get("password").is_empty() {
            self.passwords.insert(change.get("user").to_owned(), change.get("password").to_owned());
        }
        self.succeeded.insert(change.route);
        true
    }

    /// A change may take a moment to show, as when a connector's task starts.
    fn assert_equal(&self, part: Part) {
        let began = Instant::now();
        loop {
            let [by_console, by_command] = [&self.by_console, &self.by_command].map(|side| side.read(part));
            if by_console == by_command || began.elapsed() > EQUAL_WITHIN {
                assert_eq!(by_console, by_command, "{part:?} by the console, and by the commands");
                return;
            }
        }
    }

    fn tell(&mut self, story: Story, part: Part, draw: &mut Draw) {
        for _ in 0..ATTEMPTS_MAX {
            let changes = story(draw);
            for change in &changes {
                self.make(change);
                self.assert_equal(part);
            }
            if changes.iter().all(|change| self.succeeded.contains(&change.route)) {
                return;
            }
        }
        panic!("the console has refused every change of a route. It has made {:?}", self.succeeded);
    }

    /// Opens a transaction in a new topic of both clusters, runs `script` in both, and aborts the transaction.
    fn abort(&mut self, topic: &str, script: &str, change: &Change) {
        TokioEnv::run(1, async |env| {
            let mut producers = Vec::new();
            for side in [&self.by_console, &self.by_command] {
                side.site.ottla(&["topic", "create", topic, "--partitions", "1"], "");
                let client =
                    Client::new(env.clone(), ClientConfig::new(&format!("127.0.0.1:{}", side.site.at)));
                let mut producer =
                    TransactionalProducer::create(client, "-a b,*", ProducerConfig::default()).await.unwrap();
                producer.begin().unwrap();
                producer.post(ProducerRecord::new(topic, "open")).await.await.unwrap();
                producers.push(producer);
                side.shell(&format!("echo behind | ottla produce {topic}; {script}"), "", "");
            }
            assert!(self.make(change));
            self.assert_equal(Part::Records);
            drop(producers);
        });
        assert_eq!(self.by_command.site.ottla(&["consume", topic, "-n", "1"], ""), "behind\n");
    }
}

#[test]
fn every_change_of_the_console_is_generated() {
    let mut draw = Draw::new(1);
    let changes = STORIES.iter().flat_map(|(story, _)| story(&mut draw));
    let covered: Vec<&str> = changes
        .map(|change| change.route)
        .chain(ABORTS)
        .chain(NEED_SEVERAL_BROKERS)
        .chain(["sign-in", "sign-out"])
        .collect();
    let promised = include_str!("../../../promises/routes-console.txt");
    for route in promised.lines().filter_map(|line| line.strip_prefix("POST /")) {
        assert!(covered.contains(&route), "no story has {route}");
    }
}

#[test]
fn a_shown_command_does_what_the_console_did() {
    let seed: u64 = match std::env::var("FUZZ_SEED") {
        Ok(seed) => seed.parse().unwrap(),
        Err(_) => by_depth(1, UNIX_EPOCH.elapsed().unwrap().as_secs()),
    };
    println!("FUZZ_SEED={seed}");
    let mut draw = Draw::new(seed);
    let [by_console, by_command] = [Side::start(), Side::start()];
    for side in [&by_console, &by_command] {
        side.shell(BYSTANDERS, "", "");
    }
    let mut pair = Pair { by_console, by_command, succeeded: BTreeSet::new(), passwords: BTreeMap::new() };

    // The harness ends a process after four minutes.
    for _ in 0..by_depth(1, 3) {
        for (story, part) in STORIES {
            pair.tell(story, part, &mut draw);
        }
        for part in
            [Part::Export, Part::Records, Part::Groups, Part::Brokers, Part::Schemas, Part::Connectors]
        {
            pair.assert_equal(part);
        }
    }

    pair.abort("open-orders", "", &Change::new(ABORTS[0], &[("id", "-a b,*")]));
    // This comes last, because the registry and the worker have transactions too.
    let hanging = Change::new(ABORTS[1], &[("topic", "hanging-orders"), ("partition", "0"), ("offset", "0")]);
    pair.abort("hanging-orders", "ottla topic delete __transaction_state --yes", &hanging);

    let passwords = Vec::from_iter(pair.passwords);
    assert!(!passwords.is_empty());
    pair.by_console.assert_passwords(&passwords);
    pair.by_command.assert_passwords(&passwords);
}
