#!/usr/bin/env bash
# Runs a cargo command with the feature set of the whole workspace, so that no dependency is compiled twice:
# `scripts/cargo.sh test -p stentor-engine --lib dedup`. Without `-p` or `--workspace`, the command covers all crates.
# The command `nextest` stands for `cargo nextest run`.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."
. scripts/env.sh
export RUSTC_WRAPPER=${RUSTC_WRAPPER:-$PWD/scripts/rustc.sh}

command=(cargo "$1")
if [ "$1" = nextest ]; then
  command=("$(scripts/tool.sh cargo-nextest 0.9.132)" nextest run)
  # Most tests wait for processes, so there are more of them than cores. The harness has port ranges for 13.
  threads=$(($(nproc) + 2))
  export NEXTEST_TEST_THREADS=${NEXTEST_TEST_THREADS:-$((threads < 13 ? threads : 13))}
fi
shift
packages=(--workspace)
case " $* " in
  *" -p "*) packages=(-p stentor-dev-features) ;;
  *" --workspace "*) packages=() ;;
esac
exec "${command[@]}" --locked "${packages[@]}" "$@"
