//! Makes RPCs as a device does, with `Request` and `Response` frames.

use prost_reflect::{DynamicMessage, MessageDescriptor, OneofDescriptor, Value as Told};
use serde_json::{Value, json};
use stentor_proto::{
    Message,
    frame::ServerFrame,
    v1::{self, response},
};
use tokio::sync::Mutex;

use super::ways::{Answer, named, pool, read, specific};
use crate::support::device::Device;

/// One connection, on which one call is made at a time.
pub(crate) struct Frames {
    app: String,
    device: Mutex<(Device, u64)>,
}

/// The call's own field of `Request`; the others travel in `rpc`.
fn field(call: &str) -> Option<String> {
    let name = match call.split_once('/')? {
        ("Conversations", "Delete") | ("Calls" | "Files" | "Payments" | "Push", _) => return None,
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
    !call.starts_with("Admin/")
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
        let (service, name) = call.split_once('/').unwrap();
        let service = pool().get_service_by_name(&format!("stentor.v1.{service}")).unwrap();
        let method = service.methods().find(|known| known.name() == name).unwrap();
        let asked = DynamicMessage::deserialize(method.input(), request.clone()).unwrap();
        let mut frame = DynamicMessage::new(of.parent_message().clone());
        let call = match field(call) {
            Some(field) => {
                frame.set_field_by_name(&field, Told::Message(asked));
                frame.transcode_to::<v1::Request>().unwrap().call
            }
            None => {
                let rpc = v1::Rpc { method: format!("/stentor.v1.{call}"), request: asked.encode_to_vec().into() };
                Some(v1::request::Call::Rpc(rpc))
            }
        };
        device.send(v1::Request { id: *id, call }).await;
        loop {
            if let ServerFrame::Response(response) = device.next().await
                && response.id == *id
            {
                return self.answer(&response, request, method.output());
            }
        }
    }

    fn answer(&self, response: &v1::Response, request: &Value, output: MessageDescriptor) -> Answer {
        match &response.result {
            Some(response::Result::Refusal(refusal)) => Err(specific(&refusal.reason, &refusal.message)),
            Some(response::Result::Rpc(bytes)) => {
                Ok(serde_json::to_value(DynamicMessage::decode(output, &bytes[..]).unwrap()).unwrap())
            }
            Some(response::Result::History(page)) => {
                let conversation = request["conversation"].as_str().unwrap();
                let events = stentor_api::of_page(&self.app, conversation, page).unwrap();
                Ok(named(&v1::HistoryResponse { events, items: Vec::new(), related: Vec::new(), ..page.clone() }))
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
            ServerFrame::SendRefused(refused) => {
                return Err(refused.refusal.map(|it| specific(&it.reason, &it.message)).unwrap());
            }
            ServerFrame::Fatal(fatal) => return Err(json!(fatal.refusal.unwrap().reason).to_string()),
            _ => {}
        }
    }
}
