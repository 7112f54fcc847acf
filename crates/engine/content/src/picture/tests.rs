//! Tests of the removal of locations.

use proptest::prelude::*;

use super::*;

/// The name, the file and the expected result.
fn cases() -> Vec<(String, Vec<u8>, Vec<u8>)> {
    let cases: Vec<serde_json::Value> =
        serde_json::from_str(include_str!("../../../../../clients/location-cases.json")).unwrap();
    let bytes = |hex: &serde_json::Value| {
        let hex = hex.as_str().unwrap();
        (0..hex.len()).step_by(2).map(|at| u8::from_str_radix(&hex[at..at + 2], 16).unwrap()).collect::<Vec<_>>()
    };
    let case = |it: &serde_json::Value| {
        (it["name"].to_string(), bytes(&it["file"]), bytes(it.get("sent").unwrap_or(&it["file"])))
    };
    cases.iter().map(case).collect()
}

#[test]
fn only_the_location_is_removed() {
    for (name, mut file, sent) in cases() {
        let differs = file != sent;
        assert_eq!(remove_location(&mut file), differs, "{name}");
        assert_eq!(file, sent, "{name}");
        assert!(!remove_location(&mut file), "{name}, again");
    }
}

#[test]
fn a_file_can_end_anywhere() {
    for (_, file, _) in cases() {
        for length in 0..file.len() {
            let mut part = file[..length].to_vec();
            assert_eq!(remove_location(&mut part), part != file[..length]);
        }
    }
}

/// With quadratic work, this would take many minutes.
#[test]
fn repeated_signatures_take_linear_time() {
    for part in [
        "<exif:GPS>",
        "<exif:GPS ",
        "<\0r\0d\0f\0:\0R\0D\0F",
        "MM\0*\0\0\0\x08",
        "\x1c\x02\0\0\x0c8BIM\x04\x04\0\0\0\0\0\0",
    ] {
        assert!(!remove_location(&mut format!("GIF89a{}", part.repeat(60_000)).into_bytes()));
    }
}

proptest! {
    #[test]
    fn a_damaged_file_reports_its_changes(case: usize, changes: [(usize, u8); 4]) {
        let cases = cases();
        let mut file = cases[case % cases.len()].1.clone();
        for (at, value) in changes {
            let at = at % file.len();
            file[at] = value;
        }
        let before = file.clone();
        prop_assert_eq!(remove_location(&mut file), file != before);
    }

    #[test]
    fn a_signature_within_pixel_data_changes_nothing(noise in proptest::collection::vec(any::<u8>(), 600)) {
        for signature in [b"MM\0*\0\0\0\x08".as_slice(), b"\xa9xyz", b":GPS"] {
            let mut file = [b"GIF89a".as_slice(), &noise[..20], signature, &noise[20..]].concat();
            prop_assert!(!remove_location(&mut file));
        }
    }
}
