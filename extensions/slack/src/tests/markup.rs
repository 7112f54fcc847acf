//! Tests that markup becomes entities, and that it removes nothing else.

use proptest::{prelude::*, sample::select, test_runner::RngSeed};
use serde_json::json;
use stentor_content::text::{Text, end_of};
use stentor_proto::v1::EntityKind::{self, Bold, Code, Italic, Link, Mention, MentionAll, Quote, Strikethrough};

use super::shown;
use crate::mrkdwn::{Level, Parser};

/// What programs write. Any sequence of these is free of markup.
const VERBATIM: &str = r#"pkg/__init__.py ¦ __name__ ¦ __main__.__doc__ ¦ a*b*c ¦ 2*3*4 ¦ * ¦ ** ¦ **kwargs ¦ snake_case_name ¦ *.log
¦ *.txt ¦ foo.* ¦ logs/* ¦ **/*.rs ¦ */5 ¦ count(*) ¦ main.(*Server).run ¦ arn:aws:s3:*:*:a/* ¦ class_ ¦ /_private_/ ¦ ~/dir
¦ ~/other ¦ file~ ¦ HEAD~2 ¦ ~~~^^^ ¦ <none> ¦ List<String> ¦ x < y > z ¦ Vec<std::string> ¦ <xs:element> ¦ #<Foo:0x1> ¦ <>
¦ Map<key:string|number> ¦ <!DOCTYPE html> ¦ <!-- a --> ¦ <#if a> ¦ <|end|> ¦ <script>alert(1)</script> ¦ <javascript:alert(1)|a>
¦ :nope: ¦ 12:30:45 ¦ 2001:db8::a:1 ¦ fe80::abcd:1234:1 ¦ [::1]:80 ¦ :ab:cd ¦ std::thread::spawn ¦ a:100:b ¦ C:\dir\*.* ¦ \*a\*
¦ \\host\_a_ ¦ `a' ¦ >=5 ¦ >90% ¦ >>>>>>> ¦ &copy; ¦ a&b ¦ @ann ¦ *_* ¦ https://e.org/_a_/*b*/:tada: ¦ https://e.org/(a,:key:)
¦ <string>:100: ¦ (eval):100: ¦ "a.conf":1234:"#;

fn verbatim() -> Vec<&'static str> {
    VERBATIM.split('¦').map(str::trim).collect()
}

fn converted(source: &str, level: Level) -> Text {
    let mut text = Text::default();
    Parser { text: &mut text, names: &mut (), links_names: false }.push(source, level);
    text
}

fn mark_of(kind: EntityKind) -> char {
    match kind {
        Bold => '*',
        Italic => '_',
        Strikethrough => '~',
        _ => '`',
    }
}

#[test]
fn mrkdwn_becomes_entities() {
    let source = "*b _i_* ~s~ `*c*` :tada: <@ann> <!here> <#C1|ops> <https://e.org/?a=1&amp;b|:fire: l> <mailto:a@e.org>\n\
                  &gt; q\n>r\nplain\n```\n  x &lt; y\n```\n>>> all\nof it";
    let text = shown(&json!({ "text": source }));
    assert_eq!(text.body, "b i s *c* 🎉 @ann @here #ops 🔥 l mailto:a@e.org\nq\nr\nplain\n  x < y\nall\nof it");
    let expected = [
        (Bold, "b i", ""),
        (Italic, "i", ""),
        (Strikethrough, "s", ""),
        (Code, "*c*", ""),
        (Mention, "@ann", "ann"),
        (MentionAll, "@here", ""),
        (Link, "🔥 l", "https://e.org/?a=1&b"),
        (Link, "mailto:a@e.org", "mailto:a@e.org"),
        (Quote, "q\nr", ""),
        (Code, "  x < y", ""),
        (Quote, "all\nof it", ""),
    ];
    assert_eq!(text.spans(), expected);
    assert_eq!(shown(&json!({ "text": "*a* <@b>", "mrkdwn": false })).spans(), [(Mention, "@b", "b")]);
    let linked = shown(&json!({ "text": "_@ann_. @channel a@e.org https://e.org/@here", "link_names": 1 }));
    assert_eq!(linked.spans(), [(Mention, "@ann", "ann"), (Italic, "@ann", ""), (MentionAll, "@channel", "")]);
}

