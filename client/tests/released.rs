//! The public types of release 0.2, used as a program may use them: full struct literals, matches without a wildcard,
//! derived traits and generated accessors. A change that stops this file from compiling breaks released programs, so
//! change the SDK and not this file. New data belongs in non-exhaustive types.

#![allow(clippy::too_many_lines, clippy::type_complexity)]

use std::{collections::BTreeMap, error::Error, fmt::Debug, hash::Hash, sync::Arc, time::Duration};

use bytes::Bytes;
use stentor_client::{
    content::{Button, Content},
    *,
};
use stentor_proto::{reason, record, v1};

/// A value for the functions below, which are compiled but never run.
fn any<T>() -> T {
    unreachable!()
}

macro_rules! implements {
    ($type:ty: $($bounds:tt)*) => {{
        fn check<T: Send + Sync + $($bounds)*>() {}
        check::<$type>();
    }};
}

#[expect(dead_code, reason = "compiling it is the test")]
fn protobuf_types() {
    implements!(ConversationKind: Clone + Copy + Debug + PartialEq + Eq + Hash + PartialOrd + Ord + Default + Into<i32> + TryFrom<i32>);
    let (ConversationKind::Unspecified
    | ConversationKind::Direct
    | ConversationKind::Group
    | ConversationKind::Channel) = any();

    implements!(Role: Clone + Copy + Debug + PartialEq + Eq + Hash + PartialOrd + Ord + Default + Into<i32> + TryFrom<i32>);
    let (Role::Unspecified | Role::Reader | Role::Writer | Role::Admin | Role::Owner) = any();

    implements!(EventKind: Clone + Copy + Debug + PartialEq + Eq + Hash + PartialOrd + Ord + Default + Into<i32> + TryFrom<i32>);
    let (EventKind::Unspecified
    | EventKind::Created
    | EventKind::ParticipantAdded
    | EventKind::ParticipantRemoved
    | EventKind::RoleChanged
    | EventKind::Message
    | EventKind::Action) = any();

    implements!(HiddenReason: Clone + Copy + Debug + PartialEq + Eq + Hash + PartialOrd + Ord + Default + Into<i32> + TryFrom<i32>);
    let (HiddenReason::Unspecified
    | HiddenReason::BeforeJoin
    | HiddenReason::NotParticipant
    | HiddenReason::Retention
    | HiddenReason::Redacted
    | HiddenReason::NotForYou) = any();

    implements!(EntityKind: Clone + Copy + Debug + PartialEq + Eq + Hash + PartialOrd + Ord + Default + Into<i32> + TryFrom<i32>);
    let (EntityKind::Unspecified
    | EntityKind::Mention
    | EntityKind::MentionAll
    | EntityKind::Link
    | EntityKind::Code
    | EntityKind::Spoiler
    | EntityKind::Bold
    | EntityKind::Italic
    | EntityKind::Strikethrough
    | EntityKind::Quote) = any();

    implements!(Permission: Clone + Copy + Debug + PartialEq + Eq + Hash + PartialOrd + Ord + Default + Into<i32> + TryFrom<i32>);
    let (Permission::Unspecified
    | Permission::Send
    | Permission::React
    | Permission::Pin
    | Permission::Invite
    | Permission::ChangeDetails
    | Permission::DeleteMessages) = any();

    implements!(Restriction: Clone + Copy + Debug + PartialEq + Eq + Hash + PartialOrd + Ord + Default + Into<i32> + TryFrom<i32>);
    let (Restriction::Unspecified | Restriction::Ban | Restriction::Mute) = any();

    implements!(PresenceState: Clone + Copy + Debug + PartialEq + Eq + Hash + PartialOrd + Ord + Default + Into<i32> + TryFrom<i32>);
    let (PresenceState::Unspecified
    | PresenceState::Online
    | PresenceState::Away
    | PresenceState::Busy
    | PresenceState::Offline) = any();

    implements!(TextEntity: Clone + PartialEq + Eq + Hash + prost::Message + Default + Debug);
    let _ = TextEntity { kind: any::<i32>(), start: any::<u32>(), length: any::<u32>(), value: any::<String>() };

    implements!(Details: Clone + PartialEq + prost::Message + Default + Debug);
    let _ = Details {
        title: any::<Option<String>>(),
        description: any::<Option<String>>(),
        picture: any::<Option<String>>(),
        vanish_after_ms: any::<Option<u64>>(),
        fields: any::<BTreeMap<String, String>>(),
        vanish_from_read: any::<Option<bool>>(),
        retention_ms: any::<Option<u64>>(),
        conversations: any::<BTreeMap<String, String>>(),
        open_to: any::<Option<String>>(),
    };

    implements!(PollResult: Clone + PartialEq + Eq + Hash + prost::Message + Default + Debug);
    let _ = PollResult { votes: any::<Vec<u32>>(), own: any::<Vec<u32>>(), voters: any::<u32>(), ended: any::<bool>() };

    implements!(Permissions: Clone + Copy + PartialEq + Eq + Hash + prost::Message + Default + Debug);
    let _ = Permissions {
        send: any::<Option<i32>>(),
        react: any::<Option<i32>>(),
        pin: any::<Option<i32>>(),
        invite: any::<Option<i32>>(),
        change_details: any::<Option<i32>>(),
        delete_messages: any::<Option<i32>>(),
        slow_mode_s: any::<Option<u32>>(),
    };

    implements!(AccessChange: Clone + PartialEq + Eq + Hash + prost::Message + Default + Debug);
    let _ = AccessChange {
        permissions: any::<Option<Permissions>>(),
        restriction: any::<i32>(),
        lifted: any::<bool>(),
        until_ms: any::<u64>(),
        link: any::<Option<JoinLink>>(),
        revoked: any::<bool>(),
        refused: any::<bool>(),
    };

    implements!(JoinLink: Clone + PartialEq + Eq + Hash + prost::Message + Default + Debug);
    let _ = JoinLink {
        link: any::<String>(),
        created_by: any::<String>(),
        created_ms: any::<u64>(),
        ends_ms: any::<u64>(),
        max_uses: any::<u32>(),
        uses: any::<u32>(),
        approval: any::<bool>(),
    };

    implements!(Reaction: Clone + PartialEq + Eq + Hash + prost::Message + Default + Debug);
    let _ = Reaction { reaction: any::<String>(), count: any::<u32>(), own: any::<bool>() };

    implements!(Participant: Clone + PartialEq + Eq + Hash + prost::Message + Default + Debug);
    let _ = Participant {
        user: any::<String>(),
        role: any::<i32>(),
        since_seq: any::<u64>(),
        delivered: any::<u64>(),
        read: any::<u64>(),
        muted: any::<bool>(),
        muted_until_ms: any::<u64>(),
    };

    implements!(Conversation: Clone + PartialEq + prost::Message + Default + Debug);
    let _ = Conversation {
        conversation: any::<String>(),
        kind: any::<i32>(),
        head: any::<u64>(),
        version: any::<u64>(),
        epoch: any::<u64>(),
        participants: any::<u32>(),
        role: any::<i32>(),
        since_seq: any::<u64>(),
        read: any::<u64>(),
        unread: any::<u64>(),
        newest_ms: any::<u64>(),
        max_body_bytes: any::<u32>(),
        details: any::<Option<Box<Details>>>(),
        pinned: any::<Vec<u64>>(),
        view: any::<Option<ConversationView>>(),
        permissions: any::<Option<Box<Permissions>>>(),
        muted: any::<bool>(),
        muted_until_ms: any::<u64>(),
        mentions: any::<Vec<u64>>(),
        space: any::<bool>(),
    };

    implements!(ConversationView: Clone + PartialEq + Eq + Hash + prost::Message + Default + Debug);
    let _ = ConversationView {
        archived: any::<bool>(),
        favourite: any::<u32>(),
        muted: any::<bool>(),
        muted_until_ms: any::<u64>(),
        unread: any::<bool>(),
        draft: any::<String>(),
        saved: any::<Vec<u64>>(),
    };

    implements!(Refusal: Clone + PartialEq + Eq + Hash + prost::Message + Default + Debug);
    let _ = Refusal {
        reason: any::<String>(),
        message: any::<String>(),
        retryable: any::<bool>(),
        last: any::<u64>(),
        until_ms: any::<u64>(),
    };

    implements!(UserPresence: Clone + PartialEq + Eq + Hash + prost::Message + Default + Debug);
    let _ =
        UserPresence { user: any::<String>(), state: any::<i32>(), text: any::<String>(), last_seen_ms: any::<u64>() };

    implements!(ReceiptCount: Clone + Copy + PartialEq + Eq + Hash + prost::Message + Default + Debug);
    let _ = ReceiptCount { seq: any::<u64>(), delivered: any::<u32>(), read: any::<u32>() };

    implements!(ReceivedPosition: Clone + PartialEq + Eq + Hash + prost::Message + Default + Debug);
    let _ = ReceivedPosition { user: any::<String>(), delivered: any::<u64>(), read: any::<u64>() };

    implements!(ScheduledMessage: Clone + PartialEq + prost::Message + Default + Debug);
    let _ = ScheduledMessage {
        id: any::<u64>(),
        at_ms: any::<u64>(),
        kind: any::<i32>(),
        content_type: any::<String>(),
        body: any::<Bytes>(),
        reply_to: any::<u64>(),
        refusal: any::<String>(),
        entities: any::<Vec<TextEntity>>(),
        vanish_after_ms: any::<u64>(),
        vanish_from_read: any::<bool>(),
    };

    implements!(ListResponse: Clone + PartialEq + prost::Message + Default + Debug);
    let _ = ListResponse { conversations: any::<Vec<Conversation>>(), next: any::<String>() };

    implements!(ListParticipantsResponse: Clone + PartialEq + prost::Message + Default + Debug);
    let _ = ListParticipantsResponse { participants: any::<Vec<Participant>>(), next: any::<String>() };

    implements!(ListBansResponse: Clone + PartialEq + prost::Message + Default + Debug);
    let _ = ListBansResponse { bans: any::<Vec<Ban>>(), next: any::<String>() };

    implements!(ListApplicantsResponse: Clone + PartialEq + prost::Message + Default + Debug);
    let _ = ListApplicantsResponse { applicants: any::<Vec<Applicant>>(), next: any::<String>() };

    implements!(ListBlockedResponse: Clone + PartialEq + Eq + Hash + prost::Message + Default + Debug);
    let _ = ListBlockedResponse { users: any::<Vec<String>>(), next: any::<String>() };

    implements!(Ban: Clone + PartialEq + Eq + Hash + prost::Message + Default + Debug);
    let _ = Ban { user: any::<String>(), since_ms: any::<u64>(), until_ms: any::<u64>(), by: any::<String>() };

    implements!(CreateLinkResponse: Clone + PartialEq + Eq + Hash + prost::Message + Default + Debug);
    let _ = CreateLinkResponse { token: any::<String>(), link: any::<Option<JoinLink>>() };

    implements!(JoinResponse: Clone + PartialEq + Eq + Hash + prost::Message + Default + Debug);
    let _ = JoinResponse { conversation: any::<String>(), seq: any::<u64>(), waiting: any::<bool>() };

    implements!(Applicant: Clone + PartialEq + Eq + Hash + prost::Message + Default + Debug);
    let _ = Applicant { user: any::<String>(), asked_ms: any::<u64>(), link: any::<String>() };

    implements!(ExplainResponse: Clone + PartialEq + prost::Message + Default + Debug);
    let _ = ExplainResponse { user: any::<String>(), role: any::<i32>(), explanations: any::<Vec<Explanation>>() };

    implements!(Explanation: Clone + PartialEq + Eq + Hash + prost::Message + Default + Debug);
    let _ = Explanation {
        permission: any::<i32>(),
        allowed: any::<bool>(),
        needed: any::<i32>(),
        refusal: any::<Option<Refusal>>(),
    };

    implements!(Profile: Clone + PartialEq + prost::Message + Default + Debug);
    let _ = Profile {
        name: any::<Option<String>>(),
        picture: any::<Option<String>>(),
        fields: any::<BTreeMap<String, String>>(),
    };

    implements!(UserProfile: Clone + PartialEq + prost::Message + Default + Debug);
    let _ = UserProfile { user: any::<String>(), profile: any::<Option<Profile>>() };
}

