//! Routes an application's requests. Those about encrypted conversations are rewritten, so that no content reaches the server,
//! and those of `stentor.device.v1` are answered here. All others pass unchanged.

mod erases;
mod files;
mod posts;
mod reads;
mod search;
#[cfg(test)]
mod tests;

use futures_util::{FutureExt, future::BoxFuture};
use prost::Message;
use stentor_proto::{
    method::{
        self, Method, conversations, encryption, files as file_methods, messages, search as search_methods, users,
    },
    reason::Reason,
    v1::{self, request::Call, response},
};

use self::erases::Erasing;
use crate::{Device, Error, Result, pb, vault};

const LOCAL: &str = "/stentor.device.v1.";

type Reply<'d> = BoxFuture<'d, Result<response::Result>>;

impl Device {
    /// Makes one attempt of a request. The caller retries as the method's retry class allows, with the same client id.
    pub async fn call(&self, call: Call) -> Result<response::Result> {
        let erasing = Erasing::of(&call);
        let outcome = self.attempt(call).await;
        if let Some(request) = erasing.and_then(|erasing| erasing.after(&outcome)) {
            // The outcome stands if the store fails. The next read of the log erases the copies too.
            let _ = self.forget(request).await;
        }
        outcome
    }

    async fn attempt(&self, call: Call) -> Result<response::Result> {
        let again = (!self.plain.lock().is_empty()).then(|| call.clone());
        match (self.dispatch(call).await, again) {
            // A conversation has become encrypted since the server reported it as plain.
            (Err(error), Some(call)) if error.is(Reason::EncryptionRequired) => {
                self.plain.lock().clear();
                self.dispatch(call).await
            }
            (result, _) => result,
        }
    }

