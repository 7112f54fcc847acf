//! Tests the three modes and both directions of entities, by examples and by properties.

use EntityKind::{Bold, Code, Italic, Link, Mention, Quote, Spoiler, Strikethrough};
use proptest::prelude::*;
use serde_json::json;
use stentor_content::entities::check;

use super::*;

fn resolved(parsed: Parsed) -> Text {
    parsed.into_text(|number| (number == 7).then(|| "ann".to_owned()))
}

fn text(mode: &str, source: &str) -> Text {
    resolved(parse(source, Some(mode), None).unwrap())
}

fn error(mode: &str, source: &str) -> String {
    let error = parse(source, Some(mode), None).unwrap_err().to_string();
    error.strip_prefix("can't parse entities: ").unwrap().to_owned()
}

/// The type and the text of each entity that a bot gets, cut out as its library does.
fn seen(text: &str, entities: &[TextEntity]) -> Vec<String> {
    let units: Vec<u16> = text.encode_utf16().collect();
    let shown = entities_json(text, entities, |user| json!({ "username": user })).into_iter().map(|entity| {
        let [offset, length] = ["offset", "length"].map(|key| entity[key].as_u64().unwrap() as usize);
        format!("{} {}", entity["type"].as_str().unwrap(), String::from_utf16(&units[offset..][..length]).unwrap())
    });
    shown.collect()
}

#[test]
fn html_and_markdown_give_the_same_entities() {
    let html = text(
        "HTML",
        "<B>😀 <em>x</em></b > <u>u</u> <del>s</del> <span class=tg-spoiler>p</span> <a href='https://e.org/?a=1&amp;b=(2)'>l</a> \
         <a href=\"tg://user?id=7\">Ann</a> <code>&lt;&#33;&#x3e; &nbsp;</code> <tg-emoji emoji-id=\"1\">👍</tg-emoji>\n\
         <blockquote expandable>q\nr</blockquote>\n<pre><code class=\"language-rust\">a*b\n</code></pre>",
    );
    let markdown = text(
        "MarkdownV2",
        "*😀 _x_* __u__ ~s~ ||p|| [l](https://e.org/?a=1&b=(2\\)) [Ann](tg://user?id=7) `<!> &nbsp;` ![👍](tg://emoji?id=1)\n\
         **>q\n>r||\n```rust\na*b\n```",
    );
    assert_eq!(html.body, "😀 x u s p l Ann <!> &nbsp; 👍\nq\nr\na*b");
    let expected = [
        (Bold, "😀 x", ""),
        (Italic, "x", ""),
        (Strikethrough, "s", ""),
        (Spoiler, "p", ""),
        (Link, "l", "https://e.org/?a=1&b=(2)"),
        (Mention, "Ann", "ann"),
        (Code, "<!> &nbsp;", ""),
        (Quote, "q\nr", ""),
        (Code, "a*b", "rust"),
    ];
    assert_eq!(html.spans(), expected);
    assert_eq!(markdown, html);
    assert_eq!(text("MarkdownV2", "___a_\r__ ___b_**__").spans(), [(Italic, "a", ""), (Italic, "b", "")]);
}

#[test]
fn legacy_markdown_does_not_nest_and_reserves_nothing() {
    let parsed = text("markdown", "*a_b* snake\\_case. [c](e.org/x y) [d] ```\nx``` ```y``` (1+1)!");
    assert_eq!(parsed.body, "a_b snake_case. c d x y (1+1)!");
    assert_eq!(
        parsed.spans(),
        [(Bold, "a_b", ""), (Link, "c", "http://e.org/x%20y"), (Code, "x", ""), (Code, "y", "")]
    );
}

