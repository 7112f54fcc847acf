//! Decodes a picture within a pixel limit, and makes its thumbnail and its ThumbHash. Thumbnails carry no EXIF data.

#![forbid(unsafe_code)]

mod cost;
#[cfg(test)]
mod tests;

use std::io::Cursor;

use image::{
    DynamicImage, ImageDecoder, ImageEncoder, ImageReader, Limits,
    codecs::{jpeg::JpegEncoder, png::PngEncoder},
    metadata::Orientation,
};
use stentor_files::inspect::{MAX_BYTES_PER_PIXEL, Preview, Purpose};

use self::cost::Cost;

/// The longer side of a thumbnail. It fills a message on a screen with twice the usual pixel density.
const THUMBNAIL_SIDE: u32 = 800;
/// The same for a picture with transparency, which is stored without loss.
const TRANSPARENT_SIDE: u32 = 512;
/// The longer side of an avatar: the first with which it has few enough bytes.
const AVATAR_SIDES: [u32; 5] = [256, 192, 128, 64, 32];
/// The longest side that the ThumbHash format takes.
const HASH_SIDE: u32 = 100;
/// Of a JPEG at the pixel limit. Each scan is a pass over all pixels, however few bytes it has. Encoders write about 10.
const MAX_SCANS: u64 = 16;
const JPEG_QUALITY: u8 = 80;
const MAX_PROFILE_BYTES: usize = 16 * 1024;
/// For a decoder's own buffers, beside the pixels.
const DECODER_BYTES: u64 = 16 * 1024 * 1024;

/// `None` for a picture that is damaged, too large, or has too many scans. This takes CPU time: call it on a blocking thread.
pub fn preview(bytes: &[u8], max_pixels: u64) -> Option<Preview> {
    decode(bytes, max_pixels, Purpose::Message, &mut |_| ())
}

/// As [`preview`]. It calls `reserve` with the bytes of memory that it is about to allocate.
pub fn decode(bytes: &[u8], max_pixels: u64, purpose: Purpose, reserve: &mut dyn FnMut(u64)) -> Option<Preview> {
    let mut reader = ImageReader::new(Cursor::new(bytes)).with_guessed_format().ok()?;
    let cost = Cost::of(reader.format()?, bytes)?;
    let max_bytes = max_pixels.saturating_mul(4);
    let mut limits = Limits::default();
    limits.max_alloc = Some(max_bytes.saturating_add(DECODER_BYTES));
    reader.limits(limits);
    let mut decoder = reader.into_decoder().ok()?;
    let (width, height) = decoder.dimensions();
    let pixels = u64::from(width) * u64::from(height);
    if pixels == 0 || pixels > max_pixels || decoder.total_bytes() > max_bytes {
        return None;
    }
    let memory = pixels.saturating_mul(cost.buffer_bytes).saturating_add(decoder.total_bytes());
    if memory > max_pixels.saturating_mul(MAX_BYTES_PER_PIXEL)
        || pixels.saturating_mul(cost.scans) > max_pixels.saturating_mul(MAX_SCANS)
    {
        return None;
    }
    reserve(memory);
    // Browsers show a picture with damaged metadata too.
    let orientation = decoder.orientation().unwrap_or(Orientation::NoTransforms);
    let profile = decoder.icc_profile().ok().flatten().filter(|profile| is_rgb_profile(profile));
    // It is scaled first, so that no second copy of the whole picture is made.
    let mut small = fit(DynamicImage::from_decoder(decoder).ok()?, THUMBNAIL_SIDE);
    small.apply_orientation(orientation);
    let tiny = fit(small.clone(), HASH_SIDE).into_rgba8();
    let thumbhash = thumbhash::rgba_to_thumb_hash(tiny.width() as usize, tiny.height() as usize, tiny.as_raw()).into();
    let (width, height) = if swaps_sides(orientation) { (height, width) } else { (width, height) };
    let thumbnail = match purpose {
        Purpose::Message => encode(small, profile),
        Purpose::Avatar(max_bytes) => AVATAR_SIDES
            .into_iter()
            .filter_map(|side| encode(fit(small.clone(), side), profile.clone()))
            .find(|encoded| encoded.len() <= max_bytes),
    };
    Some(Preview { width, height, thumbnail: thumbnail?.into(), thumbhash })
}

fn swaps_sides(orientation: Orientation) -> bool {
    use Orientation::{Rotate90, Rotate90FlipH, Rotate270, Rotate270FlipH};
    matches!(orientation, Rotate90 | Rotate270 | Rotate90FlipH | Rotate270FlipH)
}

/// Scales down, never up. Each side keeps at least one pixel.
fn fit(picture: DynamicImage, side: u32) -> DynamicImage {
    let longer = picture.width().max(picture.height());
    if longer <= side {
        return picture;
    }
    let scaled = |length: u32| ((f64::from(length) * f64::from(side) / f64::from(longer)).round() as u32).max(1);
    picture.thumbnail_exact(scaled(picture.width()), scaled(picture.height()))
}

fn encode(picture: DynamicImage, profile: Option<Vec<u8>>) -> Option<Vec<u8>> {
    fn write(picture: &DynamicImage, mut encoder: impl ImageEncoder, profile: Option<Vec<u8>>) -> Option<()> {
        if let Some(profile) = profile {
            encoder.set_icc_profile(profile).ok()?;
        }
        encoder.write_image(picture.as_bytes(), picture.width(), picture.height(), picture.color().into()).ok()
    }
    let mut encoded = Vec::new();
    let rgba = picture.into_rgba8();
    if rgba.pixels().any(|pixel| pixel[3] < u8::MAX) {
        write(&fit(rgba.into(), TRANSPARENT_SIDE), PngEncoder::new(&mut encoded), profile)?;
    } else {
        let rgb = DynamicImage::from(rgba).into_rgb8().into();
        write(&rgb, JpegEncoder::new_with_quality(&mut encoded, JPEG_QUALITY), profile)?;
    }
    Some(encoded)
}

/// Phones save photos in Display P3, whose colours look dull without the profile. Thumbnails are RGB, so others do not fit.
fn is_rgb_profile(profile: &[u8]) -> bool {
    profile.len() <= MAX_PROFILE_BYTES && profile.get(16..20) == Some(b"RGB ".as_slice())
}
