//! Names a file in the store. Object keys consist of hexadecimal digits only, so they show no id of an app, conversation
//! or user, and no id can escape from the store's folder.

use ring::digest::{SHA256, digest};
use stentor_proto::ids::{AppId, ConversationId};

use crate::StoreError;

/// The app, conversation and id of a file.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct FileName {
    app: AppId,
    conversation: ConversationId,
    id: String,
}

impl FileName {
    /// Checks the three ids. A file's id is 32 lower-case hexadecimal digits.
    ///
    /// # Errors
    /// [`StoreError::Invalid`].
    pub fn new(app: &str, conversation: &str, id: &str) -> Result<Self, StoreError> {
        let invalid = |bad: stentor_proto::ids::BadId| StoreError::Invalid(bad.to_string());
        if !is_hex(id, 32) {
            return Err(StoreError::Invalid("a file id is 32 lower-case hexadecimal digits".into()));
        }
        let (app, conversation) =
            (AppId::new(app).map_err(invalid)?, ConversationId::new(conversation).map_err(invalid)?);
        Ok(Self { app, conversation, id: id.to_owned() })
    }

    /// The file's app.
    pub fn app(&self) -> &AppId {
        &self.app
    }

    /// The file's conversation.
    pub fn conversation(&self) -> &str {
        self.conversation.as_str()
    }

    /// The file's id.
    pub fn id(&self) -> &str {
        &self.id
    }

    /// The content of the object `owner`. Ids have no control characters.
    pub(crate) fn owner(&self) -> String {
        format!("{}\n{}", self.app, self.conversation)
    }

    /// The reverse of [`Self::owner`].
    pub(crate) fn from_owner(owner: &[u8], id: &str) -> Option<Self> {
        let (app, conversation) = std::str::from_utf8(owner).ok()?.split_once('\n')?;
        Self::new(app, conversation, id).ok()
    }

    /// The name of the conversation's folder.
    pub(crate) fn group(&self) -> String {
        let hash = digest(&SHA256, self.owner().as_bytes());
        hash.as_ref()[..16].iter().map(|byte| format!("{byte:02x}")).collect()
    }
}

pub(crate) fn is_hex(text: &str, digits: usize) -> bool {
    text.len() == digits && text.bytes().all(|byte| matches!(byte, b'0'..=b'9' | b'a'..=b'f'))
}