#[expect(dead_code, reason = "compiling it is the test")]
fn protobuf_accessors() {
    let _ = (ConversationKind::as_str_name, ConversationKind::from_str_name, ConversationKind::is_valid);
    let _ = (Role::as_str_name, Role::from_str_name, Role::is_valid);
    let _ = (EventKind::as_str_name, EventKind::from_str_name, EventKind::is_valid);
    let _ = (HiddenReason::as_str_name, HiddenReason::from_str_name, HiddenReason::is_valid);
    let _ = (EntityKind::as_str_name, EntityKind::from_str_name, EntityKind::is_valid);
    let _ = (Permission::as_str_name, Permission::from_str_name, Permission::is_valid);
    let _ = (Restriction::as_str_name, Restriction::from_str_name, Restriction::is_valid);
    let _ = (PresenceState::as_str_name, PresenceState::from_str_name, PresenceState::is_valid);
    let _: (fn(&TextEntity) -> EntityKind, fn(&mut TextEntity, EntityKind)) = (TextEntity::kind, TextEntity::set_kind);
    let _: fn(&Details) -> &str = Details::title;
    let _: fn(&Details) -> &str = Details::description;
    let _: fn(&Details) -> &str = Details::picture;
    let _: fn(&Details) -> u64 = Details::vanish_after_ms;
    let _: fn(&Details) -> bool = Details::vanish_from_read;
    let _: fn(&Details) -> u64 = Details::retention_ms;
    let _: fn(&Details) -> &str = Details::open_to;
    let _: (fn(&Permissions) -> Role, fn(&mut Permissions, Role)) = (Permissions::send, Permissions::set_send);
    let _: (fn(&Permissions) -> Role, fn(&mut Permissions, Role)) = (Permissions::react, Permissions::set_react);
    let _: (fn(&Permissions) -> Role, fn(&mut Permissions, Role)) = (Permissions::pin, Permissions::set_pin);
    let _: (fn(&Permissions) -> Role, fn(&mut Permissions, Role)) = (Permissions::invite, Permissions::set_invite);
    let _: (fn(&Permissions) -> Role, fn(&mut Permissions, Role)) =
        (Permissions::change_details, Permissions::set_change_details);
    let _: (fn(&Permissions) -> Role, fn(&mut Permissions, Role)) =
        (Permissions::delete_messages, Permissions::set_delete_messages);
    let _: fn(&Permissions) -> u32 = Permissions::slow_mode_s;
    let _: (fn(&AccessChange) -> Restriction, fn(&mut AccessChange, Restriction)) =
        (AccessChange::restriction, AccessChange::set_restriction);
    let _: (fn(&Participant) -> Role, fn(&mut Participant, Role)) = (Participant::role, Participant::set_role);
    let _: (fn(&Conversation) -> ConversationKind, fn(&mut Conversation, ConversationKind)) =
        (Conversation::kind, Conversation::set_kind);
    let _: (fn(&Conversation) -> Role, fn(&mut Conversation, Role)) = (Conversation::role, Conversation::set_role);
    let _: (fn(&UserPresence) -> PresenceState, fn(&mut UserPresence, PresenceState)) =
        (UserPresence::state, UserPresence::set_state);
    let _: (fn(&ScheduledMessage) -> EventKind, fn(&mut ScheduledMessage, EventKind)) =
        (ScheduledMessage::kind, ScheduledMessage::set_kind);
    let _: (fn(&ExplainResponse) -> Role, fn(&mut ExplainResponse, Role)) =
        (ExplainResponse::role, ExplainResponse::set_role);
    let _: (fn(&Explanation) -> Permission, fn(&mut Explanation, Permission)) =
        (Explanation::permission, Explanation::set_permission);
    let _: (fn(&Explanation) -> Role, fn(&mut Explanation, Role)) = (Explanation::needed, Explanation::set_needed);
    let _: fn(&Profile) -> &str = Profile::name;
    let _: fn(&Profile) -> &str = Profile::picture;
}

