//! The pinned keys of other users, the check of a leaf against them, and safety numbers.
//!
//! The first key seen is pinned. A pin follows the server's directory, but never without a warning. For the device's own user,
//! only the key whose secrets it has counts.

use std::collections::{BTreeMap, HashSet};

use bytes::Bytes;
use sha2::{Digest, Sha256, Sha512};
use stentor_proto::{reason::Reason, v1};

use super::{Credential, Identity, get_keys, warnings};
use crate::{
    Error, Result,
    context::{Batch, Context, decode},
    ids::{self, Id},
    pb::{self, WarningKind},
    resend::due,
    rows::{FormerKey, PinRow},
};

const PREFIX: &str = "p/";
pub(super) const MAX_FORMER_KEYS: usize = 16;
/// How far the device's clock may be behind the server's when it dates the end of a key.
const CLOCK_SKEW_MS: u64 = 10 * 60 * 1000;
const MAX_CACHED: usize = 20_000;

/// What the pins say about a leaf or a listed device.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Verdict {
    Valid,
    /// The user key in the credential has not signed the device key.
    Unsigned,
    /// No key of the user is known.
    Unpinned,
    /// It is signed by another key than the pinned one.
    OtherKey,
}

/// What the device knows of a user's pinned key.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct KeyHistory {
    /// It has seen no other key of the user.
    pub(crate) is_first: bool,
    /// Another key has replaced it once, perhaps after a theft.
    pub(crate) has_returned: bool,
    /// The device's user has allowed it to get earlier messages.
    pub(crate) has_consent: bool,
}

/// The pin rows, and what saves signature checks and requests.
#[derive(Default)]
pub(super) struct Pins {
    rows: BTreeMap<Id, PinRow>,
    /// The hashes of credentials with their device keys whose signatures are valid.
    signed: HashSet<[u8; 32]>,
    /// The keys that the server has denied to be their users'.
    denied: HashSet<(Id, [u8; 32])>,
}

impl Pins {
    pub(super) async fn load(context: &Context) -> Result<Self> {
        let mut pins = Self::default();
        for (key, value) in context.list(PREFIX).await? {
            let row: PinRow = decode(&key, value)?;
            pins.rows.extend(id_of(&row).map(|id| (id, row)));
        }
        Ok(pins)
    }
}

impl Identity {
    /// Pins the keys that the server lists, and warns of changed keys and of devices that their users have not signed.
    pub(crate) async fn observe(&self, context: &Context, users: &[v1::UserKeys]) -> Result<()> {
        let others = users
            .iter()
            .filter(|keys| keys.user != context.user)
            .map(|keys| (&keys.user[..], &keys.user_key[..]))
            .collect();
        self.pin(context, others, true).await?;
        for keys in users {
            if keys.user == context.user && self.secrets().is_some_and(|own| own.public_key != keys.user_key) {
                self.refresh(context).await?;
            }
            // The user's own list has the devices that await approval.
            for device in &keys.devices {
                if keys.user == context.user && device.signature.is_empty() {
                    continue;
                }
                let credential = Credential::listed(&context.app, keys, device);
                if !credential.is_some_and(|credential| self.is_signed(context, &credential, &device.key)) {
                    self.warn(context, WarningKind::UnapprovedDevice, "", &keys.user, &device.device).await?;
                }
            }
        }
        Ok(())
    }

    /// Judges a device. With the time of an event, a key that was pinned until then is valid too.
    pub(crate) fn judge(
        &self,
        context: &Context,
        credential: &Credential,
        device_key: &[u8],
        sent_ms: Option<u64>,
    ) -> Verdict {
        if !self.is_signed(context, credential, device_key) {
            return Verdict::Unsigned;
        }
        let key = &credential.user_key[..];
        let own = credential.user == self.user;
        if own && self.row().secrets.as_ref().is_some_and(|secrets| secrets.public_key == key) {
            return Verdict::Valid;
        }
        let was_pinned = |former: &FormerKey| {
            former.key == key && sent_ms.is_some_and(|sent_ms| sent_ms < former.until_ms.saturating_add(CLOCK_SKEW_MS))
        };
        match self.pins.lock().rows.get(&credential.user) {
            Some(pin) if (!own && pin.key == key) || pin.former.iter().any(was_pinned) => Verdict::Valid,
            None if !own => Verdict::Unpinned,
            _ => Verdict::OtherKey,
        }
    }

