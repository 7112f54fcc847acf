//! Calls as devices make them: a frame with the call, and one with its answer.

use prost_reflect::{DynamicMessage, OneofDescriptor, Value as Told};
use serde_json::{Value, json};
use stentor_proto::{
    Message,
    frame::ServerFrame,
    v1::{self, response},
};
use tokio::sync::Mutex;

use super::ways::{Answer, named, pool, read};
use crate::support::device::Device;

/// One connection, on which one call is made at a time.
pub(crate) struct Frames {
    app: String,
    device: Mutex<(Device, u64)>,
}

/// The call's name among the fields of `Request`; calls without one are no devices' calls.
fn field(call: &str) -> Option<String> {
    let name = match call.split_once('/')? {
        (_, "AddParticipant") => "add",
        (_, "RemoveParticipant") => "remove",
        (_, "ListParticipants") => "participants",
        (_, "GetSendState") => "send_state",
        ("Presence", "Get") => "get_presence",
        ("Presence", "Set") => "set_presence",
        (_, name) => &in_snake_case(name),
    };
    oneof("Request").fields().find(|field| field.name() == name).map(|field| field.name().to_owned())
}

fn in_snake_case(name: &str) -> String {
    let mut snake = String::new();
    for c in name.chars() {
        if c.is_ascii_uppercase() && !snake.is_empty() {
            snake.push('_');
        }
        snake.push(c.to_ascii_lowercase());
    }
    snake
}

fn oneof(message: &str) -> OneofDescriptor {
    pool().get_message_by_name(&format!("stentor.v1.{message}")).unwrap().oneofs().next().unwrap()
}

pub(crate) fn has(call: &str) -> bool {
    call == "Messages/Send" || field(call).is_some()
}

impl Frames {
    /// The device has been welcomed.
    pub(crate) fn new(app: &str, device: Device) -> Self {
        Self { app: app.to_owned(), device: Mutex::new((device, 0)) }
    }

    pub(crate) async fn call(&self, call: &str, request: &Value) -> Answer {
        let (device, id) = &mut *self.device.lock().await;
        if call == "Messages/Send" {
            return send(device, read(request)).await;
        }
        *id += 1;
        let of = oneof("Request");
        let field = of.fields().find(|known| Some(known.name()) == field(call).as_deref()).unwrap();
        let asked = DynamicMessage::deserialize(field.kind().as_message().unwrap().clone(), request.clone()).unwrap();
        let mut frame = DynamicMessage::new(of.parent_message().clone());
        frame.set_field_by_name("id", Told::U64(*id));
        frame.set_field(&field, Told::Message(asked));
        device.send(frame.transcode_to::<v1::Request>().unwrap()).await;
        loop {
            if let ServerFrame::Response(response) = device.next().await
                && response.id == *id
            {
                return self.answer(&response, request);
            }
        }
    }

    fn answer(&self, response: &v1::Response, request: &Value) -> Answer {
        match &response.result {
            Some(response::Result::Refusal(refusal)) => Err(refusal.reason.clone()),
            Some(response::Result::History(page)) => {
                let conversation = request["conversation"].as_str().unwrap();
                let events = stentor_api::of_page(&self.app, conversation, page).unwrap();
                Ok(named(&v1::HistoryResponse { events, head: page.head, more: page.more, ..Default::default() }))
            }
            _ => {
                let of = oneof("Response");
                let told = DynamicMessage::decode(of.parent_message().clone(), &response.encode_to_vec()[..]).unwrap();
                let field = of.fields().find(|field| told.has_field(field)).unwrap();
                Ok(serde_json::to_value(told.get_field(&field).as_message().unwrap()).unwrap())
            }
        }
    }
}

async fn send(device: &mut Device, send: v1::Send) -> Answer {
    device.send(send).await;
    loop {
        match device.next().await {
            ServerFrame::Sent(sent) => return Ok(named(&sent)),
            ServerFrame::SendRefused(refused) => return Err(refused.refusal.unwrap().reason),
            ServerFrame::Fatal(fatal) => return Err(json!(fatal.refusal.unwrap().reason).to_string()),
            _ => {}
        }
    }
}
