//! Applies the commits of the log: own ones, those of others, and those that bring a Welcome. Every valid commit is merged,
//! whoever it adds, so that all members agree on the group.

use openmls::prelude::{
    ContentType, KeyPackageBundle, KeyPackageRef, MlsMessageBodyIn, ProcessedMessageContent, StagedWelcome, Welcome,
};
use openmls_traits::storage::StorageProvider as _;
use prost::Message;
use stentor_proto::{method::encryption, reason::Reason, record, v1};

use super::{
    Env, Group, config, is_shut_out, own_id, parse,
    storage::{Storage, Values},
};
use crate::{
    Error, Result,
    context::{self, Context},
    device::unless_final,
    rows::GroupAbsence,
};

/// More pages than the expired commits of a conversation fill.
const EXPIRED_PAGES: usize = 128;

impl Group {
    pub(super) async fn merge(&mut self, env: Env<'_>, event: &record::Event) -> Result<()> {
        if event.header.epoch <= self.state.epoch {
            return Ok(());
        }
        self.skip_to(env, event.header.epoch - 1).await?;
        self.merge_next(env, event).await
    }

    /// Merges the commit that begins the next epoch.
    async fn merge_next(&mut self, env: Env<'_>, event: &record::Event) -> Result<()> {
        let (context, header) = (env.context, &event.header);
        let commit = v1::CommitEvent::decode(event.body.clone()).unwrap_or_default();
        let own = if self.is_own(context, header, &commit)? { self.take_commit() } else { None };
        self.begin_epoch(context, header.epoch)?;
        if !self.roster.added.is_empty() && !is_external(&commit.message) {
            self.roster.added.clear();
            self.roster_changed();
        }
        match own {
            Some(own) => self.merge_own(context, own.next, commit.reset)?,
            None if commit.reset => self.leave(GroupAbsence::NotAMember),
            None => self.merge_other(context, &commit.message),
        }
        if commit.added.iter().any(|id| id[..] == own_id(context)) {
            if self.mls.is_none() && !Box::pin(self.join(env)).await? {
                self.leave(GroupAbsence::MissedCommit);
            }
            self.state.confirm_epoch = header.epoch;
        }
        self.note_merged();
        Ok(())
    }

    fn note_merged(&mut self) {
        if let Some(mls) = &self.mls {
            (self.state.mls_epoch, self.state.rejoin) = (mls.epoch().as_u64(), false);
            self.memory.review = true;
        }
    }

    /// Goes to an epoch whose commits the log has not shown. The server keeps those that retention has removed.
    pub(super) async fn skip_to(&mut self, env: Env<'_>, epoch: u64) -> Result<()> {
        for _ in 0..EXPIRED_PAGES {
            let after_epoch = self.state.epoch;
            if after_epoch >= epoch {
                return Ok(());
            }
            let request = v1::ListExpiredCommitsRequest { conversation: self.conversation.clone(), after_epoch };
            let page = unless_final(env.context.call::<encryption::ListExpiredCommits>(request).await)?;
            for commit in page.unwrap_or_default().commits {
                if (self.state.epoch + 1..=epoch).contains(&commit.epoch) {
                    self.jump_to(env, commit.epoch - 1).await?;
                    let header = v1::EventHeader { epoch: commit.epoch, ..<_>::default() };
                    Box::pin(self.merge_next(env, &record::Event { header, body: commit.body })).await?;
                }
            }
            if self.state.epoch == after_epoch {
                break;
            }
        }
        self.jump_to(env, epoch).await
    }

    /// Goes to an epoch without its commits, which a time outside the conversation, a restore or a limit has taken.
    async fn jump_to(&mut self, env: Env<'_>, epoch: u64) -> Result<()> {
        let context = env.context;
        if epoch <= self.state.epoch {
            return Ok(());
        }
        self.begin_epoch(context, epoch)?;
        if self.mls.is_some() {
            let removed = self.has_departed(context, &context.user) || self.state.absence() == GroupAbsence::NotAMember;
            self.leave(if removed { GroupAbsence::NotAMember } else { GroupAbsence::MissedCommit });
        }
        // A Welcome can outlive its commit.
        if Box::pin(self.join(env)).await? {
            self.state.confirm_epoch = epoch;
            self.note_merged();
        }
        Ok(())
    }

    /// Ends what belongs to the present epoch, except the MLS state.
    fn begin_epoch(&mut self, context: &Context, epoch: u64) -> Result<()> {
        self.state.previous_signal_key = self.signal_key(context)?.unwrap_or_default().into();
        (self.state.previous_epoch, self.state.epoch, self.state.encrypted) = (self.state.epoch, epoch, 0);
        self.discard_commit()?;
        self.expire_outgoing(context);
        let memory = &mut self.memory;
        (memory.audited, memory.needs_commit, memory.new_epoch) = (None, false, true);
        memory.strangers.clear();
        Ok(())
    }

    /// Erases the MLS state.
    fn leave(&mut self, absence: GroupAbsence) {
        self.mls = None;
        self.storage.replace(Values::new());
        self.state.set_absence(absence);
        self.state.rejoin = absence == GroupAbsence::MissedCommit;
    }

    /// Takes the MLS state of a group that the device has joined or created.
    fn enter(&mut self, context: &Context, values: Values) {
        self.storage.replace(values);
        self.state.updated_ms = context.host.now_ms();
        // What a gap would mean from now on.
        self.state.set_absence(GroupAbsence::MissedCommit);
    }