    /// Whether this is an approved device of `user`. It pins a first key, and asks the server about an unknown one.
    pub(crate) async fn check(
        &self,
        context: &Context,
        user: &str,
        credential: &Credential,
        device_key: &[u8],
        sent_ms: Option<u64>,
    ) -> Result<bool> {
        if credential.user != ids::user_id(&context.app, user) {
            return Ok(false);
        }
        let claim = (credential.user, credential.user_key);
        match self.judge(context, credential, device_key, sent_ms) {
            Verdict::Valid => return Ok(true),
            Verdict::Unsigned => return Ok(false),
            Verdict::Unpinned => self.pin(context, vec![(user, &credential.user_key[..])], false).await?,
            Verdict::OtherKey if self.pins.lock().denied.contains(&claim) => return Ok(false),
            Verdict::OtherKey => match get_keys(context, user).await {
                Ok((keys, _)) => self.observe(context, &[keys]).await?,
                // As for an erased user. An error would hold the conversation for ever.
                Err(Error::Refused(refusal)) if !refusal.retryable => return Ok(false),
                Err(error) => return Err(error),
            },
        }
        let valid = self.judge(context, credential, device_key, sent_ms) == Verdict::Valid;
        if !valid {
            remember(&mut self.pins.lock().denied, claim);
        }
        Ok(valid)
    }

    /// Takes the key in a credential as one that the user had before the pinned one, if the event is older than the pin. The
    /// directory no longer has such a key, so nothing confirms it: it counts as a change of the key, with that warning.
    pub(crate) async fn accept_earlier_key(
        &self,
        context: &Context,
        credential: &Credential,
        device_key: &[u8],
        sent_ms: u64,
    ) -> Result<bool> {
        let _turn = self.pinning.lock().await;
        let (key, known) = (&credential.user_key[..], self.pins.lock().rows.get(&credential.user).cloned());
        let Some(mut pin) = known.filter(|_| credential.user != self.user) else { return Ok(false) };
        let is_new = pin.key != key && pin.former.iter().all(|former| former.key != key);
        let is_earlier = sent_ms < pin.since_ms.saturating_add(CLOCK_SKEW_MS);
        if !is_new || !is_earlier || !self.is_signed(context, credential, device_key) {
            return Ok(false);
        }
        let until_ms = pin.since_ms;
        retire(&mut pin, Bytes::copy_from_slice(key), until_ms);
        let warning = warnings::new(context, WarningKind::KeyChanged, "", &pin.user, "");
        self.store_and_warn(context, Batch::default(), vec![as_changed(pin)], vec![warning]).await.map(|()| true)
    }

    /// Refuses with `KEY_CHANGED` while the new key of a verified user has not been accepted.
    pub(crate) fn check_sendable(&self, users: impl IntoIterator<Item = Id>) -> Result<()> {
        let pins = self.pins.lock();
        if users.into_iter().any(|user| pins.rows.get(&user).is_some_and(|pin| pin.blocks_sends)) {
            return Err(key_changed(
                "the key of a verified participant has changed; compare the safety number, or accept it",
            ));
        }
        Ok(())
    }

    pub(crate) fn is_verified(&self, user: &Id) -> bool {
        *user == self.user || self.pins.lock().rows.get(user).is_some_and(|pin| pin.verified)
    }

    pub(crate) fn is_pinned(&self, credential: &Credential) -> bool {
        self.pins.lock().rows.get(&credential.user).is_some_and(|pin| pin.key == credential.user_key[..])
    }

    /// Empty if the device knows no key of the user.
    pub(crate) fn pinned_key(&self, user: &Id) -> Bytes {
        self.pins.lock().rows.get(user).map(|pin| pin.key.clone()).unwrap_or_default()
    }

    pub(crate) fn key_history(&self, user: &Id) -> KeyHistory {
        self.pins.lock().rows.get(user).map_or_else(KeyHistory::default, |pin| KeyHistory {
            is_first: pin.former.is_empty(),
            has_returned: pin.former.iter().any(|former| former.key == pin.key),
            has_consent: pin.resend_key == pin.key,
        })
    }

    pub(crate) fn has_changed(&self, user: &Id) -> bool {
        self.pins.lock().rows.get(user).is_some_and(|pin| pin.changed)
    }

    pub(crate) async fn get_safety_number(
        &self,
        context: &Context,
        request: pb::GetSafetyNumberRequest,
    ) -> Result<pb::SafetyNumber> {
        self.look_up(context, &request.user).await?;
        self.safety_number(context, &request.user).map(|(number, _)| number)
    }