#[test]
fn markup_counts_as_templates_write_it() {
    for (source, expected) in [
        ("*Alert:* (*a*), \"_b_\" *ann*'s *99*%", "Alert: (a), \"b\" ann's 99%"),
        ("*Env:*`prod` *Log:*<https://e.org|here> *Hot*:fire:", "Env:prod Log:here Hot🔥"),
        (":fire:*Down* *:fire: Up* 🔥*a*🔥 :x::+1::skin-tone-2: :x:Disk", "🔥Down 🔥 Up 🔥a🔥 ❌👍🏻 ❌Disk"),
        ("*__init__ failed* _see snake_case_ *took ~5s* *a `b*` c*", "__init__ failed see snake_case took ~5s a b* c"),
        ("*see https://e.org/a_b* *a < b*", "see https://e.org/a_b a < b"),
        ("<https://e.org|load > 5 -> 6> <https://e.org|a > b <https://e.org| >", "load > 5 -> 6 a  b https://e.org"),
        ("<|b> <s3://a|c> <<https://e.org|d>>", "b c (s3://a) <d>"),
        ("<@U1|ann> <!subteam^S1> <!date^1^{date}|May> <!here|here>", "@ann @S1 May @here"),
        ("<@ann>:100: <https://e.org|a>:100:", "@ann💯 a💯"),
        ("a```b```c", "a\nb\nc"),
    ] {
        assert_eq!(converted(source, Level::Styles).body, expected);
    }
}

#[test]
fn an_unclosed_or_doubtful_mark_stays() {
    let lines = ["*.log and *.txt", "*args, **kwargs", "char *a, *b", "*foo*.txt", "_a_/b", "_id or _type_", "*_a_*b"];
    let more = [
        "~5s or ~/a~",
        "`a' and `b'",
        "a ` b",
        "``a``",
        "` `",
        "``` open",
        "``````",
        "*two\nlines*",
        ">",
        ">>>",
        "<@ a>",
    ];
    for source in verbatim().into_iter().chain(lines).chain(more) {
        assert_eq!(shown(&json!({ "text": source })), Text { body: source.into(), entities: vec![] });
    }
}

#[test]
fn markdown_has_its_own_marks() {
    let source = "# **b** *i* ~~s~~ __init__ [l](https://e.org) a[0](x) [j](javascript:1)\n```rust\nlet a;\n```";
    for payload in [json!({ "markdown_text": source }), json!({ "blocks": [{ "type": "markdown", "text": source }] })] {
        let text = shown(&payload);
        assert_eq!(text.body, "# b i s __init__ l a[0](x) [j](javascript:1)\nlet a;");
        let styles = [(Bold, "b", ""), (Italic, "i", ""), (Strikethrough, "s", "")];
        assert_eq!(text.spans(), [&styles[..], &[(Link, "l", "https://e.org"), (Code, "let a;", "rust")]].concat());
    }
}

#[test]
fn code_in_markdown_is_literal() {
    let code = "<!here> <https://e.org|a> &amp;";
    for source in [format!("`{code}`"), format!("```\n{code}\n```")] {
        assert_eq!(converted(&source, Level::Markdown).spans(), [(Code, code, "")]);
    }
}

proptest! {
    #![proptest_config(ProptestConfig {
        cases: 3_000, failure_persistence: None, rng_seed: RngSeed::Fixed(1), ..ProptestConfig::default()
    })]

    /// Each removed character is one of the two marks of an entity, and no word is joined to another.
    #[test]
    fn the_entities_give_the_source_back(source in r"a ([*_~`]|[*_~ a]|[a .(/\\:ä)…]){0,24}") {
        prop_assume!(!source.contains("```") && !source.contains(":a"));
        let text = converted(&source, Level::Styles);
        let mut restored = String::new();
        for (at, c) in text.body.char_indices().chain([(text.body.len(), '\n')]) {
            // Inner entities come first.
            let ending = text.entities.iter().filter(|it| end_of(it) == at);
            let starting = text.entities.iter().rev().filter(|it| it.start as usize == at);
            let marks: String = ending.chain(starting).map(|it| mark_of(it.kind())).collect();
            let is_in_word = restored.ends_with(char::is_alphanumeric) && c.is_alphanumeric();
            prop_assert!(marks.len() != 1 || !is_in_word, "{restored}{marks}{c}");
            restored.extend(marks.chars().chain([c]));
        }
        prop_assert_eq!(restored, source + "\n");
    }

    #[test]
    fn names_and_patterns_stay_beside_styled_words(
        words in prop::collection::vec((select(verbatim()), select(vec![Bold, Italic, Strikethrough]), any::<bool>()), 1..12),
    ) {
        let (mut source, mut expected) = (String::new(), Text::default());
        for (word, kind, is_styled) in words {
            if is_styled {
                source += &format!("{0}word{0} ", mark_of(kind));
                expected.push_marked("word", kind, "");
                expected.push(" ");
            }
            source += &format!("{word} ");
            expected.push(&format!("{word} "));
        }
        prop_assert_eq!(converted(&source, Level::Styles), expected);
    }
}
