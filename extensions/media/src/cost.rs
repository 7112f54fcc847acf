//! Estimates from a picture's headers what decoding it costs per pixel.

use image::ImageFormat;

const PROGRESSIVE_FRAME: u8 = 0xc2;
const START_OF_SCAN: u8 = 0xda;
const WEBP_ANIMATION_FLAG: u8 = 2;

pub(crate) struct Cost {
    /// The passes over all pixels.
    pub(crate) scans: u64,
    /// What the decoder holds beside its output.
    pub(crate) buffer_bytes: u64,
}

impl Cost {
    /// `None` for a JPEG without an end marker: the decoder would fill the rest of a truncated picture with grey.
    pub(crate) fn of(format: ImageFormat, bytes: &[u8]) -> Option<Self> {
        let buffer_bytes = match format {
            ImageFormat::Jpeg => return Self::of_jpeg(bytes),
            ImageFormat::Png => 0,
            // A frame, its planes, and the canvas.
            ImageFormat::WebP if bytes.get(12..16)? == b"VP8X" && bytes.get(20)? & WEBP_ANIMATION_FLAG != 0 => 13,
            _ => 5,
        };
        Some(Self { scans: 1, buffer_bytes })
    }

    fn of_jpeg(bytes: &[u8]) -> Option<Self> {
        let (mut rest, mut scans, mut is_buffered) = (bytes.get(2..)?, 0, false);
        // The blocks that each component has in an MCU.
        let mut blocks: Vec<u64> = Vec::new();
        while !rest.starts_with(&[0xff, 0xd9]) {
            let [0xff, marker @ (0xc0..=0xcf | 0xda..=0xfe), high, low, ..] = *rest else {
                rest = rest.get(1..)?;
                continue;
            };
            // A segment is skipped by its length, since it can hold a small JPEG of its own.
            let (segment, after) = rest.split_at_checked(2 + usize::from(u16::from_be_bytes([high, low])))?;
            if marker <= PROGRESSIVE_FRAME && blocks.is_empty() {
                let sampling_factors = segment.iter().skip(11).step_by(3);
                blocks.extend(sampling_factors.map(|factors| u64::from((factors >> 4) * (factors & 0xf))));
                is_buffered |= marker == PROGRESSIVE_FRAME;
            } else if marker == START_OF_SCAN {
                scans += 1;
                is_buffered |= usize::from(*segment.get(4)?) < blocks.len();
            }
            rest = after;
        }
        // Unless one scan has everything, the decoder keeps all coefficients, of two bytes each.
        let coefficient_bytes = (2 * blocks.iter().sum::<u64>()).div_ceil(blocks.iter().copied().fold(1, u64::max));
        Some(Self { scans, buffer_bytes: if is_buffered { coefficient_bytes } else { 0 } })
    }
}
