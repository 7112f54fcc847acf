//! The parameters of a call, from its query and its body. Telegram takes numbers, booleans and JSON as strings too.

use std::collections::BTreeMap;

use bytes::Bytes;
use serde_json::{Map, Value};

use crate::{
    Error,
    multipart::{self, Part},
};

/// The most that a request can have besides its files.
pub(crate) const MAX_PARAMETER_BYTES: usize = 256 * 1024;

/// The parameters of one call.
#[derive(Debug, Default)]
pub struct Params {
    values: Map<String, Value>,
    files: BTreeMap<String, Part>,
}

/// Whether a body of this type can carry files.
pub(crate) fn is_multipart(content_type: &str) -> bool {
    has_type(content_type, "multipart/form-data")
}

fn has_type(content_type: &str, wanted: &str) -> bool {
    content_type.split(';').next().unwrap_or_default().trim().eq_ignore_ascii_case(wanted)
}

fn check_size(bytes: usize) -> Result<(), Error> {
    let reason = stentor_proto::reason::Reason::BodyTooLarge;
    Ok(reason.at_most("parameters", bytes, MAX_PARAMETER_BYTES, "bytes")?)
}

impl Params {
    /// Parses a request. A parameter in the body replaces one in the query.
    pub fn parse(query: &str, content_type: &str, body: &Bytes) -> Result<Self, Error> {
        let mut params = Self::default();
        params.add_form(query.as_bytes())?;
        if body.is_empty() {
            return Ok(params);
        }
        if is_multipart(content_type) {
            params.add_parts(multipart::parse(content_type, body)?)?;
        } else if has_type(content_type, "application/json") {
            check_size(body.len())?;
            match serde_json::from_slice(body).map_err(|error| Error::bad(format!("can't parse JSON: {error}")))? {
                Value::Object(values) => params.values.extend(values),
                // Some libraries send these for a method without parameters.
                Value::Null => {}
                Value::Array(values) if values.is_empty() => {}
                _ => return Err(Error::bad("the JSON body must be an object")),
            }
        } else {
            params.add_form(body)?;
        }
        Ok(params)
    }

    fn add_form(&mut self, form: &[u8]) -> Result<(), Error> {
        check_size(form.len())?;
        self.values.extend(form_urlencoded::parse(form).into_owned().map(|(name, value)| (name, value.into())));
        Ok(())
    }

    fn add_parts(&mut self, parts: Vec<Part>) -> Result<(), Error> {
        check_size(parts.iter().filter(|part| part.filename.is_none()).map(|part| part.content.len()).sum())?;
        for part in parts {
            if part.filename.is_some() {
                self.files.insert(part.name.clone(), part);
            } else {
                let text = str::from_utf8(&part.content).map_err(|_| Error::bad("strings must be encoded in UTF-8"))?;
                self.values.insert(part.name, text.into());
            }
        }
        Ok(())
    }

    /// The members of an object as parameters; none for another value.
    pub(crate) fn of(object: Value) -> Self {
        let values = if let Value::Object(values) = object { values } else { Map::new() };
        Self { values, files: BTreeMap::new() }
    }

    /// The bytes of the parameters that are still text, and may be parsed as JSON later.
    pub(crate) fn text_bytes(&self) -> usize {
        self.values.values().filter_map(Value::as_str).map(str::len).sum()
    }

    /// The upload for the parameter `name` with this value: the part that the value names, or else that of the parameter.
    pub(crate) fn file(&self, name: &str, value: &str) -> Option<&Part> {
        self.files.get(value.strip_prefix("attach://").unwrap_or(name))
    }

    /// A parameter as text; empty if it is missing.
    pub(crate) fn text(&self, name: &str) -> String {
        match self.values.get(name) {
            None | Some(Value::Null) => String::new(),
            Some(Value::String(text)) => text.clone(),
            Some(other) => other.to_string(),
        }
    }

    pub(crate) fn required(&self, name: &str) -> Result<String, Error> {
        Some(self.text(name)).filter(|text| !text.is_empty()).ok_or_else(|| missing(name))
    }

    pub(crate) fn number<T: std::str::FromStr>(&self, name: &str) -> Result<Option<T>, Error> {
        let text = self.text(name);
        // Libraries with one type for all numbers send `10.0`.
        let text = text.trim().trim_end_matches(".0");
        // Python libraries send a date with a fraction, and `None` for an unset number.
        let text = text.split_once('.').filter(|_| name.ends_with("_date")).map_or(text, |(seconds, _)| seconds);
        let parsed = (!text.is_empty() && text != "None").then(|| text.parse::<T>());
        parsed.transpose().map_err(|_| Error::bad(format!("invalid {name} specified")))
    }

    pub(crate) fn required_number<T: std::str::FromStr>(&self, name: &str) -> Result<T, Error> {
        self.number(name)?.ok_or_else(|| missing(name))
    }