#[expect(dead_code, reason = "compiling it is the test")]
fn other_types() {
    implements!(NewLink: Debug + Clone + Copy + Default + PartialEq + Eq);
    let _ = NewLink { lasts: any::<Option<Duration>>(), max_uses: any::<u32>(), approval: any::<bool>() };

    implements!(View: Debug + Clone + Default + PartialEq + Eq);
    let _ = View {
        archived: any::<Option<bool>>(),
        favourite: any::<Option<u32>>(),
        muted: any::<Option<bool>>(),
        mute_lasts: any::<Option<Duration>>(),
        unread: any::<Option<bool>>(),
        draft: any::<Option<String>>(),
        save: any::<Option<Seq>>(),
        unsave: any::<Option<Seq>>(),
    };

    implements!(History: Debug + Clone + Copy + PartialEq + Eq + Default);
    let _ = History {
        after_seq: any::<Option<Seq>>(),
        before_seq: any::<Option<Seq>>(),
        limit: any::<u32>(),
        linearizable: any::<bool>(),
        at_least_seq: any::<Seq>(),
    };

    implements!(HistoryPage: Debug + Clone + PartialEq);
    let _ = HistoryPage { items: any::<Vec<Item>>(), head: any::<Seq>(), more: any::<bool>() };

    implements!(Create: Debug + Clone);
    let _ = Create {
        conversation: any::<Option<ConversationId>>(),
        kind: any::<ConversationKind>(),
        participants: any::<Vec<UserId>>(),
        history_full: any::<bool>(),
        client_id: any::<Option<ClientId>>(),
    };

    implements!(Created: Debug + Clone + PartialEq + Eq);
    let _ = Created { conversation: any::<ConversationId>(), seq: any::<Seq>(), repeat: any::<bool>() };

    implements!(ParticipantChanged: Debug + Clone + Copy + PartialEq + Eq);
    let _ = ParticipantChanged { seq: any::<Seq>(), version: any::<Version>(), repeat: any::<bool>() };

    implements!(SendState: Debug + Clone + Copy + PartialEq + Eq);
    let _ = SendState { last: any::<SendNo>(), done: any::<SendNo>() };

    implements!(Status: Debug + Clone + Default + PartialEq + Eq);
    let _ = Status {
        state: any::<PresenceState>(),
        text: any::<String>(),
        lasts: any::<Option<Duration>>(),
        hidden: any::<Option<bool>>(),
        last_seen_hidden: any::<Option<bool>>(),
    };

    implements!(Message: Debug + Clone);
    let _ = Message {
        kind: any::<EventKind>(),
        content_type: any::<String>(),
        body: any::<Bytes>(),
        client_id: any::<Option<ClientId>>(),
        first_try_ms: any::<u64>(),
        sent_at_ms: any::<u64>(),
        expect_version: any::<Option<Version>>(),
        expect_epoch: any::<Option<Epoch>>(),
    };

    implements!(SendOptions: Debug + Clone + Default);
    let _ = SendOptions {
        reply_to: any::<Option<Seq>>(),
        entities: any::<Vec<TextEntity>>(),
        vanish_after: any::<Option<Duration>>(),
        vanish_from_read: any::<bool>(),
    };

    implements!(Sent: Debug + Clone + Copy + PartialEq + Eq);
    let _ = Sent { seq: any::<Seq>(), stamp_ms: any::<StampMs>(), repeat: any::<bool>(), send_no: any::<SendNo>() };

    implements!(Event: Debug + Clone + PartialEq);
    let _ = Event {
        seq: any::<Seq>(),
        kind: any::<EventKind>(),
        sender: any::<Text>(),
        device: any::<Text>(),
        send_no: any::<SendNo>(),
        client_id: any::<Text>(),
        content_type: any::<Text>(),
        body: any::<Bytes>(),
        sent_at_ms: any::<u64>(),
        stamp_ms: any::<StampMs>(),
        subject: any::<Text>(),
        role: any::<Role>(),
        conversation_kind: any::<ConversationKind>(),
        version: any::<Version>(),
        epoch: any::<Epoch>(),
        about: any::<Option<About>>(),
        deleted: any::<bool>(),
        vanishes: any::<Option<StampMs>>(),
        vanishes_after_read: any::<Option<Duration>>(),
        entities: any::<Vec<TextEntity>>(),
        related: any::<Option<Box<Related>>>(),
    };

    implements!(Signal: Debug + Clone + PartialEq + Eq);
    let _ = Signal {
        sender: any::<String>(),
        device: any::<String>(),
        content_type: any::<String>(),
        body: any::<Bytes>(),
    };

    implements!(Hidden: Debug + Clone + Copy + PartialEq + Eq);
    let _ = Hidden { from: any::<Seq>(), to: any::<Seq>(), reason: any::<HiddenReason>() };

    implements!(Identity: Debug + Clone + PartialEq + Eq);
    let _ = Identity { app: any::<AppId>(), user: any::<UserId>(), device: any::<DeviceId>() };

    implements!(Button: Debug + Clone + Default + PartialEq + Eq + serde::Serialize + serde::de::DeserializeOwned);
    let _ = Button { label: any::<String>(), id: any::<String>(), url: any::<String>() };

    implements!(Backoff: Debug + Clone + Copy + PartialEq + Eq);
    let _ = Backoff { first_ms: any::<u64>(), max_ms: any::<u64>() };

    implements!(Item: Debug + Clone + PartialEq);
    let _ = Item::Event(any::<Event>());
    let _ = Item::Hidden(any::<Hidden>());
    let (Item::Event(..) | Item::Hidden(..)) = any();

    implements!(From: Debug + Clone + Copy + PartialEq + Eq);
    let _ = From::Seq(any::<Seq>());
    let (From::Cursor | From::Seq(..) | From::Head) = any();

    implements!(ClientError: Debug + Error);
    let _ = ClientError::Refused(any::<Refusal>());
    let _ = ClientError::Unknown(any::<String>());
    let _ = ClientError::Ended(any::<Refusal>());
    let _ = ClientError::Unreachable(any::<String>());
    let _ = ClientError::Full(any::<Full>());
    let _ = ClientError::Damaged(any::<String>());
    let _ = ClientError::Config(any::<String>());
    let _ = ClientError::Store(any::<StoreError>());
    let (ClientError::Refused(..)
    | ClientError::Unknown(..)
    | ClientError::Closed
    | ClientError::Ended(..)
    | ClientError::Unreachable(..)
    | ClientError::Full(..)
    | ClientError::Damaged(..)
    | ClientError::Config(..)
    | ClientError::Store(..)) = any();

    implements!(Connection: Debug + Clone + PartialEq + Eq);
    let _ = Connection::Online { gateway: any::<String>(), lasted: any::<Duration>() };
    let _ =
        Connection::Offline { lasted: any::<Duration>(), retry_in: any::<Duration>(), reason: any::<Option<String>>() };
    let (Connection::Online { .. } | Connection::Offline { .. }) = any();

    implements!(Change: Debug + Clone + PartialEq + Eq);
    let _ = Change::Delivered(any::<ConversationId>(), any::<Seq>());
    let _ = Change::Sends { conversation: any::<ConversationId>(), last: any::<SendNo>(), done: any::<SendNo>() };
    let (Change::Delivered(..) | Change::Sends { .. }) = any();

    implements!(StoreError: Debug + Clone + Error);
    let _ = StoreError::InUse { path: any::<String>() };
    let _ = StoreError::OtherDevice { path: any::<String>(), found: any::<String>(), wanted: any::<String>() };
    let _ = StoreError::Format { path: any::<String>(), format: any::<u8>() };
    let _ = StoreError::Damaged { path: any::<String>(), what: any::<&'static str>() };
    let _ = StoreError::Io { path: any::<String>(), source: any::<Arc<std::io::Error>>() };
    let (StoreError::InUse { .. }
    | StoreError::OtherDevice { .. }
    | StoreError::Format { .. }
    | StoreError::Damaged { .. }
    | StoreError::Io { .. }) = any();

    implements!(Full: Debug + Clone + Copy + PartialEq + Eq + Error);
    let (Full::Conversations | Full::Requests) = any();

    implements!(Incoming: Debug);
    let _ = Incoming::Event { conversation: any::<ConversationId>(), event: any::<Event>() };
    let _ = Incoming::Hidden { conversation: any::<ConversationId>(), hidden: any::<Hidden>() };
    let _ = Incoming::State {
        conversation: any::<ConversationId>(),
        head: any::<Seq>(),
        delivered: any::<Seq>(),
        read: any::<Seq>(),
    };
    let _ = Incoming::CursorsMoved {
        delivered: any::<Vec<(ConversationId, Seq)>>(),
        read: any::<Vec<(ConversationId, Seq)>>(),
        refused: any::<Vec<(ConversationId, Refusal)>>(),
    };
    let _ = Incoming::Signal { conversation: any::<ConversationId>(), signal: any::<Signal>() };
    let _ = Incoming::Received { conversation: any::<ConversationId>(), positions: any::<Vec<ReceivedPosition>>() };
    let _ = Incoming::ViewChanged { conversation: any::<ConversationId>(), view: any::<ConversationView>() };
    let _ = Incoming::Presence { users: any::<Vec<UserPresence>>() };
    let _ = Incoming::PresenceEnded { refusal: any::<Refusal>() };
    let _ = Incoming::Ended { conversation: any::<ConversationId>(), refusal: any::<Refusal>() };
    let _ = Incoming::Connected { gateway: any::<String>() };
    let _ = Incoming::Disconnected { reason: any::<String>() };
    let _ = Incoming::StoreFailed(any::<StoreError>());
    let _ = Incoming::UpToDate;

    implements!(About: Debug + Clone + PartialEq);
    let _ = About::Reply(any::<Seq>());
    let _ = About::Edit(any::<Seq>());
    let _ = About::Reaction(any::<Seq>(), any::<Box<str>>());
    let _ = About::ReactionRemoved(any::<Seq>(), any::<Box<str>>());
    let _ = About::Deletion(any::<Seq>());
    let _ = About::Pin(any::<Seq>());
    let _ = About::Unpin(any::<Seq>());
    let _ = About::Vote(any::<Seq>(), any::<Box<[u32]>>());
    let _ = About::PollEnd(any::<Seq>());
    let _ = About::Opened { from: any::<Seq>(), to: any::<Seq>(), vanish: any::<StampMs>() };
    let _ = About::Details(any::<Box<Details>>());
    let _ = About::Access(any::<Box<AccessChange>>());

    implements!(Content: Debug + Clone + PartialEq + serde::Serialize + serde::de::DeserializeOwned);
    let _ = Content::Poll {
        question: any::<String>(),
        options: any::<Vec<String>>(),
        choices: any::<u32>(),
        ends_ms: any::<u64>(),
    };
    let _ = Content::Location {
        latitude: any::<f64>(),
        longitude: any::<f64>(),
        name: any::<String>(),
        live_until_ms: any::<u64>(),
    };
    let _ = Content::Contact {
        name: any::<String>(),
        user: any::<String>(),
        phone: any::<String>(),
        email: any::<String>(),
    };
    let _ = Content::Sticker { picture: any::<String>(), emoji: any::<String>() };
    let _ = Content::Card { title: any::<String>(), text: any::<String>(), buttons: any::<Vec<Button>>() };
    let _ = Content::Invitation { token: any::<String>(), title: any::<String>() };
    let _ = Content::Press { button: any::<String>() };

    implements!(Reason: Debug + Copy + Eq + Hash);
    let (Reason::Internal
    | Reason::Unavailable
    | Reason::Overloaded
    | Reason::RateLimited
    | Reason::OutcomeUnknown
    | Reason::UnknownConversation
    | Reason::NotAParticipant
    | Reason::PermissionDenied
    | Reason::AlreadyExists
    | Reason::AlreadyParticipant
    | Reason::TooManyParticipants
    | Reason::LastOwner
    | Reason::DirectIsFixed
    | Reason::TooManyStays
    | Reason::TooManyConversations
    | Reason::BodyTooLarge
    | Reason::EmptyBody
    | Reason::BadContentType
    | Reason::BadKind
    | Reason::BadId
    | Reason::Malformed
    | Reason::BadReaction
    | Reason::UnknownEvent
    | Reason::TooManyReactions
    | Reason::PollEnded
    | Reason::OutOfOrder
    | Reason::DedupWindowPassed
    | Reason::SendNoTaken
    | Reason::ClientIdReused
    | Reason::FirstTryInFuture
    | Reason::TooManyOpenSends
    | Reason::TooManyPins
    | Reason::BadVote
    | Reason::BadDetails
    | Reason::BadTime
    | Reason::WrongVersion
    | Reason::WrongEpoch
    | Reason::CursorBeyondHead
    | Reason::BehindRetention
    | Reason::TooManyScheduled
    | Reason::BadEntity
    | Reason::TooManyReplies
    | Reason::LegalHold
    | Reason::SessionSuperseded
    | Reason::UnknownDevice
    | Reason::TooManyDevices
    | Reason::Unauthenticated
    | Reason::TokenExpired
    | Reason::WrongApp
    | Reason::AdminOnly
    | Reason::TokenRevoked
    | Reason::TooManyRevocations
    | Reason::UnsupportedVersion
    | Reason::FrameTooLarge
    | Reason::UnexpectedFrame
    | Reason::TooManySubscriptions
    | Reason::Draining
    | Reason::WrongCluster
    | Reason::UnknownShard
    | Reason::NotBuilt
    | Reason::Damaged
    | Reason::UnknownBroker
    | Reason::BrokerInUse
    | Reason::TooFewBrokers
    | Reason::MoveUnderWay
    | Reason::WrongRole
    | Reason::Banned
    | Reason::Muted
    | Reason::SlowMode
    | Reason::UnknownLink
    | Reason::LinkEnded
    | Reason::TooManyLinks
    | Reason::BadProfile
    | Reason::TooManyBlocks
    | Reason::TooManySaved) = any();
    let _ = (Epoch(0), SendNo(0), Seq(0), SessionNo(0), StampMs(0), Version(0));
    let Related { edited, reactions, replies, unread_replies, pinned, poll, .. } = any();
    let _: (bool, Vec<Reaction>, u32, u32, bool, Option<PollResult>) =
        (edited, reactions, replies, unread_replies, pinned, poll);
}

#[test]
fn released_reasons_keep_their_numbers_and_codes() {
    assert_eq!(Reason::ALL.len(), 75);
    for &released in Reason::ALL {
        let live = reason::Reason::from_number(released as u32).unwrap();
        assert_eq!(format!("{released:?}"), format!("{live:?}"));
        assert_eq!(
            (released.code(), released.retryable(), released.text()),
            (live.code(), live.retryable(), live.text())
        );
        assert_eq!(Reason::from_code(live.code()), Some(released));
        assert_eq!(Reason::from_number(live as u32), Some(released));
        assert_eq!((released.with("why").message, released.until(7).until_ms), ("why".into(), 7));
    }
}

#[test]
fn values_of_a_later_release_read_as_unspecified() {
    let entities = vec![v1::TextEntity { kind: 999, length: 1, ..Default::default() }];
    let header = v1::EventHeader { kind: 999, role: 999, conversation_kind: 999, entities, ..Default::default() };
    let event = Event::from(record::Event { header, body: Bytes::new() });
    assert_eq!((event.kind, event.role), (EventKind::Unspecified, Role::Unspecified));
    assert_eq!(event.conversation_kind, ConversationKind::Unspecified);
    assert_eq!((event.entities[0].kind(), event.entities[0].length), (EntityKind::Unspecified, 1));

    let refusal = Refusal::from(v1::Refusal { reason: "LATER".into(), retryable: true, ..Default::default() });
    assert_eq!((Reason::from_code(&refusal.reason), refusal.reason.as_str(), refusal.retryable), (None, "LATER", true));
}

#[test]
fn released_messages_keep_the_wire_format_of_the_live_ones() {
    use prost::Message as _;
    let details =
        Details { title: Some("tea".into()), fields: [("a".into(), "b".into())].into(), ..Default::default() };
    let conversation = Conversation {
        details: Some(Box::new(details)),
        permissions: Some(Box::new(Permissions { pin: Some(Role::Admin.into()), ..Default::default() })),
        view: Some(ConversationView { saved: vec![3], ..Default::default() }),
        ..Default::default()
    };
    let page = ListResponse { conversations: vec![conversation], next: "tea".into() };
    let live = v1::ListResponse::from(page.clone());
    assert_eq!(live.encode_to_vec(), page.encode_to_vec());
    assert_eq!(ListResponse::from(live), page);
}
