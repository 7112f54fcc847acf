//! Makes the group ready for a message: by a commit that follows the server's list, by an external commit, or by a reset.
//! An own commit is written before it is sent, repeated unchanged, and merged when the log returns it.

use std::collections::{HashMap, HashSet};

use bytes::Bytes;
use openmls::prelude::{
    CommitMessageBundle, KeyPackage, KeyPackageIn, LeafNodeIndex, MlsGroup, MlsMessageBodyIn, MlsMessageOut,
    PURE_PLAINTEXT_WIRE_FORMAT_POLICY, ProtocolVersion, tls_codec::Deserialize as _,
};
use prost::Message;
use stentor_proto::{method::encryption, reason::Reason, v1};

use super::{
    Env, Group, MAX_DEVICES, MESSAGES_PER_EPOCH, ROUNDS, WEEK_MS, config, contended, own_id, parse,
    storage::{Storage, Values},
};
use crate::{
    Error, Result,
    context::{self, Context},
    identity::{Credential, Identity, Own, SUITE, Verdict},
    ids::{self, Id},
    rows::{self, GroupAbsence},
};

/// The most trial commits in the search for key packages that spoil one.
const TRIALS: usize = 40;

/// An approved device of a participant.
struct Candidate {
    id: Id,
    user: String,
    device: String,
    credential: Vec<u8>,
    key: Bytes,
    /// Its place among the devices of its user.
    rank: usize,
}

impl Group {
    /// Starts a new MLS group.
    pub(crate) async fn reset(&mut self, context: &Context, identity: &Identity) -> Result<()> {
        let env = Env { context, identity };
        identity.own(context).await?;
        self.catch_up(env, false).await?;
        let before = self.state.epoch;
        for _ in 0..ROUNDS {
            if self.commit.is_none() {
                Box::pin(self.prepare(env, true)).await?;
            }
            self.submit(env).await?;
            if self.mls.is_some() && self.state.group_epoch > before {
                return Ok(());
            }
        }
        Err(contended())
    }

    /// Returns when the device is a member and knows of no reason for a commit. That needs no request as a rule.
    pub(super) async fn ready(&mut self, env: Env<'_>) -> Result<()> {
        for _ in 0..ROUNDS {
            if self.commit.is_some() {
                Box::pin(self.submit(env)).await?;
            }
            let own = env.identity.own(env.context).await?;
            if self.has_leaf(&own) && !self.is_due(env.context) && self.is_clean(env).await? {
                return Ok(());
            }
            Box::pin(self.prepare(env, false)).await?;
        }
        Err(contended())
    }

    /// As [`Self::ready`], and refuses while the key of a verified member has changed.
    pub(super) async fn ready_to_encrypt(&mut self, env: Env<'_>) -> Result<()> {
        self.ready(env).await?;
        env.identity.check_sendable(self.memory.audited.iter().flat_map(|audit| &audit.users).copied())
    }

    /// Whether the device is in the group with its present keys.
    fn has_leaf(&self, own: &Own) -> bool {
        self.mls.as_ref().and_then(|mls| mls.own_leaf_node()).is_some_and(|leaf| {
            *leaf.credential() == own.credential.credential && *leaf.signature_key() == own.credential.signature_key
        })
    }

    fn is_due(&self, context: &Context) -> bool {
        self.memory.needs_commit
            || self.state.encrypted >= MESSAGES_PER_EPOCH
            || context.host.now_ms().abs_diff(self.state.updated_ms) >= WEEK_MS
    }

