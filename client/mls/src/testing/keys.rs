//! The keys and the archives of the test server's users.

use std::collections::BTreeMap;

use bytes::Bytes;
use stentor_proto::{reason::Reason, v1};

use super::{Caller, Outcome, State};

#[derive(Debug, Clone, Default)]
pub(crate) struct User {
    pub(crate) user_key: Bytes,
    pub(crate) devices: Vec<StoredDevice>,
    pub(crate) recovery_secrets: Bytes,
    /// The version and the data of each part.
    pub(crate) archive: BTreeMap<Bytes, (u64, Bytes)>,
    /// Further parts are refused with this.
    pub(crate) archive_refusal: Option<Reason>,
}

#[derive(Debug, Clone, Default)]
pub(crate) struct StoredDevice {
    pub(crate) key: v1::DeviceKey,
    pub(crate) packages: Vec<Bytes>,
    pub(crate) packages_no: u64,
    pub(crate) last_resort: Bytes,
    pub(crate) approval_secrets: Bytes,
}

impl User {
    fn device(&mut self, device: &str) -> Option<&mut StoredDevice> {
        self.devices.iter_mut().find(|stored| stored.key.device == device)
    }
}

impl State {
    /// Drops a device's keys, as its sign-out does.
    pub(crate) fn remove_device(&mut self, user: &str, device: &str) {
        self.users.entry(user.into()).or_default().devices.retain(|stored| stored.key.device != device);
        self.note_key_change(user);
    }

    pub(crate) fn note_key_change(&mut self, user: &str) {
        for conversation in self.conversations.values_mut().filter(|conversation| conversation.has(user)) {
            conversation.changes += 1;
        }
    }

    fn keys(&self, user: &str, with_pending: bool) -> v1::UserKeys {
        let Some(stored) = self.users.get(user) else { return v1::UserKeys { user: user.into(), ..<_>::default() } };
        let devices = stored.devices.iter().map(|device| device.key.clone());
        let devices = devices.filter(|key| with_pending || !key.signature.is_empty()).collect();
        v1::UserKeys { user: user.into(), user_key: stored.user_key.clone(), devices }
    }

    fn own_user(&mut self, caller: &Caller, expect_user_key: &[u8]) -> Outcome<&mut User> {
        let user = self.users.entry(caller.user.clone()).or_default();
        if user.user_key == expect_user_key { Ok(user) } else { Err(Reason::WrongUserKey.into()) }
    }

    pub(super) fn list_group_keys(
        &mut self,
        caller: &Caller,
        request: v1::ListGroupKeysRequest,
    ) -> Outcome<v1::ListGroupKeysResponse> {
        let conversation = self.encrypted(caller, &request.conversation)?;
        let (changes, users) = (conversation.changes, conversation.participants());
        Ok(v1::ListGroupKeysResponse { changes, users: users.iter().map(|user| self.keys(user, false)).collect() })
    }

    pub(super) fn claim_key_packages(
        &mut self,
        caller: &Caller,
        request: v1::ClaimKeyPackagesRequest,
    ) -> Outcome<v1::ClaimKeyPackagesResponse> {
        let participants = self.encrypted(caller, &request.conversation)?.participants();
        let claim = |wanted: v1::DeviceKeyPackage| {
            let user = self.users.get_mut(&wanted.user).filter(|_| participants.contains(&wanted.user))?;
            let stored = user.device(&wanted.device).filter(|stored| !stored.key.signature.is_empty())?;
            let key_package = stored.packages.pop().unwrap_or_else(|| stored.last_resort.clone());
            (!key_package.is_empty()).then_some(v1::DeviceKeyPackage { key_package, ..wanted })
        };
        Ok(v1::ClaimKeyPackagesResponse { devices: request.devices.into_iter().filter_map(claim).collect() })
    }

    pub(super) fn get_keys(&mut self, caller: &Caller, request: v1::GetKeysRequest) -> Outcome<v1::GetKeysResponse> {
        if !request.user.is_empty() && request.user != caller.user {
            return Ok(v1::GetKeysResponse { keys: Some(self.keys(&request.user, false)), ..<_>::default() });
        }
        let keys = Some(self.keys(&caller.user, true));
        let user = self.users.entry(caller.user.clone()).or_default();
        let device = user.device(&caller.device).cloned().unwrap_or_default();
        Ok(v1::GetKeysResponse {
            keys,
            key_packages: device.packages.len() as u32,
            approval_secrets: device.approval_secrets,
            recovery_secrets: user.recovery_secrets.clone(),
        })
    }

