//! The seeds of the parsers. `¦` encloses a part that is repeated, and `§` counts its repetitions (`cost.rs`).

use std::io::Write;

use stentor_proto::{
    Message,
    v1::{Attachment, BotUpdate, BotUpdateKind, Event, EventHeader, EventKind, File, FileKind, Relation},
};

/// The names of content types, with a body of each.
const BODIES: [(&str, &str); 5] = [
    ("poll", r#"{"question":"Tea?","options":[¦"a",¦"b"],"choices":2}"#),
    ("location", r#"{"latitude":1e300,"longitude":13.4}"#),
    ("invoice", r#"{"title":"Tea","currency":"EUR","prices":[{"amount":4000000000000}]}"#),
    ("event", r#"{"title":"<&\u0000","start_ms":60000,"end_ms":9000000000000000}"#),
    ("contact", r#"{"name":"Ann","phone":"1"}"#),
];

fn owned(seeds: &[&str]) -> Vec<Vec<u8>> {
    seeds.iter().map(|seed| seed.as_bytes().to_vec()).collect()
}

/// Bodies of incoming webhooks.
pub fn slack() -> Vec<Vec<u8>> {
    owned(&[
        r#"{"text":"¦*b _i_* ~s~ `c` :+1::skin-tone-3: <@ann> <!here> @bob &gt;\n> q ```x```¦","link_names":1}"#,
        r#"{"text":"¦*a ¦¦<a:¦¦<https://e.org/§|l>¦"}"#,
        r#"{"attachments":[{"color":"f80","mrkdwn_in":[¦0,¦"text"],"fields":[¦0,¦{"title":"t","value":"v"}]}]}"#,
        r#"{"blocks":[{"type":"section","fields":[¦"a",¦{"type":"mrkdwn","text":"*b*"}]},{"type":"x","y":{"text":"z"}}]}"#,
        r#"{"blocks":[{"type":"rich_text","elements":[{"type":"rich_text_list","style":"ordered","offset":9,"indent":1,
            "elements":[{"elements":[{"type":"link","url":"https://e.org","style":{"bold":true}}]}]}]}],"text":"a"}"#,
        "payload={\"text\":\"a\n\\ud83d %41\",¦ ¦}",
        "--x\r\nContent-Disposition: form-data; name=\"payload\"\r\n\r\n{\"text\":\"a\"}\r\n--x--",
    ])
}

/// Texts in each parse mode.
pub fn telegram_markup() -> Vec<Vec<u8>> {
    let nested = |mode: &str, open: &str, close: &str| format!("{mode}\n{}¦ ¦{}", open.repeat(30), close.repeat(30));
    owned(&[
        "html\n¦<b>a <a href='tg://user?id=7'>😀</a></b> &lt;&#x41; <pre><code class=language-c>x</code></pre>¦",
        "markdownv2\n¦*b _i_* __u__ ||s|| [l](e.org/§) ![e](x) \\. ```c\nx```\n>q||\n¦",
        "markdown\n¦*b* \\_ [l](e.org) `c` /start@bot @ann #tag a@e.org https://e.org/(a).¦",
        "[¦{\"type\":\"bold\",\"offset\":§,\"length\":2},¦{\"type\":\"pre\",\"offset\":0,\"length\":1}]\n¦abc¦😀",
        &nested("html", "<a>e.org/", "x</a>"),
        &nested("markdownv2", "[e\\.org/", "x]"),
    ])
}

/// Parameters in each encoding.
pub fn telegram_request() -> Vec<Vec<u8>> {
    owned(&[
        "a=1\n¦k§=%C3%A4&¦",
        "application/json\n{¦\"k§\":[{}],¦\"text\":\"a\"}",
        "multipart/form-data; boundary=\"x\"\n--x\r\ncontent-disposition: f; name=a; filename*=u''%41\r\n\r\n¦\r\n-¦\r\n--x--",
    ])
}

