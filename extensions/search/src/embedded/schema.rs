//! The fields of a tantivy document, and the analyzer as a tantivy tokenizer. A change here needs a new `FORMAT`.

use stentor_proto::ids::AppId;
use tantivy::{
    TantivyDocument, Term,
    schema::{FAST, Field, INDEXED, IndexRecordOption, Schema, TextFieldIndexing, TextOptions},
    tokenizer::{Token, TokenStream, Tokenizer},
};

use crate::{
    Document, Languages,
    analyzer::{self, MAX_TEXT_BYTES, analyze, head},
    keys::{self, MAX_NUMBER},
};

pub(super) const TOKENIZER: &str = "stentor";

pub(super) const TEXT: Field = Field::from_field_id(0);
/// Three terms of different lengths: the app, the conversation and the message.
pub(super) const KEY: Field = Field::from_field_id(1);
const NAME: Field = Field::from_field_id(2);
/// The numbers of a document, which follow the other fields in this order.
pub(super) const NUMBERS: [&str; 7] = ["high", "low", "seq", "version", "sender", "time", "has_file"];
pub(super) const SEQ: Field = Field::from_field_id(5);
pub(super) const SENDER: Field = Field::from_field_id(7);

pub(super) fn schema() -> Schema {
    let mut builder = Schema::builder();
    let indexing = TextFieldIndexing::default().set_tokenizer(TOKENIZER);
    let indexing = indexing.set_index_option(IndexRecordOption::WithFreqsAndPositions);
    builder.add_text_field("text", TextOptions::default().set_indexing_options(indexing));
    builder.add_bytes_field("key", INDEXED);
    builder.add_text_field("name", FAST);
    for name in NUMBERS {
        builder.add_u64_field(name, FAST);
    }
    builder.build()
}

fn app_key(app: &AppId) -> [u8; 12] {
    let [key @ .., _, _, _, _] = keys::hash(&[app.as_str()]).to_be_bytes();
    key
}

fn message_key(conversation: u128, seq: u64) -> Vec<u8> {
    [&conversation.to_be_bytes()[..], &seq.to_be_bytes()[..]].concat()
}

pub(super) fn app_term(app: &AppId) -> Term {
    Term::from_field_bytes(KEY, &app_key(app))
}

pub(super) fn conversation_term(conversation: u128) -> Term {
    Term::from_field_bytes(KEY, &conversation.to_be_bytes())
}

pub(super) fn message_term(conversation: u128, seq: u64) -> Term {
    Term::from_field_bytes(KEY, &message_key(conversation, seq))
}

/// A message, or the record of its removal.
pub(super) struct Entry<'a> {
    pub(super) app: &'a AppId,
    pub(super) conversation: u128,
    pub(super) seq: u64,
    /// From `keys::version`.
    pub(super) version: u64,
    pub(super) document: Option<&'a Document>,
}

impl Entry<'_> {
    pub(super) fn sender(&self) -> u64 {
        self.document.and_then(|it| it.sender.as_ref()).map_or(0, |sender| keys::sender(self.app, sender))
    }

    pub(super) fn to_tantivy(&self) -> TantivyDocument {
        let mut out = TantivyDocument::with_capacity(256);
        out.add_bytes(KEY, &app_key(self.app));
        out.add_bytes(KEY, &self.conversation.to_be_bytes());
        out.add_bytes(KEY, &message_key(self.conversation, self.seq));
        if let Some(document) = self.document {
            out.add_text(TEXT, format!("{} {}", document.languages.0, head(&document.text, MAX_TEXT_BYTES)));
            out.add_text(NAME, document.conversation.as_str());
        }
        let (time, has_file) = self.document.map_or((0, false), |it| (it.time_ms.min(MAX_NUMBER), it.has_file));
        let (high, low) = ((self.conversation >> 64) as u64, self.conversation as u64);
        let numbers = [high, low, self.seq, self.version, self.sender(), time, u64::from(has_file)];
        for (id, number) in (NAME.field_id() + 1..).zip(numbers) {
            out.add_u64(Field::from_field_id(id), number);
        }
        out
    }
}

/// Emits every prefix of every token. A tokenizer gets only a string, so that begins with the document's languages.
#[derive(Clone)]
pub(super) struct Prefixes;

impl Tokenizer for Prefixes {
    type TokenStream<'a> = PrefixStream;

    fn token_stream<'a>(&'a mut self, text: &'a str) -> PrefixStream {
        let (languages, text) = text.split_once(' ').unwrap_or_default();
        let tokens = analyze(text, Languages(languages.parse().unwrap_or(0))).into_iter();
        PrefixStream { tokens, forms: Vec::new(), form: 0, length: 0, term: Token::default() }
    }
}

pub(super) struct PrefixStream {
    tokens: std::vec::IntoIter<analyzer::Token>,
    /// The texts at the current position; `length` bytes of number `form` have been emitted.
    forms: Vec<String>,
    form: usize,
    length: usize,
    term: Token,
}

impl TokenStream for PrefixStream {
    fn advance(&mut self) -> bool {
        loop {
            let Some(text) = self.forms.get(self.form) else {
                let Some(token) = self.tokens.next() else { return false };
                self.forms.clear();
                self.forms.extend(token.into_texts());
                // In this order, a prefix is a repeat only if the previous form has it.
                self.forms.sort_unstable();
                self.form = 0;
                self.term.position = self.term.position.wrapping_add(1);
                continue;
            };
            let Some(next) = text[self.length..].chars().next() else {
                (self.form, self.length) = (self.form + 1, 0);
                continue;
            };
            self.length += next.len_utf8();
            let prefix = &text[..self.length];
            if !self.forms[..self.form].last().is_some_and(|earlier| earlier.starts_with(prefix)) {
                self.term.text.clear();
                self.term.text.push_str(prefix);
                return true;
            }
        }
    }

    fn token(&self) -> &Token {
        &self.term
    }

    fn token_mut(&mut self) -> &mut Token {
        &mut self.term
    }
}
