//! An XML element and its serialization. Whatever an element holds, its serialization is well-formed.

pub(crate) mod parser;

use std::borrow::Cow;

use crate::ns;

type Name = Cow<'static, str>;

/// An element. Of the attributes with a namespace it keeps only `xml:lang`.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct Element {
    pub(crate) name: Name,
    pub(crate) ns: Name,
    pub(crate) attributes: Vec<(Name, String)>,
    pub(crate) nodes: Vec<Node>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Node {
    Element(Element),
    Text(String),
}

impl Element {
    pub(crate) fn new(name: impl Into<Name>, ns: impl Into<Name>) -> Self {
        Self { name: name.into(), ns: ns.into(), ..Self::default() }
    }

    /// An element of `jabber:client`.
    pub(crate) fn client(name: &'static str) -> Self {
        Self::new(name, ns::CLIENT)
    }

    /// Sets or replaces an attribute.
    pub(crate) fn set(&mut self, name: &'static str, value: impl Into<String>) {
        match self.attributes.iter_mut().find(|(known, _)| known == name) {
            Some((_, old)) => *old = value.into(),
            None => self.attributes.push((name.into(), value.into())),
        }
    }

    pub(crate) fn with(mut self, name: &'static str, value: impl Into<String>) -> Self {
        self.set(name, value);
        self
    }

    pub(crate) fn with_optional(self, name: &'static str, value: Option<impl Into<String>>) -> Self {
        match value {
            Some(value) => self.with(name, value),
            None => self,
        }
    }

    pub(crate) fn push(&mut self, child: Self) {
        self.nodes.push(Node::Element(child));
    }

    pub(crate) fn with_child(mut self, child: Self) -> Self {
        self.push(child);
        self
    }

    /// Also takes an `Option`.
    pub(crate) fn with_children(mut self, children: impl IntoIterator<Item = Self>) -> Self {
        self.nodes.extend(children.into_iter().map(Node::Element));
        self
    }

    pub(crate) fn with_text(mut self, text: impl Into<String>) -> Self {
        self.nodes.push(Node::Text(text.into()));
        self
    }

    pub(crate) fn is(&self, name: &str, ns: &str) -> bool {
        self.name == name && self.ns == ns
    }

    pub(crate) fn attribute(&self, name: &str) -> Option<&str> {
        self.attributes.iter().find(|(known, _)| known == name).map(|(_, value)| value.as_str())
    }

    pub(crate) fn children(&self) -> impl Iterator<Item = &Self> {
        self.nodes.iter().filter_map(|node| if let Node::Element(child) = node { Some(child) } else { None })
    }

    pub(crate) fn child(&self, name: &str, ns: &str) -> Option<&Self> {
        self.children().find(|child| child.is(name, ns))
    }

    /// The element's own text, without that of its children.
    pub(crate) fn text(&self) -> String {
        let texts = self.nodes.iter().filter_map(|node| if let Node::Text(text) = node { Some(&**text) } else { None });
        texts.collect()
    }

    /// Appends the element as a child of one whose default namespace is `parent_ns`.
    pub(crate) fn write(&self, parent_ns: &str, out: &mut String) {
        out.extend(["<", &self.name]);
        if self.ns != parent_ns {
            write_attribute("xmlns", &self.ns, out);
        }
        self.attributes.iter().for_each(|(name, value)| write_attribute(name, value, out));
        if self.nodes.is_empty() {
            return out.push_str("/>");
        }
        out.push('>');
        for node in &self.nodes {
            match node {
                Node::Element(child) => child.write(&self.ns, out),
                Node::Text(text) => escape(text, false, out),
            }
        }
        out.extend(["</", &self.name, ">"]);
    }
}

/// A data form (XEP-0004).
pub(crate) fn form(kind: &str, form_type: &str) -> Element {
    let form_type = field("FORM_TYPE", form_type).with("type", "hidden");
    Element::new("x", ns::DATA_FORMS).with("type", kind).with_child(form_type)
}

pub(crate) fn field(name: &str, value: &str) -> Element {
    let value = Element::new("value", ns::DATA_FORMS).with_text(value);
    Element::new("field", ns::DATA_FORMS).with("var", name).with_child(value)
}

/// The name and the non-empty values of each field of a submitted form, without its `FORM_TYPE`.
pub(crate) fn submitted(form: &Element) -> impl Iterator<Item = (&str, Vec<String>)> {
    form.children().filter_map(|field| {
        let name = field.attribute("var").filter(|name| *name != "FORM_TYPE")?;
        let values = field.children().filter(|child| child.name == "value").map(|it| it.text().trim().to_owned());
        Some((name, values.filter(|value| !value.is_empty()).collect()))
    })
}

/// Parses one whole element, whose default namespace is `jabber:client`.
pub(crate) fn parse(bytes: &[u8]) -> Option<Element> {
    match parser::Parser::new(parser::Limits::after_login(bytes.len())).message(bytes) {
        Ok(Some(parser::Event::Element(element, _))) => Some(element),
        _ => None,
    }
}

pub(crate) fn write_attribute(name: &str, value: &str, out: &mut String) {
    out.extend([" ", name, "='"]);
    escape(value, true, out);
    out.push('\'');
}

/// Characters that XML forbids become U+FFFD, one for one, so that offsets in code points hold.
fn escape(text: &str, in_attribute: bool, out: &mut String) {
    for character in text.chars() {
        match character {
            '<' => out.push_str("&lt;"),
            '>' => out.push_str("&gt;"),
            '&' => out.push_str("&amp;"),
            '\r' => out.push_str("&#13;"),
            '\'' if in_attribute => out.push_str("&apos;"),
            '\n' if in_attribute => out.push_str("&#10;"),
            '\t' if in_attribute => out.push_str("&#9;"),
            '\n' | '\t' => out.push(character),
            '\0'..='\x1f' | '\u{fffe}' | '\u{ffff}' => out.push(char::REPLACEMENT_CHARACTER),
            _ => out.push(character),
        }
    }
}
