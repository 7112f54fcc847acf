//! Holds and relays the parts of a bot's streamed answer, and returns its text so far.

use stentor_api::decisions::bot::answers::{PART_TYPE, Part, signal_body};
use stentor_proto::v1::{AppendTextRequest, AppendTextResponse, GetTextRequest, GetTextResponse, Signal};

use super::{
    Context, Query,
    access::{Access, Member, Standing},
    reader::NotRead,
};

/// The API node has checked that the caller is a bot.
impl Query for AppendTextRequest {
    type Response = AppendTextResponse;
    type Access = Standing;

    async fn run(&self, cx: Context<'_>, caller: Standing) -> Result<Self::Response, NotRead> {
        caller.rights.may_signal(cx.now).map_err(|denied| NotRead::Refused(denied.refusal()))?;
        let key = [&self.conversation, &cx.lookup.user, &self.stream].map(String::clone);
        let head = Member::check(cx, &self.conversation).await?.view.head();
        let part = Part { offset: self.offset as usize, text: &self.text, head };
        let length = cx.hosted.effects.answers.lock().append(&cx.lookup.app, key, part, cx.now.0)? as u32;
        if length >= self.offset {
            let (conversation, body) = (self.conversation.clone(), signal_body(&self.stream, self.offset, &self.text));
            let signal =
                Signal { conversation, content_type: PART_TYPE.into(), body: body.into(), ..Signal::default() };
            signal.run(cx, caller).await?;
        }
        Ok(AppendTextResponse { length })
    }
}

impl Query for GetTextRequest {
    type Response = GetTextResponse;
    type Access = Member;

    async fn run(&self, cx: Context<'_>, caller: Member) -> Result<Self::Response, NotRead> {
        let key = [&self.conversation, &self.user, &self.stream].map(String::clone);
        let answers = cx.hosted.effects.answers.lock();
        let (text, length) =
            answers.read((&cx.lookup.app, &key), self.offset as usize, |seq| caller.view.sees(seq), cx.now.0);
        Ok(GetTextResponse { text: text.into(), length: length as u32 })
    }
}
