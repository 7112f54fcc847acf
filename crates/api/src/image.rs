//! Reads the type and dimensions of an avatar from its header. The API never decodes it, but every viewer does, and 32 KiB
//! can hold a picture of 250 million pixels.

use bytes::Bytes;
use stentor_content::picture;
use stentor_engine::avatar::MAX_BYTES;
use stentor_proto::{reason::Reason, v1::Refusal};

/// Pixels per side.
const MAX_SIDE: u32 = 1_024;

/// Checks an avatar, and returns it without its location.
pub(crate) fn prepare(image: &[u8]) -> Result<Bytes, Refusal> {
    check(image)?;
    let mut image = image.to_vec();
    picture::remove_location(&mut image);
    Ok(image.into())
}

/// Refuses what is no small JPEG, PNG or WebP. An empty image removes an avatar.
pub fn check(image: &[u8]) -> Result<(), Refusal> {
    Reason::BadAvatar.at_most("image", image.len(), MAX_BYTES, "bytes")?;
    match header(image) {
        Some((_, sides)) if sides.iter().all(|side| (1..=MAX_SIDE).contains(side)) => Ok(()),
        Some((_, [width, height])) => {
            let problem = format!("`image` has {width} by {height} pixels; the limit is {MAX_SIDE} per side");
            Err(Reason::BadAvatar.with(problem))
        }
        None if image.is_empty() => Ok(()),
        None => Err(Reason::BadAvatar.with("`image` is not a JPEG, PNG or WebP")),
    }
}

/// The media type, width and height.
pub(crate) fn header(image: &[u8]) -> Option<(&'static str, [u32; 2])> {
    if image.starts_with(b"\x89PNG\r\n\x1a\n\0\0\0\rIHDR") {
        Some(("image/png", [big_endian(image, 16, 4)?, big_endian(image, 20, 4)?]))
    } else if image.starts_with(b"\xff\xd8") {
        Some(("image/jpeg", jpeg(image)?))
    } else if image.starts_with(b"RIFF") && image.get(8..12)? == b"WEBP" {
        Some(("image/webp", webp(image)?))
    } else {
        None
    }
}

fn big_endian(image: &[u8], at: usize, bytes: usize) -> Option<u32> {
    Some(image.get(at..at + bytes)?.iter().fold(0, |value, &byte| (value << 8) | u32::from(byte)))
}

fn little_endian(image: &[u8], at: usize, bytes: usize) -> Option<u32> {
    Some(image.get(at..at + bytes)?.iter().rfold(0, |value, &byte| (value << 8) | u32::from(byte)))
}

/// Skips the segments before the frame header.
fn jpeg(image: &[u8]) -> Option<[u32; 2]> {
    let mut at = 2;
    loop {
        match *image.get(at..at + 2)? {
            [0xff, 0xff] => at += 1,
            [0xff, 0xc0..=0xc2] => return Some([big_endian(image, at + 7, 2)?, big_endian(image, at + 5, 2)?]),
            [0xff, 0xc4 | 0xdb | 0xdd | 0xe0..=0xfe] => at += 2 + big_endian(image, at + 2, 2)? as usize,
            _ => return None,
        }
    }
}

fn webp(image: &[u8]) -> Option<[u32; 2]> {
    let bits = |at, bytes| little_endian(image, at, bytes);
    match image.get(12..16)? {
        b"VP8 " => Some([bits(26, 2)? & 0x3fff, bits(28, 2)? & 0x3fff]),
        b"VP8L" => Some([(bits(21, 4)? & 0x3fff) + 1, ((bits(21, 4)? >> 14) & 0x3fff) + 1]),
        b"VP8X" => Some([bits(24, 3)? + 1, bits(27, 3)? + 1]),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn png(width: u32, height: u32) -> Vec<u8> {
        [&b"\x89PNG\r\n\x1a\n\0\0\0\rIHDR"[..], &width.to_be_bytes()[..], &height.to_be_bytes()[..]].concat()
    }

    #[test]
    fn an_avatar_loses_its_location() {
        let png = |city: &[u8]| {
            [b"\x89PNG\r\n\x1a\n\0\0\0\rIHDR\0\0\0\x01\0\0\0\x01\x08\0\0\0\0\0\0\0\0".as_slice(), city].concat()
        };
        assert_eq!(prepare(&png(b" ps:City='Rome'")).unwrap(), png(&[b' '; 15]));
    }

    #[test]
    fn each_format_has_its_dimensions_and_a_cut_header_has_none() {
        let webp = |chunk: &[u8]| [&b"RIFF\0\0\0\0WEBP"[..], chunk].concat();
        for (kind, image) in [
            ("image/png", png(300, 2)),
            ("image/jpeg", b"\xff\xd8\xff\xe1\0\x04\xff\xc0\xff\xff\xc2\0\x11\x08\0\x02\x01\x2c".to_vec()),
            ("image/webp", webp(b"VP8 \0\0\0\0\0\0\0\x9d\x01\x2a\x2c\x01\x02\0")),
            ("image/webp", webp(b"VP8L\0\0\0\0\x2f\x2b\x41\0\0")),
            ("image/webp", webp(b"VP8X\0\0\0\0\0\0\0\0\x2b\x01\0\x01\0\0")),
        ] {
            assert_eq!(header(&image), Some((kind, [300, 2])));
            assert!((1..image.len()).all(|end| check(&image[..end]).is_err()), "{kind}");
        }
    }

    #[test]
    fn other_types_and_large_pictures_are_refused() {
        assert!(check(&png(1_024, 1_024)).is_ok() && check(b"").is_ok());
        for image in [png(1_025, 1), png(1, 0), [png(1, 1), vec![0; MAX_BYTES]].concat(), b"<svg/>".to_vec()] {
            assert_eq!(check(&image).unwrap_err().reason, "BAD_AVATAR");
        }
    }
}
