#!/usr/bin/env bash
# The WebAssembly module of end-to-end encryption. It is committed, so that no other build needs its toolchain.
#   (no argument)  builds clients/web/wasm/stentor-mls.wasm, and records the hashes of the module and its sources
#   check          fails if those hashes are out of date; it needs no toolchain
# The toolchain comes from conda-forge. STENTOR_WASM_RUST names the prefix of another one that has the target.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."

# The newest one for which conda-forge has this target. The module's sources must compile with it.
rust=1.96.0
target=wasm32-unknown-unknown
module=clients/web/wasm/stentor-mls.wasm
cache=${XDG_CACHE_HOME:-$HOME/.cache}/stentor

hashes() {
  echo "sources $(python3 -B scripts/wasm_sources.py)"
  echo "module $(sha256sum <"$module" | cut -c1-64)"
}

# Lists the crates on the standard input, and then each distinct licence text that they ship.
notice() {
  local crates name version file hash
  local -A users texts
  crates=$(grep -v ' (/\|(\*)$' | LC_ALL=C sort -u)
  echo "stentor-mls.wasm is built from Stentor (Apache-2.0) and these crates. Each has its licence and its source at its address."
  echo "$crates"
  printf '\n%s\n' "The openmls crates (Copyright (c) 2020 OpenMLS Authors), hax-lib and the libcrux crates ship no text; theirs are below too."
  printf '\n==== For the hpke-rs crates\n\n' && cat client/mls-wasm/MPL-2.0.txt
  while read -r name version _; do
    version=${version#v}
    for file in "${CARGO_HOME:-$HOME/.cargo}"/registry/src/*/"$name-${version%:}"/{LICEN[CS]E,COPYING,COPYRIGHT,NOTICE}*; do
      [ -f "$file" ] || continue
      hash=$(tr -d '[:space:]' <"$file" | sha256sum | cut -c1-64)
      users[$hash]+=" $name" texts[$hash]=$file
    done
  done <<<"$crates"
  for hash in $(printf '%s\n' "${!users[@]}" | LC_ALL=C sort); do
    printf '\n==== Shipped by:%s\n\n' "${users[$hash]}"
    tr -d '\r' <"${texts[$hash]}"
  done
}

build() {
  local prefix=${STENTOR_WASM_RUST:-$cache/wasm-rust} flags
  local crate=(--manifest-path client/mls-wasm/Cargo.toml --target "$target")
  [ -d "$prefix/lib/rustlib/$target" ] ||
    micromamba create --quiet --yes --prefix "$prefix" --override-channels --channel conda-forge \
      "rust=$rust" "rust-std-$target=$rust"
  # Panics name their source files, which must not show this machine's folders. Of several rules, the last one wins.
  flags=(--cfg 'getrandom_backend="custom"' "--remap-path-prefix=$cache=" "--remap-path-prefix=$PWD/=")
  export PATH=$prefix/bin:$PATH CARGO_TARGET_DIR=$cache/wasm-target
  cargo fetch --quiet "${crate[@]}"
  for registry in "${CARGO_HOME:-$HOME/.cargo}"/registry/src/*/; do flags+=("--remap-path-prefix=$registry="); done
  CARGO_ENCODED_RUSTFLAGS=$(IFS=$'\x1f' && echo "${flags[*]}") \
    cargo rustc --release --ignore-rust-version "${crate[@]}" -- -C link-arg=--strip-all
  install -m 644 "$CARGO_TARGET_DIR/$target/release/stentor_mls_wasm.wasm" "$module"
  cargo tree "${crate[@]}" --edges normal,no-proc-macro --prefix none --format '{p}: {l}, {r}' |
    notice >"$(dirname "$module")/NOTICE.txt"
  hashes >"${module%.wasm}.sha256"
  echo "$module: $(wc -c <"$module") bytes, $(gzip -9 <"$module" | wc -c) with gzip"
}

case ${1:-} in
  "") build ;;
  check)
    python3 -B tests/wasm/test_sources.py --quiet
    hashes | cmp -s - "${module%.wasm}.sha256" || { echo "$module is out of date: run 'make wasm'" && false; }
    ;;
  *) sed -n '2,5s/^# //p' scripts/wasm.sh >&2 && exit 2 ;;
esac
