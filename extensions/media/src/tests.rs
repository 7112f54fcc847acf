//! Tests of the inspection, with real pictures and a scanner on loopback.

use std::{io::Cursor, ops::Range, time::Duration};

use bytes::Bytes;
use futures_util::{StreamExt, stream, stream::BoxStream};
use image::{DynamicImage, GenericImageView, ImageEncoder, ImageFormat, Rgba, RgbaImage, codecs::jpeg::JpegEncoder};
use proptest::prelude::*;
use stentor_proto::v1::{File, FileKind, Refusal};
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    net::TcpListener,
    time::timeout,
};

use stentor_files::inspect::{
    BY_CONTENT, Content, Inspected, Inspector, InspectorConfig, MAX_BYTES_PER_PIXEL, Owner, Purpose, ScannerConfig,
    thumbnail_type,
};

const FORMATS: [ImageFormat; 4] = [ImageFormat::Jpeg, ImageFormat::Png, ImageFormat::Gif, ImageFormat::WebP];

fn inspector(config: &InspectorConfig) -> Inspector {
    let inspector = Inspector::new(config).unwrap();
    inspector.set_decoder(crate::decode);
    inspector
}

struct InMemory(Bytes);

impl Content for InMemory {
    fn read(&self, range: Range<u64>) -> BoxStream<'static, Result<Bytes, Refusal>> {
        let chunks = self.0[range.start as usize..range.end as usize].chunks(1_000);
        stream::iter(chunks.map(|chunk| Ok(Bytes::copy_from_slice(chunk))).collect::<Vec<_>>()).boxed()
    }
}

/// Blue, with a red quarter at the top left.
fn marked(width: u32, height: u32) -> DynamicImage {
    let colour = |x, y| Rgba(if x < width / 2 && y < height / 2 { [255, 0, 0, 255] } else { [0, 0, 255, 255] });
    DynamicImage::from(RgbaImage::from_fn(width, height, colour)).into_rgb8().into()
}

fn encoded(picture: &DynamicImage, format: ImageFormat) -> Vec<u8> {
    let mut bytes = Cursor::new(Vec::new());
    picture.write_to(&mut bytes, format).unwrap();
    bytes.into_inner()
}

/// A JPEG as a camera saves it.
fn photo(picture: &DynamicImage, orientation: u8, profile: &[u8]) -> Vec<u8> {
    let mut plain = Vec::new();
    let mut encoder = JpegEncoder::new(&mut plain);
    encoder.set_icc_profile(profile.to_vec()).unwrap();
    picture.write_with_encoder(encoder).unwrap();
    let exif =
        [b"Exif\0\0MM\0\x2a\0\0\0\x08\0\x01\x01\x12\0\x03\0\0\0\x01\0".as_slice(), &[orientation], &[0; 6]].concat();
    [&plain[..2], &[0xff, 0xe1, 0, exif.len() as u8 + 2], exif.as_slice(), &plain[2..]].concat()
}

async fn inspect(config: &InspectorConfig, bytes: &[u8], kind: FileKind) -> Result<Inspected, Refusal> {
    let (name, waveform) = ("é\".png".to_owned(), Bytes::from_static(&[1, 2]));
    let size = bytes.len() as u64;
    let claimed =
        File { name, size, kind: kind.into(), width: 7, height: 7, duration_ms: 9, waveform, ..File::default() };
    inspector(config).inspect(&Owner::default(), claimed, &InMemory(Bytes::copy_from_slice(bytes))).await
}

async fn by_content(bytes: &[u8]) -> Inspected {
    inspect(&InspectorConfig::default(), bytes, BY_CONTENT).await.unwrap()
}

#[tokio::test]
async fn each_format_gets_dimensions_a_thumbnail_and_a_thumbhash() {
    for format in FORMATS {
        let Inspected { file, thumbnail } = by_content(&encoded(&marked(1_000, 250), format)).await;
        assert_eq!((file.kind(), file.content_type.as_str()), (FileKind::Picture, format.to_mime_type()));
        assert_eq!((file.width, file.height, file.duration_ms, file.has_thumbnail), (1_000, 250, 0, true));
        let (red, _, blue, _) = thumbhash::thumb_hash_to_average_rgba(&file.thumbhash).unwrap();
        assert!((red - 0.25).abs() < 0.1 && (blue - 0.75).abs() < 0.1, "{format:?}: {red} {blue}");
        assert_eq!(image::load_from_memory(&thumbnail.unwrap()).unwrap().dimensions(), (800, 200));
    }
}

