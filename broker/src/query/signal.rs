//! Relays a signal of an API caller to the gateways that follow its conversation. It runs as a query, since it needs the
//! caller's rights and writes nothing.

use stentor_proto::{
    internal,
    v1::{Signal, SignalResponse, Signaled},
};

use super::{Context, Query, access::Standing, reader::NotRead};

impl Query for Signal {
    type Response = SignalResponse;
    type Access = Standing;

    async fn run(&self, cx: Context<'_>, caller: Standing) -> Result<Self::Response, NotRead> {
        caller.rights.may_signal(cx.now).map_err(|denied| NotRead::Refused(denied.refusal()))?;
        let signaled = Signaled {
            conversation: self.conversation.clone(),
            user: cx.lookup.user.clone(),
            device: cx.lookup.device.clone(),
            content_type: self.content_type.clone(),
            body: self.body.clone(),
            to_user: self.to_user.clone(),
            to_device: self.to_device.clone(),
        };
        let signal =
            internal::Signal { shard: cx.hosted.shard.0, app: cx.lookup.app.clone(), signaled: Some(signaled) };
        cx.hosted.effects.interest.relay(None, &signal);
        Ok(SignalResponse {})
    }
}
