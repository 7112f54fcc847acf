//! The background workload for tasks that span shards: the two sides of a contact, and the deletion of a conversation.

use parking_lot::Mutex;
use stentor_client::{
    Client, ClientError, ConversationId, Create, History, Item, Message, Reason, Seq,
    rpc::{ContactState, DeleteConversationRequest, conversations},
};

use super::{Cluster, call, connect, user};
use crate::{oracle::Outcome, workload::Dice};

const USERS: [&str; 2] = ["dan", "dot"];

/// Two users, and a group of theirs that the first one deletes.
pub(super) struct AcrossShards {
    clients: [Client; 2],
    group: ConversationId,
    last_seq: Seq,
    deleted: Mutex<bool>,
}

impl AcrossShards {
    pub(super) async fn begin(cluster: &Cluster, seed: u64) -> Result<Self, ClientError> {
        let clients = [connect(cluster, USERS[0], 0).await?, connect(cluster, USERS[1], 1).await?];
        let group = ConversationId::new(format!("deleted-{seed:x}")).map_err(|e| ClientError::Config(e.to_string()))?;
        clients[0].create_conversation(Create::group([user(USERS[1])]).id(group.clone())).await?;
        let last_seq = clients[1].send(&group, Message::text("deleted with its conversation")).await?.seq;
        Ok(Self { clients, group, last_seq, deleted: Mutex::default() })
    }

    pub(super) async fn run(&self, mut dice: Dice) {
        let (first, second) = (self.change_contact(0, dice.fork("first")), self.change_contact(1, dice.fork("second")));
        tokio::join!(first, second, self.delete(dice.fork("delete")));
    }

    /// The two users' calls cross at random.
    async fn change_contact(&self, side: usize, mut dice: Dice) {
        let (client, other) = (&self.clients[side], user(USERS[1 - side]));
        for _ in 0..5 {
            let change = dice.below(5);
            let made = async {
                match change {
                    0..2 => client.request_contact(&other).await,
                    2 => client.remove_contact(&other).await,
                    answer => client.answer_contact(&other, answer == 3).await,
                }
            };
            call(&mut dice, 4_000, Box::pin(made)).await;
        }
    }

    async fn delete(&self, mut dice: Dice) {
        let mut request = DeleteConversationRequest::default();
        request.conversation = self.group.to_string();
        let outcome = call(&mut dice, 14_000, self.clients[0].call::<conversations::Delete>(request)).await;
        *self.deleted.lock() = matches!(outcome, Outcome::Acknowledged(_));
    }

    /// The rules that do not hold yet.
    pub(super) async fn broken(&self) -> Result<Vec<String>, ClientError> {
        use ContactState::{Contact, Incoming, Outgoing};
        let mut states = Vec::new();
        for client in &self.clients {
            states.push(client.contacts("", 0).await?.contacts.first().map(|contact| contact.state()));
        }
        let mirrors = [[Contact, Contact], [Incoming, Outgoing], [Outgoing, Incoming]].map(|pair| pair.map(Some));
        let is_mirrored = states == [None, None] || mirrors.iter().any(|pair| states == pair);
        let contact = (!is_mirrored).then(|| format!("contact: the two sides have {states:?}"));
        let is_deleted = *self.deleted.lock();
        let deletion = if is_deleted { self.reuse_id().await? } else { None };
        Ok(contact.into_iter().chain(deletion).collect())
    }

    /// A finished deletion frees the id. The next conversation with it repeats no seq and inherits no event.
    async fn reuse_id(&self) -> Result<Option<String>, ClientError> {
        match self.clients[1].create_conversation(Create::group([]).id(self.group.clone())).await {
            // An earlier round may have created it. The checks below fail if it is still the old one.
            Err(ClientError::Refused(refusal)) if refusal.reason == Reason::AlreadyExists.code() => {}
            other => drop(other?),
        }
        let page = self.clients[1].history(&self.group, History::after(Seq(0)).linearizable()).await?;
        let is_old = |item: &Item| matches!(item, Item::Event(event) if event.seq <= self.last_seq);
        let is_listed = !self.clients[0].list("", 0).await?.conversations.is_empty();
        let is_broken = is_listed || page.items.iter().any(is_old);
        Ok(is_broken.then(|| "deletion: the old conversation or its seqs are still there".into()))
    }
}
