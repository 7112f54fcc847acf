//! Generates an OpenAPI document from the services' descriptors and the comments of the proto files.

use std::collections::{BTreeMap, HashMap};

use prost_reflect::{
    DescriptorPool, EnumDescriptor, FieldDescriptor, FileDescriptor, Kind, MessageDescriptor, MethodDescriptor,
    ServiceDescriptor,
};
use serde_json::{Map, Value, json};

use super::JSON_LINES;

/// Where a node serves it.
pub(super) const PATH: &str = "/openapi.json";

/// The document of all calls that HTTP reaches.
pub(super) fn document(pool: &DescriptorPool) -> Value {
    let mut written = Document { comments: comments(pool), ..Document::default() };
    let mut paths = Map::new();
    for service in pool.services() {
        for method in service.methods().filter(|method| !method.is_client_streaming()) {
            paths.insert(super::path(&method), json!({ "post": written.call(&service, &method) }));
        }
    }
    json!({
        "openapi": "3.1.0",
        "info": { "title": "Stentor", "version": "v1", "description": "Calls by HTTP with JSON, as the Connect protocol has it." },
        "security": [{ "token": [] }],
        "paths": paths,
        "components": {
            "securitySchemes": { "token": { "type": "http", "scheme": "bearer", "bearerFormat": "JWT" } },
            "schemas": written.schemas,
        },
    })
}

/// A place in a proto file: the file's name, and the path that descriptors have for it.
type At = (String, Vec<i32>);

#[derive(Default)]
struct Document {
    comments: HashMap<At, String>,
    schemas: BTreeMap<String, Value>,
}

fn comments(pool: &DescriptorPool) -> HashMap<At, String> {
    let mut comments = HashMap::new();
    for file in pool.files() {
        let name = file.name().to_owned();
        let places = file.file_descriptor_proto().source_code_info.iter().flat_map(|info| &info.location);
        for place in places {
            let told = [place.leading_comments.as_deref(), place.trailing_comments.as_deref()];
            let lines = told.into_iter().flatten().flat_map(str::lines).map(str::trim);
            let text = lines.filter(|line| !line.is_empty()).collect::<Vec<_>>().join(" ");
            if !text.is_empty() {
                comments.insert((name.clone(), place.path.clone()), text);
            }
        }
    }
    comments
}

impl Document {
    /// Adds what the proto file says of a place.
    fn describe(&self, mut schema: Value, file: &FileDescriptor, path: &[i32]) -> Value {
        if let Some(comment) = self.comments.get(&(file.name().to_owned(), path.to_vec())) {
            schema["description"] = json!(comment);
        }
        schema
    }

    fn call(&mut self, service: &ServiceDescriptor, method: &MethodDescriptor) -> Value {
        let (input, output) = (self.message(&method.input()), self.message(&method.output()));
        let answers = if method.is_server_streaming() { JSON_LINES } else { "application/json" };
        let call = json!({
            "operationId": format!("{}.{}", service.name(), method.name()),
            "tags": [service.full_name()],
            "requestBody": { "required": true, "content": { "application/json": { "schema": input } } },
            "responses": {
                "200": { "description": "The answer; of a stream one a line.", "content": { answers: { "schema": output } } },
                "default": { "description": "A refusal.", "content": { "application/json": { "schema": self.refusal() } } },
            },
        });
        self.describe(call, &method.parent_file(), method.path())
    }

    /// What every error looks like.
    fn refusal(&mut self) -> Value {
        self.schemas.entry("Error".into()).or_insert_with(|| {
            json!({
                "type": "object",
                "properties": {
                    "code": { "type": "string" },
                    "message": { "type": "string" },
                    "details": {
                        "type": "array",
                        "description": "The first is a google.rpc.ErrorInfo: programs go by the reason in its `debug`.",
                        "items": { "type": "object" },
                    },
                },
            })
        });
        reference("Error")
    }

