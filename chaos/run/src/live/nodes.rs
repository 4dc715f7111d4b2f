//! Runs nodes as operating system processes.

use std::{
    collections::BTreeMap,
    fs::{self, OpenOptions},
    net::TcpListener,
    os::unix::process::CommandExt,
    path::PathBuf,
    process::{Child, Command, Stdio},
};

use rustix::process::{Pid, Signal, kill_process};

use super::{Options, hosts::Hosts};
use crate::{common::settings::settings, faults::action::ClientLinks, plan::Plan};

pub(super) struct Nodes {
    plan: Plan,
    binary: PathBuf,
    dir: PathBuf,
    hosts: Option<Hosts>,
    /// The client address and the controller address of each node.
    addresses: BTreeMap<usize, (String, String)>,
    processes: BTreeMap<usize, Child>,
    /// A violation for each process that exited unexpectedly.
    ended: Vec<String>,
}

impl Nodes {
    pub(super) fn new(plan: &Plan, options: &Options) -> Result<Nodes, String> {
        let dir = options.dir.join("nodes");
        let failed = |e| format!("{}: {e}", dir.display());
        if dir.exists() {
            fs::remove_dir_all(&dir).map_err(failed)?;
        }
        fs::create_dir_all(&dir).map_err(failed)?;
        let hosts = if options.hosts { Some(Hosts::new(plan.nodes)?) } else { None };
        // The ports stay bound until all are chosen, so that none is chosen twice.
        let mut listeners = Vec::new();
        let mut addresses_of = |node: usize| -> Result<(String, String), String> {
            match &hosts {
                Some(_) => Ok(["9092", "9093"].map(|port| format!("{}:{port}", Hosts::address(node))).into()),
                None => Ok((free_address(&mut listeners)?, free_address(&mut listeners)?)),
            }
        };
        let addresses = (1..=plan.nodes).map(|node| Ok((node, addresses_of(node)?)));
        let addresses = addresses.collect::<Result<_, String>>()?;
        let (plan, binary) = (plan.clone(), options.binary.clone());
        Ok(Nodes { plan, binary, dir, hosts, addresses, processes: BTreeMap::new(), ended: Vec::new() })
    }

    pub(super) fn bootstrap(&self) -> String {
        self.addresses.values().map(|(clients, _)| clients.as_str()).collect::<Vec<_>>().join(",")
    }

    pub(super) fn start(&mut self, node: usize) -> Result<(), String> {
        if self.is_up(node) {
            return Ok(());
        }
        let mut command = match &self.hosts {
            Some(_) => {
                let mut command = Command::new("ip");
                command.args(["netns", "exec", &Hosts::name(node)]).arg(&self.binary);
                command
            }
            None => Command::new(&self.binary),
        };
        // The node must not outlive a run that is killed. If it is paused then, the kernel resumes its orphaned process group.
        command.args(["serve", "--ends-with", &std::process::id().to_string()]).process_group(0);
        let mut all = settings(&self.plan, node, |node| self.addresses[&node].clone());
        all.push(("log.dirs", self.dir.join(format!("node-{node}")).display().to_string()));
        for (name, value) in all {
            command.arg("--set").arg(format!("{name}={value}"));
        }
        let file = self.dir.join(format!("node-{node}.log"));
        let log = OpenOptions::new().create(true).append(true).open(&file);
        let log = log.map_err(|e| format!("{}: {e}", file.display()))?;
        let errors = log.try_clone().map_err(|e| format!("{}: {e}", file.display()))?;
        let child = command.stdin(Stdio::null()).stdout(log).stderr(errors).spawn();
        let child = child.map_err(|e| format!("{} does not start: {e}", self.binary.display()))?;
        self.processes.insert(node, child);
        Ok(())
    }

    pub(super) fn is_up(&mut self, node: usize) -> bool {
        let Some(child) = self.processes.get_mut(&node) else { return false };
        let Ok(Some(status)) = child.try_wait() else { return true };
        self.processes.remove(&node);
        // A graceful shutdown exits with success.
        if !status.success() {
            self.ended.push(format!(
                "PANIC: the process of node {node} ended by itself: {status}; its log is in {}",
                self.dir.display()
            ));
        }
        false
    }

    /// Returns the violation for the first process that exited unexpectedly.
    pub(super) fn first_ended(&mut self) -> Option<String> {
        self.ended = self.ended();
        self.ended.first().cloned()
    }

    /// Takes the violations for the processes that exited unexpectedly.
    pub(super) fn ended(&mut self) -> Vec<String> {
        for node in 1..=self.plan.nodes {
            self.is_up(node);
        }
        std::mem::take(&mut self.ended)
    }

    /// Kills a process, and waits for it to exit.
    pub(super) fn kill(&mut self, node: usize) {
        if !self.is_up(node) {
            return;
        }
        if let Some(mut child) = self.processes.remove(&node) {
            // The process may have exited just now, so errors are ignored.
            let _ = child.kill();
            let _ = child.wait();
        }
    }

    /// Asks a process to shut down gracefully.
    pub(super) fn terminate(&self, node: usize) {
        self.signal(node, Signal::TERM);
    }

    pub(super) fn pause(&self, node: usize, is_paused: bool) {
        self.signal(node, if is_paused { Signal::STOP } else { Signal::CONT });
    }

    fn signal(&self, node: usize, signal: Signal) {
        let pid = self.processes.get(&node).and_then(|child| Pid::from_raw(child.id() as i32));
        if let Some(pid) = pid {
            // The process may have exited already, so an error is ignored.
            let _ = kill_process(pid, signal);
        }
    }

    pub(super) fn block(&mut self, from: usize, to: usize, is_blocked: bool) -> Result<(), String> {
        match &mut self.hosts {
            Some(hosts) => hosts.block(Some(from), Some(to), is_blocked),
            None => Err("blocking a link needs --hosts".into()),
        }
    }

    pub(super) fn block_clients(&mut self, links: ClientLinks, is_blocked: bool) -> Result<(), String> {
        let Some(hosts) = &mut self.hosts else { return Err("blocking a link needs --hosts".into()) };
        if links.outward {
            hosts.block(Some(links.node), None, is_blocked)?;
        }
        if links.inward {
            hosts.block(None, Some(links.node), is_blocked)?;
        }
        Ok(())
    }

    pub(super) fn heal(&mut self) -> Result<(), String> {
        self.hosts.as_mut().map_or(Ok(()), Hosts::heal)
    }

    /// Kills all processes.
    pub(super) fn end(&mut self) {
        (1..=self.plan.nodes).for_each(|node| self.kill(node));
    }
}

impl Drop for Nodes {
    fn drop(&mut self) {
        self.end();
    }
}

/// An address of this machine that is free once `listeners` is dropped.
fn free_address(listeners: &mut Vec<TcpListener>) -> Result<String, String> {
    let failed = |e: std::io::Error| format!("no port is free: {e}");
    let listener = TcpListener::bind("127.0.0.1:0").map_err(failed)?;
    let address = listener.local_addr().map_err(failed)?;
    listeners.push(listener);
    Ok(address.to_string())
}
