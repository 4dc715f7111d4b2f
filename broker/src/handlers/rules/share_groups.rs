//! Rules for the offsets of share groups.

use ottla_core::{
    acl::{Operation::*, ResourceType::*},
    errors::ErrorCode,
};
use ottla_net::messages::generated::{
    self as m, alter_share_group_offsets as alter, delete_share_group_offsets as delete,
    describe_share_group_offsets as offsets,
};

use super::{Error, Refusable, Rule, each, prepend, sift};
use crate::handlers::caller::Caller;

refusable! {
    alter_share_group_offsets: AlterShareGroupOffsetsRequest => AlterShareGroupOffsetsResponse { error_message },
    delete_share_group_offsets: DeleteShareGroupOffsetsRequest => DeleteShareGroupOffsetsResponse { error_message },
}

fn offsets_group_error(
    entry: &offsets::request::DescribeShareGroupOffsetsRequestGroup,
    error: &Error,
) -> offsets::response::DescribeShareGroupOffsetsResponseGroup {
    offsets::response::DescribeShareGroupOffsetsResponseGroup {
        group_id: entry.group_id.clone(),
        topics: Vec::new(),
        error_code: error.code,
        error_message: error.message.clone(),
    }
}

fn offsets_topic_error(
    entry: &offsets::request::DescribeShareGroupOffsetsRequestTopic,
    error: &Error,
) -> offsets::response::DescribeShareGroupOffsetsResponseTopic {
    let partitions =
        entry.partitions.iter().map(|index| offsets::response::DescribeShareGroupOffsetsResponsePartition {
            partition_index: *index,
            start_offset: -1,
            error_code: error.code,
            ..Default::default()
        });
    offsets::response::DescribeShareGroupOffsetsResponseTopic {
        topic_name: entry.topic_name.clone(),
        partitions: partitions.collect(),
        ..Default::default()
    }
}

impl Refusable for offsets::DescribeShareGroupOffsetsRequest {
    type Response = offsets::DescribeShareGroupOffsetsResponse;

    fn refused(&self, error: &Error) -> Self::Response {
        Self::Response { groups: each(&self.groups, error, offsets_group_error), ..Default::default() }
    }
}

impl Rule for offsets::DescribeShareGroupOffsetsRequest {
    /// `denied` gets an entry for each group: its error, or its forbidden topics.
    fn admit(&mut self, caller: &Caller<'_>, denied: &mut Self::Response) -> Result<(), ErrorCode> {
        self.groups.retain_mut(|group| {
            let code = caller.require(Describe, Group, &group.group_id).err().unwrap_or(ErrorCode::None);
            let mut entry = offsets_group_error(group, &code.into());
            if let Some(topics) = group.topics.as_mut().filter(|_| code.is_none()) {
                entry.topics = sift(
                    topics,
                    |topic| caller.require(Describe, Topic, &topic.topic_name),
                    offsets_topic_error,
                );
            }
            denied.groups.push(entry);
            code.is_none()
        });
        Ok(())
    }

    fn complete(&self, caller: &Caller<'_>, denied: Self::Response, response: &mut Self::Response) {
        let mut handled = std::mem::take(&mut response.groups).into_iter();
        for entry in denied.groups {
            let Some(mut group) = (entry.error_code == 0).then(|| handled.next()).flatten() else {
                response.groups.push(entry);
                continue;
            };
            group.topics.retain(|topic| caller.sees(&topic.topic_name));
            if group.error_code == 0 {
                group.topics.extend(entry.topics);
            }
            response.groups.push(group);
        }
    }
}

fn alter_error(
    entry: &alter::request::AlterShareGroupOffsetsRequestTopic,
    error: &Error,
) -> alter::response::AlterShareGroupOffsetsResponseTopic {
    let partitions =
        entry.partitions.iter().map(|asked| alter::response::AlterShareGroupOffsetsResponsePartition {
            partition_index: asked.partition_index,
            error_code: error.code,
            error_message: error.message.clone(),
        });
    alter::response::AlterShareGroupOffsetsResponseTopic {
        topic_name: entry.topic_name.clone(),
        partitions: partitions.collect(),
        ..Default::default()
    }
}

impl Rule for alter::AlterShareGroupOffsetsRequest {
    fn admit(&mut self, caller: &Caller<'_>, denied: &mut Self::Response) -> Result<(), ErrorCode> {
        caller.require(Read, Group, &self.group_id)?;
        denied.responses =
            sift(&mut self.topics, |entry| caller.require(Read, Topic, &entry.topic_name), alter_error);
        Ok(())
    }

    fn complete(&self, caller: &Caller<'_>, denied: Self::Response, response: &mut Self::Response) {
        if response.error_code != 0 {
            return caller.changed(Group, &self.group_id, "", response.error_code);
        }
        for (asked, topic) in self.topics.iter().zip(&response.responses) {
            for (asked, result) in asked.partitions.iter().zip(&topic.partitions) {
                let detail = format!("{}-{}={}", topic.topic_name, asked.partition_index, asked.start_offset);
                caller.changed(Group, &self.group_id, &detail, result.error_code);
            }
        }
        prepend(&mut response.responses, denied.responses);
    }
}

fn delete_error(
    entry: &delete::request::DeleteShareGroupOffsetsRequestTopic,
    error: &Error,
) -> delete::response::DeleteShareGroupOffsetsResponseTopic {
    delete::response::DeleteShareGroupOffsetsResponseTopic {
        topic_name: entry.topic_name.clone(),
        error_code: error.code,
        error_message: error.message.clone(),
        ..Default::default()
    }
}

impl Rule for delete::DeleteShareGroupOffsetsRequest {
    fn admit(&mut self, caller: &Caller<'_>, denied: &mut Self::Response) -> Result<(), ErrorCode> {
        caller.require(Delete, Group, &self.group_id)?;
        denied.responses =
            sift(&mut self.topics, |entry| caller.require(Read, Topic, &entry.topic_name), delete_error);
        Ok(())
    }

    fn complete(&self, caller: &Caller<'_>, denied: Self::Response, response: &mut Self::Response) {
        if response.error_code != 0 {
            return caller.changed(Group, &self.group_id, "", response.error_code);
        }
        for topic in &response.responses {
            caller.changed(Group, &self.group_id, &topic.topic_name, topic.error_code);
        }
        response.responses.extend(denied.responses);
    }
}