    fn is_own(&self, context: &Context, header: &v1::EventHeader, commit: &v1::CommitEvent) -> Result<bool> {
        let Some(row) = &self.commit else { return Ok(false) };
        let request: v1::CommitRequest = context::decode("c", row.request.clone())?;
        // A reset has no message to tell it by.
        let sender = header.sender == context.user.as_bytes() && header.device == context.device.as_bytes();
        Ok(request.commit.as_ref() == Some(commit) && (sender || !commit.reset))
    }

    fn take_commit(&mut self) -> Option<crate::rows::GroupCommit> {
        let commit = self.commit.take()?;
        self.batch.remove(self.key("c"));
        Some(commit)
    }

    /// Forgets an own commit that the server can no longer accept.
    pub(super) fn discard_commit(&mut self) -> Result<()> {
        match (self.take_commit(), &mut self.mls) {
            (Some(_), Some(mls)) => mls.clear_pending_commit(&self.storage),
            _ => Ok(()),
        }
    }

    fn merge_own(&mut self, context: &Context, next: Values, reset: bool) -> Result<()> {
        if let Some(mls) = self.mls.as_mut().filter(|_| next.is_empty()) {
            self.state.updated_ms = context.host.now_ms();
            return mls.merge_pending_commit(&self.storage.with(&context.crypto)).map_err(Error::internal);
        }
        self.enter(context, next);
        self.open(context)?;
        let id = self.mls.as_ref().and_then(|mls| mls.group_id().as_slice().last_chunk().copied());
        self.state.group_epoch = id.filter(|_| !reset).map_or(self.state.epoch, u64::from_be_bytes);
        Ok(())
    }

    fn merge_other(&mut self, context: &Context, message: &[u8]) {
        let Some(mls) = &mut self.mls else { return };
        let provider = self.storage.with(&context.crypto);
        let message = parse(message).and_then(|message| message.try_into_protocol_message().ok());
        let message = message.filter(|message| message.content_type() == ContentType::Commit);
        let processed = message.and_then(|message| mls.process_message(&provider, message).ok());
        let absence = match processed.map(|processed| processed.into_content()) {
            Some(ProcessedMessageContent::StagedCommitMessage(staged)) if staged.self_removed() => {
                GroupAbsence::NotAMember
            }
            Some(ProcessedMessageContent::StagedCommitMessage(staged)) => {
                if mls.merge_staged_commit(&provider, *staged).is_ok() {
                    // A gap would now be a missed commit, also for a user who was removed and added again.
                    return self.state.set_absence(GroupAbsence::MissedCommit);
                }
                GroupAbsence::InvalidCommit
            }
            _ => GroupAbsence::InvalidCommit,
        };
        self.leave(absence);
    }

    /// Joins by the Welcome of the present epoch. Returns false if it is gone or unusable.
    async fn join(&mut self, env: Env<'_>) -> Result<bool> {
        let request = v1::WelcomeRequest { conversation: self.conversation.clone(), epoch: self.state.epoch };
        let response = match env.context.call::<encryption::GetWelcome>(request).await {
            Err(error) if error.is(Reason::UnknownWelcome) => return Ok(false),
            response => response?,
        };
        let Some(MlsMessageBodyIn::Welcome(welcome)) = parse(&response.welcome).map(|message| message.extract()) else {
            return Ok(false);
        };
        let Some((reference, bundle)) = env.identity.key_package(env.context, &welcome).await? else {
            return Ok(false);
        };
        if self.open_welcome(env.context, welcome, &reference, &bundle).is_none() {
            return Ok(false);
        }
        env.identity.key_package_used(env.context, &mut self.batch, &reference).await?;
        Ok(true)
    }

    fn open_welcome(
        &mut self,
        context: &Context,
        welcome: Welcome,
        reference: &KeyPackageRef,
        bundle: &KeyPackageBundle,
    ) -> Option<()> {
        let storage = Storage::default();
        storage.write_key_package(reference, bundle).ok()?;
        let provider = storage.with(&context.crypto);
        // A member that never sends keeps the leaf of its key package, also after that has expired.
        let builder = StagedWelcome::build_from_welcome(&provider, &config(), welcome).ok()?.skip_lifetime_validation();
        let mls = builder.build().ok()?.into_group(&provider).ok()?;
        let group_epoch = self.accepts(context, mls.group_id(), mls.epoch().as_u64())?;
        // A Welcome that is played again would make the device reuse message keys.
        if (group_epoch, mls.epoch().as_u64()) == (self.state.group_epoch, self.state.mls_epoch) {
            return None;
        }
        storage.delete_key_package(reference).ok()?;
        self.enter(context, storage.into_values());
        (self.state.group_epoch, self.mls) = (group_epoch, Some(Box::new(mls)));
        Some(())
    }

    /// Lets the server drop the Welcomes that are used and written. After a failure, the next call tries again.
    pub(super) async fn confirm_welcome(&mut self, context: &Context) {
        if self.state.confirm_epoch > 0 {
            let request =
                v1::WelcomeRequest { conversation: self.conversation.clone(), epoch: self.state.confirm_epoch };
            let result = context.call::<encryption::ConfirmWelcome>(request).await;
            if result.err().is_none_or(|error| is_shut_out(&error) || error.is(Reason::UnknownWelcome)) {
                self.state.confirm_epoch = 0;
            }
        }
    }
}

fn is_external(commit: &[u8]) -> bool {
    parse(commit)
        .and_then(|message| message.try_into_protocol_message().ok())
        .is_some_and(|message| message.is_external())
}
