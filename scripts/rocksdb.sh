#!/usr/bin/env bash
# Builds the RocksDB that the `rocksdb` crate vendors, once, into a cache outside the clone, and prints the folder of
# librocksdb.a. Cargo would otherwise compile it once per profile and per RUSTFLAGS.
# The crate's own build script compiles it, with the flags that it knows for this platform, but 16 files of a folder at a
# time as one: RocksDB's headers take longer to compile than its code.
# The cache is keyed by the crate's version and features, the compiler and the flags. Must never print anything but the folder on stdout.
set -euo pipefail

here=$(cd "$(dirname "${BASH_SOURCE[0]}")/.." && pwd)
version=$(sed -n '/^name = "librocksdb-sys"$/{n;s/^version = "\(.*\)"$/\1/p}' "$here/Cargo.lock")
[ -n "$version" ] || { echo "rocksdb.sh: no librocksdb-sys in Cargo.lock" >&2; exit 1; }

case "$(uname -m)" in
  x86_64) flags="-C target-feature=+sse4.2,+pclmulqdq" ;; # hardware CRC32C; every x86-64 server since 2011 has both
  *) flags="" ;;
esac
level=2 # as RocksDB's own Makefile has it
features='"bindgen-runtime", "lz4", "zstd"' # as in Cargo.toml
compiler=$(${CXX:-c++} --version | head -1)
key=$(printf '%s|%s|%s|%s|%s|%s' "$version" "$features" "$flags" "$level" "$compiler" "${CXXFLAGS:-}" | sha256sum | cut -c1-12)
cache="${XDG_CACHE_HOME:-$HOME/.cache}/stentor/rocksdb-$version-$key"
work="$cache.build"

# Where cargo keeps the crate's source.
crate_source() {
  (cd "$here" && cargo metadata --locked --format-version 1 2>/dev/null) |
    grep -o '"manifest_path":"[^"]*/librocksdb-sys-[^"]*/Cargo.toml"' | head -1 | cut -d'"' -f4 | xargs -r dirname
}

# Replaces the crate's list of files by files that include up to $1 of them each, of one folder.
join_files() {
  local sys="$work/librocksdb-sys"
  mkdir -p "$sys/joined"
  awk -v size="$1" -v out="$sys/joined" '
    { folder = $0; sub("/.*", "", folder)
      if (folder != last || count == size) { unit++; count = 0; last = folder
        printf "../joined/%03d.cc\n", unit }
      count++
      printf "#include \"rocksdb/%s\"\n", $0 > sprintf("%s/%03d.cc", out, unit) }' \
    <(grep -v '^util/build_version.cc$' "$sys/rocksdb_lib_sources.txt") > "$work/units"
  cp "$work/units" "$sys/rocksdb_lib_sources.txt"
}

# Says every few seconds how many of the files are compiled, until it is ended.
show_progress() {
  local total done last=
  total=$(wc -l < "$work/librocksdb-sys/rocksdb_lib_sources.txt")
  while sleep 5; do
    done=$(find "$work/target" -name '*.o' -path '*librocksdb-sys*' 2>/dev/null | wc -l)
    [ "$done" = "$last" ] || echo "  RocksDB: $done of $total parts compiled" >&2
    last=$done
  done
}

# Compiles it with up to $1 files joined.
compile() {
  rm -rf "$work"
  mkdir -p "$work/src"
  cp -r "$source" "$work/librocksdb-sys"
  [ "$1" = 1 ] || join_files "$1"
  cat > "$work/Cargo.toml" <<TOML
[package]
name = "rocksdb-once"
version = "0.0.0"
edition = "2021"
[workspace]
[dependencies]
librocksdb-sys = { path = "librocksdb-sys", default-features = false, features = [$features] }
[profile.release]
opt-level = $level
debug = false
TOML
  # The compressors' headers must be those of the libraries that the binary links.
  cp "$here/Cargo.lock" "$work"
  echo 'fn main() {}' > "$work/src/main.rs"
  show_progress 9>&- &
  local progress=$! status=0
  (cd "$work" && env -u ROCKSDB_LIB_DIR -u ROCKSDB_STATIC CARGO_TARGET_DIR="$work/target" RUSTFLAGS="$flags" \
    cargo build --release --quiet >&2) || status=$?
  kill "$progress" 2>/dev/null || true
  return "$status"
}

# Whoever comes while another one builds waits for him.
if [ ! -f "$cache/librocksdb.a" ]; then
  mkdir -p "$(dirname "$cache")"
  exec 9> "$cache.lock"
  flock 9
fi

if [ ! -f "$cache/librocksdb.a" ]; then
  echo "Building RocksDB ($version) once into $cache" >&2
  source=$(crate_source)
  [ -n "$source" ] || { echo "rocksdb.sh: cargo could not fetch librocksdb-sys" >&2; exit 1; }
  # A compiler that finds two of the joined files at odds gets them one by one.
  compile 16 || compile 1
  built=$(find "$work/target/release/build" -path '*librocksdb-sys*/out/librocksdb.a' | head -1)
  [ -n "$built" ] || { echo "rocksdb.sh: the build made no librocksdb.a" >&2; exit 1; }
  mkdir -p "$cache"
  strip --strip-debug -o "$cache/librocksdb.a.new" "$built"
  mv "$cache/librocksdb.a.new" "$cache/librocksdb.a"
  rm -rf "$work" "$cache.lock"
fi
printf '%s\n' "$cache"