#[tokio::test]
async fn all_eight_exif_orientations_are_applied_and_the_colour_profile_is_kept() {
    let profile = [[0; 16].as_slice(), b"RGB a wide colour space"].concat();
    // The corner in which a viewer shows the stored top left: (right, bottom).
    let corners = [(0, 0), (1, 0), (1, 1), (0, 1), (0, 0), (1, 0), (1, 1), (0, 1)];
    for (orientation, (right, bottom)) in (1..).zip(corners) {
        let Inspected { file, thumbnail } = by_content(&photo(&marked(80, 40), orientation, &profile)).await;
        let (width, height) = if orientation > 4 { (40, 80) } else { (80, 40) };
        assert_eq!((file.width, file.height), (width, height), "{orientation}");
        let thumbnail = thumbnail.unwrap();
        let holds = |part: &[u8]| thumbnail.windows(part.len()).any(|window| window == part);
        assert!(!holds(b"Exif") && holds(&profile));
        let shown = image::load_from_memory(&thumbnail).unwrap();
        assert_eq!(shown.dimensions(), (width, height));
        assert!(shown.get_pixel(right * (width - 1), bottom * (height - 1))[0] > 200, "{orientation}");
    }
}

#[tokio::test]
async fn transparency_and_extreme_shapes_survive() {
    let clear = RgbaImage::from_pixel(600, 600, Rgba([0, 0, 0, 0]));
    let thumbnail = by_content(&encoded(&clear.into(), ImageFormat::Png)).await.thumbnail.unwrap();
    assert_eq!(thumbnail_type(&thumbnail), "image/png");
    assert_eq!(image::load_from_memory(&thumbnail).unwrap().get_pixel(511, 511)[3], 0);
    for (width, height) in [(1, 1), (1, 70_000), (70_000, 1)] {
        let file = by_content(&encoded(&marked(width, height), ImageFormat::Png)).await.file;
        assert_eq!((file.kind(), file.width, file.height), (FileKind::Picture, width, height));
    }
}

#[tokio::test]
async fn a_damaged_picture_or_one_with_too_many_pixels_is_a_plain_file() {
    let is_plain = |Inspected { file, thumbnail }| {
        (file.kind(), file.width, file.has_thumbnail, thumbnail) == (FileKind::Unspecified, 0, false, None)
    };
    for format in FORMATS {
        let whole = encoded(&marked(300, 200), format);
        assert!(is_plain(by_content(&whole[..whole.len() * 2 / 3]).await), "{format:?}");
        for (max_pixels, is_over) in [(59_999, true), (60_000, false)] {
            let config = InspectorConfig { max_pixels, ..InspectorConfig::default() };
            assert_eq!(is_plain(inspect(&config, &whole, BY_CONTENT).await.unwrap()), is_over, "{format:?}");
        }
    }
    // A few bytes that announce 65,535 by 65,535 pixels.
    let mut huge = encoded(&marked(2, 2), ImageFormat::Gif);
    huge[6..10].fill(0xff);
    assert!(is_plain(by_content(&huge).await));
    let refusal = inspector(&InspectorConfig::default()).preview(&Owner::default(), huge.into()).await.unwrap_err();
    assert_eq!(refusal.reason, "MALFORMED");
}

#[tokio::test]
async fn a_voice_message_keeps_its_duration_and_waveform() {
    let file = inspect(&InspectorConfig::default(), b"RIFF\x24\0\0\0WAVEfmt ", FileKind::Voice).await.unwrap().file;
    assert_eq!((file.kind(), file.duration_ms, &file.waveform[..], file.width), (FileKind::Voice, 9, &[1, 2][..], 0));
}

