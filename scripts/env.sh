# Sourced by the Makefile and by developers: where build artefacts go (outside the clone) and which RocksDB is linked.
# Must never build anything but RocksDB.
export CARGO_TARGET_DIR="${CARGO_TARGET_DIR:-${XDG_CACHE_HOME:-$HOME/.cache}/stentor/target}"
stentor_checkout=$(git rev-parse --show-toplevel)

# The prebuilt RocksDB lacks hardware CRC32C, so binaries that are shipped or measured set STENTOR_PREBUILT=0.
if [ -z "${ROCKSDB_LIB_DIR:-}" ] || [ "$ROCKSDB_LIB_DIR" = "${STENTOR_PREBUILT_ROCKSDB:-}" ]; then
  stentor_rocksdb=$(sed -n '/^name = "librocksdb-sys"$/{n;s/^version = ".*+\(.*\)"$/\1/p}' "$stentor_checkout/Cargo.lock")
  [ -z "${STENTOR_PREBUILT_ROCKSDB:-}" ] || unset STENTOR_PREBUILT_ROCKSDB CARGO_BUILD_RUSTFLAGS
  if stentor_rocksdb=$("$stentor_checkout/scripts/prebuilt.sh" "rocksdb=$stentor_rocksdb=*default"); then
    export STENTOR_PREBUILT_ROCKSDB=$stentor_rocksdb/lib ROCKSDB_LIB_DIR=$stentor_rocksdb/lib
    export CARGO_BUILD_RUSTFLAGS="-C link-arg=-Wl,-rpath,$ROCKSDB_LIB_DIR"
  else
    ROCKSDB_LIB_DIR=$("$stentor_checkout/scripts/rocksdb.sh") || return 1
  fi
fi
export ROCKSDB_LIB_DIR
if [ "$ROCKSDB_LIB_DIR" = "${STENTOR_PREBUILT_ROCKSDB:-}" ]; then unset ROCKSDB_STATIC; else export ROCKSDB_STATIC=1; fi

# Cargo names artefacts by their place in the workspace and judges by file times alone: after another checkout has built
# here, its artefacts would pass for this one's unless ours look newer.
if [ "$(cat "$CARGO_TARGET_DIR/.checkout" 2>/dev/null)" != "$stentor_checkout" ]; then
  mkdir -p "$CARGO_TARGET_DIR"
  git -C "$stentor_checkout" ls-files -z '*.rs' '*.proto' '*.toml' | (cd "$stentor_checkout" && xargs -0 -r touch -c --)
  printf '%s\n' "$stentor_checkout" > "$CARGO_TARGET_DIR/.checkout"
fi
unset stentor_checkout stentor_rocksdb
