//! Converts the fixtures, validates the result as an import does, and compares it as short lines of text.

use std::{
    fs,
    io::Write,
    path::{Path, PathBuf},
};

use flate2::{Compression, write::DeflateEncoder};
use jiff::tz::TimeZone;
use rawzip::{CompressionMethod, ZipArchiveWriter};
use stentor_cli_core::{event_line::short, timestamp};

use crate::transfer::{
    args::{DateOrder, ImportArgs},
    convert::UserMap,
    event_line::EventLine,
    input,
    line::Given,
    plausibility::Plausibility,
    source::{Lines, Mark},
    survey::{given, survey},
    warnings::Warnings,
};

#[derive(Debug, Default, PartialEq)]
struct Converted {
    lines: Vec<String>,
    /// Of the messages, in local time.
    times: Vec<String>,
    warnings: Vec<String>,
    errors: Vec<String>,
}

impl Converted {
    fn assert_warnings(&self, expected: &[&str]) {
        for words in expected {
            assert!(self.warnings.iter().any(|warning| warning.contains(words)), "{words}: {:#?}", self.warnings);
        }
    }
}

fn fixture(name: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("fixtures").join(name)
}

fn describe(line: EventLine) -> String {
    let about = line.reply_to.or(line.edits).or(line.about_seq).map(|seq| format!(" >{seq}")).unwrap_or_default();
    let what = if line.edits.is_some() {
        "edit"
    } else if line.relation.is_empty() {
        &line.kind
    } else {
        &line.relation
    };
    let details = line.details.as_ref().map(|details| serde_json::to_string(details).unwrap());
    let body = details.or(line.body.clone()).unwrap_or_default();
    let mut text = format!("{} {} {what}{about}: {body}{}", line.seq, line.sender, line.reaction);
    for entity in line.event().unwrap().header.entities {
        let covered = &body[entity.start as usize..][..entity.length as usize];
        text += &format!(" <{} {covered} {}>", short(entity.kind().as_str_name(), "ENTITY_KIND_"), entity.value);
    }
    text.trim_end().to_owned()
}

fn convert_with(path: &Path, args: &ImportArgs) -> Converted {
    let users = args.user_map.as_deref().map(|map| UserMap::read(map).unwrap()).unwrap_or_default();
    let opened = input::open(&input::find(path, &mut Warnings::default()).unwrap()[0], args, &users).unwrap();
    let warnings = opened.warnings.finish().into_iter().map(|warning| warning.message).collect();
    let mut converted = Converted { warnings, errors: opened.errors, ..Converted::default() };
    let app = stentor_proto::ids::AppId::new("app").unwrap();
    for file in &opened.files {
        let mut lines = Lines::new(file, Mark::default());
        while let Some(line) = lines.next().unwrap() {
            match given(&line).unwrap() {
                Given::Conversation(about) => {
                    let (id, kind, members) = about.as_ref().map(|it| (&it.id, &it.kind, &it.participants)).unwrap();
                    let members: Vec<_> = members.iter().map(|it| format!("{}={}", it.user, it.role)).collect();
                    converted.lines.push(format!("{id} ({kind}) {}", members.join(" ")));
                    let (mut again, mut checks) = (Lines::new(file, line.from), Plausibility::new(false));
                    again.next().unwrap();
                    survey(file, again, &app, (&line, about), &mut checks, |at, why| panic!("{at}: {why}")).unwrap();
                }
                Given::Event(event) => {
                    let time =
                        TimeZone::system().to_datetime(timestamp(event.time_ms).unwrap()).strftime("%F %T").to_string();
                    converted.times.extend((event.kind == "message").then_some(time));
                    converted.lines.extend((event.kind != "created").then(|| describe(*event)));
                }
                other => panic!("{other:?}"),
            }
        }
    }
    converted
}

fn convert(path: &Path) -> Converted {
    convert_with(path, &ImportArgs::default())
}

