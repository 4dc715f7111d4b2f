//! Transactional producers that also commit offsets, inside and outside of their transactions.

use std::time::Duration;

use ottla_chaos_check::{log::Response, offsets::Register};
use ottla_client::{
    Client,
    group::Membership,
    group_admin::Offsets,
    member::GroupChannel,
    transaction::{TransactionError, TransactionalProducer},
};
use ottla_core::env::Env;
use ottla_sim::SimEnv;

use super::{TOPIC, create_topic, producers::Source, random_below};
use crate::{
    plan::SharedPlan,
    workloads::{notebook::Notebook, queue::Queue, target::Target},
};

struct Writer {
    client: Client<SimEnv>,
    source: Source,
    notebook: Notebook,
    /// The writer's current group. It changes now and then, because the first commit of a group is a special
    /// case.
    group: String,
    /// The offset of that group for partition 0.
    register: Register,
    /// The offset in the writer's latest commit.
    value: i64,
}

/// Writes one transaction after the other until its node goes down.
pub(super) async fn write(
    client: Client<SimEnv>,
    plan: SharedPlan,
    queue: Option<Queue>,
    to: Target,
    notebook: Notebook,
) {
    let env = client.env().clone();
    create_topic(&client, &plan, queue.as_ref(), &to).await;
    let source = Source::new(&env, plan, queue, &notebook);
    let group = notebook.client().to_owned();
    let mut writer =
        Writer { client: client.clone(), group, source, notebook, register: Register::default(), value: 0 };
    loop {
        match TransactionalProducer::create(client.clone(), writer.notebook.client(), writer.source.config())
            .await
        {
            Ok(mut producer) => while writer.write_one(&mut producer).await {},
            Err(_) => env.sleep(Duration::from_millis(100)).await,
        }
    }
}

impl Writer {
    fn happens(&self, one_in: u64) -> bool {
        random_below(self.client.env(), one_in) == 0
    }

    fn next_offsets(&mut self) -> Offsets {
        self.value += 1;
        [((TOPIC.to_owned(), 0), self.value)].into()
    }

    /// Writes a transaction, and returns whether the producer can be used again.
    async fn write_one(&mut self, producer: &mut TransactionalProducer<SimEnv>) -> bool {
        producer.begin().expect("no transaction is open");
        let mut places = Vec::new();
        for _ in 0..=random_below(self.client.env(), 2) {
            let mut sent = Vec::new();
            for (record, expected) in self.source.next().await {
                sent.push((producer.post(record).await, expected));
            }
            for (receipt, expected) in sent {
                places.extend(self.source.settle(receipt, expected).await);
            }
        }
        let (mut pending, mut is_sound, mut hides_pending) = (None, true, false);
        if self.happens(2) {
            if self.happens(4) {
                (self.group, self.register) =
                    (format!("{}-{}", self.notebook.client(), self.value), Register::default());
            }
            self.commit_plainly().await;
            let offsets = self.next_offsets();
            is_sound = producer.send_offsets(&Membership::alone(&self.group), &offsets).await.is_ok();
            pending = Some(self.value);
            // A later plain commit would replace the pending offset, and be stable.
            hides_pending = is_sound && self.register.is_certain() && self.has_stable_offset().await;
            self.commit_plainly().await;
            self.read_offset(false).await;
        }
        // Segments roll and compaction runs while the transaction is open.
        if self.happens(12) {
            self.client.env().sleep(Duration::from_millis(random_below(self.client.env(), 2_500))).await;
        }
        let commits = is_sound && !self.happens(3);
        let (outcome, is_usable) =
            match if commits { producer.commit().await } else { producer.abort().await } {
                Ok(()) => (Some(commits), true),
                Err(TransactionError::Abort(_)) => (Some(false), producer.abort().await.is_ok()),
                Err(TransactionError::End(_)) => ((!commits).then_some(false), false),
            };
        match (pending, outcome) {
            // A transaction that commits was still open when its offset was read.
            (Some(value), Some(true)) if hides_pending => self.notebook.found(format!(
                "NOT STABLE: group {} had a stable offset while the offset {value} awaited its transaction",
                self.group
            )),
            (Some(value), Some(true)) => self.register.apply(value),
            (Some(value), None) => self.register.note_unknown(value),
            _ => {}
        }
        if let Some(is_committed) = outcome {
            for (partition, offset) in places {
                self.notebook.received(TOPIC, partition, None, Response::Ended { offset, is_committed });
            }
        }
        if is_usable {
            self.notebook.succeeded();
        }
        self.read_offset(true).await;
        // Some producers are replaced by a new instance.
        is_usable && !self.happens(20)
    }

    /// Sometimes commits an offset outside of any transaction.
    async fn commit_plainly(&mut self) {
        if self.happens(3) {
            let offsets = self.next_offsets();
            match self.client.commit_for(&self.group, &offsets).await {
                Ok(()) => self.register.apply(self.value),
                Err(_) => self.register.note_unknown(self.value),
            }
        }
    }

    /// Reads the group's offset with `require_stable`. `None` if that fails.
    async fn stable_offset(&self) -> Option<Option<i64>> {
        let (mut channel, places) =
            (GroupChannel::new(self.client.clone(), &self.group), [(TOPIC.into(), 0)]);
        let offsets = channel.stable_offsets(&Membership::alone(&self.group), &places).await.ok()?;
        let (position, _) = offsets.into_values().next()?.ok()?;
        Some(Some(position.offset).filter(|offset| 0 <= *offset))
    }

    /// Sometimes asks for a stable offset, and returns whether that request succeeded.
    async fn has_stable_offset(&self) -> bool {
        self.happens(2) && self.stable_offset().await.is_some()
    }

    /// Sometimes reads the group's offset, and checks it.
    async fn read_offset(&self, is_stable: bool) {
        if self.value == 0 || !self.happens(2) {
            return;
        }
        let read = match is_stable {
            true => self.stable_offset().await,
            false => {
                self.client.committed(&self.group).await.ok().map(|offsets| offsets.into_values().next())
            }
        };
        if let Some(Err(violation)) = read.map(|read| self.register.check(&self.group, read, is_stable)) {
            self.notebook.found(violation.into());
        }
    }
}