    fn dispatch(&self, call: Call) -> Reply<'_> {
        if let Call::Rpc(rpc) = &call
            && let Some(name) = rpc.method.strip_prefix(LOCAL)
        {
            return self.keys(name, &rpc.request).unwrap_or_else(|| self.driver(name, &rpc.request));
        }
        match method::path_of(&call).unwrap_or_default() {
            conversations::Create::PATH => route::<conversations::Create, _>(call, |it| self.create(it)),
            conversations::Show::PATH => route::<conversations::Show, _>(call, |it| self.show(it)),
            conversations::List::PATH => route::<conversations::List, _>(call, |it| self.list(it)),
            conversations::Inbox::PATH => route::<conversations::Inbox, _>(call, |it| self.inbox(it)),
            encryption::Enable::PATH => route::<encryption::Enable, _>(call, |it| self.enable(it)),
            messages::Send::PATH => route::<messages::Send, _>(call, |it| self.send_any(it)),
            messages::SendBatch::PATH => route::<messages::SendBatch, _>(call, |it| self.send_batch(it)),
            messages::Edit::PATH => route::<messages::Edit, _>(call, |it| self.edit(it)),
            messages::React::PATH => route::<messages::React, _>(call, |it| self.react(it)),
            messages::Vote::PATH => route::<messages::Vote, _>(call, |it| self.vote(it)),
            messages::EndPoll::PATH => route::<messages::EndPoll, _>(call, |it| self.end_poll(it)),
            messages::Schedule::PATH => route::<messages::Schedule, _>(call, |it| self.schedule(it)),
            messages::Signal::PATH => route::<messages::Signal, _>(call, |it| self.signal(it)),
            messages::History::PATH => route::<messages::History, _>(call, |it| self.history(it)),
            messages::ListReactions::PATH => route::<messages::ListReactions, _>(call, |it| self.list_reactions(it)),
            users::SetView::PATH => route::<users::SetView, _>(call, |it| self.set_view(it)),
            search_methods::Messages::PATH => route::<search_methods::Messages, _>(call, |it| self.search(it)),
            file_methods::Get::PATH => route::<file_methods::Get, _>(call, |it| self.get_files(it)),
            file_methods::List::PATH => route::<file_methods::List, _>(call, |it| self.list_files(it)),
            file_methods::Copy::PATH => route::<file_methods::Copy, _>(call, |it| self.copy_file(it)),
            _ => self.context.host.call(call),
        }
    }

    fn keys(&self, name: &str, request: &[u8]) -> Option<Reply<'_>> {
        let (context, identity) = (&self.context, &self.identity);
        Some(match name.strip_prefix("Keys/")? {
            "GetStatus" => local(request, |it| identity.get_status(context, it)),
            "Approve" => local(request, |it| identity.approve(context, it)),
            "CreateRecoveryKey" => local(request, |it| identity.create_recovery_key(context, it)),
            "Recover" => local(request, |it| identity.recover(context, it)),
            "ReplaceUserKey" => local(request, |it| identity.replace_user_key(context, it)),
            "SyncArchive" => local(request, |it| async move {
                // A device that signs out next has the only copy of its latest messages.
                self.settle().await?;
                identity.sync_archive(context, it).await
            }),
            "CountUnarchived" => local(request, |_: pb::CountUnarchivedRequest| self.count_unarchived()),
            "SyncResends" => local(request, |it| self.sync_resends(it)),
            "ListWaiting" => {
                local(request, |it: pb::ConversationRequest| async move { self.list_waiting(&it.conversation).await })
            }
            "GetSafetyNumber" => local(request, |it| identity.get_safety_number(context, it)),
            "Trust" => local(request, |it| identity.trust(context, it)),
            "ListWarnings" => local(request, |it| identity.list_warnings(context, it)),
            "DismissWarning" => local(request, |it| identity.dismiss_warning(context, it)),
            "ListMembers" => local(request, |it: pb::ConversationRequest| async move {
                let mut locked = self.lock(&self.required(&it.conversation).await?.conversation).await?;
                let result = locked.group.members(context, identity).await;
                locked.release(result)
            }),
            "ResetGroup" => local(request, |it: pb::ConversationRequest| async move {
                let mut locked = self.lock(&self.required(&it.conversation).await?.conversation).await?;
                let result = locked.group.reset(context, identity).await;
                locked.release(result).map(|()| pb::Done {})
            }),
            _ => return None,
        })
    }

    fn driver(&self, name: &str, request: &[u8]) -> Reply<'_> {
        let (context, identity) = (&self.context, &self.identity);
        match name {
            "Driver/Maintain" => local(request, |it| self.maintain(it)),
            "Driver/Forget" => local(request, |it| self.forget(it)),
            "Driver/IsEncrypted" => local(request, |it: pb::ConversationRequest| async move {
                Ok(pb::IsEncryptedResponse { encrypted: self.encrypted(&it.conversation).await?.is_some() })
            }),
            "Driver/AddFile" => local(request, |it: pb::AddFileRequest| async move {
                vault::add_upload(context, &it.conversation, it.file.unwrap_or_default()).await.map(|()| pb::Done {})
            }),
            "Driver/EncryptSignal" => local(request, |it| self.encrypt_signal(it)),
            "Driver/DecryptSignal" => local(request, |it: pb::DeviceSignal| async move {
                let mut locked = self.lock(&self.required(&it.conversation).await?.conversation).await?;
                let result = locked.group.decrypt_signal(context, identity, it).await;
                locked.release(result)
            }),
            "Driver/GetCallKey" => local(request, |it: pb::GetCallKeyRequest| async move {
                let mut locked = self.lock(&self.required(&it.conversation).await?.conversation).await?;
                let result = locked.group.call_key(context, identity, it.call).await;
                locked.release(result)
            }),
            _ => std::future::ready(Err(Reason::NotBuilt.with("the device has no such method").into())).boxed(),
        }
    }

    /// The row of a conversation that must be encrypted.
    pub(crate) async fn required(&self, conversation: &str) -> Result<crate::rows::EncryptedConversation> {
        match vault::find(&self.context, conversation).await? {
            Some(row) => Ok(row),
            None => self.ask(conversation).await?.ok_or_else(|| Error::Refused(Reason::NotEncrypted.into())),
        }
    }
}

/// Decodes a request, and encodes its response in the form that the request had.
fn route<'d, M: Method, F>(call: Call, handle: impl FnOnce(M::Request) -> F) -> Reply<'d>
where
    F: Future<Output = Result<M::Response>> + Send + 'd,
{
    let (request, is_rpc) = match call {
        Call::Rpc(rpc) => (M::Request::decode(rpc.request).ok(), true),
        call => (M::from_call(call), false),
    };
    let Some(request) = request else { return malformed() };
    let encode = move |response: M::Response| if is_rpc { encoded(&response) } else { M::into_result(response) };
    handle(request).map(move |result| result.map(encode)).boxed()
}

fn local<'d, Q: Message + Default, R: Message, F>(request: &[u8], handle: impl FnOnce(Q) -> F) -> Reply<'d>
where
    F: Future<Output = Result<R>> + Send + 'd,
{
    let Ok(request) = Q::decode(request) else { return malformed() };
    handle(request).map(|result| result.map(|response| encoded(&response))).boxed()
}

fn encoded(response: &impl Message) -> response::Result {
    response::Result::Rpc(response.encode_to_vec().into())
}

fn malformed<'d>() -> Reply<'d> {
    std::future::ready(Err(Reason::Malformed.with("the request cannot be decoded").into())).boxed()
}

fn not_encryptable(what: &str) -> Error {
    let refusal: v1::Refusal =
        Reason::EncryptionRequired.with(format!("the conversation is end-to-end encrypted: {what}"));
    refusal.into()
}
