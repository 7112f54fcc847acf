//! The profiles that a session shows: names, nicknames in rooms, and avatars. A profile that cannot be read now is left
//! out, so that no message waits long for it.

use std::collections::{BTreeSet, HashMap, VecDeque};

use bytes::Bytes;
use futures_util::future::{BoxFuture, OptionFuture};
use parking_lot::Mutex;
use ring::digest::{SHA1_FOR_LEGACY_USE_ONLY, digest};
use stentor_engine::bot::scope::PROFILE_FIELD;
use stentor_proto::{
    ids::UserId,
    method::users,
    v1::{
        Avatar, GetProfilesRequest, GetUserAvatarRequest, Profile, Refusal, SetUserAvatarRequest, UpdateProfileRequest,
        UserProfile, WatchProfilesRequest,
    },
};

use crate::{contacts, ns, pep, rooms, session::Session, xml::Element};

/// A connection watches 1,000 profiles, and the roster has the others.
const MAX_WATCHED: usize = 500;
/// Further profiles, whose changes are not seen. The oldest is forgotten first.
const MAX_UNWATCHED: usize = 1_500;
const PROFILES_PER_CALL: usize = 100;
/// No profile is read for this long after a failure.
const PAUSE_MS: u64 = 10_000;
const MAX_PHOTOS: usize = 20_000;
/// Begins the `picture` of an uploaded avatar.
const UPLOADED: &str = "avatar:";

#[derive(Debug, Default)]
pub(crate) struct State {
    users: HashMap<String, Known>,
    unwatched: VecDeque<String>,
    /// The user of each [`Known::nick`].
    nicks: HashMap<String, String>,
    paused_until_ms: u64,
}

#[derive(Debug, Clone, Default)]
pub(crate) struct Known {
    pub(crate) name: String,
    /// The nickname in rooms, unless that is the id.
    pub(crate) nick: Option<String>,
    pub(crate) is_bot: bool,
    /// Empty without an uploaded avatar.
    pub(crate) picture: String,
    /// `None` until the avatar is read.
    pub(crate) photo: Option<Photo>,
}

/// What XMPP announces of an avatar.
#[derive(Debug, Clone)]
pub(crate) struct Photo {
    pub(crate) sha1: String,
    pub(crate) bytes: usize,
    pub(crate) content_type: String,
}

/// By app, user and `picture`. It spares each login the avatars of all contacts.
#[derive(Default)]
pub(crate) struct Photos(Mutex<HashMap<[String; 3], Photo>>);

pub(crate) fn sha1(image: &[u8]) -> String {
    digest(&SHA1_FOR_LEGACY_USE_ONLY, image).as_ref().iter().map(|byte| format!("{byte:02x}")).collect()
}

impl Photo {
    pub(crate) fn of(avatar: &Avatar) -> Option<Self> {
        let (bytes, content_type) = (avatar.image.len(), avatar.content_type.clone());
        (bytes > 0).then(|| Self { sha1: sha1(&avatar.image), bytes, content_type })
    }
}

impl State {
    /// Returns whether the name or the picture has changed.
    fn insert(&mut self, user: &str, profile: Profile, is_watched: bool) -> bool {
        if !is_watched && !self.users.contains_key(user) {
            self.unwatched.push_back(user.to_owned());
        }
        if self.unwatched.len() > MAX_UNWATCHED
            && let Some(oldest) = self.unwatched.pop_front()
        {
            self.remove(&oldest);
        }
        let old = self.remove(user);
        let picture = if profile.picture().starts_with(UPLOADED) { profile.picture() } else { "" };
        let has_changed = old.name != profile.name() || old.picture != picture;
        let nick = rooms::nick_of_name(user, profile.name()).filter(|nick| !self.nicks.contains_key(nick));
        self.nicks.extend(nick.clone().map(|nick| (nick, user.to_owned())));
        let known = Known {
            name: profile.name().to_owned(),
            nick,
            is_bot: profile.fields.contains_key(PROFILE_FIELD),
            photo: old.photo.filter(|_| old.picture == picture),
            picture: picture.to_owned(),
        };
        self.users.insert(user.to_owned(), known);
        has_changed
    }

    fn remove(&mut self, user: &str) -> Known {
        let old = self.users.remove(user).unwrap_or_default();
        if let Some(nick) = &old.nick {
            self.nicks.remove(nick);
        }
        old
    }
}

/// Looks at a profile that was loaded.
pub(crate) fn with<T>(session: &Session, user: &str, read: impl FnOnce(&Known) -> T) -> Option<T> {
    session.profiles.lock().users.get(user).map(read)
}

pub(crate) fn is_bot(session: &Session, user: &str) -> bool {
    with(session, user, |known| known.is_bot) == Some(true)
}

pub(crate) fn user_of_nick(session: &Session, nick: &str) -> Option<String> {
    session.profiles.lock().nicks.get(nick).cloned()
}

/// The user's name for a message or a presence (XEP-0172).
pub(crate) fn name_element(session: &Session, user: &str) -> Option<Element> {
    let name = with(session, user, |known| known.name.clone()).filter(|name| !name.is_empty())?;
    Some(Element::new("nick", ns::NICK).with_text(name))
}

/// The hash of the user's avatar for a presence (XEP-0153), if the client shows avatars and the hash is known.
pub(crate) fn photo_element(session: &Session, user: &str) -> Option<Element> {
    if !pep::wants_photos(session) {
        return None;
    }
    let (has_picture, photo) = with(session, user, |known| (!known.picture.is_empty(), known.photo.clone()))?;
    let hash = if has_picture { photo?.sha1 } else { String::new() };
    Some(Element::new("x", ns::VCARD_UPDATE).with_child(Element::new("photo", ns::VCARD_UPDATE).with_text(hash)))
}

