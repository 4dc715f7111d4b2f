//! The state machines, driven by golden scripts and by generated schedules.

mod classic;
mod consumers;
mod controller;
mod golden;
mod group;
mod health;
mod light_checkpoints;
mod quorum;
mod raft;
mod remote;
mod replica;
mod share;
mod small_logs;
mod streams;
mod transaction;
mod transitions;