    pub(crate) async fn trust(&self, context: &Context, request: pb::TrustRequest) -> Result<pb::SafetyNumber> {
        self.look_up(context, &request.user).await?;
        let _turn = self.pinning.lock().await;
        let (present, pin) = self.safety_number(context, &request.user)?;
        if !present.number.chars().filter(char::is_ascii_digit).eq(request.number.chars().filter(char::is_ascii_digit))
        {
            return Err(key_changed("this is not the present safety number"));
        }
        let trusted_ms = context.host.now_ms().max(pin.trusted_ms.saturating_add(1));
        let mut pin = PinRow { verified: request.verified, changed: false, blocks_sends: false, trusted_ms, ..pin };
        let mut batch = Batch::default();
        if request.resend {
            pin.resend_key = pin.key.clone();
        }
        warnings::clear(context, &mut batch, WarningKind::KeyChanged, &request.user);
        self.store_pins(context, batch, vec![pin]).await?;
        Ok(pb::SafetyNumber { verified: request.verified, changed: false, ..present })
    }

    /// The pins for the archive.
    pub(crate) fn export_pins(&self) -> Vec<PinRow> {
        self.pins.lock().rows.values().cloned().collect()
    }

    /// Takes from another device of the user the pins that this one lacks, and later decisions about the same key. A verified
    /// key also replaces another that was merely seen first; the next listing then warns if the server still has that one.
    pub(crate) async fn import_pins(&self, context: &Context, pins: Vec<PinRow>) -> Result<()> {
        let _turn = self.pinning.lock().await;
        let mut taken = Vec::new();
        for pin in pins {
            let Some(id) = id_of(&pin) else { continue };
            let known = self.pins.lock().rows.get(&id).cloned();
            taken.extend(match known {
                None => Some(pin),
                Some(known) if pin.trusted_ms <= known.trusted_ms => None,
                Some(known) if known.key == pin.key => {
                    Some(PinRow { former: known.former, since_ms: known.since_ms, ..pin })
                }
                Some(known) => {
                    (pin.verified && !known.former.iter().any(|former| former.key == pin.key)).then_some(pin)
                }
            });
        }
        let (mut batch, mut raised) = (Batch::default(), Vec::new());
        for pin in taken.iter().filter(|pin| !pin.key.is_empty()) {
            if pin.changed {
                raised.push(warnings::new(context, WarningKind::KeyChanged, "", &pin.user, ""));
            } else if id_of(pin).is_some_and(|id| self.has_changed(&id)) {
                warnings::clear(context, &mut batch, WarningKind::KeyChanged, &pin.user);
            }
        }
        self.store_and_warn(context, batch, taken, raised).await
    }

    /// Keeps the messages readable that the user's devices have sent under a key that has now been replaced.
    pub(super) async fn retire_own_key(&self, context: &Context, key: Bytes) -> Result<()> {
        let _turn = self.pinning.lock().await;
        let mut pin = self.pins.lock().rows.get(&self.user).cloned().unwrap_or_default();
        pin.user_id = self.user.to_vec().into();
        retire(&mut pin, key, context.host.now_ms());
        self.store_pins(context, Batch::default(), vec![pin]).await
    }

    async fn look_up(&self, context: &Context, user: &str) -> Result<()> {
        if user.is_empty() || user == context.user {
            return Err(Reason::Malformed.with("`user` must name another user").into());
        }
        self.own(context).await?;
        let (keys, _) = get_keys(context, user).await?;
        self.observe(context, &[keys]).await
    }

    fn safety_number(&self, context: &Context, user: &str) -> Result<(pb::SafetyNumber, PinRow)> {
        let secrets = self.secrets().ok_or_else(Error::not_approved)?;
        let id = ids::user_id(&context.app, user);
        let pin = self.pins.lock().rows.get(&id).cloned();
        let pin = pin.ok_or_else(|| Error::refused("NO_KEYS", "the user has no device with end-to-end encryption"))?;
        let mut halves = [fingerprint(&self.user, &secrets.public_key), fingerprint(&id, &pin.key)];
        halves.sort();
        Ok((pb::SafetyNumber { number: halves.join(" "), verified: pin.verified, changed: pin.changed }, pin))
    }

