#!/usr/bin/env bash
# Checks the Rust SDK without features, and with `store`, on the workspace's `rust-version`. The toolchain comes from conda-forge.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."

version=$(sed -n 's/^rust-version = "\(.*\)"$/\1/p' Cargo.toml)
cache=${XDG_CACHE_HOME:-$HOME/.cache}/stentor
prefix=$cache/rust-$version
[ -x "$prefix/bin/cargo" ] ||
  micromamba create --quiet --yes --prefix "$prefix" --override-channels --channel conda-forge "rust=$version"
export PATH=$prefix/bin:$PATH CARGO_TARGET_DIR=$cache/oldest-target RUSTFLAGS=-Dwarnings
for features in "" store; do
  cargo check --quiet --locked --package stentor-client --features "$features"
  echo "$(rustc --version): the SDK compiles with the features [$features]"
done
