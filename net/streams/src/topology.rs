//! A finished topology as its user sees it: its topics, and its description.

use std::{
    collections::BTreeSet,
    fmt::{self, Write},
    sync::Arc,
};

use ottla_base::collect::CollectTree;

use crate::engine::{Graph, TopicName};

/// The processing of an application, as [`Builder::build`](crate::Builder::build) returns it. Cloning is cheap.
///
/// It prints as text, with one line for each operator.
#[derive(Clone)]
pub struct Topology(pub(crate) Arc<Graph>);

impl Topology {
    /// Whether it reads a topic of another application, by name or by a pattern.
    pub fn reads(&self, topic: &str) -> bool {
        self.0.sources.iter().any(|source| source.reads(topic))
    }

    /// The topics of other applications that it reads by name.
    pub fn input_topics(&self) -> BTreeSet<&str> {
        self.0.sources.iter().filter_map(|source| external(&source.topic)).collect_tree()
    }

    /// The topics that it writes for other applications.
    pub fn output_topics(&self) -> BTreeSet<&str> {
        self.0.sinks.iter().filter_map(|sink| external(&sink.topic)).collect_tree()
    }

    /// The topics whose offsets an application with this id commits: its inputs without global tables, and its repartition topics.
    pub fn consumed_topics(&self, application_id: &str) -> BTreeSet<String> {
        self.0
            .sources
            .iter()
            .filter(|source| source.global.is_none())
            .map(|source| source.topic.of(application_id))
            .collect_tree()
    }

    /// A diagram in Mermaid's notation, which GitHub and GitLab render in Markdown.
    pub fn diagram(&self) -> String {
        let (graph, mut text) = (&self.0, String::from("flowchart TD\n"));
        let mut line =
            |line: fmt::Arguments<'_>| writeln!(text, "  {line}").expect("a string takes any text");
        for (at, (title, part)) in graph.titled_parts().enumerate() {
            line(format_args!("subgraph part{at}[\"{title}\"]"));
            part.nodes.iter().for_each(|id| line(format_args!("  n{id}[\"{}\"]", graph.nodes[*id].label)));
            part.stores.iter().for_each(|id| line(format_args!("  s{id}[(\"{}\")]", graph.stores[*id].name)));
            line(format_args!("end"));
        }
        for (id, node) in graph.nodes.iter().enumerate() {
            node.parents.iter().for_each(|parent| line(format_args!("n{parent} --> n{id}")));
            graph.stores_of(id).for_each(|(store, _)| line(format_args!("n{id} -.- s{store}")));
        }
        for sink in &graph.sinks {
            for source in graph.sources.iter().filter(|source| source.topic == sink.topic) {
                line(format_args!("n{} ==> n{}", sink.node, source.node));
            }
        }
        text
    }
}

fn external(topic: &TopicName) -> Option<&str> {
    if let TopicName::External(name) = topic { Some(name) } else { None }
}

impl fmt::Display for Topology {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (title, part) in self.0.titled_parts() {
            writeln!(f, "{title}")?;
            for (id, node) in part.nodes.iter().map(|id| (id, &self.0.nodes[*id])) {
                write!(f, "  {id}: {}", node.label)?;
                self.0.stores_of(*id).try_for_each(|(_, store)| write!(f, " [{}]", store.name))?;
                node.parents.iter().enumerate().try_for_each(|(at, parent)| {
                    write!(f, "{} {parent}", if at == 0 { " <-" } else { "," })
                })?;
                writeln!(f)?;
            }
        }
        Ok(())
    }
}

impl fmt::Debug for Topology {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}