/// Scans a file at a server that responds with `status`, or never. Returns the refusal's reason and the request.
async fn scan(status: Option<u16>) -> (String, String) {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let url = format!("http://{}/scan", listener.local_addr().unwrap());
    let timeout_ms = if status.is_some() { 60_000 } else { 1_000 };
    let config =
        InspectorConfig { scanner: Some(ScannerConfig { url, ca: None, timeout_ms }), ..InspectorConfig::default() };
    let server = tokio::spawn(async move {
        let (mut socket, _) = listener.accept().await.unwrap();
        let mut request = Vec::new();
        while !request.ends_with(b"the end") && socket.read_buf(&mut request).await.unwrap() > 0 {}
        if let Some(status) = status {
            socket.write_all(format!("HTTP/1.1 {status} x\r\ncontent-length: 0\r\n\r\n").as_bytes()).await.unwrap();
        }
        (socket, String::from_utf8(request).unwrap())
    });
    let result = inspect(&config, format!("{}the end", "x".repeat(5_000)).as_bytes(), BY_CONTENT).await;
    (result.err().map(|refusal| refusal.reason).unwrap_or_default(), server.await.unwrap().1)
}

#[tokio::test]
async fn only_the_scanners_acceptance_lets_a_file_through() {
    let (reason, request) = scan(Some(200)).await;
    assert_eq!(reason, "");
    assert!(request.contains("content-length: 5007\r\n") && request.contains(&"x".repeat(5_000)), "{request}");
    assert!(request.contains("stentor-file-name: %C3%A9%22%2Epng\r\n"), "{request}");
    assert_eq!(scan(Some(406)).await.0, "FILE_REJECTED");
    for status in [Some(202), Some(302), Some(403), Some(404), Some(500), None] {
        assert_eq!(scan(status).await.0, "UNAVAILABLE", "{status:?}");
    }
}

proptest! {
    #[test]
    fn a_changed_picture_gets_a_valid_preview_or_none(format in 0..4_usize, changes: [(usize, u8); 3]) {
        let mut bytes = encoded(&marked(24, 16), FORMATS[format]);
        for (at, value) in changes {
            let at = at % bytes.len();
            bytes[at] = value;
        }
        if let Some(preview) = crate::preview(&bytes, 10_000) {
            prop_assert!(preview.width * preview.height <= 10_000);
            prop_assert!(image::load_from_memory(&preview.thumbnail).is_ok());
        }
    }
}

#[tokio::test]
async fn a_small_picture_does_not_wait_for_large_ones() {
    static GATE: tokio::sync::RwLock<()> = tokio::sync::RwLock::const_new(());
    let (inspector, closed) = (Inspector::new(&InspectorConfig::default()).unwrap(), GATE.write().await);
    inspector.set_decoder(|bytes, max_pixels, _, _| {
        if bytes == b"large" && max_pixels > 50_000_000 {
            drop(GATE.blocking_read());
        }
        crate::preview(bytes, max_pixels)
    });
    let [ann, bob, cat] = ["ann", "bob", "cat"].map(|user| Owner::new("app", user));
    let small = async {
        let preview = inspector.preview(&cat, encoded(&marked(8, 8), ImageFormat::Png).into());
        let preview = timeout(Duration::from_secs(30), preview).await;
        drop(closed);
        preview
    };
    let (.., small) =
        tokio::join!(inspector.preview(&ann, "large".into()), inspector.preview(&bob, "large".into()), small);
    assert_eq!(small.unwrap().unwrap().width, 8);
}

#[tokio::test]
async fn slow_large_pictures_leave_room_for_another_within_the_memory_limit() {
    static GATE: tokio::sync::RwLock<()> = tokio::sync::RwLock::const_new(());
    static STARTED: tokio::sync::Semaphore = tokio::sync::Semaphore::const_new(0);
    let (inspector, closed) = (Inspector::new(&InspectorConfig::default()).unwrap(), GATE.write().await);
    // Every picture has the most pixels. A GIF takes the most memory too, and hangs.
    inspector.set_decoder(|bytes, max_pixels, _, reserve| {
        if max_pixels < 50_000_000 {
            return None;
        }
        if bytes.starts_with(b"GIF") {
            reserve(max_pixels * MAX_BYTES_PER_PIXEL);
            STARTED.add_permits(1);
            drop(GATE.blocking_read());
        } else {
            reserve(max_pixels * 4);
        }
        crate::preview(bytes, max_pixels)
    });
    let [ann, bob] = ["ann", "bob"].map(|user| Owner::new("app", user));
    let [slow, fast] = [ImageFormat::Gif, ImageFormat::Png].map(|format| Bytes::from(encoded(&marked(8, 8), format)));
    let others = async {
        STARTED.acquire().await.unwrap().forget();
        let preview = timeout(Duration::from_secs(30), inspector.preview(&bob, fast)).await;
        let mut costly = std::pin::pin!(inspector.preview(&bob, slow.clone()));
        assert!(timeout(Duration::from_millis(200), &mut costly).await.is_err());
        assert_eq!(STARTED.available_permits(), 0, "two costly pictures exceed the memory limit");
        drop(closed);
        costly.await.unwrap();
        preview.expect("a large picture has waited for a slow one")
    };
    let (first, second, other) =
        tokio::join!(inspector.preview(&ann, slow.clone()), inspector.preview(&ann, slow.clone()), others);
    assert_eq!([first, second, other].map(|preview| preview.unwrap().width), [8; 3]);
}