/// Messages with the largest numbers that a user can declare.
pub fn telegram_update() -> Vec<Vec<u8>> {
    let kinds = [FileKind::Video, FileKind::Picture, FileKind::Voice, FileKind::Sticker, FileKind::Unspecified];
    let seed = |(kind, (name, body)): (FileKind, (&str, &str))| {
        let files = vec![Attachment { id: "0f".into(), kind: kind.into(), width: u32::MAX, height: 1 << 31 }; 2];
        let content_type = if name.is_empty() { String::new() } else { format!("application/vnd.stentor.{name}+json") };
        let fields = [("stentor.buttons".into(), r#"{"rows":[[{"text":"a","data":"b"}]]}"#.into())].into();
        let (relation, time_ms) = (Relation::Reply.into(), 1 << 52);
        let event = Some(Event { content_type, files, fields, relation, time_ms, ..Event::default() });
        let files = vec![File { id: "0f".into(), duration_ms: 1 << 52, ..File::default() }];
        let update = BotUpdate { number: 1, kind: BotUpdateKind::Message.into(), event, files, ..BotUpdate::default() };
        [update.encode_length_delimited_to_vec(), body.into()].concat()
    };
    kinds.into_iter().zip(BODIES).chain([(FileKind::Audio, ("", "¦/start #tea https://e.org ¦"))]).map(seed).collect()
}

/// Stanzas for each group of handlers.
pub fn xmpp_stanzas() -> Vec<Vec<u8>> {
    let set = |to: &str, name: &str, ns: &str, content: &str| {
        format!("<iq type='set' id='1' to='{to}'><{name} xmlns='{ns}'>{content}</{name}></iq>")
    };
    let muc = "http://jabber.org/protocol/muc";
    let form = |name: &str, value: &str| {
        format!("<x xmlns='jabber:x:data' type='submit'><field var='{name}'><value>{value}</value></field></x>")
    };
    let prefixes: String =
        (0..20).map(|n| format!(" xmlns:p{n}='urn:example:namespaces:of:some:length:number:{n}'")).collect();
    owned(&[
        "<message to='bob@x' id='a' xml:lang='en'><body>¦/me &lt;ä<![CDATA[<]]>¦</body><reply xmlns='urn:xmpp:reply:0' id='b'/>\
         <x xmlns='jabber:x:oob'><url>https://e.org</url></x><request xmlns='urn:xmpp:receipts'/></message>",
        "¦<message to='u§@x'><body>a message to one of many users</body></message>¦",
        "<presence><show>away</show><status>¦tea¦</status></presence><presence to='bob@x' type='subscribe'/>",
        "<iq type='get' id='1'><query xmlns='jabber:iq:roster'/></iq>",
        &format!("<presence to='tea@rooms.x/ann'><x xmlns='{muc}'><history seconds='9' maxchars='99'/></x></presence>"),
        &set("tea@rooms.x", "query", &format!("{muc}#admin"), "<item affiliation='member' jid='%42ob@x'/>"),
        &set("tea@rooms.x", "query", &format!("{muc}#owner"), &form("muc#roomconfig_roomname", "Tea")),
        &set("ann@x", "query", "urn:xmpp:mam:2", &form("start", "2026-01-31T12:00:00Z")),
        &set("ann@x", "block", "urn:xmpp:blocking", "¦<item jid='user§@x'/>¦"),
        &set(
            "ann@x",
            "query",
            "jabber:iq:private",
            "<storage xmlns='storage:bookmarks'>¦<conference jid='r§@rooms.x' autojoin='1'/>¦</storage>",
        )
        .repeat(2),
        &set("ann@x", "vCard", "vcard-temp", "<FN>Ann</FN>"),
        &set(
            "ann@x",
            "pubsub",
            "http://jabber.org/protocol/pubsub",
            "<publish node='urn:xmpp:avatar:data'><item><data xmlns='urn:xmpp:avatar:data'>¦AAAA¦</data></item></publish>",
        ),
        "<message to='bob@x'><body>/me ¦ä @bob¦</body><ephemeral xmlns='urn:xmpp:ephemeral:0' timer='9'/>\
         <reference xmlns='urn:xmpp:reference:0' type='mention' begin='6' end='10' uri='xmpp:bob@x'/></message>",
        // It stays open, since the two sizes have different depths.
        &format!("<message>¦<a{prefixes}>¦¦<p0:b/><b/>¦"),
    ])
}

/// Messages of each content type.
pub fn xmpp_event() -> Vec<Vec<u8>> {
    let typed = BODIES.map(|(name, body)| (format!("application/vnd.stentor.{name}+json"), body));
    let seed = |(content_type, body): (String, &str)| {
        let header = EventHeader {
            seq: 1,
            kind: EventKind::Message.into(),
            sender: "bob".into(),
            client_id: "a'".into(),
            content_type: content_type.into(),
            fields: [("xmpp.lang".into(), "en".into())].into(),
            ..EventHeader::default()
        };
        [header.encode_length_delimited_to_vec(), body.into()].concat()
    };
    typed.into_iter().chain([(String::new(), "¦]]>\0\u{ffff}ä¦")]).map(seed).collect()
}

/// Queries, each with a text.
pub fn search_query() -> Vec<Vec<u8>> {
    owned(&[
        "\"green tea\" -coffee pot* C++ 東京 case\n¦Green tea, pots, C++ 東京都 camelCase ﷺ™ 👍🏽 ¦",
        "¦-\"w§\" ¦é\ne¦\u{301}\u{316}¦ ¦🇩¦ ¦👩\u{200d}¦ ¦क्¦",
    ])
}

/// Lists, each with a body.
pub fn word_filter() -> Vec<Vec<u8>> {
    let nested: String = (1..125).map(|length| format!("*{}*,", "s".repeat(length))).collect();
    owned(&[
        "darn,free money,*coin,!scam*,赌博,가\n¦DÁRN free \u{a0}money d\u{430}rn 网赌\u{200b}博 각 ﷺ¦",
        "¦w§*,¦\n{\"a\":[¦\"w§ \\u0077\",¦1]}",
        &format!("{nested}\n¦sß¦"),
    ])
}

/// A challenge, and a success with both address families.
pub fn stun() -> Vec<Vec<u8>> {
    let (header, mark) = (&b"\0\x1c\x21\x12\xa4\x42aaaaaaaaaaaa"[..], crate::cost::MARK);
    let challenge = b"\0\x09\0\x06\0\0\x04\x01no\0\0\0\x14\0\x03org\0\0\x15\0\x04once";
    let addresses = b"\0\x20\0\x08\0\x01ppipv4\0\x16\0\x14\0\x02ppsixteen of bytes";
    vec![
        [b"\x01\x13", header, mark, b"\0\x01\0\0", mark, challenge].concat(),
        [b"\x01\x03", header, addresses].concat(),
    ]
}

/// An input of each format.
pub fn import() -> Vec<Vec<u8>> {
    let slack = |channels: &str, messages: &str| {
        format!(
            "\x0c[{channels}{{\"id\":\"C\",\"name\":\"tea\",\"members\":[\"U\"]}}]\x0c[{{\"ts\":\"1700000000.1\",\"user\":\"U\",{messages}}}]"
        )
    };
    let telegram = |message: &str| {
        format!(r#"{{"name":"tea","messages":[{{"id":1,"from":"ann","date_unixtime":"1700000000",{message}}}]}}"#)
    };
    let mut seeds = owned(&[
        "{\"id\":\"tea\",\"kind\":\"group\",\"participants\":[¦{\"user\":\"u§\"},¦{\"user\":\"ann\",\"role\":\"owner\"}]}\n\
         ¦{\"sender\":\"ann\",\"time_ms\":1764073980000,\"sent_at_ms\":18446744073709551615,\"body\":\"a\"}\n¦",
        "[12:00] <ann> \x034,5a\r\n[12:01]  * bob waves\n=== cleo has quit\n2023-11-14T12:02:00Z ann: ¦ä¦\n¦and some more\n¦",
        include_str!("../../../cli/admin/fixtures/whatsapp-android.txt"),
        include_str!("../../../cli/admin/fixtures/whatsapp-ios.txt"),
        include_str!("../../../cli/admin/fixtures/telegram-chat.json"),
        &telegram(r#""text":"a","reactions":[{"emoji":"¦x¦","recent":[¦{"from":"a"},¦{}]}]"#),
        &slack("", r#""text":"¦*ä* ¦","files":[{"name":"a"}],"attachments":[{"title":"<@U>"}],"edited":{}"#),
        &slack("", r#""text":"a","reactions":[{"name":"¦x¦","users":[¦"U",¦"V"]}]"#),
        &slack(r#"{"id":"L","name":"¦x¦"},"#, r#""text":"¦<#L>¦""#),
        &slack(
            r#"¦{"id":"§","name":"tea","purpose":{"value":"One of many channels with the same name"}},¦"#,
            r#""text":"a","x":"¦x¦""#,
        ),
    ]);
    seeds.push(zip("tea.txt", b"[12:00] <ann> a\n").expect("an archive in memory"));
    seeds
}

fn zip(name: &str, content: &[u8]) -> Result<Vec<u8>, Box<dyn std::error::Error>> {
    let mut archive = rawzip::ZipArchiveWriter::new(Vec::new());
    let (mut entry, config) = archive.new_file(name).start()?;
    let mut writer = config.wrap(&mut entry);
    writer.write_all(content)?;
    let (_, descriptor) = writer.finish()?;
    entry.finish(descriptor)?;
    Ok(archive.finish()?)
}
