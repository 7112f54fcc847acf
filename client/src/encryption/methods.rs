//! Marker types for the methods of `stentor.device.v1`, which the device answers by itself.

use stentor_mls::pb;
use stentor_proto::method::{Method, Retry};

/// The start of their paths.
pub(super) const PACKAGE: &str = "/stentor.device.v1.";

macro_rules! methods {
    ($($service:ident / $name:ident ($request:ident) -> $response:ident, $retry:ident;)*) => {$(
        pub(crate) struct $name;

        impl Method for $name {
            type Request = pb::$request;
            type Response = pb::$response;
            const PATH: &'static str = concat!("/stentor.device.v1.", stringify!($service), "/", stringify!($name));
            const RETRY: Retry = Retry::$retry;
        }
    )*};
}

methods! {
    Keys/GetStatus(GetStatusRequest) -> Status, Read;
    Keys/Approve(ApproveRequest) -> ApproveResponse, Idempotent;
    Keys/CreateRecoveryKey(CreateRecoveryKeyRequest) -> RecoveryKey, Idempotent;
    Keys/Recover(RecoveryKey) -> Status, Idempotent;
    Keys/ReplaceUserKey(ReplaceUserKeyRequest) -> Status, Idempotent;
    Keys/SyncArchive(SyncArchiveRequest) -> Done, Idempotent;
    Keys/CountUnarchived(CountUnarchivedRequest) -> Unarchived, Read;
    Keys/GetSafetyNumber(GetSafetyNumberRequest) -> SafetyNumber, Read;
    Keys/Trust(TrustRequest) -> SafetyNumber, Idempotent;
    Keys/ListMembers(ConversationRequest) -> ListMembersResponse, Read;
    Keys/ListWaiting(ConversationRequest) -> ListWaitingResponse, Read;
    Keys/SyncResends(SyncResendsRequest) -> Done, Idempotent;
    Keys/ResetGroup(ConversationRequest) -> Done, Idempotent;
    Keys/ListWarnings(ListWarningsRequest) -> ListWarningsResponse, Read;
    Keys/DismissWarning(Warning) -> Done, Idempotent;
    Driver/Maintain(MaintainRequest) -> MaintainResponse, Idempotent;
    Driver/Forget(ForgetRequest) -> Done, Idempotent;
    Driver/IsEncrypted(ConversationRequest) -> IsEncryptedResponse, Read;
    Driver/AddFile(AddFileRequest) -> Done, Idempotent;
    Driver/EncryptSignal(DeviceSignal) -> DeviceSignal, Read;
    Driver/DecryptSignal(DeviceSignal) -> DeviceSignal, Read;
    Driver/GetCallKey(GetCallKeyRequest) -> CallKey, Read;
}

pub(crate) fn about(conversation: &str) -> pb::ConversationRequest {
    let mut request = pb::ConversationRequest::default();
    request.conversation = conversation.into();
    request
}
