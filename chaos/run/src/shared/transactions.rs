//! Transactional producers that also commit offsets, inside and outside of their transactions.

use std::time::Duration;

use ottla_chaos_check::{log::Response, offsets::Register};
use ottla_client::{
    Client,
    group::Membership,
    group_admin::Offsets,
    transaction::{TransactionError, TransactionalProducer},
};
use ottla_core::env::Env;
use ottla_sim::SimEnv;

use super::{TOPIC, create_topic, draw, producers::Source};
use crate::{notebook::Notebook, plan::SharedPlan};

struct Writer {
    client: Client<SimEnv>,
    source: Source,
    notebook: Notebook,
    /// The offset of its group, which has the client's name, for partition 0.
    register: Register,
    /// The value of its latest commit.
    value: i64,
}

/// Writes one transaction after the other until its node goes down.
pub(super) async fn write(client: Client<SimEnv>, plan: SharedPlan, replicas: i16, notebook: Notebook) {
    let env = client.env().clone();
    create_topic(&client, &plan, replicas).await;
    let source = Source::new(&env, plan, &notebook);
    let mut writer =
        Writer { client: client.clone(), source, notebook, register: Register::default(), value: 0 };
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
        draw(self.client.env(), one_in) == 0
    }

    fn next_offsets(&mut self) -> Offsets {
        self.value += 1;
        [((TOPIC.to_owned(), 0), self.value)].into()
    }

    /// Writes a transaction, and says whether its producer can go on.
    async fn write_one(&mut self, producer: &mut TransactionalProducer<SimEnv>) -> bool {
        producer.begin().expect("no transaction is open");
        let mut places = Vec::new();
        for _ in 0..=draw(self.client.env(), 2) {
            let mut sent = Vec::new();
            for (record, expected) in self.source.next().await {
                sent.push((producer.post(record).await, expected));
            }
            for (receipt, expected) in sent {
                places.extend(self.source.settle(receipt, expected).await);
            }
        }
        let (mut pending, mut is_sound) = (None, true);
        if self.happens(2) {
            self.commit_plainly().await;
            let offsets = self.next_offsets();
            is_sound =
                producer.send_offsets(&Membership::alone(self.notebook.client()), &offsets).await.is_ok();
            pending = Some(self.value);
            self.commit_plainly().await;
            self.read_offset(false).await;
        }
        // Segments roll and compaction runs while the transaction is open.
        if self.happens(12) {
            self.client.env().sleep(Duration::from_millis(draw(self.client.env(), 2_500))).await;
        }
        let commits = is_sound && !self.happens(3);
        let (outcome, goes_on) = match if commits { producer.commit().await } else { producer.abort().await }
        {
            Ok(()) => (Some(commits), true),
            Err(TransactionError::Abort(_)) => (Some(false), producer.abort().await.is_ok()),
            Err(TransactionError::End(_)) => ((!commits).then_some(false), false),
        };
        match (pending, outcome) {
            (Some(value), Some(true)) => self.register.apply(value),
            (Some(value), None) => self.register.doubt(value),
            _ => {}
        }
        if let Some(is_committed) = outcome {
            for (partition, offset) in places {
                self.notebook.received(TOPIC, partition, None, Response::Ended { offset, is_committed });
            }
        }
        if goes_on {
            self.notebook.succeeded();
        }
        self.read_offset(true).await;
        // Some producers are replaced by a new instance.
        goes_on && !self.happens(20)
    }

    /// Sometimes commits an offset outside of any transaction.
    async fn commit_plainly(&mut self) {
        if self.happens(3) {
            let offsets = self.next_offsets();
            match self.client.commit_for(self.notebook.client(), &offsets).await {
                Ok(()) => self.register.apply(self.value),
                Err(_) => self.register.doubt(self.value),
            }
        }
    }

    /// Sometimes reads the group's offset, and checks it.
    async fn read_offset(&self, is_stable: bool) {
        if self.value == 0 || !self.happens(2) {
            return;
        }
        let group = self.notebook.client();
        let read = if is_stable {
            self.client.stable_offsets(group).await
        } else {
            self.client.committed(group).await
        };
        let checked = read.map(|offsets| self.register.check(group, offsets.into_values().next(), is_stable));
        if let Ok(Err(violation)) = checked {
            self.notebook.found(violation);
        }
    }
}