    /// Pins the keys of users who have no pin. With `replace` it also moves pins, and warns of that.
    async fn pin(&self, context: &Context, keys: Vec<(&str, &[u8])>, replace: bool) -> Result<()> {
        let _turn = self.pinning.lock().await;
        let (mut changed, mut raised, since_ms) = (Vec::new(), Vec::new(), context.host.now_ms());
        // A user who is listed twice counts once, so that no second key is pinned without a warning.
        for (user, key) in BTreeMap::from_iter(keys.into_iter().filter(|(_, key)| key.len() == 32)) {
            let (id, key) = (ids::user_id(&context.app, user), Bytes::copy_from_slice(key));
            let known = self.pins.lock().rows.get(&id).cloned();
            match known {
                None => changed.push(PinRow {
                    user_id: id.to_vec().into(),
                    user: user.into(),
                    key,
                    since_ms,
                    ..PinRow::default()
                }),
                Some(mut pin) if replace && pin.key != key => {
                    let old = std::mem::replace(&mut pin.key, key);
                    retire(&mut pin, old, since_ms);
                    changed.push(as_changed(PinRow { since_ms, resend_key: Bytes::new(), ..pin }));
                    raised.push(warnings::new(context, WarningKind::KeyChanged, "", user, ""));
                }
                Some(_) => {}
            }
        }
        self.store_and_warn(context, Batch::default(), changed, raised).await
    }

    async fn store_and_warn(
        &self,
        context: &Context,
        mut batch: Batch,
        pins: Vec<PinRow>,
        raised: Vec<pb::Warning>,
    ) -> Result<()> {
        for warning in &raised {
            warnings::put(&mut batch, warning);
        }
        self.store_pins(context, batch, pins).await?;
        for warning in raised {
            context.host.notify(pb::notice::Notice::Warning(warning));
        }
        Ok(())
    }

    /// The caller holds `pinning`.
    async fn store_pins(&self, context: &Context, mut batch: Batch, pins: Vec<PinRow>) -> Result<()> {
        for pin in &pins {
            batch.put(format!("{PREFIX}{}", ids::hex(&pin.user_id)), pin);
            let known = id_of(pin).and_then(|id| self.pins.lock().rows.get(&id).cloned());
            if known.is_some_and(|known| (known.key, known.resend_key) != (pin.key.clone(), pin.resend_key.clone())) {
                // The question was about another key, or has its answer.
                warnings::clear(context, &mut batch, WarningKind::ResendAsked, &pin.user);
                due::mark_requests(context, &mut batch)?;
            }
        }
        batch.write(context).await?;
        self.pins.lock().rows.extend(pins.into_iter().filter_map(|pin| Some((id_of(&pin)?, pin))));
        Ok(())
    }

    pub(super) fn is_signed(&self, context: &Context, credential: &Credential, device_key: &[u8]) -> bool {
        let hash: [u8; 32] = Sha256::new().chain_update(credential.encode()).chain_update(device_key).finalize().into();
        if self.pins.lock().signed.contains(&hash) {
            return true;
        }
        let signed = credential.signs(context, device_key);
        if signed {
            remember(&mut self.pins.lock().signed, hash);
        }
        signed
    }
}

fn id_of(pin: &PinRow) -> Option<Id> {
    pin.user_id[..].try_into().ok()
}

fn as_changed(pin: PinRow) -> PinRow {
    PinRow { verified: false, changed: true, blocks_sends: pin.blocks_sends || pin.verified, ..pin }
}

fn retire(pin: &mut PinRow, key: Bytes, until_ms: u64) {
    pin.former.retain(|former| former.key != key);
    pin.former.insert(0, FormerKey { key, until_ms });
    pin.former.truncate(MAX_FORMER_KEYS);
}

fn remember<T: Eq + std::hash::Hash>(cache: &mut HashSet<T>, entry: T) {
    if cache.len() >= MAX_CACHED {
        cache.clear();
    }
    cache.insert(entry);
}

fn key_changed(message: &str) -> Error {
    Error::refused("KEY_CHANGED", message)
}

/// One user's half of a safety number: 30 digits, by Signal's numeric fingerprint.
fn fingerprint(user: &Id, key: &[u8]) -> String {
    let mut hash = [&[0, 0][..], key, user].concat();
    for _ in 0..5200 {
        hash = Sha512::new().chain_update(&hash).chain_update(key).finalize().to_vec();
    }
    let group = |bytes: &[u8]| bytes.iter().fold(0, |value, &byte| (value << 8) | u64::from(byte)) % 100_000;
    Vec::from_iter(hash.chunks(5).take(6).map(|bytes| format!("{:05}", group(bytes)))).join(" ")
}