fn convert_bytes(name: &str, content: impl AsRef<[u8]>, args: &ImportArgs) -> Converted {
    let folder = tempfile::tempdir().unwrap();
    fs::write(folder.path().join(name), content).unwrap();
    convert_with(&folder.path().join(name), args)
}

fn log(content: &str) -> Converted {
    convert_bytes("2023-12-25.txt", content, &ImportArgs::default())
}

fn zip(files: &[(String, Vec<u8>)]) -> Vec<u8> {
    let mut bytes = Vec::new();
    let mut archive = ZipArchiveWriter::new(&mut bytes);
    for (name, content) in files {
        let file = archive.new_file(name.as_str()).compression_method(CompressionMethod::DEFLATE);
        let (mut entry, config) = file.start().unwrap();
        let mut writer = config.wrap(DeflateEncoder::new(&mut entry, Compression::fast()));
        writer.write_all(content).unwrap();
        let (encoder, descriptor) = writer.finish().unwrap();
        encoder.finish().unwrap();
        entry.finish(descriptor).unwrap();
    }
    archive.finish().unwrap();
    bytes
}

fn slack_files(folder: &Path, prefix: &str) -> Vec<(String, Vec<u8>)> {
    let entries = fs::read_dir(folder).unwrap().map(Result::unwrap);
    let files = entries.flat_map(|entry| {
        let name = format!("{prefix}{}", entry.file_name().to_str().unwrap());
        match entry.path().is_dir() {
            true => slack_files(&entry.path(), &format!("{name}/")),
            false => vec![(name, fs::read(entry.path()).unwrap())],
        }
    });
    files.collect()
}

#[test]
fn slack_keeps_threads_reactions_pins_edits_and_mentions() {
    let converted = convert(&fixture("slack"));
    let expected = [
        "general (group) bob=writer ann=owner",
        "2 ann message: @bob tea <3 in #büro? menu <mention @bob bob> <bold tea > <link menu https://example.org/?a=1&b=2>",
        "3 bob reaction_added >2: 👍🏻",
        "4 cleo reaction_added >2: :party-parrot:",
        "5 bob pinned >2:",
        "6 bob message >2: yes 🎉",
        "7 bob edit >6: yes 🎉",
        "8 slackbot message:",
        "9 cleo message >2: [file: plan.pdf] <link [file: plan.pdf] https://files.example.org/plan.pdf>",
        "10 U9 message >8: why?",
        "11 ann (bot) message: Build 7\npassed",
        "12 ann message: late",
        r#"13 ann details: {"title":"general","description":"Tea & cake"}"#,
        "14 ann permissions:",
        "direct/ann/bob (direct) bob=writer ann=writer",
        "2 bob message: hi ann",
        "büro (group) bob=owner",
        "2 cleo message: private",
        r#"3 cleo details: {"title":"büro"}"#,
        "mpdm-ann--bob--cleo-1 (group) ann=owner bob=writer cleo=writer",
        "2 cleo action: waves",
    ];
    assert_eq!((&converted.lines, &converted.errors), (&expected.map(String::from).to_vec(), &vec![]));
    converted.assert_warnings(&["a join", "second copy", "a file", "does not name", "not in users.json", "deletion"]);
    converted.assert_warnings(&["a reply to a message that is not", "custom emoji", "without messages"]);
}

