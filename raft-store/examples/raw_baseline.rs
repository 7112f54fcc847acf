//! `raw_floor DIR VALUE_BYTES BATCH WARM_UP_S SECONDS`: measures synced batches into plain RocksDB and prints JSON.
//! Brokers are compared with this baseline (docs/operations/bench.md). It writes only inside DIR.

use std::{error::Error, fmt::Write as _, path::PathBuf, time::Duration};

fn main() -> Result<(), Box<dyn Error>> {
    let mut arguments = std::env::args().skip(1);
    let mut next = || arguments.next().ok_or("say DIR VALUE_BYTES BATCH WARM_UP_S SECONDS");
    let dir = PathBuf::from(next()?).join("raw");
    let (value_bytes, batch) = (next()?.parse()?, next()?.parse()?);
    let (warm_up, measured) = (seconds(&next()?)?, seconds(&next()?)?);
    let measured = stentor_raft_store::log::baseline::write(&dir, value_bytes, batch, (warm_up, measured))?;
    let mut batch_us = String::new();
    for (n, took) in measured.batches.iter().enumerate() {
        write!(batch_us, "{}{}", if n == 0 { "" } else { "," }, took.as_micros())?;
    }
    println!(
        "{{\"seconds\":{},\"entries\":{},\"batches\":{},\"batch_us\":[{batch_us}]}}",
        measured.elapsed.as_secs_f64(),
        measured.entries,
        measured.batches.len()
    );
    Ok(())
}

fn seconds(text: &str) -> Result<Duration, Box<dyn Error>> {
    Ok(Duration::try_from_secs_f64(text.parse()?)?)
}
