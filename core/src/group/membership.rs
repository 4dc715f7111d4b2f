//! Routes join, sync, heartbeat and leave requests to classic and consumer groups.

use std::sync::Arc;

use super::{
    FULL, GroupCoordinator, Live, Out, Stored,
    classic::ClassicGroup,
    consumer,
    member::State,
    messages::{Answer, Beaten, Heartbeat, Identity, Join, Joined, Refused, Sync, Synced},
    stored,
};
use crate::{
    controller::Image,
    errors::ErrorCode,
    shard::{Now, Ticket},
    situations::{Situation, reached},
};

impl GroupCoordinator {
    /// Whether this coordinator has reached its share of `ottla.groups.max`.
    pub fn is_full(&self) -> bool {
        self.config.groups_max <= self.groups.len() + self.share_groups.len()
    }

    /// Changes the default of `group.consumer.assignment.interval.ms`, also for existing groups.
    pub fn set_assignment_interval(&mut self, ms: i64) {
        self.config.consumer.assignment_interval_ms = ms;
    }

    pub(super) fn join(&mut self, now: Now, ticket: Ticket, name: String, join: Join, out: &mut Out<'_>) {
        let refused = |code: ErrorCode| Joined::refused(code, &join.member);
        if name.is_empty() {
            return out.reply(ticket, refused(ErrorCode::InvalidGroupId));
        }
        if !(self.config.session_min_ms..=self.config.session_max_ms).contains(&join.session_timeout_ms) {
            return out.reply(ticket, refused(ErrorCode::InvalidSessionTimeout));
        }
        match self.groups.get(&name) {
            Some(Live::Classic(_)) => {}
            Some(Live::Consumers(_) | Live::Streams(_)) if self.is_empty(&name) => {
                if !join.member.is_empty() {
                    return out.reply(ticket, refused(ErrorCode::UnknownMemberId));
                }
                if join.protocols.is_empty() || join.protocol_type.is_empty() {
                    return out.reply(ticket, refused(ErrorCode::InconsistentGroupProtocol));
                }
                out.decision.records.extend(self.tombstones(&name));
                self.stored.remove(&name);
                self.begin(&name, Live::Classic(Box::new(ClassicGroup::new(&name, now))));
            }
            Some(Live::Streams(_)) => {
                return out.reply(ticket, refused(ErrorCode::InconsistentGroupProtocol));
            }
            Some(Live::Consumers(_)) if self.config.consumer.migration.is_disabled() => {
                return out.reply(ticket, Joined::refused(ErrorCode::InconsistentGroupProtocol, ""));
            }
            Some(Live::Consumers(_)) => {
                let before = self.before(&name);
                let joined = self.with_consumers(&name, now, out, |group| group.join(&join, &join.image));
                let joined = joined.unwrap_or(Err(ErrorCode::UnknownMemberId));
                let joined = joined.unwrap_or_else(|code| Joined::refused(code, ""));
                out.reply(ticket, joined);
                self.downgrade(now, &name, before, out);
                return;
            }
            None => {
                if !join.member.is_empty() {
                    return out.reply(ticket, refused(ErrorCode::UnknownMemberId));
                }
                if self.is_full() {
                    return out.reply(ticket, refused(ErrorCode::GroupMaxSizeReached));
                }
                self.begin(&name, Live::Classic(Box::new(ClassicGroup::new(&name, now))));
            }
        }
        self.with(&name, |config, group| group.join(config, now, ticket, join, out));
    }

    pub(super) fn heartbeat(
        &mut self,
        now: Now,
        name: &str,
        who: &Identity,
        image: &Arc<Image>,
        out: &mut Out<'_>,
    ) -> ErrorCode {
        if name.is_empty() {
            return ErrorCode::InvalidGroupId;
        }
        let before = if self.lacks_metadata(name) { self.before(name) } else { None };
        let beaten = self.with_consumers(name, now, out, |group| group.classic_heartbeat(who, image));
        self.downgrade(now, name, before, out);
        let result = beaten.or_else(|| self.with(name, |_, group| group.heartbeat(now, who)));
        self.code(result.unwrap_or(Err(ErrorCode::UnknownMemberId)))
    }

    pub(super) fn sync(&mut self, now: Now, ticket: Ticket, name: &str, sync: Sync, out: &mut Out<'_>) {
        if name.is_empty() {
            return out.reply(ticket, Synced::refused(ErrorCode::InvalidGroupId));
        }
        let synced = self.with_consumers(name, now, out, |group| group.sync(&sync, &sync.image));
        if let Some(synced) = synced {
            return out.reply(ticket, synced.unwrap_or_else(Synced::refused));
        }
        if self.with(name, |_, group| group.sync(now, ticket, sync, out)).is_none() {
            out.reply(ticket, Synced::refused(ErrorCode::UnknownMemberId));
        }
    }

