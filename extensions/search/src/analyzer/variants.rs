//! The further forms under which a message's word is indexed, and those that a query's word looks for. A change here needs
//! a new `VERSION`.

use super::{DASH, END, Languages, Token, semitic::Affixes, term, tokenize};

/// Ends a stem, so that a quoted word does not match it. Most stems add only this one term to the prefixes of their word.
const STEM_END: char = '~';
/// Ends an Arabic or Hebrew word without its prefixes. Quoted and excluded words do not match that either.
const READING_END: char = '^';
/// Up to this many neighbouring parts of an identifier are also indexed as one word.
const MAX_RUN_PARTS: usize = 4;
/// An identifier with more parts is probably random, and its parts get no variants.
const MAX_PARTS: usize = 10;

/// The tokens of a message, with their variants.
pub(crate) fn analyze(text: &str, languages: Languages) -> Vec<Token> {
    let mut tokens = tokenize(text);
    for token in &mut tokens {
        token.variants = variants(token, text, languages);
    }
    tokens
}

fn variants(token: &Token, text: &str, languages: Languages) -> Vec<Token> {
    let mut variants = Vec::new();
    if token.has_dash {
        variants.push(Token::new(format!("{DASH}{}", token.text), token.range.clone()));
    }
    let parts = if token.parts.len() <= MAX_PARTS { &token.parts[..] } else { &[] };
    for run in (2..parts.len().min(MAX_RUN_PARTS + 1)).flat_map(|length| parts.windows(length)) {
        variants.push(Token::new(joined(run), run[0].range.start..run[run.len() - 1].range.end));
    }
    for form in std::iter::once(token).chain(parts) {
        let Some(word) = form.word() else { continue };
        let variant = |word: &str, end| Token::new(term(word, end), form.range.clone());
        if let Some(affixes) = Affixes::of(word) {
            variants.extend(affixes.readings(word).into_iter().skip(1).map(|reading| variant(reading, READING_END)));
        }
        let stems = languages.stems(word, &text[form.range.clone()], Affixes::message_stems);
        variants.extend(stems.iter().map(|stem| variant(stem, STEM_END)));
    }
    variants
}

fn joined(tokens: &[Token]) -> String {
    term(&tokens.iter().filter_map(Token::word).collect::<String>(), END)
}

/// The other phrases that an unquoted word of a query matches. `tokens` are those of `text`.
pub(crate) fn alternatives(tokens: &[Token], text: &str, languages: Languages) -> Vec<Vec<String>> {
    let [token] = tokens else {
        let is_snake_case = tokens.windows(2).all(|pair| text.get(pair[0].range.end..pair[1].range.start) == Some("_"));
        let has_words = !tokens.is_empty() && tokens.iter().all(|token| token.word().is_some());
        return if is_snake_case && has_words { vec![vec![joined(tokens)]] } else { Vec::new() };
    };
    let Some(word) = token.word() else { return Vec::new() };
    let stems = languages.stems(word, &text[token.range.clone()], Affixes::query_stems);
    let mut phrases: Vec<Vec<String>> = stems.iter().map(|stem| vec![term(stem, STEM_END)]).collect();
    if let Some(affixes) = Affixes::of(word) {
        phrases.push(vec![term(word, READING_END)]);
        if let Some(bare) = affixes.without_article(word) {
            phrases.extend([END, READING_END].map(|end| vec![term(bare, end)]));
        }
    }
    if (2..=MAX_PARTS).contains(&token.parts.len()) {
        phrases.push(token.parts.iter().map(|part| part.text.clone()).collect());
    }
    phrases
}