#[test]
fn a_slack_channel_takes_in_no_nested_folders() {
    let files = [
        ("users.json", r#"[{"id": "U1", "name": "ann"}]"#),
        ("channels.json", r#"[{"id": "C1", "name": "teams", "members": ["U1"]}]"#),
        ("teams/2023-12-25.json", r#"[{"type": "message", "user": "U1", "ts": "1703500000.000100", "text": "own"}]"#),
        (
            "teams/w/c/2023-12-25.json",
            r#"[{"type": "message", "user": "U1", "ts": "1703500001.000100", "text": "nested"}]"#,
        ),
    ];
    let files = files.map(|(name, content)| (name.to_owned(), content.as_bytes().to_vec()));
    let converted = convert_bytes("export.zip", zip(&files), &ImportArgs::default());
    let has = |text: &str| converted.lines.iter().any(|line| line.ends_with(text));
    assert!(has("message: own") && !has("message: nested"), "{converted:?}");
    converted.assert_warnings(&["no list names"]);
}

#[test]
fn slack_markup_is_converted_only_where_slack_shows_it() {
    for (source, expected) in [
        ("snake_case_name 2*3*4 * a * 12:30:45 :nope:", "snake_case_name 2*3*4 * a * 12:30:45 :nope:"),
        ("*_both_* `*no* :tada:`", "both *no* :tada: <italic both > <bold both > <code *no* :tada: >"),
        ("a```x &amp;lt;\ny```b", "a\nx &lt;\ny\nb <code x &lt;\ny >"),
        (
            "_<https://a.b/c_ d|e>_ <!here>",
            "e (https://a.b/c_ d) @here <italic e (https://a.b/c_ d) > <mention_all @here >",
        ),
        (":thinking_face::+1::skin-tone-6: <!subteam^S1|@ops> <> <é", "🤔👍🏿 @ops <> <é"),
    ] {
        let day = serde_json::json!([{ "user": "U1", "ts": "1700000000.1", "text": source }]).to_string();
        let files = [("channels.json".into(), br#"[{"name":"c"}]"#.to_vec()), ("c/2023-11-14.json".into(), day.into())];
        let converted = convert_bytes("a.zip", zip(&files), &ImportArgs::default());
        assert_eq!(converted.lines[1], format!("2 U1 message: {expected}"));
    }
}

#[test]
fn a_zip_is_read_as_its_folder_and_damage_is_an_error() {
    let args = ImportArgs::default();
    // As macOS packs it again: in a folder, with metadata, and with decomposed names.
    let mut files = slack_files(&fixture("slack"), "export/");
    files.iter_mut().for_each(|(name, _)| *name = name.replace('ü', "u\u{308}"));
    files.push(("__MACOSX/export/._channels.json".into(), vec![0; 9]));
    let whole = zip(&files);
    assert_eq!(convert_bytes("a.zip", &whole, &args), convert(&fixture("slack")));
    let cut = convert_bytes("a.zip", &whole[..whole.len() - 30], &args);
    assert!(cut.lines.is_empty() && cut.errors[0].contains("truncated or damaged"), "{cut:?}");

    files.iter_mut().find(|(name, _)| name.ends_with("2023-11-15.json")).unwrap().1.truncate(400);
    let partial = convert_bytes("a.zip", zip(&files), &args);
    assert!(partial.errors[0].contains("truncated") && partial.errors[0].contains("`general` is not imported"));
    assert_eq!(partial.lines, convert(&fixture("slack")).lines[14..]);
}

#[test]
fn a_zip_cannot_unpack_to_more_than_its_limit_or_than_it_declares() {
    let honest = zip(&[("a.txt".into(), "[12:00] <ann> hi\n".repeat(1_000).into())]);
    let size_at = honest.windows(4).position(|magic| magic == b"PK\x01\x02").unwrap() + 24;
    for (declared, words) in [(4_000_000_000_u32, "100 times its size"), (17, "a.txt: ")] {
        let mut bytes = honest.clone();
        bytes[size_at..size_at + 4].copy_from_slice(&declared.to_le_bytes());
        let converted = convert_bytes("a.zip", bytes, &ImportArgs::default());
        assert!(converted.lines.is_empty() && converted.errors[0].contains(words), "{converted:?}");
    }
}

#[test]
fn telegram_keeps_entities_replies_reactions_and_service_messages() {
    let converted = convert(&fixture("telegram-chat.json"));
    let expected = [
        "Tea (group) Ann=owner Ann (user3)=writer user4=writer",
        "2 Ann action: created the group Tea",
        "3 Bob message: 👍 café Annie menu <bold café > <mention Annie Ann> <link menu https://example.org/>",
        "4 Ann reaction_added >3: ❤\u{fe0f}",
        "5 Ann (user3) message >3: two\nlines",
        "6 Ann (user3) edit >5: two\nlines",
        "7 Ann pinned >3:",
        "8 user4 message: [forwarded from News]\n[photo]",
        "9 Bob message: [poll: When?]\nNow: 2",
        "10 Bob action: left",
        r#"11 Ann details: {"title":"Tea"}"#,
    ];
    assert_eq!(converted.lines, expected);
    converted.assert_warnings(&[
        "Ann (user3)",
        "no members",
        "a file",
        "a poll",
        "paid",
        "does not name",
        "unsupported",
    ]);
    let account = convert(&fixture("telegram-account.json"));
    let heads: Vec<_> = account.lines.iter().filter(|line| line.contains('=')).collect();
    let direct = ["direct/Ann/Ann (direct) Ann=writer", "direct/Ann/Bob (direct) Bob=writer Ann=writer"];
    assert_eq!(heads, [direct, ["News (channel) News=owner", "News (10) (group) Ann=owner"]].concat());
}

#[test]
fn a_telegram_export_is_refused_wherever_it_is_cut() {
    let whole = fs::read(fixture("telegram-account.json")).unwrap();
    for length in (20..whole.len() - 1).step_by(7).chain([whole.len() - 2]) {
        let cut = convert_bytes("result.json", &whole[..length], &ImportArgs::default());
        assert!(cut.lines.is_empty() && cut.errors[0].contains("truncated"), "{length}: {cut:?}");
    }
}

#[test]
fn a_file_in_another_encoding_is_not_imported() {
    let (log, args) = (b"[12:00] <ann> hi\n[12:01] <Ren\xe9> hi\n", ImportArgs::default());
    let refused = convert_bytes("talk.txt", log, &args);
    assert!(refused.lines.is_empty() && refused.errors[0].contains("line 2 is not valid UTF-8"), "{refused:?}");
    assert!(convert_bytes("talk.irc", log, &args).errors[0].contains("line 2 is not valid UTF-8"));
    let lenient = ImportArgs { allow_incomplete: true, ..ImportArgs::default() };
    for truncated in [&b"[12:00] <ann> caf\xc3"[..], b"\xff\xfeh\0i"] {
        assert!(convert_bytes("talk.irc", truncated, &lenient).errors[0].contains("line 1 is not valid UTF-"));
    }
    let other = convert_bytes("Thumbs.db", [&log[..], b"\0"].concat(), &args);
    assert!(other.lines.is_empty() && other.errors.is_empty(), "{other:?}");
    other.assert_warnings(&["left out, line 2 is not valid UTF-8"]);
}

#[test]
fn a_user_map_and_a_prefix_choose_the_ids() {
    let folder = tempfile::tempdir().unwrap();
    fs::write(folder.path().join("map"), r#"{"U1": "bob", "cleo": "u-3"}"#).unwrap();
    let args = ImportArgs { user_map: Some(folder.path().join("map")), id_prefix: "s/".into(), ..Default::default() };
    let converted = convert_with(&fixture("slack"), &args);
    assert!(converted.lines.contains(&"s/mpdm-ann--bob--cleo-1 (group) bob=owner bob (U2)=writer u-3=writer".into()));
    assert!(converted.lines.contains(&"direct/bob/bob (U2) (direct) bob (U2)=writer bob=writer".into()));
}

#[test]
fn whatsapp_keeps_lines_together_and_system_lines_apart() {
    let android = convert(&fixture("whatsapp-android.txt"));
    let plan = "2 Ann Lee message: the plan\n10:30 Lunch: at the pub\n\n[25/12/2023, 21:00] Cleo: pasted";
    let head = "whatsapp-android (group) Ann Lee=owner +49 170 1=writer";
    assert_eq!(android.lines, [head, plan, "3 +49 170 1 message: <Media omitted>"]);
    assert_eq!(android.times, ["2023-12-25 21:14:00", "2023-12-26 00:05:00"]);
    android.assert_warnings(&["no zone", "continues the message", "an attachment", "a system line"]);
    let chat = ("_chat.txt".into(), fs::read(fixture("whatsapp-ios.txt")).unwrap());
    let files = [chat, ("1.jpg".into(), vec![1]), ("agenda.txt".into(), b"10:30 Lunch: pub".to_vec())];
    let ios = convert_bytes("Tea.zip", zip(&files), &ImportArgs::default());
    let expected = [
        "Tea (group) Ann=owner Bob=writer",
        "2 Ann message: one\ntwo",
        "3 Bob message: <attached: 00000012-PHOTO.jpg>",
        "4 Ann message: This message was deleted.",
    ];
    assert_eq!(ios.lines, expected);
    ios.assert_warnings(&["an attachment", "a notice", "neither JSON nor text", "an attached file"]);
}

#[test]
fn whatsapp_times_are_read_in_the_forms_of_many_regions() {
    for start in [
        "25/12/2023, 21:14 - ",
        "25/12/2023 9:14\u{a0}p.\u{a0}m. - ",
        "2023-12-25, 9:14 p.m. - ",
        "25.12.23 à 21:14 - ",
        "25.12.2023 klo 21.14 - ",
        "25.12.23, 9:14 abends - ",
        "25-12-2023 21:14 - ",
        "2023/12/25 晚上9:14 - ",
        "2023. 12. 25. 오후 9:14 - ",
        "\u{200f}٢٥\u{200f}/١٢\u{200f}/٢٠٢٣، ٩:١٤ م - ",
        "[25/12/2023, 9:14:00\u{2009}PM] ",
        "[12-25-2023, 21:14:00] ",
        "[21:14, 25/12/2023] ",
        "12/25/23, 9:14:00 PM: ",
    ] {
        let converted = log(&format!("{start}Ann: a: b - c\n"));
        assert_eq!(converted.lines[1..], ["2 Ann message: a: b - c"], "{start}");
        assert_eq!(converted.times, ["2023-12-25 21:14:00"], "{start}");
    }
}

#[test]
fn ambiguous_dates_need_an_order() {
    let text = "03/04/2023, 9:14 pm - ann: one\n";
    assert!(log(text).lines.is_empty() && log(text).errors[0].contains("--date-order"));
    for (order, time) in [(DateOrder::Dmy, "2023-04-03 21:14:00"), (DateOrder::Mdy, "2023-03-04 21:14:00")] {
        assert_eq!(
            convert_bytes("a.txt", text, &ImportArgs { date_order: Some(order), ..Default::default() }).times,
            [time]
        );
    }
}

#[test]
fn line_ends_spaces_and_colours_do_not_change_a_log() {
    let plain = "[12:00] <ann> 5\u{a0}km\n[12:01]  * bob waves\n[12:02] cleo: one\n10:30 Lunch: two\n";
    let expected = log(plain);
    let lines = ["2 ann message: 5\u{a0}km", "3 bob action: waves", "4 cleo message: one\n10:30 Lunch: two"];
    assert_eq!(expected.lines[1..], lines);
    expected.assert_warnings(&["2023-12-25 is derived from the file's name"]);
    for variant in [
        plain.replace('\n', "\r"),
        plain.replace('\n', "\r\n"),
        format!("{plain}  \n\n"),
        plain.replacen('\n', "\r", 1),
        plain.replace("] ", "]\u{a0}").replace("> ", ">\u{202f}").replace("o: ", "o:\u{a0}"),
        plain.replace("[12", "\x1b[1;32m[12").replace("ann", "\x1b[31mann\x1b[0m"),
        plain.replace("ann", "\x0304,12ann\x0f").replace("waves", "\x02waves\x02"),
    ] {
        let converted = log(&variant);
        assert_eq!((&converted.lines, &converted.times), (&expected.lines, &expected.times), "{variant:?}");
    }
    log("[12:00] <\x0304ann\x03> hi\nwhat\n").assert_warnings(&["colour", "no known form"]);
}