#[test]
fn errors_have_the_descriptions_that_bots_match() {
    let cases = [
        ("HTML", "ä<script>", "Unsupported start tag \"script\" at byte offset 2"),
        ("HTML", "<a href=\"x>y", "Unclosed start tag at byte offset 0"),
        ("HTML", "<b>x", "Can't find end tag corresponding to start tag \"b\""),
        ("HTML", "x</b>", "Unexpected end tag at byte offset 1"),
        ("HTML", "<b>x</i>", "Unmatched end tag at byte offset 4, expected \"</b>\", found \"</i>\""),
        ("HTML", "<span>x</span>", "Tag \"span\" must have class \"tg-spoiler\" at byte offset 0"),
        ("HTML", &"<b>".repeat(33), "Too many nested tags at byte offset 96"),
        ("Markdown", "snake_case", "Can't find end of the entity starting at byte offset 5"),
        ("MarkdownV2", "Hi.", "Character '.' is reserved and must be escaped with the preceding '\\'"),
        ("MarkdownV2", "a > b", "Character '>' is reserved and must be escaped with the preceding '\\'"),
        ("MarkdownV2", "a *b", "Can't find end of Bold entity at byte offset 2"),
        ("MarkdownV2", ">_a\nb_", "Can't find end of Italic entity at byte offset 1"),
        ("MarkdownV2", "[a](b", "Can't find end of a URL at byte offset 4"),
        ("MarkdownV2", &"[".repeat(33), "Too many nested entities at byte offset 32"),
    ];
    for (mode, source, expected) in cases {
        assert_eq!(error(mode, source), expected, "{source}");
    }
    assert_eq!(text("HTML", "<b>(< 10% left)</b> <3 <").body, "(< 10% left) <3 <");
    assert_eq!(parse("x", Some("bbcode"), None).unwrap_err().to_string(), "unsupported parse_mode");
    assert_eq!(parse(&"x".repeat(MAX_SOURCE_BYTES + 1), None, None).unwrap_err().to_string(), "message is too long");
}

#[test]
fn only_safe_addresses_and_known_numbers_become_entities() {
    let unsafe_ones =
        ["javascript:alert(1)", " JavaScript:x", "java&#10;script:x", "data:text/html,x", "//e.org", "/x"];
    for address in unsafe_ones.into_iter().chain(["tg://user?id=8", "tg://user?id=x", "tg://resolve?domain=a"]) {
        let parsed = text("HTML", &format!("<a href=\"{address}\" onclick=\"x()\">a</a>"));
        assert_eq!((parsed.body.as_str(), parsed.spans()), ("a", vec![]), "{address}");
    }
    let source = "[a](tg://user?id=8) [b](tg://user?id=7) [c](tg://user?id=8) @bob. `@code` me@e.org";
    let parsed = parse(source, Some("Markdown"), None).unwrap();
    assert_eq!(parsed.user_numbers(), [7, 8]);
    assert_eq!(resolved(parsed).spans(), [(Mention, "b", "ann"), (Mention, "@bob", "bob"), (Code, "@code", "")]);
}

#[test]
fn given_entities_count_utf16_units_before_trimming() {
    let given =
        |entity: Value| parse(" 😀ä b ", None, Some(&json!([entity]))).map(resolved).map_err(|it| it.to_string());
    let bold = |offset: i64, length: i64| given(json!({ "type": "bold", "offset": offset, "length": length }));
    assert_eq!(bold(3, 4).unwrap().spans(), [(Bold, "ä b", "")]);
    assert_eq!(bold(3, 0).unwrap().spans(), []);
    assert!(bold(2, 1).unwrap_err().contains("begins in a middle of a UTF-16 symbol"));
    assert!(bold(3, i64::MAX).unwrap_err().contains("ends after the end of the text"));
    assert!(bold(-1, 1).unwrap_err().contains("\"offset\""));
    let mention = json!({ "type": "text_mention", "offset": "1", "length": 2, "user": { "id": 7 } });
    assert_eq!(given(mention).unwrap().spans(), [(Mention, "😀", "ann")]);
    assert!(given(json!({ "type": "blink" })).unwrap_err().contains("Unsupported type"));
    assert!(given(json!(5)).unwrap_err().contains("\"type\""));
}

