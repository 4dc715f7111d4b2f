//! The sticky assignor: balances tasks over members, and prefers processes that have a task's state.

use std::collections::{BTreeMap, BTreeSet};

use super::stored::{Task, Tasks};
use crate::collect::CollectTree;

/// A member as the assignor sees it.
#[derive(Clone, Copy, Debug)]
pub struct Candidate<'a> {
    /// The member's process id.
    pub process: &'a str,
    /// The member's previous target assignment.
    pub had: &'a Tasks,
}

/// The number of tasks that a member may get. It shrinks as members fill up, so that none is left without.
struct Quota {
    tasks: usize,
    members: usize,
}

impl Quota {
    fn each(&self) -> usize {
        self.tasks.div_ceil(self.members.max(1))
    }

    fn reached(&mut self, count: usize) {
        if count == self.each() {
            (self.tasks, self.members) = (self.tasks - count, self.members.saturating_sub(1));
        }
    }
}

#[derive(Default)]
struct Process {
    members: Vec<usize>,
    tasks: BTreeSet<Task>,
}

impl Process {
    /// Returns the number of tasks per member, in fixed point.
    fn load(&self) -> usize {
        (self.tasks.len() << 16) / self.members.len()
    }
}

struct Assignment {
    targets: Vec<Tasks>,
    process_of: Vec<usize>,
    processes: Vec<Process>,
    /// The load and position of each process.
    by_load: BTreeSet<(usize, usize)>,
    active: Quota,
    total: Quota,
}

impl Assignment {
    fn count(&self, member: usize) -> usize {
        self.targets[member].active.len() + self.targets[member].standby.len()
    }

    fn process(&self, member: usize) -> &Process {
        &self.processes[self.process_of[member]]
    }

    fn give(&mut self, member: usize, task: &Task, is_active: bool) {
        let at = self.process_of[member];
        self.by_load.remove(&(self.processes[at].load(), at));
        self.processes[at].tasks.insert(task.clone());
        self.by_load.insert((self.processes[at].load(), at));
        let target = &mut self.targets[member];
        if is_active { &mut target.active } else { &mut target.standby }.insert(task.clone());
        let count = self.count(member);
        if is_active {
            self.active.reached(count);
        }
        self.total.reached(count);
    }

    /// The least loaded of these members whose process lacks the task, if it has fewer than `quota` tasks.
    fn preferred(&self, members: Option<&Vec<usize>>, task: &Task, quota: usize) -> Option<usize> {
        let free = members?.iter().copied().filter(|member| !self.process(*member).tasks.contains(task));
        free.min_by_key(|member| (self.process(*member).load(), self.count(*member)))
            .filter(|member| self.count(*member) < quota)
    }

    /// The least loaded member of the least loaded process that lacks the task.
    fn least_loaded(&self, task: &Task) -> Option<usize> {
        let process = self
            .by_load
            .iter()
            .map(|(_, at)| &self.processes[*at])
            .find(|process| !process.tasks.contains(task))?;
        process.members.iter().copied().min_by_key(|member| self.count(*member))
    }
}

/// Returns a target assignment for each member. `tasks` maps each task to whether it is stateful.
pub fn assign(members: &[Candidate<'_>], tasks: &BTreeMap<Task, bool>, standbys: usize) -> Vec<Tasks> {
    let (mut names, mut processes) = (BTreeMap::new(), Vec::<Process>::new());
    let (mut ran, mut copied) = (BTreeMap::<&Task, Vec<usize>>::new(), BTreeMap::<&Task, Vec<usize>>::new());
    let mut process_of = Vec::new();
    for (at, member) in members.iter().enumerate() {
        let process = *names.entry(member.process).or_insert_with(|| {
            processes.push(Process::default());
            processes.len() - 1
        });
        processes[process].members.push(at);
        process_of.push(process);
        member.had.active.iter().for_each(|task| ran.entry(task).or_default().push(at));
        member.had.standby.iter().for_each(|task| copied.entry(task).or_default().push(at));
    }
    let stateful = tasks.iter().filter(|(_, has_state)| **has_state).map(|(task, _)| task);
    let copies: Vec<&Task> = stateful
        .flat_map(|task| std::iter::repeat_n(task, standbys.min(processes.len().saturating_sub(1))))
        .collect();
    let mut all = Assignment {
        targets: vec![Tasks::default(); members.len()],
        by_load: (0..processes.len()).map(|at| (0, at)).collect_tree(),
        active: Quota { tasks: tasks.len(), members: members.len() },
        total: Quota { tasks: tasks.len() + copies.len(), members: members.len() },
        process_of,
        processes,
    };
    for (mut left, is_active) in [(tasks.keys().collect(), true), (copies, false)] {
        // In this order, a member keeps the same partition of all subtopologies.
        left.sort_by_key(|&(id, partition)| (*partition, id));
        for earlier in [&ran, &copied] {
            left.retain(|task| {
                let quota = if is_active { all.active.each() } else { all.total.each() };
                all.preferred(earlier.get(task), task, quota)
                    .map(|member| all.give(member, task, is_active))
                    .is_none()
            });
        }
        left.sort();
        for task in left {
            all.least_loaded(task).into_iter().for_each(|member| all.give(member, task, is_active));
        }
    }
    all.targets
}