    /// Catches up, and then writes the commit that is needed, if one still is.
    async fn prepare(&mut self, env: Env<'_>, reset: bool) -> Result<()> {
        let context = env.context;
        let mut info = self.catch_up(env, false).await?;
        let own = env.identity.own(context).await?;
        let joined = self.has_leaf(&own);
        if !reset && joined && !self.is_due(context) && self.is_clean(env).await? {
            return Ok(());
        }
        let known: HashSet<String> = self.roster.participants.iter().cloned().collect();
        let (list, position) = (self.consult(env).await?, self.state.position);
        if list.users.iter().any(|keys| !known.contains(&keys.user)) {
            // The list can be ahead of the log, and only the event of a user's return asks for new leaves.
            self.catch_up(env, false).await?;
            if self.state.position != position {
                return Ok(());
            }
        }
        self.flag(env, &list).await?;
        let candidates = candidates(env, &list);
        let credential = own.credential.credential.serialized_content();
        if !candidates.iter().any(|device| device.id == own_id(context) && device.credential == credential) {
            // The others would remove this device at once.
            self.save(context).await?;
            return env.identity.refresh(context).await;
        }
        let broken =
            info.group_epoch == 0 || (self.mls.is_none() && self.state.absence() == GroupAbsence::InvalidCommit);
        if !reset && !broken && !joined {
            info = self.catch_up(env, true).await?;
            if self.has_leaf(&own) || self.join_externally(context, &own, &info)? {
                return self.save(context).await;
            }
        }
        if reset || broken || !joined {
            self.create(env, &own, candidates, list.changes).await?;
        } else if self.is_due(context) || !self.is_clean(env).await? {
            self.update(env, &own, candidates, list.changes).await?;
        }
        self.save(context).await
    }

    /// Prepares a commit that makes the tree equal to the list, and replaces the own leaf key.
    async fn update(&mut self, env: Env<'_>, own: &Own, mut candidates: Vec<Candidate>, changes: u64) -> Result<()> {
        let context = env.context;
        let Some(mls) = &self.mls else { return Ok(()) };
        let mut leaves = HashMap::new();
        for member in mls.members() {
            let credential = member.credential.serialized_content();
            // A user who has been away gets new leaves.
            if member.index == mls.own_leaf_index()
                || !self.roster.added.iter().any(|user| credential.starts_with(user))
            {
                leaves.insert((credential.to_vec(), member.signature_key), member.index);
            }
        }
        let leaf_of = |device: &Candidate| leaves.get(&(device.credential.clone(), device.key.to_vec())).copied();
        let me = own_id(context);
        candidates
            .sort_by_cached_key(|device| (device.id != me, device.rank > 0, leaf_of(device).is_none(), device.rank));
        candidates.truncate(MAX_DEVICES);
        let kept: HashSet<LeafNodeIndex> =
            candidates.iter().filter_map(leaf_of).chain([mls.own_leaf_index()]).collect();
        let removed = Vec::from_iter(mls.members().map(|member| member.index).filter(|index| !kept.contains(index)));
        candidates.retain(|device| leaf_of(device).is_none());
        let packages = self.claim(context, &candidates).await?;
        let Some(mls) = &mut self.mls else { return Ok(()) };
        let (bundle, added) = stage(context, mls, &self.storage, own, &removed, packages)?;
        let commit = v1::CommitEvent { message: encode(bundle.commit())?, reset: false, added };
        self.hold(context, commit, bundle, Some(changes), Values::new())
    }

    /// Prepares a new group of the listed devices.
    async fn create(&mut self, env: Env<'_>, own: &Own, mut candidates: Vec<Candidate>, changes: u64) -> Result<()> {
        let (context, me) = (env.context, own_id(env.context));
        candidates.retain(|device| device.id != me);
        candidates.sort_by_key(|device| device.rank);
        candidates.truncate(MAX_DEVICES - 1);
        let packages = self.claim(context, &candidates).await?;
        let storage = Storage::default();
        let provider = storage.with(&context.crypto);
        let mut mls = MlsGroup::builder()
            .with_group_id(self.group_id(context, self.state.epoch.saturating_add(1)))
            .ciphersuite(SUITE)
            .with_wire_format_policy(PURE_PLAINTEXT_WIRE_FORMAT_POLICY)
            .build(&provider, &own.signer, own.credential.clone())
            .map_err(Error::internal)?;
        mls.set_configuration(&storage, &config())?;
        let (bundle, added) = stage(context, &mut mls, &storage, own, &[], packages)?;
        mls.merge_pending_commit(&provider).map_err(Error::internal)?;
        let commit = v1::CommitEvent { message: Bytes::new(), reset: true, added };
        self.hold(context, commit, bundle, Some(changes), storage.into_values())
    }

