//! Sorts the top-level elements of a bound session: stream management, client state, and stanzas for the handlers.

use std::task::Context;

use super::{Driver, PING_PREFIX, Resumption};
use crate::{
    contacts, dispatch, ns,
    stream::{
        CSI, SESSION, SM,
        error::{End, StreamCondition},
        failed, handled_count,
        server::Count,
    },
    xml::Element,
};

impl Driver {
    pub(super) fn element(&mut self, context: &mut Context<'_>, (element, bytes): (Element, usize)) -> Result<(), End> {
        match (&*element.ns, &*element.name) {
            (ns::CLIENT, "message" | "presence" | "iq") => self.stanza(context, element, bytes)?,
            (SM, "r") if self.is_managed => self.inbound.request_ack(),
            (SM, "a") if self.is_managed => {
                self.acks.acknowledge(handled_count(&element)?)?;
                self.times.is_probing = false;
            }
            (SM, "enable") if !self.is_managed => self.enable(&element),
            (SM, "enable" | "resume") => self.send(&failed("unexpected-request")),
            (CSI, state @ ("active" | "inactive")) => contacts::set_inactive(&self.session, state == "inactive"),
            _ => return Err(StreamCondition::UnsupportedStanzaType.with("this element cannot come here").into()),
        }
        Ok(())
    }

    fn enable(&mut self, request: &Element) {
        (self.is_managed, self.times.is_probing, self.times.probed_count) = (true, false, 0);
        self.acks.enable();
        self.inbound.enable();
        let (mut enabled, timeout_ms) = (Element::new("enabled", SM), self.server.settings.resume_timeout_ms);
        if matches!(request.attribute("resume"), Some("true" | "1"))
            && timeout_ms > 0
            && !self.session.is_abandoned()
            && self.ending.is_none()
        {
            let key = (self.server.environment.random(), self.credential);
            self.resumption_id = Some(key.0);
            let id = self.resumption.insert(Resumption { server: self.server.clone(), key, claims: None }).offer();
            enabled = enabled.with("id", id).with("resume", "true").with("max", timeout_ms.div_ceil(1_000).to_string());
        }
        self.send(&enabled);
    }

    fn stanza(&mut self, context: &mut Context<'_>, mut stanza: Element, bytes: usize) -> Result<(), End> {
        self.server.gateway.count(Count::StanzaIn);
        if let Some(from) = stanza.attribute("from") {
            let bare = from.split_once('/').map_or(from, |(bare, _)| bare);
            if !bare.eq_ignore_ascii_case(&self.session.bare_jid) {
                return Err(StreamCondition::InvalidFrom.with("`from` is not the client's address").into());
            }
            stanza.set("from", &self.session.full_jid);
        }
        if stanza.name == "iq" && self.own_iq(&stanza) {
            self.inbound.skip();
        } else {
            self.inbound.start(context, &self.session, stanza, bytes);
        }
        Ok(())
    }

    /// Takes the response to a ping, or the session request of RFC 3921.
    fn own_iq(&mut self, iq: &Element) -> bool {
        let pinged = iq.attribute("id").and_then(|id| id.strip_prefix(PING_PREFIX)?.parse().ok());
        let is_for_server = iq.attribute("to").is_none_or(|to| to.eq_ignore_ascii_case(&self.session.domain.name));
        match (iq.attribute("type"), pinged) {
            // Another client could have chosen such an id for a request of its own.
            _ if !is_for_server => return false,
            (Some("result" | "error"), Some(count)) if !self.is_managed => {
                self.acks.confirm(count);
                self.times.is_probing = false;
            }
            (Some("set"), _) if iq.child("session", SESSION).is_some() => {
                self.session.emit(dispatch::response(iq, "result"));
            }
            _ => return false,
        }
        true
    }
}