    pub(super) fn code(&mut self, result: Result<(), ErrorCode>) -> ErrorCode {
        let code = result.err().unwrap_or(ErrorCode::None);
        let is_fenced = matches!(
            code,
            ErrorCode::FencedInstanceId | ErrorCode::UnknownMemberId | ErrorCode::IllegalGeneration
        );
        self.counts.fenced += u64::from(is_fenced);
        if is_fenced {
            reached(Situation::GenerationFenced);
        }
        code
    }

    pub(super) fn leave(
        &mut self,
        now: Now,
        name: &str,
        members: &[(String, Option<String>)],
        out: &mut Out<'_>,
    ) -> Answer {
        if name.is_empty() {
            return Answer::Leave(ErrorCode::InvalidGroupId, Vec::new());
        }
        let before = self.before(name);
        let expelled = self.with_consumers(name, now, out, |group| group.remove_members(members));
        if let Some(codes) = expelled {
            self.downgrade(now, name, before, out);
            return Answer::Leave(ErrorCode::None, codes);
        }
        let left = self.with(name, |config, group| {
            let codes: Vec<ErrorCode> = members
                .iter()
                .map(|(member, instance)| {
                    group.leave(member, instance.as_deref(), out).err().unwrap_or(ErrorCode::None)
                })
                .collect();
            if codes.contains(&ErrorCode::None) {
                group.left(config, now, out);
            }
            codes
        });
        let codes = left.unwrap_or_else(|| vec![ErrorCode::UnknownMemberId; members.len()]);
        Answer::Leave(ErrorCode::None, codes)
    }

    /// Handles ConsumerGroupHeartbeat. The first member's heartbeat creates the group.
    pub(super) fn consumer_heartbeat(
        &mut self,
        now: Now,
        name: &str,
        beat: &Heartbeat,
        out: &mut Out<'_>,
    ) -> Result<Beaten, Refused> {
        let step = |group: &mut consumer::Group<'_>| match beat.epoch {
            0.. => group.heartbeat(beat),
            _ => group.leave(beat),
        };
        let answer = match self.groups.get(name) {
            Some(Live::Consumers(_)) => {
                let before = self.before(name);
                let answer = self.with_consumers(name, now, out, step);
                self.downgrade(now, name, before, out);
                answer.unwrap_or_else(|| Refused::not_found(format!("Group {name} not found.")))
            }
            Some(Live::Streams(_)) => Err(self.no_group_of_kind(name, "consumer")),
            Some(Live::Classic(_)) | None if beat.epoch != 0 => Err(self.no_group_of_kind(name, "consumer")),
            // Pending member ids do not count as members, so only the state matters.
            Some(Live::Classic(group)) if group.state() != State::Empty => self.upgrade(now, name, beat, out),
            None if self.is_full() => Refused::new(ErrorCode::GroupMaxSizeReached, FULL),
            Some(Live::Classic(_)) | None => self.begin_consumers(now, name, beat, |_| {}, out),
        };
        if let Err(refused) = &answer {
            let fenced =
                [ErrorCode::UnknownMemberId, ErrorCode::FencedInstanceId, ErrorCode::FencedMemberEpoch];
            self.counts.fenced += u64::from(fenced.contains(&refused.code));
        }
        answer
    }

    /// Creates a consumer group from its first heartbeat. `prepare` adds the existing members of an upgraded
    /// group. If the heartbeat is rejected, any existing group is left unchanged.
    pub(super) fn begin_consumers(
        &mut self,
        now: Now,
        name: &str,
        beat: &Heartbeat,
        prepare: impl FnOnce(&mut consumer::Group<'_>),
        out: &mut Out<'_>,
    ) -> Result<Beaten, Refused> {
        let mut stored = Box::<stored::Stored>::default();
        let (mut live, mut records) = (consumer::Live::new(), self.tombstones(name));
        let mut group = consumer::Group {
            name,
            stored: &mut stored,
            live: &mut live,
            config: &self.config,
            now,
            records: &mut records,
        };
        prepare(&mut group);
        let beaten = group.heartbeat(beat)?;
        out.decision.records.append(&mut records);
        // Fail the requests that are parked in the old group. An empty group has none.
        if let Some(Live::Classic(group)) = self.groups.get_mut(name) {
            group.fail_parked_requests(out);
        }
        self.news = Some(super::log_message(name, format_args!("epoch {} begins", stored.target_epoch)));
        self.stored.insert(name.to_owned(), Stored::Consumers(stored));
        self.begin(name, Live::Consumers(Box::new(live)));
        self.counts.rebalances += 1;
        Ok(beaten)
    }
}