    /// Prepares an external commit. Returns false if the GroupInfo is unusable.
    fn join_externally(&mut self, context: &Context, own: &Own, info: &v1::GetGroupResponse) -> Result<bool> {
        let Some(MlsMessageBodyIn::GroupInfo(group_info)) = parse(&info.group_info).map(|message| message.extract())
        else {
            return Ok(false);
        };
        let accepted = self.accepts(context, group_info.group_id(), group_info.epoch().as_u64());
        if accepted != Some(info.group_epoch) || group_info.ciphersuite() != SUITE {
            return Ok(false);
        }
        let storage = Storage::default();
        let provider = storage.with(&context.crypto);
        let built = MlsGroup::external_commit_builder()
            .with_config(config())
            .skip_lifetime_validation()
            .build_group(&provider, group_info, own.credential.clone())
            .ok()
            .and_then(|builder| builder.load_psks(&storage).ok())
            .and_then(|builder| builder.build(&context.crypto, &context.crypto, &own.signer, |_| true).ok())
            .and_then(|builder| builder.finalize(&provider).ok());
        let Some((mls, bundle)) = built else { return Ok(false) };
        // The next commit makes room for a user's first device, but not for another.
        let user = ids::user_id(&context.app, &context.user);
        let siblings = mls.members().filter(|member| member.credential.serialized_content().starts_with(&user)).count();
        if mls.members().count() > MAX_DEVICES && siblings > 1 && !info.needs_commit {
            let message = format!("the encrypted group has its limit of {MAX_DEVICES} devices");
            return Err(Reason::TooManyDevices.with(message).into());
        }
        let commit = v1::CommitEvent { message: encode(bundle.commit())?, reset: false, added: Vec::new() };
        self.hold(context, commit, bundle, None, storage.into_values())?;
        Ok(true)
    }

    /// A key package of each device that has a valid one for its listed keys.
    async fn claim(&self, context: &Context, devices: &[Candidate]) -> Result<Vec<(Id, KeyPackage)>> {
        if devices.is_empty() {
            return Ok(Vec::new());
        }
        let name = |device: &Candidate| v1::DeviceKeyPackage {
            user: device.user.clone(),
            device: device.device.clone(),
            key_package: Bytes::new(),
        };
        let request = v1::ClaimKeyPackagesRequest {
            conversation: self.conversation.clone(),
            devices: devices.iter().map(name).collect(),
            client_id: context.client_id()?,
        };
        let claimed = context.call::<encryption::ClaimKeyPackages>(request).await?.devices;
        let by_id: HashMap<Id, &Bytes> = claimed
            .iter()
            .map(|claim| (ids::member_id(&context.app, &claim.user, &claim.device), &claim.key_package))
            .collect();
        let check = |device: &Candidate| {
            let package = KeyPackageIn::tls_deserialize_exact(by_id.get(&device.id)?).ok()?;
            let package = package.validate(&context.crypto, ProtocolVersion::Mls10).ok()?;
            let leaf = package.leaf_node();
            let listed = leaf.credential().serialized_content() == device.credential
                && leaf.signature_key().as_slice() == &device.key[..];
            (listed && package.ciphersuite() == SUITE).then_some((device.id, package))
        };
        Ok(devices.iter().filter_map(check).collect())
    }

    /// Puts the commit into the batch.
    fn hold(
        &mut self,
        context: &Context,
        commit: v1::CommitEvent,
        bundle: CommitMessageBundle,
        expect_changes: Option<u64>,
        next: Values,
    ) -> Result<()> {
        let (_, welcome, group_info) = bundle.into_messages();
        let request = v1::CommitRequest {
            conversation: self.conversation.clone(),
            client_id: context.client_id()?,
            expect_epoch: self.state.epoch,
            expect_changes,
            commit: Some(commit),
            welcome: welcome.as_ref().map(encode).transpose()?.unwrap_or_default(),
            group_info: encode(&group_info.ok_or_else(|| Error::internal("the commit has no GroupInfo"))?)?,
        };
        let row = rows::GroupCommit { request: request.encode_to_vec().into(), next: next.into_iter().collect() };
        self.batch.put(self.key("c"), &row);
        self.commit = Some(row);
        Ok(())
    }

