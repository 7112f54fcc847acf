//! Sends a command's calls to the API, or through the device's session where its keys are needed. Content for an encrypted
//! conversation never takes the first way.

use stentor_client::{Client, ConversationId, rpc};
use stentor_proto::{Message, method::conversations, v1::ShowRequest};

use crate::{
    api::Api,
    args::ContextArgs,
    context::key_store,
    failure::Failure,
    session::{self, Connected, Need, failure},
};

/// The way of a command's calls.
pub struct Route<'a> {
    api: &'a Api,
    session: Option<Connected>,
}

impl<'a> Route<'a> {
    /// For calls that need no keys.
    pub fn direct(api: &'a Api) -> Self {
        Self { api, session: None }
    }

    /// For calls that carry content to a conversation. A device with keys may know it as encrypted whatever the server says, so
    /// this fails if the key store cannot be read.
    pub async fn to(api: &'a Api, args: &ContextArgs, conversation: &str) -> Result<Self, Failure> {
        let id = ConversationId::new(conversation)?;
        let request = ShowRequest { conversation: conversation.into(), linearizable: true };
        match api.call::<conversations::Show>(request).await {
            Ok(shown) if shown.encrypted => {
                let session = Box::pin(session::connect_with(args, 1, Need::Always(Some(&id)))).await?;
                Ok(Self { api, session: Some(session) })
            }
            // The command's own call gets the refusal that belongs to it.
            Ok(_) | Err(Failure::Refused(_)) => Self::with_keys(api, args, Some(&id)).await,
            Err(failure) => Err(failure),
        }
    }

    /// For calls whose results the device decrypts, or that erase its copies: it takes part if it has keys and is free.
    /// With a conversation, only if that is encrypted.
    pub async fn about(api: &'a Api, args: &ContextArgs, conversation: Option<&ConversationId>) -> Self {
        Self::with_keys(api, args, conversation).await.unwrap_or(Self::direct(api))
    }

    async fn with_keys(
        api: &'a Api,
        args: &ContextArgs,
        conversation: Option<&ConversationId>,
    ) -> Result<Self, Failure> {
        if !key_store::path(args, None).is_some_and(|path| path.exists()) {
            return Ok(Self::direct(api));
        }
        let session = Box::pin(session::connect_with(args, 1, Need::Always(conversation))).await?;
        if conversation.is_some() && !session.is_encrypted {
            session.close().await;
            return Ok(Self::direct(api));
        }
        Ok(Self { api, session: Some(session) })
    }

    /// The API.
    pub fn api(&self) -> &Api {
        self.api
    }

    /// The session, if calls go through it.
    pub fn client(&self) -> Option<&Client> {
        self.session.as_ref().map(|session| &session.client)
    }

    /// As [`Api::call`].
    pub async fn call<M: rpc::Method<Input: Default>>(&self, request: M::Request) -> Result<M::Response, Failure> {
        match self.client() {
            Some(client) => transcode(&Box::pin(client.call::<M>(transcode(&request)?)).await.map_err(failure)?),
            None => self.api.call::<M>(request).await,
        }
    }

    /// Ends the session, and passes on the command's result.
    pub async fn finish<T>(self, result: Result<T, Failure>) -> Result<T, Failure> {
        if let Some(session) = self.session {
            Box::pin(session.close()).await;
        }
        result
    }
}

/// Converts between two types that were generated from the same message.
pub fn transcode<B: Message + Default>(message: &impl Message) -> Result<B, Failure> {
    B::decode(&message.encode_to_vec()[..]).map_err(Failure::failed)
}