/// Reads those of the profiles that are not known yet.
pub(crate) fn load<'a>(
    session: &'a Session,
    users: impl IntoIterator<Item = impl AsRef<[u8]>>,
) -> OptionFuture<BoxFuture<'a, ()>> {
    let (state, mut missing) = (session.profiles.lock(), BTreeSet::new());
    for user in users {
        let user = str::from_utf8(user.as_ref()).unwrap_or_default();
        if !state.users.contains_key(user) && UserId::check(user.as_bytes()).is_ok() {
            missing.insert(user.to_owned());
        }
    }
    let is_due = !missing.is_empty() && state.paused_until_ms <= session.environment.now_ms();
    is_due.then(|| -> BoxFuture<'a, ()> { Box::pin(read_all(session, missing.into_iter().collect(), true)) }).into()
}

/// These profiles may have changed.
pub(crate) async fn reload(session: &Session, users: &[String]) {
    let known = users.iter().filter(|user| with(session, user, |_| ()).is_some()).cloned().collect();
    read_all(session, known, false).await;
}

async fn read_all(session: &Session, mut users: Vec<String>, are_new: bool) {
    while !users.is_empty() {
        let room = {
            let state = session.profiles.lock();
            MAX_WATCHED.saturating_sub(state.users.len() - state.unwatched.len())
        };
        let watches = are_new && room > 0;
        let count = if watches { room.min(PROFILES_PER_CALL) } else { PROFILES_PER_CALL };
        let asked = users.split_off(users.len().saturating_sub(count));
        let (found, left) = read_page(session, asked, watches).await.unwrap_or_default();
        if found.is_empty() {
            session.profiles.lock().paused_until_ms = session.environment.now_ms() + PAUSE_MS;
            return;
        }
        users.extend(left);
        for UserProfile { user, profile } in found {
            let has_changed = session.profiles.lock().insert(&user, profile.unwrap_or_default(), watches);
            if has_changed {
                if !are_new {
                    contacts::repeat_presence(session, &user);
                }
                rooms::profile_changed(session, &user);
                pep::refresh(session, &user);
            }
        }
    }
}

/// The profiles, and the users who are left.
async fn read_page(
    session: &Session,
    users: Vec<String>,
    watches: bool,
) -> Result<(Vec<UserProfile>, Vec<String>), Refusal> {
    if watches {
        let request = WatchProfilesRequest { users, allow_partial: true };
        session.call_with_retries::<users::WatchProfiles>(request).await.map(|page| (page.profiles, page.left))
    } else {
        let request = GetProfilesRequest { users, allow_partial: true };
        session.call_with_retries::<users::GetProfiles>(request).await.map(|page| (page.profiles, page.left))
    }
}

/// Finds the hash of a loaded profile's avatar, and repeats the user's presence with it.
pub(crate) async fn load_photo(session: &Session, user: &str) {
    let unread = with(session, user, |known| known.photo.is_none().then(|| known.picture.clone())).flatten();
    let Some(picture) = unread.filter(|picture| !picture.is_empty()) else { return };
    let (key, photos) = ([session.app.clone(), user.to_owned(), picture.clone()], session.environment.photos());
    let mut photo = photos.and_then(|photos| photos.0.lock().get(&key).cloned());
    if photo.is_none() {
        let avatar = avatar(session, user).await.ok().filter(|avatar| avatar.picture == picture);
        photo = avatar.as_ref().and_then(Photo::of);
    }
    let Some(photo) = photo else { return };
    if let Some(mut photos) = photos.map(|photos| photos.0.lock()) {
        if photos.len() >= MAX_PHOTOS {
            photos.clear();
        }
        photos.insert(key, photo.clone());
    }
    if let Some(known) = session.profiles.lock().users.get_mut(user).filter(|known| known.picture == picture) {
        known.photo = Some(photo);
    }
    contacts::repeat_presence(session, user);
    rooms::profile_changed(session, user);
}

/// The user's profile as it is now.
pub(crate) async fn current(session: &Session, user: &str) -> Result<Profile, Refusal> {
    let request = GetProfilesRequest { users: vec![user.to_owned()], allow_partial: false };
    let found = session.call_with_retries::<users::GetProfiles>(request).await?;
    Ok(found.profiles.into_iter().find_map(|found| found.profile).unwrap_or_default())
}

/// Empty unless the user has uploaded one.
pub(crate) async fn avatar(session: &Session, user: &str) -> Result<Avatar, Refusal> {
    match session.call_with_retries::<users::GetAvatar>(GetUserAvatarRequest { user: user.to_owned() }).await {
        Err(refusal) if !refusal.retryable => Ok(Avatar::default()),
        result => result,
    }
}

/// Writes only a name that differs, because an app may reserve it for its backend.
pub(crate) async fn set_name(session: &Session, name: &str) -> Result<(), Refusal> {
    if name != current(session, session.user.as_str()).await?.name() {
        let profile = Some(Profile { name: Some(name.to_owned()), ..Profile::default() });
        session
            .call_with_retries::<users::UpdateProfile>(UpdateProfileRequest { user: String::new(), profile })
            .await?;
    }
    Ok(())
}

/// The same for the avatar. An empty image removes it.
pub(crate) async fn set_avatar(session: &Session, image: Bytes) -> Result<(), Refusal> {
    if image != avatar(session, session.user.as_str()).await?.image {
        let request = SetUserAvatarRequest { user: String::new(), image };
        session.call_with_retries::<users::SetAvatar>(request).await?;
    }
    Ok(())
}