    /// Sends the own commit, and follows the log until it is merged or has lost.
    async fn submit(&mut self, env: Env<'_>) -> Result<()> {
        let Some(row) = &self.commit else { return Ok(()) };
        let request: v1::CommitRequest = context::decode("c", row.request.clone())?;
        let external = request.expect_changes.is_none();
        let outcome = match env.context.call::<encryption::Commit>(request).await {
            Ok(response) => {
                self.follow(env, Vec::new(), response.seq).await?;
                // An external commit leaves the list of changes as it was.
                if external {
                    self.catch_up(env, false).await?;
                }
                Ok(())
            }
            Err(error) if error.is(Reason::WrongEpoch) || error.is(Reason::CommitNeeded) => {
                self.catch_up(env, false).await?;
                Ok(())
            }
            // No attempt can have been accepted.
            Err(error)
                if [Reason::BodyTooLarge, Reason::TooManyDevices, Reason::Malformed].iter().any(|r| error.is(*r)) =>
            {
                Err(error)
            }
            Err(error) => return Err(error),
        };
        if self.commit.is_some() {
            self.discard_commit()?;
            self.save(env.context).await?;
        }
        outcome
    }
}

/// The listed devices that their users have signed with the pinned key.
fn candidates(env: Env<'_>, list: &v1::ListGroupKeysResponse) -> Vec<Candidate> {
    let (mut candidates, mut seen) = (Vec::new(), HashSet::new());
    for keys in &list.users {
        let first = candidates.len();
        for listed in &keys.devices {
            let Some(credential) = Credential::listed(&env.context.app, keys, listed) else { continue };
            let verdict = env.identity.judge(env.context, &credential, &listed.key, None);
            if verdict == Verdict::Valid && seen.insert(credential.member) {
                let rank = candidates.len() - first;
                candidates.push(Candidate {
                    id: credential.member,
                    user: keys.user.clone(),
                    device: listed.device.clone(),
                    credential: credential.encode(),
                    key: listed.key.clone(),
                    rank,
                });
            }
        }
    }
    candidates
}

/// Builds a commit and leaves it pending. Returns it with the member ids that it adds.
///
/// A key package can be valid alone and still spoil a commit, by copying another's key for example. Those are left out.
pub(super) fn stage(
    context: &Context,
    mls: &mut MlsGroup,
    storage: &Storage,
    own: &Own,
    removed: &[LeafNodeIndex],
    packages: Vec<(Id, KeyPackage)>,
) -> Result<(CommitMessageBundle, Vec<Bytes>)> {
    let mut build = |packages: &[(Id, KeyPackage)], keep: bool| {
        let built = mls
            .commit_builder()
            .force_self_update(true)
            .propose_removals(removed.iter().copied())
            .propose_adds(packages.iter().map(|(_, package)| package.clone()))
            .load_psks(storage)
            .and_then(|builder| builder.build(&context.crypto, &context.crypto, &own.signer, |_| true))
            .map_err(Error::internal)?;
        let staged = keep.then(|| built.stage_commit(&storage.with(&context.crypto)));
        staged.transpose().map_err(Error::internal)
    };
    let ids = |packages: &[(Id, KeyPackage)]| packages.iter().map(|(id, _)| Bytes::copy_from_slice(id)).collect();
    if let Ok(Some(bundle)) = build(&packages, true) {
        return Ok((bundle, ids(&packages)));
    }
    let (mut good, mut untried) = (Vec::new(), vec![&packages[..]]);
    for _ in 0..TRIALS {
        let Some(part) = untried.pop() else { break };
        let trial = [&good[..], part].concat();
        if build(&trial, false).is_ok() {
            good = trial;
        } else if part.len() > 1 {
            let (first, second) = part.split_at(part.len() / 2);
            untried.extend([second, first]);
        }
    }
    let bundle = build(&good, true)?.ok_or_else(|| Error::internal("the commit was not staged"))?;
    Ok((bundle, ids(&good)))
}

fn encode(message: &MlsMessageOut) -> Result<Bytes> {
    message.to_bytes().map(Bytes::from).map_err(Error::internal)
}