    pub(super) fn publish_keys(
        &mut self,
        caller: &Caller,
        request: v1::PublishKeysRequest,
    ) -> Outcome<v1::PublishKeysResponse> {
        let (before, now_ms) = (self.keys(&caller.user, false), self.now_ms);
        let replaces = !request.user_key.is_empty() && request.user_key != before.user_key;
        let repeat = !request.user_key.is_empty() && !replaces;
        let user = self.own_user(caller, if repeat { &request.user_key[..] } else { &request.expect_user_key[..] })?;
        if replaces {
            *user = User { user_key: request.user_key, ..User::default() };
        }
        if let Some(key) = request.device {
            let created_ms = user.device(&caller.device).map_or(now_ms, |stored| stored.key.created_ms);
            let mut key = v1::DeviceKey { device: caller.device.clone(), created_ms, ..key };
            if !key.signature.is_empty() {
                key.approval_proof.clear();
            }
            match user.device(&caller.device) {
                Some(stored) if stored.key.key == key.key => stored.key = key,
                Some(stored) => *stored = StoredDevice { key, ..StoredDevice::default() },
                None => user.devices.push(StoredDevice { key, ..StoredDevice::default() }),
            }
        }
        let stored = user.device(&caller.device).ok_or(Reason::UnknownDevice)?;
        if !stored.key.signature.is_empty() {
            stored.approval_secrets.clear();
        }
        if !request.key_packages.is_empty() && request.key_packages_no > stored.packages_no {
            (stored.packages, stored.packages_no) = (request.key_packages, request.key_packages_no);
        }
        if !request.last_resort.is_empty() {
            stored.last_resort = request.last_resort;
        }
        if self.keys(&caller.user, false) != before {
            self.note_key_change(&caller.user);
        }
        Ok(<_>::default())
    }

    pub(super) fn share_secrets(
        &mut self,
        caller: &Caller,
        request: v1::ShareSecretsRequest,
    ) -> Outcome<v1::ShareSecretsResponse> {
        Reason::BodyTooLarge.at_most("secrets", request.secrets.len(), 1024, "bytes")?;
        let user = self.own_user(caller, &request.expect_user_key)?;
        if request.device.is_empty() {
            user.recovery_secrets = request.secrets;
        } else {
            let pending = user.device(&request.device).filter(|stored| stored.key.signature.is_empty());
            pending.ok_or(Reason::UnknownDevice)?.approval_secrets = request.secrets;
        }
        Ok(<_>::default())
    }

    pub(super) fn put_archive_part(
        &mut self,
        caller: &Caller,
        request: v1::PutArchivePartRequest,
    ) -> Outcome<v1::PutArchivePartResponse> {
        Reason::BodyTooLarge.at_most("data", request.data.len(), 256 * 1024, "bytes")?;
        let version = self.requests.len() as u64;
        let User { archive, archive_refusal, .. } = self.own_user(caller, &request.expect_user_key)?;
        if let Some(reason) = archive_refusal.filter(|_| !request.data.is_empty() && !archive.contains_key(&request.id))
        {
            return Err(reason.into());
        }
        if request.data.is_empty() {
            archive.remove(&request.id);
        } else {
            archive.insert(request.id, (version, request.data));
        }
        Ok(<_>::default())
    }

    /// Its pages are short, so that tests see several.
    pub(super) fn list_archive_parts(
        &mut self,
        caller: &Caller,
        request: v1::ListArchivePartsRequest,
    ) -> Outcome<v1::ListArchivePartsResponse> {
        let archive = &self.users.entry(caller.user.clone()).or_default().archive;
        let later = archive.iter().filter(|(id, _)| **id > request.after).take(3);
        let parts =
            Vec::from_iter(later.map(|(id, (version, _))| v1::ArchivePart { id: id.clone(), version: *version }));
        let next = parts.get(2).map(|part| part.id.clone()).unwrap_or_default();
        Ok(v1::ListArchivePartsResponse { parts, next })
    }

    pub(super) fn get_archive_part(
        &mut self,
        caller: &Caller,
        request: v1::GetArchivePartRequest,
    ) -> Outcome<v1::GetArchivePartResponse> {
        let part = self.users.get(&caller.user).and_then(|user| user.archive.get(&request.id));
        Ok(v1::GetArchivePartResponse { data: part.map(|(_, data)| data.clone()).unwrap_or_default() })
    }
}