#[test]
fn bots_get_commands_mentions_and_addresses() {
    let cases: [(&str, &[&str]); 7] = [
        ("/start", &["bot_command /start"]),
        ("/roll@dice-bot. 😀 /two_2 now", &["bot_command /roll@dice-bot", "bot_command /two_2"]),
        ("/usr/bin a/b </b> 1/2 / @ # #1", &[]),
        ("😀 @ann, #täg a.b+c@e.org.", &["mention @ann", "hashtag #täg", "email a.b+c@e.org"]),
        ("(https://e.org/a_(b)/@c#d), www.e.org!", &["url https://e.org/a_(b)/@c#d", "url www.e.org"]),
        ("请看https://e.org/x。/help谢谢", &["url https://e.org/x", "bot_command /help"]),
        ("http:// https://.", &[]),
    ];
    for (text, expected) in cases {
        assert_eq!(seen(text, &[]), expected, "{text}");
    }
    let formatted =
        text("HTML", "<b>/go</b> <code>/no</code> <a href='tg://user?id=7'>@Ann Lee</a> @bob <pre>a\nb</pre>");
    let expected = ["bot_command /go", "bold /go", "code /no", "text_mention @Ann Lee", "mention @bob", "pre a\nb"];
    assert_eq!(seen(&formatted.body, &formatted.entities), expected);
}

fn markup() -> impl Strategy<Value = String> {
    let pieces = "<b>,</b>,<a href=',<a>,</a>,<pre>,</pre>,<code>,</>,',=,<,>,&,&#,&lt;,1,*,_,__,~,||,`,```,[,![,],(,),\\,\n,\r, ,\
                  \u{a0},a,ä,😀,@a,/a,#,.,https://e.org,javascript:x,tg://user?id=7";
    let pieces: Vec<_> = pieces.split(',').collect();
    prop::collection::vec(prop::sample::select(pieces), 0..12).prop_map(|pieces| pieces.concat())
}

/// Words with a style each: its HTML tag, its mark in MarkdownV2 and its kind.
fn styled_words() -> impl Strategy<Value = Vec<(String, (&'static str, &'static str, EntityKind))>> {
    let styles = vec![("b", "*", Bold), ("i", "_", Italic), ("tg-spoiler", "||", Spoiler), ("code", "`", Code)];
    prop::collection::vec(("[a-cä中😀<>&*_`|.\\\\]{1,6}", prop::sample::select(styles)), 1..20)
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 2_000, failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn any_markup_is_refused_or_gives_a_valid_message(source in markup(), times in prop::sample::select(vec![1, 1, 1, 120])) {
        for mode in ["", "HTML", "Markdown", "MarkdownV2"] {
            if let Ok(parsed) = parse(&source.repeat(times), Some(mode), None).map(resolved) {
                prop_assert_eq!(check(&parsed.entities, parsed.body.as_bytes()), Ok(()));
                seen(&parsed.body, &parsed.entities);
            }
        }
    }

    #[test]
    fn escaped_words_keep_their_text_and_style_in_every_form(words in styled_words()) {
        let (mut html, mut markdown) = (String::new(), String::new());
        for (word, (tag, mark, _)) in &words {
            html += &format!("<{tag}>{}</{tag}> ", word.replace('&', "&amp;").replace('<', "&lt;"));
            let escaped = word.chars().flat_map(|c| c.is_ascii_punctuation().then_some('\\').into_iter().chain([c]));
            markdown += &format!("{mark}{}{mark} ", escaped.collect::<String>());
        }
        let parsed = text("HTML", &html);
        let expected: Vec<_> = words.iter().map(|(word, (.., kind))| (*kind, word.as_str(), "")).collect();
        prop_assert_eq!(parsed.spans(), expected);
        prop_assert_eq!(&text("MarkdownV2", &markdown), &parsed);
        let echoed = Value::from(entities_json(&parsed.body, &parsed.entities, |_| Value::Null));
        prop_assert_eq!(&resolved(parse(&parsed.body, None, Some(&echoed)).unwrap()), &parsed);
    }
}