#[tokio::test]
async fn an_avatar_fits_although_its_picture_does_not_compress() {
    const MAX_BYTES: usize = 32 * 1024;
    let inspector = inspector(&InspectorConfig::default());
    let avatar =
        async |picture: Vec<u8>| inspector.avatar(&Owner::default(), &picture.into(), MAX_BYTES).await.unwrap();
    let mut state = 1_u32;
    let noise = RgbaImage::from_fn(256, 256, |_, _| {
        state = state.wrapping_mul(1_664_525).wrapping_add(1_013_904_223);
        Rgba((state ^ (state >> 15)).to_le_bytes())
    });
    for (picture, sides) in
        [(encoded(&noise.into(), ImageFormat::Png), (64, 64)), (photo(&marked(2_000, 1_000), 6, b""), (128, 256))]
    {
        let scaled = avatar(picture).await.unwrap();
        assert!(scaled.len() <= MAX_BYTES);
        assert_eq!(image::load_from_memory(&scaled).unwrap().dimensions(), sides);
    }
    assert_eq!(avatar(b"no picture".to_vec()).await, None);
}

#[test]
fn a_decoder_reserves_its_output_and_its_buffers() {
    let reserved = |picture: &[u8]| {
        let mut reserved = 0;
        crate::decode(picture, 256, Purpose::Message, &mut |bytes| reserved = bytes);
        reserved / 256
    };
    assert_eq!(FORMATS.map(|format| reserved(&encoded(&marked(16, 16), format))), [3, 3, 9, 8]);
    let mut jpeg = encoded(&marked(16, 16), ImageFormat::Jpeg);
    let frame = jpeg.windows(2).position(|marker| marker == [0xff, 0xc0]).unwrap();
    // Progressive, without and with chroma subsampling.
    for (sampling, expected) in [(0x11, 6), (0x22, 3)] {
        (jpeg[frame + 1], jpeg[frame + 11]) = (0xc2, sampling);
        assert_eq!(crate::Cost::of(ImageFormat::Jpeg, &jpeg).unwrap().buffer_bytes, expected);
    }
}

#[test]
fn a_jpeg_with_many_scans_counts_as_a_larger_one() {
    // Progressive, grey, 8 by 8 pixels. Each Huffman table has one code, for "no difference" and "end of block".
    let table = |class: u8| [[0xff, 0xc4, 0, 20, class, 1].as_slice(), &[0; 16]].concat();
    let scan = |index: u8| [0xff, 0xda, 0, 8, 1, 1, 0, index, index, 0, 0x7f];
    let jpeg = |scans: u8| {
        let scans: Vec<u8> = (0..scans).flat_map(scan).collect();
        let (start, frame) = ([0xff, 0xd8, 0xff, 0xdb, 0, 67, 0], [0xff, 0xc2, 0, 11, 8, 0, 8, 0, 8, 1, 1, 0x11, 0]);
        [start.as_slice(), &[1; 64], &frame, &table(0), &table(0x10), &scans, &[0xff, 0xd9]].concat()
    };
    for (scans, max_pixels, is_decoded) in [(16, 64, true), (17, 64, false), (64, 255, false), (64, 256, true)] {
        assert_eq!(crate::preview(&jpeg(scans), max_pixels).is_some(), is_decoded, "{scans} {max_pixels}");
    }
}