    /// Whether it is there, even if empty.
    pub(crate) fn has(&self, name: &str) -> bool {
        self.values.get(name).is_some_and(|value| !value.is_null())
    }

    /// Whether it has another value than those that libraries send for an unset one.
    pub(crate) fn is_set(&self, name: &str) -> bool {
        !["", "false", "0", "null", "none", "[]", "{}"].contains(&self.text(name).trim().to_ascii_lowercase().as_str())
    }

    /// `None` if it is missing.
    pub(crate) fn optional_flag(&self, name: &str) -> Option<bool> {
        let text = self.text(name).trim().to_ascii_lowercase();
        (!text.is_empty()).then(|| ["true", "yes", "1"].contains(&text.as_str()))
    }

    pub(crate) fn flag(&self, name: &str) -> bool {
        self.optional_flag(name).unwrap_or_default()
    }

    /// An object or an array; null if it is missing.
    pub(crate) fn json(&self, name: &str) -> Result<Value, Error> {
        match self.values.get(name) {
            None => Ok(Value::Null),
            Some(Value::String(text)) if text.is_empty() => Ok(Value::Null),
            Some(Value::String(text)) => {
                serde_json::from_str(text).map_err(|_| Error::bad(format!("can't parse {name} JSON object")))
            }
            Some(other) => Ok(other.clone()),
        }
    }

    /// The members of a parameter that must be an object.
    pub(crate) fn object(&self, name: &str) -> Result<Self, Error> {
        let object = Some(self.json(name)?).filter(Value::is_object);
        object.map(Self::of).ok_or_else(|| Error::bad(format!("object expected as {name}")))
    }

    /// The parameter `message_ids`.
    pub(crate) fn message_ids(&self) -> Result<Vec<u64>, Error> {
        let ids = self.list("message_ids", 100)?;
        let ids: Option<Vec<u64>> = ids.iter().map(|id| id.as_u64().or_else(|| id.as_str()?.parse().ok())).collect();
        ids.filter(|ids| !ids.is_empty()).ok_or_else(|| Error::bad("invalid message_ids specified"))
    }

    /// An array of at most `max` values; empty if it is missing.
    pub(crate) fn list(&self, name: &str, max: usize) -> Result<Vec<Value>, Error> {
        match self.json(name)? {
            Value::Null => Ok(Vec::new()),
            Value::Array(values) if values.len() <= max => Ok(values),
            _ => Err(Error::bad(format!("{name} must be an array of at most {max} elements"))),
        }
    }
}

fn missing(name: &str) -> Error {
    Error::bad(format!("{name} is empty"))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn every_encoding_gives_the_same_parameters() {
        let form = "chat_id=-5&text=a+%C3%A4&silent=True&list=%5B1%5D";
        let part = |(name, value): (&str, &str)| {
            format!("--x\r\nContent-Disposition: form-data; name={name}\r\n\r\n{value}\r\n")
        };
        let parts = [("chat_id", "-5"), ("text", "a ä"), ("silent", "1"), ("list", "[1]")].map(part).concat() + "--x--";
        for (query, content_type, body) in [
            (form, "", ""),
            (form, "application/json", "null"),
            ("text=other", "application/x-www-form-urlencoded", form),
            ("", "Application/JSON; charset=utf-8", r#"{"chat_id":-5,"text":"a ä","silent":true,"list":[1]}"#),
            ("", "application/json", r#"{"chat_id":"-5.0","text":"a ä","silent":"true","list":"[1]","no":null}"#),
            ("", "multipart/form-data; boundary=x", &parts),
        ] {
            let params = Params::parse(query, content_type, &Bytes::from(body.to_owned())).unwrap();
            assert_eq!(params.number("chat_id"), Ok(Some(-5_i64)), "{body}");
            assert_eq!((params.text("text"), params.flag("silent")), ("a ä".to_owned(), true), "{body}");
            assert_eq!((params.list("list", 1), params.number::<u8>("no")), (Ok(vec![json!(1)]), Ok(None)), "{body}");
        }
    }

    #[test]
    fn an_error_names_the_parameter() {
        let params = Params::parse("id=x&markup={&list=[1,2]", "", &Bytes::new()).unwrap();
        assert_eq!(params.number::<u64>("id").unwrap_err().to_string(), "Bad Request: invalid id specified");
        assert_eq!(params.required("text").unwrap_err().to_string(), "Bad Request: text is empty");
        assert!(params.json("markup").unwrap_err().to_string().contains("markup"));
        assert!(params.list("list", 1).unwrap_err().to_string().contains("at most 1"));
        assert_eq!(Params::parse("", "", &vec![b'a'; MAX_PARAMETER_BYTES + 1].into()).unwrap_err().status, 413);
    }
}