    fn message(&mut self, message: &MessageDescriptor) -> Value {
        let name = message.full_name();
        if !self.schemas.contains_key(name) {
            // It may refer to itself.
            self.schemas.insert(name.to_owned(), Value::Null);
            let file = message.parent_file();
            let mut properties = Map::new();
            for field in message.fields() {
                let schema = self.field(&field);
                properties.insert(field.json_name().to_owned(), self.describe(schema, &file, field.path()));
            }
            let schema = json!({ "type": "object", "properties": properties, "additionalProperties": false });
            self.schemas.insert(name.to_owned(), self.describe(schema, &file, message.path()));
        }
        reference(name)
    }

    fn field(&mut self, field: &FieldDescriptor) -> Value {
        if let (true, Kind::Message(entry)) = (field.is_map(), field.kind()) {
            let value = self.kind(&entry.map_entry_value_field().kind());
            return json!({ "type": "object", "additionalProperties": value });
        }
        let one = self.kind(&field.kind());
        if field.is_list() { json!({ "type": "array", "items": one }) } else { one }
    }

    /// As protobuf's JSON mapping has it.
    fn kind(&mut self, kind: &Kind) -> Value {
        match kind {
            Kind::Message(message) => self.message(message),
            Kind::Enum(named) => self.named(named),
            Kind::Bool => json!({ "type": "boolean" }),
            Kind::String => json!({ "type": "string" }),
            Kind::Bytes => json!({ "type": "string", "contentEncoding": "base64" }),
            Kind::Double | Kind::Float => json!({ "type": "number" }),
            Kind::Int32 | Kind::Sint32 | Kind::Sfixed32 => json!({ "type": "integer", "format": "int32" }),
            Kind::Uint32 | Kind::Fixed32 => json!({ "type": "integer", "minimum": 0 }),
            // A number in JSON loses what lies beyond 2^53; requests may have one all the same.
            Kind::Int64 | Kind::Sint64 | Kind::Sfixed64 => json!({ "type": ["string", "integer"], "format": "int64" }),
            Kind::Uint64 | Kind::Fixed64 => json!({ "type": ["string", "integer"], "format": "uint64" }),
        }
    }

    fn named(&mut self, named: &EnumDescriptor) -> Value {
        let values: Vec<String> = named.values().map(|value| value.name().to_owned()).collect();
        let schema = json!({ "type": "string", "enum": values });
        let schema = self.describe(schema, &named.parent_file(), named.path());
        self.schemas.insert(named.full_name().to_owned(), schema);
        reference(named.full_name())
    }
}

fn reference(name: &str) -> Value {
    json!({ "$ref": format!("#/components/schemas/{name}") })
}

#[cfg(test)]
mod tests {
    use stentor_proto::DESCRIPTORS;

    use super::*;

    fn references(value: &Value, found: &mut Vec<String>) {
        match value {
            Value::Object(object) => object.iter().for_each(|(key, value)| match value.as_str() {
                Some(to) if key == "$ref" => found.push(to.trim_start_matches("#/components/schemas/").to_owned()),
                _ => references(value, found),
            }),
            Value::Array(values) => values.iter().for_each(|value| references(value, found)),
            _ => {}
        }
    }

    #[test]
    fn every_call_is_described_and_every_reference_leads_somewhere() {
        let document = document(&DescriptorPool::decode(DESCRIPTORS).unwrap());
        let send = &document["paths"]["/stentor.v1.Messages/Send"]["post"];
        assert_eq!(send["requestBody"]["content"]["application/json"]["schema"], reference("stentor.v1.Send"));
        let subscribe = &document["paths"]["/stentor.v1.Messages/Subscribe"]["post"];
        assert!(subscribe["responses"]["200"]["content"][JSON_LINES].is_object(), "{subscribe}");
        let text = &document["components"]["schemas"]["stentor.v1.Send"]["properties"]["text"];
        assert_eq!(*text, json!({ "type": "string", "description": "instead of the body" }));
        assert!(document["paths"].get("/stentor.v1.Messages/SendStream").is_none(), "HTTP does not reach it");
        let mut found = Vec::new();
        references(&document, &mut found);
        let schemas = &document["components"]["schemas"];
        assert!(found.len() > 50 && found.iter().all(|name| schemas[name].is_object()), "{found:?}");
    }
}
